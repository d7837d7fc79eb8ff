/* The sockets behind netlink/gate.h. */
#pragma once

#include "netlink/gate.h"
#include "netlink/internal.h"
#include "netlink/nftables.h"

struct netlink_filter {
        struct netlink *tables; /* nf_tables */
        struct netlink *sockets; /* sock_diag */
        struct mnl_socket *changes; /* NULL until netlink_filter_watch() */
        struct nft_batch batch;
};

/* Whether the kernel can list TCP sockets and destroy them. */
int netlink_filter_probe_reset(struct netlink_filter *f);
