# What earlier commits have stored and offered. Root.

.PHONY: e2e-stored e2e-mixed fixture
e2e-stored: all
	$(Q)$(PYTEST) tests/e2e/upgrade/test_stored.py

# Members of an earlier commit, which is built once, and of today in one cluster.
e2e-mixed: all $(E2E_TOOLS)
	$(Q)$(PYTEST) tests/e2e/upgrade/test_mixed.py

# Writes tests/fixtures/$(COMMIT) with the programs of that commit.
fixture:
	$(Q)$(SCRIPT) tests/harness/init.py $(PYTHON) tests/fixtures/make.py $(COMMIT)
