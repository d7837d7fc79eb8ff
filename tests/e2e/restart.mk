# failoverctl restart, and restarts by hand. Root.

.PHONY: e2e-restart
e2e-restart: all $$(E2E_TOOLS)
	$(Q)$(PYTEST) tests/e2e/postgres/test_restart_command.py
