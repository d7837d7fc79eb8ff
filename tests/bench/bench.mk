# The benchmarks; docs/design/measurements.md describes them. Most need root.

BENCH_TOOLS := $(BUILD)/bench/kv-load $(BUILD)/bench/kv-watch $(BUILD)/bench/kv-probe \
               $(BUILD)/bench/kv-pulse

$(BUILD)/bench/%: $(BUILD)/tests/bench/%.o $(BUILD)/tests/bench/connection.o
	@mkdir -p $(@D)
	@echo "  LD   $@"
	$(Q)$(CC) $(CFLAGS) $(LDFLAGS) -o $@ $^ $(call pkg_libs,libssl libcrypto)

.PHONY: bench-patroni bench-large bench-faults bench-address bench-replication bench-stop e2e-takeover
bench-patroni bench-large bench-faults bench-address bench-replication bench-stop e2e-takeover: all $$(E2E_TOOLS)

.PHONY: bench
bench: $(if $(BENCH)$(DATABASE),bench-faults,bench-patroni)

# Outages beside Patroni.
bench-patroni: newest-patroni
	$(Q)$(SCRIPT) tests/bench/bench-patroni.py --build $(BUILD) $(BENCH)

# Only how long commits stall when the synchronous standby fails.
.PHONY: bench-standby
bench-standby:
	$(Q)$(MAKE) --no-print-directory bench-patroni BENCH="--loads idle --events 'standby crashes' 'standby dies' $(BENCH)"

# The outages on a large, busy database.
bench-large: newest-patroni
	$(Q)tests/lib/deps.sh check sysbench
	$(Q)$(SCRIPT) tests/bench/bench-large.py --build $(BUILD) $(BENCH)

# The pause of a major upgrade, beside pg_upgrade's own time.
.PHONY: bench-upgrade
bench-upgrade: all $$(E2E_TOOLS)
	$(Q)tests/lib/deps.sh check sysbench
	$(Q)$(SCRIPT) tests/bench/bench-upgrade.py --build $(BUILD) $(BENCH)

.PHONY: bench-relay-log
bench-relay-log: all $$(E2E_TOOLS)
	$(Q)$(SCRIPT) tests/bench/bench-relay-log.py --build $(BUILD) $(BENCH)

# What applications see, with each kind of client. BENCH=--help lists the options.
.PHONY: bench-clients newest-patroni
bench-clients: all newest-patroni
	$(Q)tests/lib/deps.sh check default-jdk-headless haproxy libhikaricp-java libpostgresql-jdbc-java \
		mariadb-backup mariadb-server pgbouncer python3-mysqldb python3-psycopg2 vip-manager
	$(Q)$(SCRIPT) tests/bench/bench-clients.py --build $(BUILD) $(BENCH)

newest-patroni:
	$(Q)tests/lib/deps.sh check etcd-server python3-venv
	$(Q)umask 022 && $(PYTHON) -m venv /var/cache/failoverd-tests/patroni && \
		/var/cache/failoverd-tests/patroni/bin/pip install -q --upgrade 'patroni[etcd3,psycopg2-binary]'

# The outage that a client sees, for each database and kind of fault.
bench-faults: $(if $(BENCH)$(DATABASE),,bench-address)
	$(Q)$(SCRIPT) tests/bench/bench.py --build $(BUILD) $(DATABASE:%=--database %) $(BENCH)
	$(if $(BENCH),,$(Q)$(MAKE) --no-print-directory bench-idle)

bench-address:
	$(Q)tests/lib/deps.sh demo keepalived
	$(Q)$(SCRIPT) tests/bench/bench-address.py --build $(BUILD)

# What an idle cluster costs its primary, beside an earlier version and Patroni.
.PHONY: bench-idle
bench-idle: all
	$(Q)tests/lib/deps.sh check etcd-server patroni
	$(Q)$(SCRIPT) tests/bench/bench-idle.py --build $(BUILD) $(DATABASE:%=--database %) $(BENCH)

bench-replication:
	$(Q)$(SCRIPT) tests/bench/bench-replication.py --build $(BUILD)

