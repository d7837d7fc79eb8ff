/*
 * Connection requests (TCP segments with SYN) for an address that is on its way to another host:
 * keeping them, and passing them on. The kernel selects them and keeps them in a socket's buffer.
 * We copy their bytes, and interpret none. Needs CAP_NET_RAW and CAP_NET_ADMIN.
 *
 * Closing one of these sockets blocks for some 20 ms.
 */
#pragma once

#include <net/ethernet.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "netlink/netlink.h"

/* The requests that a socket keeps: those that arrive at this host's hardware address. */
struct request_filter {
        unsigned ifindex;
        struct address to;
        struct address from; /* all zeros: from anybody */
};

/* Returns a socket that uses up to @memory bytes, and then ignores requests; or a negative errno. */
int requests_open(const struct request_filter *filter, size_t memory);

/* Changes the filter, except for its interface. The socket keeps what it has. */
int requests_select(int fd, const struct request_filter *filter);

/* Sends a bounded number of them to the neighbor @mac. The socket stays readable if it has more. */
void requests_forward(int fd, const struct request_filter *filter, const uint8_t mac[ETH_ALEN]);

/* The same to this host, which must have the address. Its firewall takes them for local traffic. */
void requests_loop_back(int fd, const struct request_filter *filter);

/* Returns a socket that hears other hosts announce the filter's address; or a negative errno. */
int announcements_open(const struct request_filter *filter);

/* The sender of the next one, if there is any. */
bool announcements_next(int fd, uint8_t ret_mac[ETH_ALEN]);

/* next-hop.c: what this host's own traffic needs when an address comes or goes. */

/* Whether packets to @address are accepted here. For IPv6, that begins a moment after it was set. */
bool netlink_address_is_local(struct netlink *nl, const struct address *address);

/* Drops the hardware address that this host has learned for @address. -ENOENT: it has none. */
int netlink_neighbour_forget(struct netlink *nl, const struct address *address, unsigned ifindex);

/* Makes this host's sockets notice that @address has come here. With IPv4, they do by themselves. */
int netlink_routes_renew(struct netlink *nl, const struct address *address, unsigned ifindex);
