# MariaDB under its agent, and in a whole cluster. Root; two minutes.

CHECKS += e2e-agent-mariadb
CHECK_e2e-agent-mariadb = python3 tests/e2e/agent-mysql.py $(BUILD)/failoverd-mysql

CHECKS += e2e-mariadb
CHECK_e2e-mariadb = SWITCHOVERS=5 python3 tests/e2e/mariadb.py --build $(BUILD)

# The faults of e2e-faults that need no long wait.
CHECKS += e2e-faults-mariadb
CHECK_e2e-faults-mariadb = python3 tests/e2e/faults.py --build $(BUILD) --database mariadb killed_postmaster_fails_over \
	killed_node_fails_over_and_comes_back isolated_primary_lets_go_first restart_within_the_ttl_moves_nothing \
	cold_start_of_all_machines databases_that_do_not_start_say_why

.PHONY: e2e-agent-mariadb e2e-mariadb mariadb-faults
e2e-agent-mariadb: $(BUILD)/failoverd-mysql $(BUILD)/failoverctl
	$(Q)$(CHECK_e2e-agent-mariadb) $(TESTS)

# SWITCHOVERS=50: back and forth under load, and all tables equal behind it.
e2e-mariadb: all $(E2E_TOOLS)
	$(Q)python3 tests/e2e/mariadb.py --build $(BUILD) $(TESTS)

# Every fault, ten rounds of each: an hour.
ROUNDS ?= 10
mariadb-faults: all $(E2E_TOOLS)
	$(Q)python3 tests/e2e/faults.py --build $(BUILD) --database mariadb --repeat $(ROUNDS) $(TESTS)

.PHONY: mariadb-matrix e2e-mariadb-11 e2e-galera

# Eleven faults, five rounds of each with async and five with strict: twenty minutes. MATRIX="--rounds 1 disk_full".
mariadb-matrix: all $(E2E_TOOLS)
	$(Q)python3 tests/e2e/matrix.py --build $(BUILD) $(MATRIX)

# MariaDB 11.8; its Debian takes two minutes once.
CHECKS += e2e-mariadb-11
CHECK_e2e-mariadb-11 = tests/lib/mariadb.sh python3 tests/e2e/matrix.py --build $(BUILD) --replication async \
	--rounds 1 replica_lost server_killed applier_broken

e2e-mariadb-11: all $(E2E_TOOLS)
	$(Q)tests/lib/mariadb.sh python3 tests/e2e/mariadb.py --build $(BUILD)
	$(Q)tests/lib/mariadb.sh python3 tests/e2e/matrix.py --build $(BUILD) --rounds 1 $(MATRIX)

CHECKS_BESIDE += e2e-galera
CHECK_e2e-galera = python3 tests/e2e/mysql-clusters.py --build $(BUILD) node_under_maintenance_gives_way \
	lost_lease_leaves_the_server_alone observer_has_only_read

e2e-galera: all $(E2E_TOOLS)
	$(Q)python3 tests/e2e/mysql-clusters.py --build $(BUILD) $(TESTS)
