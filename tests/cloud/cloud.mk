# Elastic addresses, in namespaces that have no way out. Root.

CLOUD = tests/cloud/run.sh $(1) --build $(BUILD)

CHECKS_BESIDE += cloud-agent cloud-judges cloud-schedules cloud-cluster
CHECK_cloud-agent = $(call CLOUD,agent.py)
CHECK_cloud-judges = $(call CLOUD,agent.py) --judges
CHECK_cloud-schedules = $(call CLOUD,schedules.py) --schedules 3 --jobs 9
CHECK_cloud-cluster = $(call CLOUD,cluster.py)

SCHEDULES ?= 200

.PHONY: e2e-cloud e2e-openstack cloud-schedules demo-cloud
e2e-cloud: $(BUILD)/failoverd $(BUILD)/failoverctl $(BUILD)/failoverd-cloud
	$(Q)$(CHECK_cloud-agent)
	$(Q)$(CHECK_cloud-judges)
	$(Q)$(CHECK_cloud-cluster)

cloud-schedules: $(BUILD)/failoverd-cloud
	$(Q)$(call CLOUD,schedules.py) --schedules $(SCHEDULES) $(PROVIDERS)

e2e-openstack: $(BUILD)/failoverd-cloud
	$(Q)$(CHECK_cloud-agent) openstack
	$(Q)$(call CLOUD,schedules.py) --schedules $(SCHEDULES) --jobs 4 openstack

demo-cloud:
	$(Q)tests/lib/deps.sh --demo
	$(Q)$(MAKE) --no-print-directory all
	$(Q)$(call CLOUD,demo.py)
