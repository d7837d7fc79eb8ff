# Pools of gossip members in one process.

$(BUILD)/pool: $(BUILD)/tests/pool/main.o $(BUILD)/tests/pool/pool.o $(call archives,sim $(NEEDS_gossip))
	@echo "  LD   $@"
	$(Q)$(CC) $(CFLAGS) $(LDFLAGS) -o $@ $^ $(call pkg_libs,$(LIBS_gossip)) -lm
