# The longest pause of the loop while clients list and delete very many keys. Root; half a minute. With a million
# keys: make big-store.

PAUSES_TOOLS = $(BUILD)/bench/kv-load $(BUILD)/bench/kv-pulse
E2E_TOOLS += $(PAUSES_TOOLS)

.PHONY: e2e-pauses
e2e-pauses: all $(PAUSES_TOOLS)
	$(Q)$(PYTEST) -s tests/e2e/store/test_pauses.py
