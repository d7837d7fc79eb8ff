# Faults as Prometheus and Nagios see them. Root; a minute, most of it waiting.

CHECKS_BESIDE += e2e-monitoring
CHECK_e2e-monitoring = python3 tests/e2e/monitoring.py --build $(BUILD)

.PHONY: e2e-monitoring
e2e-monitoring: all
	$(Q)$(CHECK_e2e-monitoring)
