# Synchronous replication. Root; a minute, most of it waiting.

CHECKS_BESIDE += e2e-replication
CHECK_e2e-replication = python3 tests/e2e/replication.py --build $(BUILD)

CHECKS_BESIDE += e2e-replication-told
CHECK_e2e-replication-told = python3 tests/e2e/replication_told.py --build $(BUILD)

.PHONY: e2e-replication e2e-replication-told
e2e-replication: all $(E2E_TOOLS)
	$(Q)$(CHECK_e2e-replication) $(TESTS)

e2e-replication-told: all $(E2E_TOOLS)
	$(Q)$(CHECK_e2e-replication-told) $(TESTS)

# Two of the random faults below, one of them a power failure.
CHECKS_BESIDE += e2e-commits
CHECK_e2e-commits = python3 tests/e2e/commits.py --build $(BUILD) --seed 6 --faults 2

# A hundred random faults: a quarter of an hour. COMMITS="--database mariadb --replication sync" chooses others.
.PHONY: commits bench-replication
commits: all $(E2E_TOOLS)
	$(Q)python3 tests/e2e/commits.py --build $(BUILD) $(COMMITS)

bench-replication: all $(E2E_TOOLS)
	$(Q)python3 tests/e2e/bench-replication.py --build $(BUILD)
