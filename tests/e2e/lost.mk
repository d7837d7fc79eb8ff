# What a failover has lost is reported exactly. Root; DATABASE=mariadb or mysql for those.

.PHONY: e2e-lost
e2e-lost: all $$(E2E_TOOLS)
	$(Q)$(PYTEST) tests/e2e/failover/test_lost.py -m $(or $(DATABASE),postgres)
