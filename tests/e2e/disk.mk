# Disks that are full, fail or rot, under real daemons in namespaces of their own. Root; a minute.

SHIM_DISK := $(BUILD)/e2e/shim-disk.so $(BUILD)/e2e/shim-rename.so

E2E_TOOLS += $(SHIM_DISK)

# For any program, so without the sanitizers of ours.
$(SHIM_DISK): $(BUILD)/e2e/%.so: tests/e2e/%.c
	@mkdir -p $(@D)
	@echo "  LD   $@"
	$(Q)$(CC) $(filter-out -fsanitize%,$(CFLAGS)) -shared -fPIC -o $@ $<

.PHONY: e2e-disk
e2e-disk: $(BUILD)/failoverd $(BUILD)/failoverctl $(SHIM_DISK)
	$(Q)$(PYTEST) tests/e2e/store/test_disk.py
