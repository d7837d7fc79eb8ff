# Settings that change while failoverd runs. Root.

.PHONY: e2e-reload
e2e-reload: all $$(E2E_TOOLS)
	$(Q)$(PYTEST) tests/e2e/postgres/test_reload.py
