# Three databases without a witness. Root.

.PHONY: e2e-three
e2e-three: all $$(E2E_TOOLS)
	$(Q)$(PYTEST) tests/e2e/failover/test_three.py
