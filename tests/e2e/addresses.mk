# Service addresses on other people's networks. Root.

.PHONY: e2e-addresses
e2e-addresses: $(BUILD)/failoverd $(BUILD)/failoverctl
	$(Q)$(PYTEST) tests/e2e/addresses/test_failover.py tests/e2e/addresses/test_networks.py
