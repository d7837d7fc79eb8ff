# failoverctl as a client of the key store: every verb, locks and elections under faults. Root.

.PHONY: e2e-ctl
e2e-ctl: $(BUILD)/failoverd $(BUILD)/failoverctl
	$(Q)$(PYTEST) tests/e2e/cli/test_keys.py tests/e2e/cli/test_locks.py
