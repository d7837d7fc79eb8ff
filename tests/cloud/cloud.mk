# Elastic addresses, in namespaces that have no way out. Root.

CLOUD_SCHEDULES = SCHEDULES=$(or $(SCHEDULES),200) $(PYTEST) tests/cloud/test_schedules.py -s

.PHONY: e2e-cloud e2e-openstack cloud-schedules demo-cloud
e2e-cloud: $(BUILD)/failoverd $(BUILD)/failoverctl $(BUILD)/failoverd-cloud
	$(Q)$(PYTEST) tests/cloud --ignore tests/cloud/test_schedules.py -m "not long"

cloud-schedules: $(BUILD)/failoverd-cloud
	$(Q)JOBS=12 $(CLOUD_SCHEDULES)

e2e-openstack: $(BUILD)/failoverd-cloud
	$(Q)tests/cloud/unpack-openstack.sh /var/cache/failoverd-tests/openstack
	$(Q)$(PYTEST) tests/cloud/test_agent.py -m long
	$(Q)PROVIDERS=openstack JOBS=2 $(CLOUD_SCHEDULES)

demo-cloud:
	$(Q)tests/lib/deps.sh demo python3-venv
	$(Q)$(MAKE) --no-print-directory all
	$(Q)tests/cloud/fetch.sh $(PYTHON) >/dev/null
	$(Q)$(SCRIPT) tests/harness/init.py unshare --net $(PYTHON) tests/bench/demo-cloud.py --build $(BUILD)
