# What a failover has lost is told exactly. Root; DATABASE=mariadb or mysql for those.

CHECKS += e2e-lost e2e-lost-mariadb
CHECK_e2e-lost = python3 tests/e2e/lost.py --build $(BUILD)
CHECK_e2e-lost-mariadb = env DATABASE=mariadb $(CHECK_e2e-lost) unique_values_are_counted_exactly

.PHONY: e2e-lost
e2e-lost: all $(E2E_TOOLS)
	$(Q)$(CHECK_e2e-lost) $(TESTS)
