# The log in a real journal. Root; some seconds.

.PHONY: e2e-journal
e2e-journal: $(BUILD)/failoverd
	$(Q)$(PYTEST) tests/e2e/monitoring/test_journal.py
