# etcd's v2 API, row by row. Root. With ETCD=1 the same is asked of an etcd that is installed.

.PHONY: e2e-v2
e2e-v2: $(BUILD)/failoverd
	$(Q)$(PYTEST) tests/e2e/store/test_v2.py
