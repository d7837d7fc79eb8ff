# failoverd. `make demo` and `make check` install what they need; `make help` lists the rest.

CC ?= gcc
PREFIX ?= /usr/local
BUILD ?= build
V ?= 0
Q := $(if $(filter 1,$(V)),,@)

# Each has a room actions/NAME with a main.c, and becomes an agent, failoverd-NAME. LIBS_NAME is what only it needs.
DATABASES := postgres mysql

LIBS_daemon      := libevent_core libevent_extra libsystemd jansson libssl libcrypto
LIBS_netlink     := libmnl
LIBS_conf        := libconfuse jansson
LIBS_gossip      := libpcre2-8
LIBS_agent       := jansson libevent_core libssl libcrypto libsystemd
LIBS_postgres    := libpq
LIBS_mysql       := libmariadb
LIBS_cloud       := libcurl jansson libevent_core libevent_extra libcrypto expat
LIBS_fence       := expat
LIBS_failoverctl := libcurl jansson libconfuse libsystemd libssl libcrypto ncursesw yaml-0.1
PKG_CONFIG_LIBS  := $(sort $(LIBS_daemon) $(LIBS_netlink) $(LIBS_conf) $(LIBS_gossip) $(LIBS_failoverctl) $(LIBS_agent) \
                           $(LIBS_cloud) $(LIBS_fence) $(foreach database,$(DATABASES),$(LIBS_$(database))))

WARNINGS := -Wall -Wextra -Wpedantic -Wshadow -Wconversion -Wstrict-prototypes -Wmissing-prototypes \
            -Wvla -Wunreachable-code
SANITIZERS := -fsanitize=address,undefined -fno-sanitize-recover=undefined -fno-omit-frame-pointer
SANITIZE := $(if $(SAN),$(SANITIZERS))
# As Debian builds the package, so that the tests run what is shipped.
HARDENING := -fstack-protector-strong -U_FORTIFY_SOURCE -D_FORTIFY_SOURCE=2
CFLAGS   ?= $(if $(SAN),-O1 -g1,-O2 -g $(HARDENING))
override CFLAGS += -std=c17 -D_GNU_SOURCE -I. $(WARNINGS) $(if $(WERROR),-Werror) $(SANITIZE)

# Trying make's own rules on every source and header would take seconds.
MAKEFLAGS += --no-builtin-rules
.DEFAULT_GOAL := all
include packaging/make/paths.mk packaging/make/cross.mk packaging/make/libraries.mk packaging/make/jobs.mk

include packaging/make/rooms.mk

NEEDS_hello := $(DATABASES) agent executor ground netlink $(NEEDS_conf) # a test of both ends of the agent protocol

archive = $(BUILD)/lib$(1).a
archives = $(foreach room,$(1),$(call archive,$(room)))

AGENTS := $(DATABASES:%=failoverd-%) failoverd-cloud failoverd-fence
PROGRAMS := failoverd failoverctl $(AGENTS)
GROUP_COMMIT := failoverd-group-commit.so
MAIN_failoverd   := daemon
MAIN_failoverctl := failoverctl
LINK_failoverd   := $(LIBS_daemon) $(LIBS_netlink) $(LIBS_conf) $(LIBS_gossip)
LINK_failoverctl := $(LIBS_failoverctl) $(LIBS_netlink)
MAIN_failoverd-cloud := cloud
LINK_failoverd-cloud := $(LIBS_cloud)
MAIN_failoverd-fence := fence
LINK_failoverd-fence := $(LIBS_fence)

define database_variables
MAIN_failoverd-$(1) := $(1)
LINK_failoverd-$(1) := $(LIBS_$(1)) $(LIBS_agent)
endef
$(foreach database,$(DATABASES),$(eval $(call database_variables,$(database))))

