# Redis under the example of an agent. Root; two minutes, most of them waiting.

CHECKS += e2e-redis
CHECK_e2e-redis = python3 tests/e2e/redis-server.py --build $(BUILD)

.PHONY: e2e-redis
e2e-redis: all $(E2E_TOOLS)
	$(Q)$(CHECK_e2e-redis) $(TESTS)
