# The programs and preloaded libraries that end-to-end tests use: from tools/ to build/e2e/.

TOOL_SOURCES := $(notdir $(wildcard tests/e2e/tools/*.c))
SHIMS := $(patsubst %.c,$(BUILD)/e2e/%.so,$(filter shim-%,$(TOOL_SOURCES)))
TOOLS := $(patsubst %.c,$(BUILD)/e2e/%,$(filter-out shim-%,$(TOOL_SOURCES)))
E2E_TOOLS += $(TOOLS) $(SHIMS)

TOOL_NEEDS_executor-host := $(NEEDS_daemon)
TOOL_NEEDS_gtid-sums     := base
TOOL_LINK_executor-host  := $(LINK_failoverd)

TOOL_NEEDS_procedures := $(NEEDS_failoverctl)
TOOL_LINK_procedures  := $(LINK_failoverctl)

TOOL_MAIN_restarting-ctl  := $(BUILD)/daemon/failoverctl/main.o
TOOL_NEEDS_restarting-ctl := $(NEEDS_failoverctl)
TOOL_LINK_restarting-ctl  := $(LINK_failoverctl)
TOOL_FLAGS_restarting-ctl := -Wl,--wrap=manager_ask

$(TOOLS): $(BUILD)/e2e/%: $(BUILD)/tests/e2e/tools/%.o $$(TOOL_MAIN_$$*) $$(call archives,$$(TOOL_NEEDS_$$*))
	@mkdir -p $(@D)
	@echo "  LD   $@"
	$(Q)$(CC) $(CFLAGS) $(LDFLAGS) $(TOOL_FLAGS_$*) -o $@ $^ $(call pkg_libs,$(or $(TOOL_LINK_$*),libpq libmariadb))

# Any program may load these, so they are built without sanitizers.
$(SHIMS): $(BUILD)/e2e/%.so: tests/e2e/tools/%.c
	@mkdir -p $(@D)
	@echo "  LD   $@"
	$(Q)$(CC) $(filter-out -fsanitize%,$(CFLAGS)) -shared -fPIC -o $@ $<
