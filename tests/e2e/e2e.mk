# Tests of the whole, in network namespaces that they make and remove. Root.

E2E_TOOLS += $(BUILD)/e2e/writer $(BUILD)/e2e/writer-mysql $(BUILD)/e2e/address-watch

$(BUILD)/e2e/%: $(BUILD)/tests/e2e/%.o
	@mkdir -p $(@D)
	@echo "  LD   $@"
	$(Q)$(CC) $(CFLAGS) $(LDFLAGS) -o $@ $^ $(call pkg_libs,libpq libmariadb)

.PHONY: e2e isolation bench e2e-takeover

e2e: all $(E2E_TOOLS)
	$(Q)$(PYTEST) tests/e2e/failover/test_faults.py tests/e2e/failover/test_stopped.py -m postgres

# A cut-off primary has let go before the other accepts its first write, twenty times.
isolation: all $(E2E_TOOLS)
	$(Q)$(PYTEST) tests/e2e/failover/test_faults.py::test_isolated_primary_lets_go_first -m postgres --repeat 20

# How soon after the end of a dead master's lease the promotion begins: the timelines of fifteen rounds.
e2e-takeover: all $(E2E_TOOLS)
	$(Q)$(SCRIPT) tests/bench/takeover.py --build $(BUILD)

# The outage that a client sees, for each kind of fault.
bench: all $(E2E_TOOLS)
	$(Q)$(SCRIPT) tests/bench/bench.py --build $(BUILD) $(DATABASE:%=--database %) $(BENCH)

# The PostgreSQL agent alone against real servers.
.PHONY: e2e-agent e2e-agent-versions
e2e-agent: $(BUILD)/failoverd-postgres $(BUILD)/e2e/shim-rename.so
	$(Q)$(PYTEST) tests/e2e/postgres/test_agent_*.py

# The same with other versions of PostgreSQL, built there by other compilers; VERSIONS=18 is one of them.
VERSIONS ?= 13 17 18
e2e-agent-versions:
	$(Q)for version in $(VERSIONS); do \
		tests/lib/postgres.sh $$version make --no-print-directory -j 2 WERROR=1 \
			BUILD=build/postgres-$$version all e2e-agent TESTS="$(TESTS)" || exit 1; \
	done
