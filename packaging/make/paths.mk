# make splits names at spaces, and recipes pass them to the shell unquoted. Such paths are refused before anything runs.

shell_characters := ; & | ( ) < > ' " ` * ? [ { \ $$
is_unsafe = $(strip $(word 2,x$(1)x) $(foreach character,$(shell_characters),$(findstring $(character),$(1))))

# $(call plain_path,PATH,ADVICE) is PATH, or stops make.
plain_path = $(if $(call is_unsafe,$(1)),$(error "$(1)" contains a space or a special character of the shell. $(2)),$(1))

$(foreach name,BUILD DESTDIR PREFIX,$(if $(call plain_path,$($(name)),Set $(name) to a path without one),))

# Only the recipes that use this fail in a checkout with such a path.
ABSOLUTE_BUILD = $(call plain_path,$(abspath $(BUILD)),Set BUILD to an absolute path without one)

ifneq ($(filter-out help deps install uninstall print-%,$(or $(MAKECMDGOALS),all)),)
ifneq ($(shell [ ! -d '$(BUILD)' ] || [ -w '$(BUILD)' ] || echo closed),)
$(error You cannot write to $(BUILD). Run make as its owner, or choose another folder with BUILD=)
endif
endif
