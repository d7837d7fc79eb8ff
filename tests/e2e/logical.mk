# A logical subscriber through switchover and failover, with PostgreSQL 17 or later. Root; minutes.

.PHONY: e2e-logical
e2e-logical: all $$(E2E_TOOLS)
	$(Q)$(PYTEST) tests/e2e/postgres/test_logical_subscriber.py
