# Real clients of etcd against three real stores: etcdctl, python-etcd, curl. Root.

.PHONY: e2e-clients
e2e-clients: all
	$(Q)$(PYTEST) tests/e2e/store/test_clients.py
