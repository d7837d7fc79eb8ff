# TLS on three real members; from an earlier commit to TLS and back; the clients of docs/security.md. Root.

.PHONY: e2e-tls e2e-tls-members e2e-tls-rolling e2e-tls-clients
e2e-tls: all
	$(Q)$(PYTEST) $(addprefix tests/e2e/security/,test_tls.py test_tls_company_ca.py test_tls_limits.py)

e2e-tls-members: all
	$(Q)$(PYTEST) tests/e2e/security/test_tls_members.py

e2e-tls-rolling: all
	$(Q)$(PYTEST) tests/e2e/upgrade/test_tls_rolling.py

e2e-tls-clients: all
	$(Q)$(PYTEST) tests/e2e/security/test_tls_clients.py
