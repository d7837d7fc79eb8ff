# MariaDB under its agent, and in a whole cluster. Root; two minutes.

MYSQL_AGENT_TESTS = $(wildcard tests/e2e/mysql/test_agent_*.py)
MYSQL_PAIR_TESTS = tests/e2e/mysql/test_switchover.py tests/e2e/mysql/test_recovery.py
MYSQL_MATRIX = tests/e2e/mysql/test_matrix.py

.PHONY: e2e-agent-mariadb e2e-mariadb mariadb-faults
e2e-agent-mariadb: $(BUILD)/failoverd-mysql $(BUILD)/failoverctl
	$(Q)$(PYTEST) $(MYSQL_AGENT_TESTS) -m mariadb

# SWITCHOVERS=50: back and forth under load, and all tables equal behind it.
e2e-mariadb: all $(E2E_TOOLS)
	$(Q)$(PYTEST) $(MYSQL_PAIR_TESTS) -m mariadb

# Every fault, ten rounds of each: an hour.
ROUNDS ?= 10
mariadb-faults: all $(E2E_TOOLS)
	$(Q)$(PYTEST) tests/e2e/failover/test_faults.py tests/e2e/failover/test_stopped.py -m mariadb --repeat $(ROUNDS)

.PHONY: mariadb-matrix e2e-mariadb-11 e2e-galera

# Eleven faults, five rounds of each with async and five with strict: twenty minutes. TESTS=disk_full picks one.
MATRIX_ROUNDS ?= 5
mariadb-matrix: all $(E2E_TOOLS)
	$(Q)ROUNDS=$(MATRIX_ROUNDS) $(PYTEST) $(MYSQL_MATRIX) -m mariadb

# MariaDB 11.8; its Debian takes two minutes once.
e2e-mariadb-11: all $(E2E_TOOLS)
	$(Q)tests/lib/mariadb.sh $(PYTEST) $(MYSQL_PAIR_TESTS) $(MYSQL_MATRIX) -m mariadb

e2e-galera: all $(E2E_TOOLS)
	$(Q)$(PYTEST) tests/e2e/mysql/test_groups.py -m mariadb
