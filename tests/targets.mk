# Names for selections of the tests, some of them at a larger size than "make test" gives them.
# suite.TARGET has pytest's arguments, and env.TARGET the variables that enlarge its tests.

# $(call e2e,SUBJECT,NAMES) is tests/e2e/SUBJECT/test_NAME.py for each name.
e2e = $(patsubst %,tests/e2e/$(1)/test_%.py,$(2))

FAULT_TESTS  = $(call e2e,failover,faults stopped)
MYSQL_AGENT  = $(call e2e,mysql,agent_*)
MYSQL_PAIR   = $(call e2e,mysql,switchover recovery delayed)
MYSQL_MATRIX = $(call e2e,mysql,matrix)

suite.e2e                   = $(FAULT_TESTS) -m postgres
suite.isolation             = $(call e2e,failover,faults)::test_isolated_primary_lets_go_first -m postgres --repeat 20
suite.adverse               = $(call e2e,failover,*_faults member_disks operators)
suite.e2e-suspension        = $(call e2e,failover,suspension) -m $(or $(DATABASE),postgres)
suite.blips                 = $(call e2e,failover,blips) -s -m $(or $(DATABASE),postgres)
env.blips                   = ROUNDS=$(or $(ROUNDS),50) SEED=$(or $(SEED),1)
suite.short-lease           = $(call e2e,failover,short_lease) -s
env.short-lease             = MINUTES=$(or $(MINUTES),60)
suite.e2e-keep-master       = $(call e2e,failover,keep_master) -m $(or $(DATABASE),postgres)
suite.e2e-three             = $(call e2e,failover,three)
suite.e2e-lost              = $(call e2e,failover,lost) -m $(or $(DATABASE),postgres)
suite.e2e-drill             = $(call e2e,failover,drill) $(if $(DATABASE),-m $(DATABASE))
suite.e2e-redis             = $(call e2e,failover,redis) $(FAULT_TESTS) -m redis
suite.commits               = $(call e2e,failover,commits) -s -m $(or $(DATABASE),postgres)
env.commits                 = FAULTS=$(or $(FAULTS),100) SEED=$(or $(SEED),1)
suite.soak                  = tests/e2e/soak/endless.py -s
suite.e2e-network           = $(call e2e,network,links)
suite.far-witness           = $(call e2e,network,endurance) -s
env.far-witness             = MINUTES=$(or $(MINUTES),30) RATE=$(or $(RATE),50)

suite.e2e-page              = $(call e2e,page,page top)
suite.page-crowd            = $(call e2e,page,crowd) -s

suite.e2e-agent             = $(call e2e,postgres,agent_*)
suite.e2e-database-disk     = $(call e2e,postgres,cluster_disks)
suite.e2e-first             = $(call e2e,postgres,first_master)
suite.e2e-logical           = $(call e2e,postgres,logical_subscriber)
suite.e2e-reload            = $(call e2e,postgres,reload)
suite.e2e-replication       = $(call e2e,postgres,replication)
suite.e2e-replication-told  = $(call e2e,postgres,replication_status)
suite.e2e-restart           = $(call e2e,postgres,restart_command monthly_work)
suite.e2e-restore           = $(call e2e,postgres,restore) -s
suite.e2e-service-settings  = $(call e2e,postgres,service_settings)
suite.postgres-settings     = $(call e2e,postgres,settings)
suite.e2e-disasters         = $(call e2e,postgres,disasters) -s
suite.e2e-readers           = $(call e2e,failover,readers)
suite.e2e-unhealthy         = $(call e2e,postgres,unhealthy)

suite.e2e-agent-mariadb     = $(MYSQL_AGENT) -m mariadb
suite.e2e-agent-mysql       = $(MYSQL_AGENT) -m mysql
suite.e2e-mariadb           = $(MYSQL_PAIR) -m mariadb
suite.e2e-mysql             = $(MYSQL_PAIR) -m mysql
suite.mariadb-faults        = $(FAULT_TESTS) -m mariadb --repeat $(or $(ROUNDS),10)
suite.mysql-faults          = $(FAULT_TESTS) -m mysql
suite.mariadb-matrix        = $(MYSQL_MATRIX) -m mariadb
env.mariadb-matrix          = ROUNDS=$(or $(ROUNDS),5)
suite.mysql-matrix          = $(MYSQL_MATRIX) -m mysql
env.mysql-matrix            = $(env.mariadb-matrix)
suite.mariadb-settings      = $(call e2e,mysql,settings) -m mariadb
suite.mysql-settings        = $(call e2e,mysql,settings) -m mysql
suite.e2e-galera            = $(call e2e,mysql,groups) -m mariadb
suite.e2e-group-replication = $(call e2e,mysql,groups) -m mysql
suite.e2e-gtids             = $(call e2e,mysql,gtids)

