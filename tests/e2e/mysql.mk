# The tests of mariadb.mk with MySQL. Root; five minutes, and a quarter of one once to fetch the programs.

.PHONY: e2e-agent-mysql e2e-agent-mysql-versions e2e-mysql mysql-faults
e2e-agent-mysql: $(BUILD)/failoverd-mysql $(BUILD)/failoverctl
	$(Q)$(PYTEST) $(MYSQL_AGENT_TESTS) -m mysql

# MYSQL_VERSIONS=8.0 is one of them.
MYSQL_VERSIONS ?= 8.0 8.4 9
e2e-agent-mysql-versions: $(BUILD)/failoverd-mysql $(BUILD)/failoverctl
	$(Q)for version in $(MYSQL_VERSIONS); do \
		MYSQL=$$version $(PYTEST) $(MYSQL_AGENT_TESTS) -m mysql || exit 1; \
	done

e2e-mysql: all $(E2E_TOOLS)
	$(Q)$(PYTEST) $(MYSQL_PAIR_TESTS) -m mysql

# Every fault, six minutes.
mysql-faults: all $(E2E_TOOLS)
	$(Q)$(PYTEST) tests/e2e/failover/test_faults.py tests/e2e/failover/test_stopped.py -m mysql

# MySQL 9.7, as Debian unstable has it; that takes three minutes once.
.PHONY: e2e-mysql-debian
e2e-mysql-debian: all $(E2E_TOOLS)
	$(Q)tests/lib/mysql-debian.sh $(PYTEST) $(MYSQL_PAIR_TESTS) $(MYSQL_MATRIX) -m mysql

.PHONY: mysql-matrix e2e-group-replication
mysql-matrix: all $(E2E_TOOLS)
	$(Q)ROUNDS=$(MATRIX_ROUNDS) $(PYTEST) $(MYSQL_MATRIX) -m mysql

e2e-group-replication: all $(E2E_TOOLS)
	$(Q)$(PYTEST) tests/e2e/mysql/test_groups.py -m mysql
