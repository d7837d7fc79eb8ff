# The engine and failoverctl in a bounded address space. Root; ten seconds.

.PHONY: e2e-memory
e2e-memory: $(BUILD)/failoverd $(BUILD)/failoverctl
	$(Q)$(PYTEST) tests/e2e/store/test_memory.py