UNIT_SOURCES := $(wildcard tests/unit/*/test-*.c)
UNIT := $(addprefix $(BUILD)/unit/,$(basename $(notdir $(UNIT_SOURCES))))

.PHONY: all everything check check-rest check-all check-changed check-release test demo demo-cloud deps clean help install unit lint
all: $(addprefix $(BUILD)/,$(PROGRAMS) $(GROUP_COMMIT))

rooms_below = $(filter $(1)/%,$(foreach room,$(ROOMS),$(ROOM_$(room))))
c_files_below = $(wildcard $(1)/*.c) $(foreach folder,$(wildcard $(1)/*/.),$(call c_files_below,$(folder:/.=)))
sources_in = $(filter-out %/main.c $(addsuffix /%,$(call rooms_below,$(1))),$(call c_files_below,$(1)))

# ar knows members by their base names. Only in a new archive does it keep two that have the same one.
define room_rules
SOURCES_$(1) := $(call sources_in,$(ROOM_$(1)))
$(BUILD)/lib$(1).a: $$(patsubst %.c,$(BUILD)/%.o,$$(SOURCES_$(1)))
	$$(Q)mkdir -p $$(@D) && rm -f $$@ && ar rcs $$@ $$^
endef
$(foreach room,$(ROOMS),$(eval $(call room_rules,$(room))))

# Tests may start a program at the moment at which another one builds a package.
# Engine and agents run as other users, so the mode must not depend on the umask.
define program_rules
$(BUILD)/$(1): $(BUILD)/$(ROOM_$(MAIN_$(1)))/main.o $(BUILD)/commit.o $(call archives,$(NEEDS_$(MAIN_$(1))))
	@echo "  LD   $$@"
	$$(Q)$(CC) $(CFLAGS) $(LDFLAGS) $(LDFLAGS_$(1)) -o $$@.new $$^ $$(call pkg_libs,$(LINK_$(1))) -lm
	$$(Q)chmod 755 $$@.new && mv $$@.new $$@
endef
$(foreach program,$(PROGRAMS),$(eval $(call program_rules,$(program))))

# MariaDB and MySQL load this, so it is built without sanitizers.
$(BUILD)/$(GROUP_COMMIT): $(ROOM_preload)/group-commit.c
	@mkdir -p $(@D)
	@echo "  LD   $@"
	$(Q)$(CC) $(CPPFLAGS) $(filter-out -fsanitize%,$(CFLAGS) $(LDFLAGS)) -shared -fPIC -o $@.new $< -ldl -lpthread
	$(Q)chmod 644 $@.new && mv $@.new $@

$(BUILD)/%.o: %.c
	@mkdir -p $(@D)
	@echo "  CC   $<"
	$(Q)$(CC) $(CPPFLAGS) $(CFLAGS) $(INCLUDES) -MMD -MP -c -o $@ $<

$(BUILD)/tests/%.o $(BUILD)/e2e/%.so: HARDENING :=

