# Who may do what, with real clients on three real members. Root.

.PHONY: e2e-access e2e-access-clients
e2e-access: all
	$(Q)$(PYTEST) tests/e2e/security/test_access.py

e2e-access-clients: all
	$(Q)$(PYTEST) tests/e2e/security/test_access_clients.py
