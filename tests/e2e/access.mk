# Who may do what, with real clients on three real members. Root.

CHECKS_BESIDE += e2e-access
CHECK_e2e-access = /usr/bin/python3 tests/e2e/access.py --build $(BUILD)

.PHONY: e2e-access
e2e-access: all
	$(Q)$(CHECK_e2e-access) $(TESTS)

CHECKS_BESIDE += e2e-access-clients
CHECK_e2e-access-clients = python3 tests/e2e/access-clients.py --build $(BUILD)

.PHONY: e2e-access-clients
e2e-access-clients: all
	$(Q)$(CHECK_e2e-access-clients) $(TESTS)
