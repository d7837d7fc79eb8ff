# Coverage-guided fuzzing of what reads bytes from outside: make fuzz FUZZ=store-command FUZZ_SECONDS=60
# What a target begins with stands in tests/fuzz/corpus/TARGET.

FUZZ_SECONDS ?= 30
FUZZ ?= $(patsubst tests/fuzz/fuzz-%.c,%,$(wildcard tests/fuzz/fuzz-*.c))

FUZZ_NEEDS := testlib $(DATABASES) agent $(NEEDS_daemon)
FUZZ_WRAPS_mysql-options := -Wl,--wrap=work_run_path,--wrap=file_read,--wrap=glob

.PHONY: fuzz-programs fuzzers fuzz fuzz-corpus

# Needs CC=clang and SAN=1. These mutate blindly; "fuzzers" adds the coverage that guides them.
fuzz-programs: $(FUZZ:%=$(BUILD)/fuzz-%)

# failoverctl has some names in common with the agents, so the others are not linked with it.
$(BUILD)/fuzz-patroni-files: $(BUILD)/tests/fuzz/fuzz-patroni-files.o $(call archives,testlib $(NEEDS_failoverctl))
	@echo "  LD   $@"
	$(Q)$(CC) $(CFLAGS) $(LDFLAGS) -fsanitize=fuzzer -o $@ $^ $(call pkg_libs,$(PKG_CONFIG_LIBS)) -lm

$(BUILD)/fuzz-%: $(BUILD)/tests/fuzz/fuzz-%.o $(call archives,$(FUZZ_NEEDS))
	@echo "  LD   $@"
	$(Q)$(CC) $(CFLAGS) $(LDFLAGS) $(FUZZ_WRAPS_$*) -fsanitize=fuzzer -o $@ $^ $(call pkg_libs,$(PKG_CONFIG_LIBS)) -lm

fuzzers:
	$(Q)$(MAKE) --no-print-directory BUILD=$(BUILD)/fuzz CC=clang SAN=1 CFLAGS='-O1 -g -fsanitize=fuzzer-no-link' fuzz-programs

fuzz: fuzzers
	$(Q)for target in $(FUZZ); do \
		mkdir -p $(BUILD)/fuzz/corpus-$$target && \
		$(BUILD)/fuzz/fuzz-$$target -max_total_time=$(FUZZ_SECONDS) $(BUILD)/fuzz/corpus-$$target \
			$$(ls -d tests/fuzz/corpus/$$target 2>/dev/null) || exit 1; \
	done

# What CI runs: the committed inputs, and the same few mutations of them each time.
fuzz-corpus:
	$(Q)$(MAKE) --no-print-directory BUILD=$(BUILD)/sanitized CC=clang SAN=1 fuzz-programs
	$(Q)$(PYTEST) tests/fuzz
