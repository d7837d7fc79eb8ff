# Redis under the example agent. Root.

.PHONY: e2e-redis
e2e-redis: all $$(E2E_TOOLS)
	$(Q)$(PYTEST) tests/e2e/failover/test_redis.py tests/e2e/failover/test_faults.py tests/e2e/failover/test_stopped.py -m redis
