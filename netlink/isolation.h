/*
 * An isolation for a drill: an nftables table that drops the traffic of some ports and addresses
 * while a set has elements. Those have a timeout, so the kernel ends the isolation by itself.
 *
 * The loopback interface and SSH's usual port are never cut. Both functions return 0 or a negative
 * errno, and need CAP_NET_ADMIN.
 */
#pragma once

#include "election/base/names.h"
#include "netlink/gate.h"

enum {
        ISOLATION_PORTS_MAX = 3 * MEMBERS_MAX + SERVICES_MAX,
        ISOLATION_VIPS_MAX = GATE_ADDRESSES_MAX * SERVICES_MAX,
};

struct netlink_isolation {
        uint16_t ports[ISOLATION_PORTS_MAX]; /* TCP and UDP, of this machine and of the peers */
        size_t n_ports;
        struct gate_addresses peers;
        struct address vips[ISOLATION_VIPS_MAX]; /* all their traffic */
        size_t n_vips;
};

/* Replaces an earlier isolation. It lasts for @length, and at least for GATE_OPEN_MIN. */
int netlink_isolation_begin(struct netlink_filter *f, const struct netlink_isolation *i,
                            usec_t length);

/* Succeeds also if there is none. */
int netlink_isolation_end(struct netlink_filter *f);
