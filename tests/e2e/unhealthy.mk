# A primary that runs and is unhealthy. Root.

.PHONY: e2e-unhealthy
e2e-unhealthy: all $$(E2E_TOOLS)
	$(Q)$(PYTEST) tests/e2e/postgres/test_unhealthy.py
