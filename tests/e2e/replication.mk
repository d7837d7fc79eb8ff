# Synchronous replication. Root; a minute, most of it waiting.

CHECKS_BESIDE += e2e-replication
CHECK_e2e-replication = python3 tests/e2e/replication.py --build $(BUILD)

.PHONY: e2e-replication
e2e-replication: all $(E2E_TOOLS)
	$(Q)$(CHECK_e2e-replication) $(TESTS)
