# Faults at the worst moment, including the long tests. Root; a quarter of an hour.

.PHONY: adverse
adverse: all $$(E2E_TOOLS)
	$(Q)$(PYTEST) $(patsubst %,tests/e2e/failover/test_%.py,promotion_faults rejoin_faults switchover_faults \
		network_faults member_disks operators)
