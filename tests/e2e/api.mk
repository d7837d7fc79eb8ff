# The HTTP interface and failoverctl against real daemons in a namespace of their own. Root.

.PHONY: e2e-api
e2e-api: $(BUILD)/failoverd $(BUILD)/failoverctl
	$(Q)$(PYTEST) tests/e2e/store/test_api.py tests/e2e/store/test_api_services.py tests/e2e/cli/test_commands.py
