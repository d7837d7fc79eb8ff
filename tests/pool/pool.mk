# Pools of gossip members in one process.

$(BUILD)/pool: $(BUILD)/tests/pool/main.o $(BUILD)/tests/pool/pool.o $(call archives,sim $(NEEDS_gossip))
	@echo "  LD   $@"
	$(Q)$(CC) $(CFLAGS) $(LDFLAGS) -o $@ $^ $(call pkg_libs,$(LIBS_gossip)) -lm

# An hour in which a fifth of all datagrams is lost, then deaths; and a large pool.
CHECKS_SPARE += pool-lossy pool-large
CHECK_pool-lossy = $(BUILD)/pool --members 5 --quiet 3600 --loss 200 --deaths 10
CHECK_pool-large = $(BUILD)/pool --members 200 --quiet 60
