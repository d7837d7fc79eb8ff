/* This host's own firewall, which failoverd must neither bypass nor be stopped by. */
#pragma once

#include <stdbool.h>

#include "netlink/gate.h"
#include "netlink/netlink.h"

/*
 * Whether anybody but failoverd has a table in nftables or in the legacy iptables. True if in doubt.
 * @f is NULL on a kernel without nftables.
 */
bool netlink_has_firewall(struct netlink_filter *f);

/*
 * Tells connection tracking that the connection of @t has just been closed. A stateful firewall then
 * passes the tickle, its answer and the reset, but judges a new connection from that port as usual.
 * The entry expires by itself, by default after 10 s. An existing entry is left alone, and so is a
 * kernel that tracks no connections. Returns 0 or a negative errno.
 */
int netlink_admit_tickle(struct netlink_filter *f, const struct tickle *t);
