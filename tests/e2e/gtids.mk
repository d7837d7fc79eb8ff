# Sets of GTIDs beside those of real MariaDB and MySQL servers. Root; half a minute.

E2E_TOOLS += $(BUILD)/e2e/gtid-sums

$(BUILD)/e2e/gtid-sums: $(BUILD)/tests/e2e/gtid-sums.o $(call archives,base)
	@mkdir -p $(@D)
	@echo "  LD   $@"
	$(Q)$(CC) $(CFLAGS) $(LDFLAGS) -o $@ $^

.PHONY: e2e-gtids
e2e-gtids: $(BUILD)/e2e/gtid-sums
	$(Q)$(PYTEST) tests/e2e/mysql/test_gtids.py
