# A pool of failoverd nodes and real serf agents. Root.

.PHONY: e2e-gossip
e2e-gossip: all
	$(Q)$(PYTEST) tests/e2e/gossip --ignore tests/e2e/gossip/test_handlers.py
