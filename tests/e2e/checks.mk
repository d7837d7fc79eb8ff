# Checks of a service. Root; an hour for wrong-plugins. Both print figures.

.PHONY: e2e-checks wrong-plugins
e2e-checks: all
	$(Q)$(PYTEST) -s tests/e2e/scripts/test_checks.py

wrong-plugins: all
	$(Q)INTERVAL=5 MINUTES=$(or $(MINUTES),60) $(PYTEST) -s tests/e2e/scripts/test_wrong_plugins.py