suite.e2e-api               = $(call e2e,store,api api_services refusals) $(call e2e,cli,commands config_dump)
suite.e2e-ctl               = $(call e2e,cli,keys locks)
suite.e2e-v2                = $(call e2e,store,v2)
suite.e2e-clients           = $(call e2e,store,clients)
suite.e2e-patroni           = $(call e2e,store,patroni) $(call e2e,postgres,from_patroni) -s
suite.e2e-store             = $(call e2e,store,linear losses histories)
env.e2e-store               = ROUNDS=$(or $(ROUNDS),200) LOSSES=$(or $(LOSSES),20)
suite.e2e-disk              = $(call e2e,store,disk)
suite.e2e-power             = $(call e2e,store,power)
suite.e2e-members           = $(call e2e,store,members)
suite.e2e-late              = $(call e2e,store,late)
suite.e2e-memory            = $(call e2e,store,memory)
suite.e2e-many-clients      = $(call e2e,store,many_clients)
suite.e2e-many-services     = $(call e2e,store,many_services)
suite.e2e-pauses            = $(call e2e,store,pauses) -s

suite.e2e-etcd              = tests/e2e/etcd

suite.e2e-addresses         = $(call e2e,addresses,failover networks keepalived short_lease)
suite.e2e-stop              = $(call e2e,addresses,stop)
suite.e2e-executor          = tests/e2e/executor
suite.gate-debian-12        = tests/unit/netlink/test_old_kernel.py -s
suite.e2e-watchdog          = tests/e2e/watchdog -s
env.e2e-watchdog            = ROUNDS=$(or $(ROUNDS),20)
suite.e2e-gossip            = $(call e2e,gossip,pool failures keys)
suite.e2e-handlers          = $(call e2e,gossip,handlers serf_pair)
suite.e2e-checks            = $(call e2e,scripts,checks) -s
suite.e2e-hooks             = $(call e2e,scripts,hooks)
suite.wrong-plugins         = $(call e2e,scripts,wrong_plugins) -s
env.wrong-plugins           = INTERVAL=5 MINUTES=$(or $(MINUTES),60)
suite.pgbouncer-switchovers = $(call e2e,scripts,pgbouncer) -k planned_action -s
env.pgbouncer-switchovers   = ROUNDS=$(or $(ROUNDS),$(SWITCHOVERS),20) RATE=$(or $(RATE),0)
suite.e2e-monitoring        = tests/e2e/monitoring
suite.incidents             = $(call e2e,monitoring,incidents*) -s
env.incidents               = NAMED_WITHIN=15
suite.false-alarms          = $(call e2e,monitoring,false_alarms) -s
env.false-alarms            = MINUTES=$(or $(MINUTES),60) SWITCHOVERS=$(or $(SWITCHOVERS),20) RATE=$(or $(RATE),200)
suite.e2e-journal           = $(call e2e,monitoring,journal)

suite.e2e-tls               = $(call e2e,security,tls tls_company_ca tls_limits)
suite.e2e-tls-members       = $(call e2e,security,tls_members)
suite.e2e-tls-clients       = $(call e2e,security,tls_clients)
suite.short-certificates    = $(call e2e,security,tls_short_lives) -s
env.short-certificates      = MINUTES=$(or $(MINUTES),60) LIFETIME=$(or $(LIFETIME),600)
suite.e2e-access            = $(call e2e,security,access)
suite.e2e-access-clients    = $(call e2e,security,access_clients)
suite.e2e-tls-rolling       = $(call e2e,upgrade,tls_rolling)
suite.e2e-stored            = $(call e2e,upgrade,stored stored_etcd)
suite.e2e-mixed             = $(call e2e,upgrade,mixed)

suite.e2e-cloud             = tests/cloud --ignore tests/cloud/test_schedules.py -m 'not long'
suite.cloud-schedules       = tests/cloud/test_schedules.py -s
env.cloud-schedules         = SCHEDULES=$(or $(SCHEDULES),200) JOBS=12

suite.machines              = tests/machines -m 'not long'
suite.confinement           = tests/machines/confinement.py
suite.debian-13             = tests/machines/test_ansible.py -k 'clients_write or mariadb or tls'
env.debian-13               = DEBIAN=13
suite.power-failures        = tests/machines/test_endurance.py::test_power_failures -s
env.power-failures          = ROUNDS=$(or $(ROUNDS),20)
suite.restarts              = tests/machines/test_endurance.py::test_restarts -s
env.restarts                = ROUNDS=$(or $(ROUNDS),50)
suite.package               = tests/package
suite.extending             = tests/docs/test_extending.py

SUITES := $(patsubst suite.%,%,$(filter suite.%,$(.VARIABLES)))
OTHER_SUITES := e2e-agent-versions e2e-agent-mysql-versions e2e-mariadb-11 e2e-mysql-debian e2e-openstack e2e-fence \
                mariadb-11-settings e2e-etcd-newest

