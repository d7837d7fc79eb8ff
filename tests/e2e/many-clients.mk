# Health checks among thousands of clients. Root; half a minute.

.PHONY: e2e-many-clients
e2e-many-clients: $(BUILD)/failoverd $(BUILD)/failoverctl
	$(Q)$(PYTEST) tests/e2e/store/test_many_clients.py
