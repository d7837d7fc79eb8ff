# Members whose address comes late, or whose port is taken. Root; a quarter of a minute.

.PHONY: e2e-late
e2e-late: $(BUILD)/failoverd $(BUILD)/failoverctl
	$(Q)$(PYTEST) tests/e2e/store/test_late.py
