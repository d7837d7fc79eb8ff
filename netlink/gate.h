/*
 * The gate: nftables rules that cut a server and its virtual IPs off from their clients, unless
 * a set has an element. That element has a timeout, so the kernel closes the gate by itself.
 *
 * Each gate is a table of the family inet. If it has virtual IPs of IPv4, there is also a table of
 * the family arp with the same name. Each call changes them in one transaction.
 *
 * All functions return 0 or a negative errno, unless they say more. They need CAP_NET_ADMIN.
 */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "election/base/cleanup.h"
#include "election/base/endpoint.h"
#include "election/base/time.h"

enum {
        GATE_NAME_SIZE = 128,
        GATE_PORTS_MAX = 16,
        GATE_ADDRESSES_MAX = 16,
};

/* The kernel rounds a timeout down to ticks of up to 10 ms, and takes 0 for "forever". */
#define GATE_OPEN_MIN (10 * USEC_PER_MSEC)

struct gate_addresses {
        struct address list[GATE_ADDRESSES_MAX];
        size_t n;
};

/* What a closed gate stops. */
struct netlink_gate {
        char name[GATE_NAME_SIZE];
        uint16_t ports[GATE_PORTS_MAX]; /* the server's TCP ports */
        size_t n_ports;
        struct gate_addresses local; /* where it listens on them; none: at every address */
        struct gate_addresses peers; /* these reach the ports anyway, but not at a virtual IP */
        struct gate_addresses vips; /* no traffic, no ARP, no neighbor advertisement */
        bool keeps_connections; /* established ones wait, instead of being reset */
        bool stops_vips; /* even while it is open; only resets pass */
};

/* Both ignore what is in the list already, and return false if the list is full. */
bool netlink_gate_add_port(struct netlink_gate *g, uint16_t port);
bool gate_addresses_add(struct gate_addresses *a, const struct address *address);

bool gate_addresses_have(const struct gate_addresses *a, const struct address *address);
bool netlink_gate_equal(const struct netlink_gate *a, const struct netlink_gate *b);

/* The sockets. Keep them open: closing them after a change blocks for some 20 ms. */
struct netlink_filter;

int netlink_filter_new(struct netlink_filter **ret);
void netlink_filter_free(struct netlink_filter *f);
DEFINE_CLEANUP(struct netlink_filter *, netlink_filter_free)

/* Whether this kernel has all that gates need, and lets us use it. Changes nothing. */
int netlink_filter_probe(struct netlink_filter *f);

/*
 * Replaces whatever has the name of @g. The gate is open for @open_for from now, or closed if that
 * is less than GATE_OPEN_MIN.
 */
int netlink_gate_set(struct netlink_filter *f, const struct netlink_gate *g, usec_t open_for);

/*
 * Keeps an open gate open for @open_for from now, which can also be shorter than before. It never
 * opens a closed gate. -ENOENT: the gate has closed, or is gone.
 */
int netlink_gate_renew(struct netlink_filter *f, const struct netlink_gate *g, usec_t open_for);

/* Which connections behind a gate are meant. They can be combined. */
enum gate_scope {
        GATE_SCOPE_PORTS = 1 << 0, /* to the ports, except those that pass a closed gate */
        GATE_SCOPE_PORTS_AT_VIPS = 1 << 1,
        GATE_SCOPE_VIPS = 1 << 2, /* all TCP connections of the virtual IPs */
};

/* Connections that are to be reset. Begin with zeros. */
struct gate_clients {
        struct gate_client *list;
        size_t n, n_max;
        struct gate_addresses vips; /* the gate's virtual IPs that they use */
};

void gate_clients_done(struct gate_clients *c);

/* Adds the connections in @scope to @c. */
int netlink_gate_find_clients(struct netlink_filter *f, const struct netlink_gate *g,
                              unsigned scope, struct gate_clients *c);

/*
 * Resets up to @n_max of them, and takes those off the list. A client is told only if the machine
 * has a route to it and, with IPv4, still has the connection's address.
 */
int netlink_reset_clients(struct netlink_filter *f, struct gate_clients *c, size_t n_max);

/*
 * Both in one, for GATE_SCOPE_PORTS: resets the connections that @g stops when it is closed. TCP
 * would otherwise deliver the answers that the gate has dropped as soon as it opens, even if the
 * server has exited. Listeners stay.
 */
int netlink_gate_reset_clients(struct netlink_filter *f, const struct netlink_gate *g);

/* Ends the TCP connection from @local to @remote, if this host has it. */
int netlink_reset_connection(struct netlink_filter *f, const struct endpoint *local,
                             const struct endpoint *remote);

/* Succeeds also if there is no such gate. */
int netlink_gate_remove(struct netlink_filter *f, const char *name);

typedef bool netlink_name_fn(const char *name, void *userdata);

/*
 * Removes the gates whose names @matches accepts, whoever has set them. If one is closed, all
 * connections to its ports are reset first. Returns how many it has removed.
 */
int netlink_gates_sweep(struct netlink_filter *f, netlink_name_fn *matches, void *userdata);

/*
 * Begins to collect the changes that others make to the ruleset. Returns a descriptor that is
 * readable when there are some. It belongs to @f.
 */
int netlink_filter_watch(struct netlink_filter *f);

/*
 * Reads a bounded number of those changes, without waiting. Returns whether a table that @matches
 * accepts has changed, or may have changed because events were lost.
 */
bool netlink_filter_has_changed(struct netlink_filter *f, netlink_name_fn *matches, void *userdata);
