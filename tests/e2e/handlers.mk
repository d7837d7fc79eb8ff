# Handlers for what happens to services, on real daemons in namespaces of their own. Root; half a minute.

SHIM_CLOCK := $(BUILD)/e2e/shim-clock.so

E2E_TOOLS += $(SHIM_CLOCK)

# For any program, so without the sanitizers of ours.
$(SHIM_CLOCK): tests/e2e/shim-clock.c
	@mkdir -p $(@D)
	@echo "  LD   $@"
	$(Q)$(CC) $(filter-out -fsanitize%,$(CFLAGS)) -shared -fPIC -o $@ $<

.PHONY: e2e-handlers
e2e-handlers: $(BUILD)/failoverd $(BUILD)/failoverctl $(SHIM_CLOCK)
	$(Q)$(PYTEST) tests/e2e/gossip/test_handlers.py tests/e2e/gossip/test_serf_pair.py
