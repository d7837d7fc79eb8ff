# Stories for the pure cores: make scenarios, make scenarios, with REWRITE=1, TESTS="a b" or STORIES="tests/scenarios/x.txt".

STORIES ?= $(sort $(wildcard $(patsubst %,tests/scenarios/*%*.txt,$(subst _,-,$(or $(TESTS),?)))))

.PHONY: scenarios

$(BUILD)/scenarios: $(patsubst %.c,$(BUILD)/%.o,$(wildcard tests/scenarios/*.c)) $(call archives,$(NEEDS_sim))
	@mkdir -p $(@D)
	@echo "  LD   $@"
	$(Q)$(CC) $(CFLAGS) $(LDFLAGS) -o $@ $^

everything: $(BUILD)/scenarios

scenarios: $(BUILD)/scenarios
	$(Q)$< $(if $(REWRITE),--rewrite) $(or $(STORIES),$(error No file in tests/scenarios has "$(TESTS)" in its name))
