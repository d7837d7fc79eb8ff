# Synchronous replication. Root.

.PHONY: e2e-replication e2e-replication-told commits bench-replication
e2e-replication: all $(E2E_TOOLS)
	$(Q)$(PYTEST) tests/e2e/postgres/test_replication.py

e2e-replication-told: all $(E2E_TOOLS)
	$(Q)$(PYTEST) tests/e2e/postgres/test_replication_status.py

# A hundred random faults: a quarter of an hour. DATABASE=mariadb REPLICATION=sync FAULTS=10 SEED=7 chooses others.
commits: all $(E2E_TOOLS)
	$(Q)FAULTS=$(or $(FAULTS),100) SEED=$(or $(SEED),1) $(PYTEST) -s tests/e2e/failover/test_commits.py \
		-m $(or $(DATABASE),postgres)

bench-replication: all $(E2E_TOOLS)
	$(Q)$(SCRIPT) tests/bench/bench-replication.py --build $(BUILD)