bench-stop:
	$(Q)tests/lib/deps.sh demo keepalived
	$(Q)$(SCRIPT) tests/bench/bench-stop.py --build $(BUILD)

# The time from the end of a dead master's lease to the promotion: the timelines of fifteen rounds.
e2e-takeover:
	$(Q)$(SCRIPT) tests/bench/takeover.py --build $(BUILD)

# The outages with a far witness, standby or etcd, and with loss. BENCH=--help lists the options.
.PHONY: bench-network
bench-network: all $(BUILD)/e2e/cable $(BUILD)/e2e/writer
	$(Q)tests/lib/deps.sh check etcd-server
	$(Q)$(SCRIPT) tests/bench/bench-network.py --build $(BUILD) $(BENCH)

# The store, compared with etcd.
.PHONY: bench-store
bench-store: all $(BENCH_TOOLS)
	$(Q)tests/lib/deps.sh demo etcd-server
	$(Q)$(SCRIPT) tests/bench/bench-store.py --build $(BUILD) $(BENCH)

# A million keys: memory, starts, and pauses of the loop while snapshots are taken and sent, and while the keys are
# listed and deleted.
.PHONY: big-store
big-store: all $(BENCH_TOOLS)
	$(Q)$(SCRIPT) tests/bench/big-store.py --build $(BUILD) $(BENCH)
	$(Q)KEYS=1000000 $(PYTEST) --timeout 0 -s tests/e2e/store/test_pauses.py

# All kinds of load at once, on a million keys: MINUTES=60.
E2E_TOOLS += $(BUILD)/bench/kv-load $(BUILD)/bench/kv-pulse

.PHONY: mixed-load
mixed-load: all $(BENCH_TOOLS)
	$(Q)$(SCRIPT) tests/bench/mixed-load.py --build $(BUILD) --minutes $(or $(MINUTES),60) $(BENCH)

# How soon a death is known, beside serf; and whether anybody is taken for dead under stress, which
# takes an hour each: make gossip-stress STRESS=cpu, STRESS=loss, HOURS=0.1.
.PHONY: bench-gossip gossip-stress
bench-gossip: all
	$(Q)$(SCRIPT) tests/bench/bench-gossip.py --build $(BUILD) $(BENCH)

gossip-stress: all
	$(Q)$(SCRIPT) tests/bench/bench-gossip.py --build $(BUILD) --stress $(or $(STRESS),loss) --hours $(or $(HOURS),1)

# How soon a lock is handed over, beside "etcdctl lock".
.PHONY: bench-lock
bench-lock: all
	$(Q)tests/lib/deps.sh demo etcd-server
	$(Q)$(SCRIPT) tests/bench/bench-lock.py --build $(BUILD) $(BENCH)
	$(Q)$(SCRIPT) tests/bench/bench-lock.py --etcd $(BENCH)

# Two hundred pairs on one external etcd.
.PHONY: bench-etcd
bench-etcd: all $$(E2E_TOOLS)
	$(Q)tests/lib/deps.sh check etcd-server
	$(Q)$(SCRIPT) tests/bench/bench-etcd.py --build $(BUILD) $(BENCH)

# How long clients wait when members of the store are lost.
.PHONY: bench-outage
bench-outage: all
	$(Q)$(SCRIPT) tests/bench/bench-outage.py --build $(BUILD) $(BENCH)

# A thousand members in one process: make pool POOL="--members 200".
.PHONY: pool
pool: $(BUILD)/pool
	$(Q)$(BUILD)/pool $(POOL)

# The store's state machine alone: make store-apply KEYS=1000000 CHANGES=1000000 VALUE=100.
.PHONY: store-apply
store-apply: $(BUILD)/store-apply
	$(Q)$< $(or $(KEYS),100000) $(or $(CHANGES),1000000) $(or $(VALUE),64)

$(BUILD)/store-apply: $(BUILD)/tests/bench/store-apply.o $(call archives,$(NEEDS_store))
	@echo "  LD   $@"
	$(Q)$(CC) $(CFLAGS) $(LDFLAGS) -o $@ $^
