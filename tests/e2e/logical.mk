# A logical subscriber through switchover and failover, with PostgreSQL 17 or later. Root; minutes, mostly of waiting.

.PHONY: e2e-logical
e2e-logical: all $(E2E_TOOLS)
	$(Q)python3 tests/e2e/logical.py --build $(BUILD)
