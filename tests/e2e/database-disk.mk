# The disk of the database is full, or stands still, under a whole cluster. Root.

.PHONY: e2e-database-disk
e2e-database-disk: all $$(E2E_TOOLS)
	$(Q)$(PYTEST) tests/e2e/postgres/test_cluster_disks.py
