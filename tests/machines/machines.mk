# Whole machines with systemd, into which the product comes as its package. Root. DEBIAN=12 or 13 chooses the release.

.PHONY: machines machines-shell power-failures restarts
machines: all $(E2E_TOOLS)
	$(Q)$(PYTEST) tests/machines -m 'not long'

# Boots three machines with the package installed, and opens a shell on the first.
machines-shell:
	$(Q)$(SCRIPT) tests/machines/shell.py $(BUILD)

# ROUNDS=3 for a few of them.
power-failures restarts: all $(E2E_TOOLS)
	$(Q)$(PYTEST) -s tests/machines/test_endurance.py::test_$(subst -,_,$@)