.PHONY: $(SUITES) $(OTHER_SUITES) machines-shell fixture fixture-etcd
$(SUITES) $(OTHER_SUITES): all $(E2E_TOOLS)
soak: $(BUILD)/sim
gate-debian-12: $(BUILD)/unit/test-netlink-gate

# Somebody chose these tests and may have enlarged them, so only their own waits limit them.
RUN_SUITE = $(PYTEST) --timeout 0 $(ONLY)

$(SUITES):
	$(Q)$(env.$@) $(RUN_SUITE) $(suite.$@)

# Each version is tested on the Debian release that has it. That of 18 has the newest compiler, which is tried too.
e2e-agent-versions:
	$(Q)for version in $(or $(VERSIONS),13 17 18); do \
		[ $$version != 18 ] || tests/lib/postgres.sh 18 make WERROR=1 BUILD=build/postgres-18 all || exit; \
		tests/lib/postgres.sh $$version $(RUN_SUITE) $(suite.e2e-agent) || exit; \
	done

e2e-agent-mysql-versions:
	$(Q)for version in $(or $(MYSQL_VERSIONS),8.0 8.4 9); do \
		MYSQL=$$version $(RUN_SUITE) $(suite.e2e-agent-mysql) || exit; \
	done

e2e-mariadb-11:
	$(Q)tests/lib/mariadb.sh $(RUN_SUITE) $(MYSQL_AGENT) $(MYSQL_PAIR) $(MYSQL_MATRIX) -m mariadb

mariadb-11-settings:
	$(Q)tests/lib/mariadb.sh $(RUN_SUITE) $(suite.mariadb-settings)

e2e-mysql-debian:
	$(Q)tests/lib/mysql-debian.sh $(RUN_SUITE) $(MYSQL_AGENT) $(MYSQL_PAIR) $(MYSQL_MATRIX) -m mysql

e2e-etcd-newest:
	$(Q)tests/lib/etcd.sh $(RUN_SUITE) $(suite.e2e-etcd)

# Cross-builds the programs and the package, and runs the unit tests under qemu-user.
ARM64 = tests/lib/arm64.sh make --no-print-directory CC=aarch64-linux-gnu-gcc
.PHONY: unit-arm64
unit-arm64:
	$(Q)$(ARM64) BUILD=build/arm64 WERROR=1 all
	$(Q)$(ARM64) BUILD=build/arm64 WERROR= OBJECTS=build/arm64 deb
	$(Q)$(ARM64) BUILD=build/arm64 WERROR=1 unit

.PHONY: emulators openstack-emulator redfish-emulator
emulators: openstack-emulator redfish-emulator

openstack-emulator:
	$(Q)tests/cloud/unpack-openstack.sh /var/cache/failoverd-tests/openstack

SUSHY = /var/cache/failoverd-tests/sushy
redfish-emulator:
	$(Q)test -x $(SUSHY)/bin/sushy-emulator || { $(PYTHON) -m venv $(SUSHY) && $(SUSHY)/bin/pip install -q sushy-tools==2.2.0; }

e2e-openstack: openstack-emulator
	$(Q)$(RUN_SUITE) tests/cloud/test_agent.py -m long
	$(Q)$(env.cloud-schedules) PROVIDERS=openstack JOBS=2 $(RUN_SUITE) $(suite.cloud-schedules)

e2e-fence:
	$(Q)tests/lib/deps.sh check fence-agents ipmitool openipmi python3-venv
	$(Q)$(MAKE) --no-print-directory redfish-emulator
	$(Q)$(RUN_SUITE) tests/e2e/fence

# Pictures of the status page in $(BUILD)/screenshots, and the one in the README.
.PHONY: screenshots
screenshots: all $(BUILD)/e2e/writer
	$(Q)tests/lib/deps.sh check chromium chromium-driver python3-selenium fonts-inter tmux nftables
	$(Q)$(SCRIPT) tests/harness/init.py $(PYTHON) tests/e2e/page/screenshots.py $(BUILD)
	$(Q)cp $(BUILD)/screenshots/readme.png docs/status-page.png

machines-shell:
	$(Q)$(SCRIPT) tests/machines/shell.py $(BUILD)

# Writes tests/fixtures/$(COMMIT) with the programs of that commit.
fixture:
	$(Q)$(SCRIPT) tests/harness/init.py $(PYTHON) tests/fixtures/make.py $(COMMIT)

# The same for the log in an external etcd: tests/fixtures/etcd/$(COMMIT).
fixture-etcd:
	$(Q)$(SCRIPT) tests/harness/init.py $(PYTHON) tests/fixtures/make_etcd.py $(COMMIT) $(BUILT)
