# The store beside etcd 3.4, both in network namespaces of this machine. Root.

BENCH_TOOLS := $(BUILD)/bench/kv-load $(BUILD)/bench/kv-watch $(BUILD)/bench/kv-probe \
               $(BUILD)/bench/kv-pulse

$(BUILD)/bench/%: $(BUILD)/tests/bench/%.o $(BUILD)/tests/bench/connection.o
	@mkdir -p $(@D)
	@echo "  LD   $@"
	$(Q)$(CC) $(CFLAGS) $(LDFLAGS) -o $@ $^ $(call pkg_libs,libssl libcrypto)

.PHONY: bench-store
bench-store: all $(BENCH_TOOLS)
	$(Q)tests/lib/deps.sh etcd-server
	$(Q)python3 tests/bench/bench-store.py --build $(BUILD) $(BENCH)

# A million keys: memory, starts, and pauses of the loop while snapshots are taken and sent, and while the keys are
# listed and deleted.
.PHONY: big-store
big-store: all $(BENCH_TOOLS)
	$(Q)python3 tests/bench/big-store.py --build $(BUILD) $(BENCH)
	$(Q)python3 tests/e2e/pauses.py --build $(BUILD) --keys 1000000

# All kinds of load at once: MINUTES=60 with a million keys; half a minute with fewer belongs
# to "make check", where other things run beside it.
E2E_TOOLS += $(BUILD)/bench/kv-load $(BUILD)/bench/kv-pulse
CHECKS += mixed-load
CHECK_mixed-load = python3 tests/bench/mixed-load.py --build $(BUILD) --minutes 0.5 --keys 50000 --within 100

.PHONY: mixed-load
mixed-load: all $(BENCH_TOOLS)
	$(Q)python3 tests/bench/mixed-load.py --build $(BUILD) --minutes $(or $(MINUTES),60) $(BENCH)

# How soon a death is known, beside serf; and whether anybody is taken for dead under stress, which
# takes an hour each: make gossip-stress STRESS=cpu, STRESS=loss, HOURS=0.1.
.PHONY: bench-gossip gossip-stress
bench-gossip: all
	$(Q)python3 tests/bench/bench-gossip.py --build $(BUILD) $(BENCH)

gossip-stress: all
	$(Q)python3 tests/bench/bench-gossip.py --build $(BUILD) --stress $(or $(STRESS),loss) --hours $(or $(HOURS),1)

# How soon a lock is handed over, beside "etcdctl lock".
.PHONY: bench-lock
bench-lock: all
	$(Q)tests/lib/deps.sh etcd-server
	$(Q)python3 tests/bench/bench-lock.py --build $(BUILD) $(BENCH)
	$(Q)python3 tests/bench/bench-lock.py --etcd $(BENCH)

# A thousand members in one process: make pool POOL="--members 200".
.PHONY: pool
pool: $(BUILD)/pool
	$(Q)$(BUILD)/pool $(POOL)
