# Checks of a service. Root; half a minute, and an hour for wrong-plugins.

CHECKS_BESIDE += e2e-checks e2e-wrong-plugins
CHECK_e2e-checks = python3 tests/e2e/checks.py --build $(BUILD)
CHECK_e2e-wrong-plugins = python3 tests/e2e/wrong-plugins.py --build $(BUILD)

.PHONY: e2e-checks wrong-plugins
e2e-checks: all
	$(Q)$(CHECK_e2e-checks) $(TESTS)

wrong-plugins: all
	$(Q)$(CHECK_e2e-wrong-plugins) --interval 5 --seconds $$((60 * $(or $(MINUTES),60)))
