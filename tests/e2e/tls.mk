# TLS on three real members; from an earlier commit to TLS and back; the clients of docs/security.md. Root.

CHECKS_BESIDE += e2e-tls e2e-tls-members e2e-tls-rolling e2e-tls-clients
CHECK_e2e-tls = python3 tests/e2e/tls.py --build $(BUILD)
CHECK_e2e-tls-members = python3 tests/e2e/tls-members.py --build $(BUILD)
CHECK_e2e-tls-rolling = python3 tests/e2e/tls-rolling.py --build $(BUILD)
CHECK_e2e-tls-clients = python3 tests/e2e/tls-clients.py --build $(BUILD)

.PHONY: e2e-tls e2e-tls-members e2e-tls-rolling e2e-tls-clients
e2e-tls e2e-tls-members e2e-tls-rolling e2e-tls-clients: all
	$(Q)tests/lib/deps.sh
	$(Q)$(CHECK_$@) $(TESTS)
