# A real Patroni pair on three real stores: four minutes. Root.

.PHONY: e2e-patroni
e2e-patroni: all $(BUILD)/e2e/writer
	$(Q)$(PYTEST) -s tests/e2e/store/test_patroni.py
