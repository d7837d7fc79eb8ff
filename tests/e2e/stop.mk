# A stop that is known beforehand moves services; a restart moves nothing. Root.

E2E_TOOLS += $(BUILD)/e2e/pinger

.PHONY: e2e-stop bench-stop
e2e-stop: all $(E2E_TOOLS)
	$(Q)$(PYTEST) tests/e2e/addresses/test_stop.py

bench-stop: all $(E2E_TOOLS)
	$(Q)tests/lib/deps.sh demo keepalived
	$(Q)$(SCRIPT) tests/bench/bench-stop.py --build $(BUILD)
