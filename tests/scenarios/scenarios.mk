# Stories for the pure cores: make scenarios, with REWRITE=1, TESTS="a b" or STORIES="tests/scenarios/x.txt".

stories_named = $(or $(wildcard tests/scenarios/*$(subst _,-,$(1))*.txt),$(error No scenario has "$(1)" in its name))
STORIES ?= $(sort $(foreach name,$(or $(TESTS),?),$(call stories_named,$(name))))

.PHONY: scenarios

$(BUILD)/scenarios: $(patsubst %.c,$(BUILD)/%.o,$(wildcard tests/scenarios/*.c)) $(call archives,$(NEEDS_sim))
	@mkdir -p $(@D)
	@echo "  LD   $@"
	$(Q)$(CC) $(CFLAGS) $(LDFLAGS) -o $@ $^

everything: $(BUILD)/scenarios

scenarios: $(BUILD)/scenarios
	$(Q)$< $(if $(REWRITE),--rewrite) $(STORIES)
