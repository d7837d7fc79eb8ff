/*
 * Changes the configuration files of all nodes at once; docs/design/configuration.md has the protocol.
 *
 * Edits are a JSON object of full names and values. A value is a string, with commas between the elements of a
 * list, or null to remove the option:
 *
 *      { "service.orders.ttl": "5s", "cluster.heartbeat": null, "member.db3.address": "10.0.0.3" }
 *
 * A member's block comes and goes with its address. When it goes, so do its fence block and its place in each
 * service's "members". The other names of a block are member.NAME.role, .site, .host_name, .api_port, .raft_port and
 * .gossip_port. Name them all when you add a member, with null for a default: a node that was away may still have
 * an earlier block of that name.
 *
 * The result must be a valid configuration on every node, and two voters are valid only with mode = manual. So to
 * replace a member, leave its block until the successor is known, and then change the address, or remove one block
 * and add the other in the same edits. To go down to two for good, set service.NAME.mode in the same edits. A node
 * refuses to remove its own block or to change its own address, so take a member off the cluster's list first.
 */
#pragma once

#include "daemon/failoverctl/ctl.h"

/*
 * Has @edits checked on every node that is up, and applied on all or none. Returns CTL_YES when each of those nodes
 * runs with them; the others catch up when they are back. May be repeated: what is already so is no change. Prints
 * only complaints, and asks nothing. Needs the endpoints of @c, a quorum, and the role admin.
 */
enum ctl_exit cluster_config_apply(struct ctl *c, const json_t *edits);

/*
 * Each node notes beside its main file which version its files have, and applies all later changes. For a node whose
 * files are copied from another one: call conf_version_read() (conf/edit.h) there BEFORE the files are read, and
 * conf_version_write() on the new node before failoverd starts. Without that note a node goes through all changes
 * that the cluster still keeps. That alters nothing in a current copy, unless it was edited by hand after a change.
 */

/* command.c: failoverctl config show|set|unset|edit|undo */
bool cluster_config_has_verb(const char *word);
enum ctl_exit cluster_config_command(struct ctl *c);