# The compiler does not report the files that the assembler includes.
$(BUILD)/daemon/api/page/page.o: $(wildcard daemon/api/page/web/*)
$(BUILD)/daemon/failoverctl/setup/mysql.o: docs/examples/mariadb.cnf docs/examples/mysql.cnf

# tests/unit/*/test-ROOM-*.c is linked with what ROOM needs.
.SECONDEXPANSION:
unit_object = $(patsubst %.c,$(BUILD)/%.o,$(filter %/test-$(1).c,$(UNIT_SOURCES)))
$(BUILD)/unit/test-%: $$(call unit_object,$$*) $$(call archives,testlib $$(NEEDS_$$(firstword $$(subst -, ,$$*))))
	@mkdir -p $(@D)
	@echo "  LD   $@"
	$(Q)$(CC) $(CFLAGS) $(LDFLAGS) -Wl,--wrap=_cmocka_run_group_tests -o $@ $^ $(call pkg_libs,cmocka $(PKG_CONFIG_LIBS)) -lpthread -lm
$(BUILD)/unit/test-daemon-api-history: override LDFLAGS += -Wl,--wrap=api_store

# Debian's own Python has the packages that tests import. TESTS="a b" selects tests by parts of their names.
PYTHON ?= /usr/bin/python3
export PYTEST_DISABLE_PLUGIN_AUTOLOAD = 1
PYTEST = $(PYTHON) -m pytest --build=$(BUILD) $(if $(TESTS),-k '$(subst $() , or ,$(strip $(TESTS)))')
SCRIPT = PYTHONPATH=tests:tests/e2e $(PYTHON)

-include packaging/*.mk tests/*/*.mk tests/targets.mk

deps:
	$(Q)tests/lib/deps.sh $(or $(TIER),all)

NEED_ROOT = [ "$$(id -u)" -eq 0 ] || { echo '"make $@" creates network namespaces. Run it as root.' >&2; exit 1; }

# Installs what the demonstration needs and is missing, and shows the main job live.
demo:
	$(Q)$(NEED_ROOT)
	$(Q)tests/lib/deps.sh demo
	$(Q)$(MAKE) --no-print-directory all $(BUILD)/e2e/writer
	$(Q)python3 tests/harness/init.py python3 tests/e2e/demo.py --build $(BUILD) $(if $(filter-out 0,$(STAY)),--stay)

demo-cloud:
	$(Q)$(NEED_ROOT)
	$(Q)tests/lib/deps.sh demo python3-venv
	$(Q)$(MAKE) --no-print-directory all
	$(Q)tests/cloud/fetch.sh $(PYTHON) >/dev/null
	$(Q)$(SCRIPT) tests/harness/init.py unshare --net $(PYTHON) tests/bench/demo-cloud.py --build $(BUILD)

# The tiers of the tests. Each installs what it needs.
check check-rest check-changed check-release:
	$(Q)tests/lib/deps.sh check
	$(Q)BUILD=$(BUILD) tests/lib/check.sh $(or $(patsubst check-%,%,$(filter check-%,$@)),quick)

check-all:
	$(Q)BUILD=$(BUILD) .ci/run

# ONLY has pytest's arguments.
test: everything
	$(if $(ONLY),,$(error Name the tests, as in: make test ONLY='tests/e2e/failover -k switchover'))
	$(Q)$(RUN_SUITE)

everything: all $(UNIT) $(E2E_TOOLS) $(BUILD)/sim $(BUILD)/pool

unit: $(UNIT)
	$(Q)UNIT_EMULATOR='$(emulator)' $(PYTEST) -q tests/unit -m quick $(ONLY)

lint: $(call archives,base raft store gossip failover service node api failoverctl) $(patsubst %.c,$(BUILD)/%.o,$(wildcard actions/*/formats/*.c))
	$(Q)python3 tests/lint/lint.py $(BUILD)
	$(Q)python3 tests/lint/checkers.py

install: all
	install -D -m 755 $(BUILD)/failoverd $(DESTDIR)$(PREFIX)/sbin/failoverd
	install -D -m 755 $(BUILD)/failoverctl $(DESTDIR)$(PREFIX)/bin/failoverctl
	install -d $(DESTDIR)$(PREFIX)/libexec/failoverd
	install -m 755 $(AGENTS:%=$(BUILD)/%) $(DESTDIR)$(PREFIX)/libexec/failoverd/
	install -D -m 644 -t $(DESTDIR)$(PREFIX)/lib/failoverd $(BUILD)/$(GROUP_COMMIT)
	ln -sf ../../lib/failoverd/$(GROUP_COMMIT) $(DESTDIR)$(PREFIX)/libexec/failoverd/
	install -d $(addprefix $(DESTDIR)$(PREFIX)/share/,man/man1 man/man5 man/man8 bash-completion/completions)
	install -m 644 $(BUILD)/manual/failoverctl.1 $(DESTDIR)$(PREFIX)/share/man/man1/
	install -m 644 $(BUILD)/manual/failoverd.conf.5 $(DESTDIR)$(PREFIX)/share/man/man5/
	install -m 644 $(BUILD)/manual/failoverd.8 $(DESTDIR)$(PREFIX)/share/man/man8/
	install -m 644 $(BUILD)/manual/completion.bash $(DESTDIR)$(PREFIX)/share/bash-completion/completions/failoverctl
	ln -sf failoverctl $(DESTDIR)$(PREFIX)/share/bash-completion/completions/failoverd
	install -D -m 644 packaging/failoverd.service $(DESTDIR)/lib/systemd/system/failoverd.service
	install -m 644 packaging/failoverd-handover.service packaging/postgresql-failoverd@.service $(DESTDIR)/lib/systemd/system/
	sed -i 's|/usr/local/|$(PREFIX)/|' $(addprefix $(DESTDIR)/lib/systemd/system/,failoverd.service failoverd-handover.service)
	install -D -m 644 packaging/failoverd-postgresql.conf $(DESTDIR)/lib/systemd/system/postgresql@.service.d/failoverd.conf
	install -D -m 644 packaging/failoverd-postgresql-reload.conf $(DESTDIR)/lib/systemd/system/postgresql.service.d/failoverd.conf
	for unit in postgresql $(addprefix postgresql-,13 14 15 16 17 18 19); do \
		install -D -m 644 packaging/failoverd-postgresql-single.conf $(DESTDIR)/lib/systemd/system/$$unit.service.d/failoverd-guard.conf || exit; \
	done
	install -D -m 644 packaging/failoverd.sysusers $(DESTDIR)/usr/lib/sysusers.d/failoverd.conf
	install -D -m 644 packaging/failoverd.catalog $(DESTDIR)/usr/lib/systemd/catalog/failoverd.catalog
	packaging/copy-manual.sh $(DESTDIR)/usr/share/doc/failoverd

help:
	@echo 'make demo        show a failover live (root); STAY=1 keeps it up'
	@echo 'make demo-cloud  the same with an elastic IP (root)'
	@echo 'make             build the programs into build/'
	@echo 'make deb         build the package for this release of Debian or Ubuntu'
	@echo 'make rpm         build the package for this release of the RHEL family'
	@echo 'make repository  add the package to a signed apt repository; KEY= REPOSITORY='
	@echo 'make install     install; DESTDIR= PREFIX=/usr/local'
	@echo 'make deps        install what tests need (root); TIER=build|demo|check|all'
	@echo
	@echo 'make check          the quick tests, in under ten minutes (root)'
	@echo 'make check-changed  also the suites of what has changed; SINCE=HEAD (root)'
	@echo 'make check-all      the tests that CI runs (root)'
	@echo 'make check-release  all tests; goes on where it was interrupted (root)'
	@echo "make test           chosen tests; ONLY='tests/e2e/failover -k switchover'"
	@echo
	@echo 'make docs        write the generated parts of docs/reference/'
	@echo 'make site        the manual as a site with search, in build/site/'
	@echo 'make dist        an archive of the sources'
	@echo 'make lint        layers, formatting and static checkers'
	@echo 'make sim         the simulator; SEEDS=1-2000, or SEED=7 for one story'
	@echo 'make mutate      what the tests miss; FILES=election/failover/quorum.c ROUNDS=40'
	@echo 'make fuzz        the fuzzers; FUZZ=wal FUZZ_SECONDS=60'
	@echo 'make bench       outages as a client sees them, beside Patroni (root)'
	@echo 'make bench-large the same with a large, busy database (root, some hours)'
	@echo
	@echo 'Variables: V=1 prints commands; SAN=1, CC=clang, WERROR=1, BUILD=FOLDER'
	@echo 'More: CONTRIBUTING.md, tests/README.md, docs/design/measurements.md (benchmarks)'

clean:
	rm -rf $(BUILD)

# Objects are kept: they are prerequisites of archives and programs.
.SECONDARY:

-include $(shell find $(BUILD) -type f -name '*.d' 2>/dev/null)
