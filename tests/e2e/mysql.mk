# The tests of mariadb.mk with MySQL. Root; five minutes, and a quarter of one once to fetch the programs.

CHECK_e2e-agent-mysql = MYSQL=9 python3 tests/e2e/agent-mysql.py $(BUILD)/failoverd-mysql

CHECK_e2e-mysql = MYSQL=9 SWITCHOVERS=5 python3 tests/e2e/mariadb.py --build $(BUILD)

CHECKS += e2e-faults-mysql
CHECK_e2e-faults-mysql = python3 tests/e2e/faults.py --build $(BUILD) --database mysql killed_postmaster_fails_over \
	killed_node_fails_over_and_comes_back isolated_primary_lets_go_first cold_start_of_all_machines

.PHONY: e2e-agent-mysql e2e-agent-mysql-versions e2e-mysql mysql-faults
e2e-agent-mysql: $(BUILD)/failoverd-mysql
	$(Q)$(CHECK_e2e-agent-mysql) $(TESTS)

# MYSQL_VERSIONS=8.0 is one of them.
MYSQL_VERSIONS ?= 8.0 8.4 9
e2e-agent-mysql-versions: $(BUILD)/failoverd-mysql
	$(Q)for version in $(MYSQL_VERSIONS); do \
		MYSQL=$$version python3 tests/e2e/agent-mysql.py $(BUILD)/failoverd-mysql $(TESTS) || exit 1; \
	done

e2e-mysql: all $(E2E_TOOLS)
	$(Q)MYSQL=9 python3 tests/e2e/mariadb.py --build $(BUILD) $(TESTS)

# Every fault, six minutes.
mysql-faults: all $(E2E_TOOLS)
	$(Q)python3 tests/e2e/faults.py --build $(BUILD) --database mysql $(TESTS)

# MySQL 9.7, as Debian unstable has it; that takes three minutes once.
CHECKS_BESIDE += e2e-mysql-debian
CHECK_e2e-mysql-debian = tests/lib/mysql-debian.sh python3 tests/e2e/matrix.py --build $(BUILD) --database mysql \
	--replication async --rounds 1 replica_lost server_killed

.PHONY: e2e-mysql-debian
e2e-mysql-debian: all $(E2E_TOOLS)
	$(Q)tests/lib/mysql-debian.sh python3 tests/e2e/mariadb.py --build $(BUILD)
	$(Q)tests/lib/mysql-debian.sh python3 tests/e2e/matrix.py --build $(BUILD) --database mysql --rounds 1 $(MATRIX)

.PHONY: mysql-matrix e2e-group-replication
mysql-matrix: all $(E2E_TOOLS)
	$(Q)python3 tests/e2e/matrix.py --build $(BUILD) --database mysql $(MATRIX)

e2e-group-replication: all $(E2E_TOOLS)
	$(Q)MYSQL=9 python3 tests/e2e/mysql-clusters.py --build $(BUILD) $(TESTS)
