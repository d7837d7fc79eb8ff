/*
 * A diversion: an nftables table that gives new TCP connections for one port to another socket, while the port changes
 * hands. Packets stay as they are, so firewalls judge them as before, and open connections go on. That socket must
 * have IP_TRANSPARENT. Once it is closed, the table has no effect.
 *
 * All functions return 0 or a negative errno, and need CAP_NET_ADMIN.
 */
#pragma once

#include "netlink/gate.h"

enum {
        DIVERSION_ADDRESSES_MAX = 64,
        DIVERSION_BYPASS_MARK =
                0x66640000, /* a local socket with this SO_MARK reaches the port itself */
};

struct netlink_diversion {
        struct address addresses[DIVERSION_ADDRESSES_MAX]; /* of this machine */
        size_t n_addresses;
        uint16_t port, port_substitute;
};

/* Replaces an earlier diversion. */
int netlink_diversion_begin(struct netlink_filter *f, const struct netlink_diversion *d);
/* Only asks whether the kernel could. */
int netlink_diversion_check(struct netlink_filter *f, const struct netlink_diversion *d);
/* Succeeds also if there is none. */
int netlink_diversion_end(struct netlink_filter *f);
