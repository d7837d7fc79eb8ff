# Hooks of a service, and the example for PgBouncer. Root; half a minute each.

CHECKS_BESIDE += e2e-hooks e2e-pgbouncer
CHECK_e2e-hooks = python3 tests/e2e/hooks.py --build $(BUILD)
CHECK_e2e-pgbouncer = python3 tests/e2e/pgbouncer.py --build $(BUILD)

.PHONY: e2e-hooks pgbouncer-switchovers
e2e-hooks: all
	$(Q)$(CHECK_e2e-hooks) $(TESTS)

pgbouncer-switchovers: all
	$(Q)SWITCHOVERS=$(or $(SWITCHOVERS),50) $(CHECK_e2e-pgbouncer)
