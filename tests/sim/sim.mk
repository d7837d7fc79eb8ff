# The simulator, the deliberate bugs that it must find, and the text scenarios.

SEEDS ?= 1-2000
SECONDS ?= 60
JOBS ?= $(shell nproc)

.PHONY: sim sim-members sim-sync sim-fence sim-etcd sim-network sim-twin sim-orders sim-ports sim-upgrade sim-varied sim-all sim-self-test mutants

$(BUILD)/sim: $(BUILD)/$(ROOM_sim)/main.o $(call archives,$(NEEDS_sim))
	@echo "  LD   $@"
	$(Q)$(CC) $(CFLAGS) $(LDFLAGS) -o $@ $^ $(call pkg_libs,jansson)

# make sim SEED=7 tells the story of one seed.
sim: $(BUILD)/sim
	$(Q)$< $(if $(SEED),--seed $(SEED) --verbose,--seeds $(SEEDS) --jobs $(JOBS)) --seconds $(SECONDS)

# Members come and go in each seed, 500 times and more.
sim-members: $(BUILD)/sim
	$(Q)$< --seeds 100001-100100 --seconds $(SECONDS) --changes 500 --jobs $(JOBS)

# Synchronous replication in each seed. SEEDS=1-160000 are two hundred thousand simulated minutes.
sim-sync: $(BUILD)/sim
	$(Q)$< --sync --seeds $(SEEDS) --seconds $(SECONDS) --jobs $(JOBS)

# Fence devices in each seed, and machines that a hypervisor pauses.
sim-fence: $(BUILD)/sim
	$(Q)$< --fence --seeds $(SEEDS) --seconds $(SECONDS) --jobs $(JOBS)

# An external etcd in each seed.
sim-etcd: $(BUILD)/sim
	$(Q)$< --etcd --seeds $(SEEDS) --seconds $(SECONDS) --jobs $(JOBS)

# A real network in each seed. MODES="--sync --etcd --fence" adds any of these.
sim-network: $(BUILD)/sim
	$(Q)$< --network $(MODES) --seeds $(SEEDS) --seconds $(SECONDS) --jobs $(JOBS)

# A copy of a machine is booted beside it in each seed. MODES as above.
sim-twin: $(BUILD)/sim
	$(Q)$< --twin $(MODES) --seeds $(SEEDS) --seconds $(SECONDS) --jobs $(JOBS)

# Any order, on any node, at any time. MODES as above.
sim-orders: $(BUILD)/sim
	$(Q)$< --orders $(MODES) --seeds $(SEEDS) --seconds $(SECONDS) --jobs $(JOBS)

# Firewalls close ports. MODES may be --sync, --etcd or --orders.
sim-ports: $(BUILD)/sim
	$(Q)$< --ports $(MODES) --seeds $(SEEDS) --seconds $(SECONDS) --jobs $(JOBS)

# Major upgrades of the database. MODES may be --sync, --etcd, --fence or --orders.
sim-upgrade: $(BUILD)/sim
	$(Q)$< --upgrade $(MODES) --seeds $(SEEDS) --seconds $(SECONDS) --jobs $(JOBS)

# Services and nodes with their own settings, and trouble that comes again. MODES as above.
sim-varied: $(BUILD)/sim
	$(Q)$< --varied $(MODES) --seeds $(SEEDS) --seconds 15 --jobs $(JOBS)

# SEEDS in each combination of the modes.
sim-all: $(BUILD)/sim
	$(Q)for mode in '' --fence --orders '--orders --fence' '--changes 100' '--network --seconds 10' \
			'--network --fence --seconds 10' '--twin --seconds 5' '--disaster --seconds 5'; do \
		for more in '' --sync --etcd '--sync --etcd'; do \
			echo "== sim $$mode $$more"; \
			$< $$mode $$more --seeds $(SEEDS) --jobs $(JOBS) --keep-going --quiet || failed=1; \
		done; \
	done; exit $${failed:-0}

sim-self-test: $(BUILD)/sim
	$(Q)$< --self-test --seeds 1-20 --seconds 20

# Deliberate bugs, each in a copy of the tree, that the simulator must find. MUTANT=04 tries one.
mutants: $(BUILD)/sim
	$(Q)$(PYTEST) -v -s tests/mutants/test_mutants.py -m long -k '$(MUTANT)'
