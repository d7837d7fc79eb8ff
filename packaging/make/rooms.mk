# The module graph. The build links by it, and tests/lint/lint.py checks the program's includes against it.
#
# A room is a folder, with those of its subfolders that are not rooms themselves; it becomes an archive.
# Each row has a name, a folder, and the rooms that it may include. Those must stand above it, so there is no cycle.

# NEEDS_name is the room and all that it depends on, in the linker's order: innermost last.
keep_last = $(if $(1),$(call keep_last,$(filter-out $(lastword $(1)),$(1))) $(lastword $(1)))
define room_variables
$(if $(filter-out $(ROOMS),$(3)),$(error room $(1) must stand below $(filter-out $(ROOMS),$(3))))
ROOMS += $(1)
ROOM_$(1) := $(2)
NEEDS_$(1) := $(call keep_last,$(1) $(foreach used,$(3),$(NEEDS_$(used))))
endef
room = $(eval $(room_variables))
ROOMS :=

$(call room,base,        election/base,)
$(call room,raft,        election/raft,      base)
$(call room,store,       election/store,     base)
$(call room,gossip,      election/gossip,    base)
$(call room,failover,    election/failover,  base)
$(call room,events,      election/events,    base raft gossip failover)
$(call room,service,     election/service,   base failover events)
$(call room,node,        election,           base raft store gossip failover events service)
$(call room,system,      system,             base)
$(call room,netlink,     netlink,            base)
$(call room,conf,        conf,               base system)
$(call room,cloud,       actions/cloud,      system base)
$(call room,fence,       actions/fence,      system base)
$(call room,agent,       actions/agent,      system base)
$(call room,postgres,    actions/postgres,   agent system base)
$(call room,mysql,       actions/mysql,      agent system base)
$(call room,preload,     actions/group-commit,)
$(call room,ground,      daemon/base,        base system)
$(call room,tls,         daemon/tls,         base system conf ground)
$(call room,etcd,        daemon/etcd,        base system conf)
$(call room,disk,        daemon/disk,        base system)
$(call room,http,        daemon/http,        base system ground tls)
$(call room,pool,        daemon/gossip,      base system gossip conf ground)
$(call room,peers,       daemon/peers,       base system ground tls)
$(call room,executor,    daemon/executor,    base system netlink conf ground)
$(call room,checks,      daemon/checks,      base system failover conf ground)
$(call room,engine,      daemon/engine,      base system gossip service node conf ground tls etcd checks disk peers pool)
$(call room,access,      daemon/access,      base system ground)
$(call room,problems,    daemon/problems,    base system)
$(call room,hazards,     daemon/hazards,     system conf problems)
$(call room,api,         daemon/api,         base system store service node conf ground tls http pool access problems hazards engine)
$(call room,daemon,      daemon,             base system node conf ground tls disk executor engine api)
$(call room,failoverctl, daemon/failoverctl, base system netlink conf ground tls etcd problems hazards executor)
$(call room,manual,      packaging/manual,   failoverctl daemon)
$(call room,sim,         tests/sim,          node problems)
$(call room,testlib,     tests/lib,)
