# Both documented limits of services and addresses on healthy machines. Root; a quarter of a minute.

.PHONY: e2e-many-services
e2e-many-services: $(BUILD)/failoverd $(BUILD)/failoverctl
	$(Q)$(PYTEST) tests/e2e/store/test_many_services.py
