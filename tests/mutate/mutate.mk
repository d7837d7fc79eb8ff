# Mutants by machine: make mutate FILES=election/failover/quorum.c ROUNDS=10

MUTATED := $(wildcard election/failover/*.c election/service/*.c daemon/hazards/*.c) daemon/problems/loss.c \
           $(patsubst %,election/node-%.c,expiry outage pledge presence promise renewal)

.PHONY: mutate

mutate:
	+$(Q)$(PYTHON) -B tests/mutate/main.py --build $(BUILD)/mutate --seeds $(or $(ROUNDS),40) \
		--sample $(or $(SAMPLE),1) $(or $(FILES),$(MUTATED))

# main.py builds with SWITCHED=1. The pure code then comes from its copies, which have the switches.
ifdef SWITCHED
override CFLAGS += -w -g0
$(BUILD)/tests/unit/%.o: override CFLAGS += -O0

SWITCHABLE := $(foreach folder,election daemon/problems daemon/hazards,$(call c_files_below,$(folder)))
$(SWITCHABLE:%.c=$(BUILD)/%.o): $(BUILD)/%.o: $(BUILD)/switched/%.c
	@mkdir -p $(@D)
	$(Q)$(CC) $(CPPFLAGS) $(CFLAGS) $(INCLUDES) -MMD -MP -c -o $@ $<

$(call archive,base): $(BUILD)/tests/mutate/switch.o
endif
