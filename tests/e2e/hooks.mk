# Hooks of a service, and the example for PgBouncer. Root.

.PHONY: e2e-hooks pgbouncer-switchovers
e2e-hooks: all
	$(Q)$(PYTEST) tests/e2e/scripts/test_hooks.py

pgbouncer-switchovers: all
	$(Q)SWITCHOVERS=$(or $(SWITCHOVERS),50) $(PYTEST) -s tests/e2e/scripts/test_pgbouncer.py
