# What the documentation tells programmers to type is typed. Root, for the agent's test.

.PHONY: extending
extending: all
	$(Q)$(PYTEST) tests/docs/test_extending.py
