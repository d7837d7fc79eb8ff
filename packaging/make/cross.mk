# A compiler that is named after another processor, as in CC=aarch64-linux-gnu-gcc, makes a cross build.

cc_name := $(subst -, ,$(notdir $(firstword $(foreach word,$(CC),$(if $(findstring -linux-gnu,$(filter-out -%,$(word))),$(word))))))
cc_cpu  := $(filter-out $(firstword $(subst -, ,$(MAKE_HOST))),$(firstword $(cc_name)))

# The GNU name of that system; empty for a native build.
CROSS ?= $(if $(cc_cpu),$(cc_cpu)-linux-$(filter gnu%,$(cc_name)))

# Runs what was built for it: the program that writes the manual pages, and the unit tests.
EMULATOR ?= $(if $(CROSS),qemu-$(firstword $(subst -, ,$(CROSS))))
emulator = $(if $(EMULATOR),$(if $(shell sh -c 'command -v $(firstword $(EMULATOR))'),$(EMULATOR),$(emulator_fail)))
emulator_fail = $(error A cross build needs $(firstword $(EMULATOR)). Install qemu-user, or set EMULATOR)
