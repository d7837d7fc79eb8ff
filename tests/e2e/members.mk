# Members, snapshots and backups, on real daemons in namespaces of their own. Root; half a minute.

.PHONY: e2e-members
e2e-members: $(BUILD)/failoverd $(BUILD)/failoverctl
	$(Q)$(PYTEST) tests/e2e/store/test_members.py
