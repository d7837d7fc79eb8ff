# Faults as Prometheus and Nagios see them. Root.

.PHONY: e2e-monitoring
e2e-monitoring: all
	$(Q)$(PYTEST) tests/e2e/monitoring
