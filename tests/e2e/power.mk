# The power fails for all members at once: a disk has then what was synced, and nothing else. Root; a quarter of a minute.

.PHONY: e2e-power
e2e-power: $(BUILD)/failoverd
	$(Q)$(PYTEST) tests/e2e/store/test_power.py
