# Three real stores under kill -9. Root.

# Two hundred rounds of random faults, and twenty losses: seven minutes.
.PHONY: e2e-store
e2e-store: all
	$(Q)ROUNDS=$(or $(ROUNDS),200) LOSSES=$(or $(LOSSES),20) $(PYTEST) \
		tests/e2e/store/test_linear.py tests/e2e/store/test_losses.py tests/e2e/store/test_histories.py
