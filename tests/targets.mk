# Names for the selections of tests that the manual or a script refers to, most of them at a larger size than
# "make test" gives them. For any other selection, use "make test ONLY=".
# suite.TARGET has pytest's arguments, and env.TARGET the variables that enlarge its tests.

# $(call e2e,SUBJECT,NAMES) is tests/e2e/SUBJECT/test_NAME.py for each name.
e2e = $(patsubst %,tests/e2e/$(1)/test_%.py,$(2))

MYSQL_AGENT  = $(call e2e,mysql,agent_*)
MYSQL_PAIR   = $(call e2e,mysql,switchover recovery delayed)
MYSQL_MATRIX = $(call e2e,mysql,matrix)

suite.blips                 = $(call e2e,failover,blips) -s -m $(or $(DATABASE),postgres)
env.blips                   = ROUNDS=$(or $(ROUNDS),50) SEED=$(or $(SEED),1)
suite.short-lease           = $(call e2e,failover,short_lease) -s
env.short-lease             = MINUTES=$(or $(MINUTES),60)
suite.commits               = $(call e2e,failover,commits) -s -m $(or $(DATABASE),postgres)
env.commits                 = FAULTS=$(or $(FAULTS),100) SEED=$(or $(SEED),1)
suite.soak                  = tests/e2e/soak/endless.py -s
suite.far-witness           = $(call e2e,network,endurance) -s
env.far-witness             = MINUTES=$(or $(MINUTES),30) RATE=$(or $(RATE),50)
suite.page-crowd            = $(call e2e,page,crowd) -s
suite.e2e-agent             = $(call e2e,postgres,agent_*)
suite.mariadb-matrix        = $(MYSQL_MATRIX) -m mariadb
env.mariadb-matrix          = ROUNDS=$(or $(ROUNDS),5)
suite.mysql-matrix          = $(MYSQL_MATRIX) -m mysql
env.mysql-matrix            = $(env.mariadb-matrix)
suite.e2e-etcd              = tests/e2e/etcd
suite.e2e-watchdog          = tests/e2e/watchdog -s
env.e2e-watchdog            = ROUNDS=$(or $(ROUNDS),20)
suite.pgbouncer-switchovers = $(call e2e,scripts,pgbouncer) -k planned_action -s
env.pgbouncer-switchovers   = ROUNDS=$(or $(ROUNDS),$(SWITCHOVERS),20) RATE=$(or $(RATE),0)
suite.incidents             = $(call e2e,monitoring,incidents*) -s
env.incidents               = NAMED_WITHIN=15
suite.false-alarms          = $(call e2e,monitoring,false_alarms) -s
env.false-alarms            = MINUTES=$(or $(MINUTES),60) SWITCHOVERS=$(or $(SWITCHOVERS),20) RATE=$(or $(RATE),200)
suite.e2e-cloud             = tests/cloud --ignore tests/cloud/test_schedules.py -m 'not long'
suite.cloud-schedules       = tests/cloud/test_schedules.py -s
env.cloud-schedules         = SCHEDULES=$(or $(SCHEDULES),200) JOBS=12
suite.confinement           = tests/machines/confinement.py
suite.debian-13             = tests/machines/test_ansible.py tests/machines/test_tutorials.py \
                              -k '(clients_write or mariadb or tls or tutorials) and not mysql]'
env.debian-13               = DEBIAN=13
suite.power-failures        = tests/machines/test_endurance.py::test_power_failures -s
env.power-failures          = ROUNDS=$(or $(ROUNDS),20)
suite.restarts              = tests/machines/test_endurance.py::test_restarts -s
env.restarts                = ROUNDS=$(or $(ROUNDS),50)
suite.extending             = tests/docs/test_extending.py

SUITES := $(patsubst suite.%,%,$(filter suite.%,$(.VARIABLES)))
OTHER_SUITES := e2e-agent-versions e2e-agent-mysql-versions e2e-mariadb-11 e2e-mysql-debian e2e-openstack \
                mariadb-11-settings e2e-etcd-newest

.PHONY: $(SUITES) $(OTHER_SUITES) machines-shell fixture fixture-etcd
$(SUITES) $(OTHER_SUITES): all $(E2E_TOOLS)
soak: $(BUILD)/sim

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
		MYSQL=$$version $(RUN_SUITE) $(MYSQL_AGENT) -m mysql || exit; \
	done

e2e-mariadb-11:
	$(Q)tests/lib/mariadb.sh $(RUN_SUITE) $(MYSQL_AGENT) $(MYSQL_PAIR) $(MYSQL_MATRIX) -m mariadb

mariadb-11-settings:
	$(Q)tests/lib/mariadb.sh $(RUN_SUITE) $(call e2e,mysql,settings) -m mariadb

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

# Pictures of the status page and of top, in $(BUILD)/screenshots.
.PHONY: screenshots picture
screenshots: all $(BUILD)/e2e/writer
	$(Q)tests/lib/deps.sh check chromium chromium-driver python3-selenium fonts-inter tmux nftables
	$(Q)$(SCRIPT) tests/harness/init.py $(PYTHON) tests/e2e/page/screenshots.py $(BUILD)

# The picture in the README.
picture: all $(BUILD)/e2e/writer
	$(Q)tests/lib/deps.sh check chromium chromium-driver python3-selenium fonts-inter nftables
	$(Q)$(SCRIPT) tests/harness/init.py $(PYTHON) tests/e2e/page/screenshots.py $(BUILD) readme
	$(Q)cp $(BUILD)/screenshots/readme.png docs/status-page.png

machines-shell: all
	$(Q)$(SCRIPT) tests/machines/shell.py $(BUILD)

# Writes tests/fixtures/$(COMMIT) with the programs of that commit.
fixture: $(BUILD)/e2e/shim-interrupt.so
	$(Q)BUILD=$(BUILD) $(SCRIPT) tests/harness/init.py $(PYTHON) tests/fixtures/make.py $(COMMIT)

# The same for the log in an external etcd: tests/fixtures/etcd/$(COMMIT).
fixture-etcd:
	$(Q)$(SCRIPT) tests/harness/init.py $(PYTHON) tests/fixtures/make_etcd.py $(COMMIT) $(BUILT)
