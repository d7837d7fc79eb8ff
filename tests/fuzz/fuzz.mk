# Coverage-guided fuzzing of what reads bytes from outside: make fuzz FUZZ=store-command FUZZ_SECONDS=60
# What a target begins with stands in tests/fuzz/corpus/TARGET.

FUZZ_SECONDS ?= 30
FUZZ ?= $(patsubst tests/fuzz/fuzz-%.c,%,$(wildcard tests/fuzz/fuzz-*.c))

FUZZ_SOURCES_access        := $(addprefix daemon/access/,edit.c policy.c rights.c secret.c)
FUZZ_SOURCES_conf          := $(wildcard conf/*.c conf/*/*.c)
FUZZ_SOURCES_store-command := $(wildcard election/store/*.c)
FUZZ_SOURCES_store-snapshot := $(wildcard election/store/*.c)
FUZZ_LOG := daemon/base/journal.c daemon/base/spool.c daemon/base/systemd.c
FUZZ_TLS := $(wildcard daemon/tls/*.c conf/*.c conf/*/*.c) daemon/base/sockaddr.c $(FUZZ_LOG)
FUZZ_SOURCES_snapshot      := election/snapshot.c $(wildcard election/store/*.c election/raft/*.c)
FUZZ_SOURCES_etcd-record   := election/etcd-record.c election/members.c $(FUZZ_SOURCES_snapshot)
FUZZ_SOURCES_members       := election/members.c daemon/engine/joining.c $(wildcard daemon/disk/wal*.c)
FUZZ_SOURCES_raft-message  := $(wildcard election/raft/*.c)
FUZZ_SOURCES_node-message  := $(wildcard election/*.c election/service/*.c election/raft/*.c election/store/*.c election/failover/*.c)
FUZZ_SOURCES_link          := daemon/engine/hands.c $(FUZZ_LOG) $(wildcard conf/*.c conf/*/*.c election/failover/*.c)
FUZZ_SOURCES_lines         := actions/agent/settings.c actions/postgres/own-settings.c \
                              actions/postgres/version.c
FUZZ_SOURCES_wal           := $(wildcard daemon/disk/wal*.c) tests/lib/scratch.c
FUZZ_SOURCES_peers-wire    := daemon/peers/wire.c
FUZZ_SOURCES_peers         := $(wildcard daemon/peers/*.c) daemon/base/tcp.c daemon/base/port.c $(FUZZ_TLS)
FUZZ_SOURCES_tls           := $(FUZZ_SOURCES_peers) $(wildcard daemon/http/*.c) tests/lib/scratch.c
FUZZ_SOURCES_gossip        := $(wildcard election/gossip/*.c election/gossip/*/*.c)
FUZZ_SOURCES_envelope      := daemon/gossip/envelope.c daemon/gossip/seal.c $(wildcard election/gossip/*.c election/gossip/*/*.c)
FUZZ_SOURCES_http          := daemon/http/parse.c daemon/api/base/form.c daemon/api/etcd/keys-parse.c election/store/path.c

FUZZ_CFLAGS := -fsanitize=fuzzer-no-link,address,undefined -fno-sanitize-recover=undefined -g -O1 \
               -std=c17 -D_GNU_SOURCE -I.

$(BUILD)/fuzz/obj/election/base/version.o: FUZZ_CFLAGS += -DFAILOVERD_VERSION='"fuzz"'
$(BUILD)/fuzz/obj/%.o: %.c
	@mkdir -p $(@D)
	$(Q)clang $(FUZZ_CFLAGS) $(INCLUDES) -MMD -MP -c -o $@ $<

fuzz_objects = $(patsubst %.c,$(BUILD)/fuzz/obj/%.o,tests/fuzz/fuzz-$(1).c $(FUZZ_SOURCES_$(1)) $(wildcard election/base/*.c election/base/*/*.c system/*.c))

$(BUILD)/fuzz/fuzz-%: $$(call fuzz_objects,$$*)
	@echo "  LD   $@"
	$(Q)clang -fsanitize=fuzzer,address,undefined -o $@ $^ \
		$(call pkg_libs,libconfuse libevent_core jansson libsystemd libssl libcrypto $(LIBS_gossip)) -lm

.PHONY: fuzzers fuzz fuzz-corpus
fuzzers: $(FUZZ:%=$(BUILD)/fuzz/fuzz-%)

fuzz: fuzzers
	$(Q)for target in $(FUZZ); do \
		mkdir -p $(BUILD)/fuzz/corpus-$$target && \
		$(BUILD)/fuzz/fuzz-$$target -max_total_time=$(FUZZ_SECONDS) $(BUILD)/fuzz/corpus-$$target \
			$$(ls -d tests/fuzz/corpus/$$target 2>/dev/null) || exit 1; \
	done

# Once over what is committed: no finding comes back.
fuzz-corpus: fuzzers
	$(Q)$(PYTEST) tests/fuzz
