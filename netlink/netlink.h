/*
 * The room netlink/: service addresses on this host's interfaces, by the kernel's own interface.
 * It sets, renews, removes, reads and watches addresses and links, and tells the neighbours who
 * owns an address now (ARP, neighbour discovery). It may touch: netlink, packet and raw sockets of
 * the network namespace it is called in. It knows no event loop, configuration, clock or log: whoever
 * calls it decides whether an address is to be held and until when, and says what errors mean.
 *
 * All functions answer 0 or a negative errno unless they say more. None waits longer than
 * NETLINK_WAIT_MSEC for an answer of the kernel; a call can take longer only while the kernel
 * itself holds its configuration lock, for example during the removal of an interface. Interfaces
 * are named; an index is looked up again in each call, because one that vanishes and comes back
 * has another. Needs CAP_NET_ADMIN for addresses, CAP_NET_RAW for announcements.
 */
#pragma once

#include <net/if.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "election/base/cleanup.h"
#include "election/base/endpoint.h"
#include "election/base/routing.h"
#include "election/base/time.h"

enum {
        NETLINK_WAIT_MSEC = 200, /* for one answer of the kernel */
        VIP_TAG = 0xfa, /* protocol number that marks our addresses in the kernel (Linux 5.18) */
        ROUTING_TAG = 0xfb, /* the same for configured routes and rules */
        ROUTINGS_OURS_MAX = 32768, /* of these on one host */
        VIP_LABEL_SIZE = IFNAMSIZ, /* the kernel keeps no longer label */
        VIPS_OURS_MAX = 1024, /* addresses with our tag on one host */
        LINK_ADDRESS_MAX = 32, /* bytes of a hardware address; Ethernet 6, InfiniBand 20 */
};

/* A lifetime without an end. */
#define VIP_FOREVER UINT32_MAX

/* One context: a socket for requests. Not to be shared by threads. */
struct netlink;

int netlink_new(struct netlink **ret);
void netlink_free(struct netlink *nl);
DEFINE_CLEANUP(struct netlink *, netlink_free)

/* Addresses. */

/* A service address as it is configured. */
struct vip {
        struct address address;
        /*
         * vip_prefix_len_host(): with that of its network it becomes the primary or a secondary of the interface's own
         * address, depending on who comes first, and the kernel removes secondaries together with their primary.
         */
        unsigned prefix_len;
        char interface[IFNAMSIZ]; /* empty: none is known, which only netlink_vip_set() refuses */
        char label[VIP_LABEL_SIZE]; /* IPv4 only; empty: the interface's name */
};

/* An address as the kernel reports it. */
struct host_address {
        struct address address;
        /* the other end of a point-to-point address; else the address itself */
        struct address peer;
        unsigned prefix_len;
        unsigned ifindex;
        uint32_t valid_sec; /* what is left, or VIP_FOREVER */
        uint32_t preferred_sec; /* 0: never chosen as source of new connections */
        uint32_t flags; /* IFA_F_... */
        uint8_t tag; /* VIP_TAG if it is ours; 0 if nobody said, or the kernel cannot tell */
        bool tentative; /* duplicate detection still runs: not usable yet */
        bool duplicate; /* duplicate detection failed: not usable */
};

/* What this host has of a service address. */
struct vip_state {
        bool present; /* at its interface, with its prefix, and ours: described by `found` */
        bool stray; /* ours, but at another interface or with another prefix */
        bool foreign; /* somebody else put it on this host, at whatever interface */
        struct host_address found;
};

/*
 * Puts @vip on its interface or renews it, for @valid_sec seconds (at least 1, or VIP_FOREVER);
 * after them the kernel takes it away by itself. Repeating it is harmless. No connected route
 * comes with it, IPv6 duplicate detection is left out, and an IPv6 address is never chosen as
 * source of new connections. When it returns 0, the kernel has acknowledged; packets to a new IPv6
 * address are accepted a moment later, when a worker of the kernel has made its route.
 *
 * -EEXIST: the host has this address from somebody else, or ours elsewhere, and not at its place;
 * netlink_vip_get() tells which, nothing was changed. -ENODEV: there is no such interface.
 * -EINVAL: prefix, label, interface or lifetime is impossible. -ETIMEDOUT: no answer, the address
 * may be there or not.
 */
int netlink_vip_set(struct netlink *nl, const struct vip *vip, uint32_t valid_sec);

/*
 * The same for an address that is known to be in place at the interface with that index: one question to the kernel,
 * however many addresses the host has. -ENODEV.
 */
int netlink_vip_renew(struct netlink *nl, const struct vip *vip, unsigned ifindex,
                      uint32_t valid_sec);

/*
 * The same, whoever has the address on this host, and in whatever form: then it is there once, as netlink_vip_set() puts
 * it. For an address that was ours and has been changed by others, or added again.
 */
int netlink_vip_take(struct netlink *nl, const struct vip *vip, uint32_t valid_sec);

/* Makes @vip an address like the administrator's: with @prefix_len, no lifetime and no tag. */
int netlink_vip_disown(struct netlink *nl, const struct vip *vip, unsigned prefix_len);

/*
 * Takes @vip off this host, wherever one with our tag is, each with its exact prefix. 0 means that
 * the host does not have the address any more, or never had it (missing interface included). Addresses
 * of others that the kernel has made its secondaries stay.
 * -EEXIST: ours is gone, but the host still has the address from somebody else, which is left
 * alone. Kernels before 5.18 keep no tag: there, an address at the interface of @vip that looks as
 * we make it (limited lifetime, no connected route) is taken for ours.
 */
int netlink_vip_remove(struct netlink *nl, const struct vip *vip);

/* The same, and that of others goes, too. */
int netlink_vip_remove_all(struct netlink *nl, const struct vip *vip);

/* What the host has of @vip. A missing interface is not an error: it has nothing there. */
int netlink_vip_get(struct netlink *nl, const struct vip *vip, struct vip_state *ret);

/* Whether @have is @vip as we set it at the interface @ifindex, also on a kernel without tags. */
bool netlink_vip_is(const struct netlink *nl, const struct vip *vip, unsigned ifindex,
                    const struct host_address *have);

/* Whether the kernel is known to keep VIP_TAG. */
bool netlink_keeps_tags(struct netlink *nl);

/*
 * All addresses with our tag, as an array for free(). Finds what an earlier life has left behind;
 * on kernels before 5.18 nothing. -E2BIG: more than VIPS_OURS_MAX.
 */
int netlink_vip_list_ours(struct netlink *nl, struct vip **ret, size_t *ret_n);

/*
 * Whether @address lies inside the prefix of an address that others have put on @interface, which then has the route
 * of that network. -ENODEV.
 */
int netlink_address_is_connected(struct netlink *nl, const char *interface,
                                 const struct address *address, bool *ret);

/*
 * The name of the interface on which the network of @address is: the one that has another address of
 * it, by others than us. -ENETUNREACH: there is none.
 */
int netlink_interface_for(struct netlink *nl, const struct address *address,
                          char ret[static IFNAMSIZ]);

/* The name of the interface that has @address. -EADDRNOTAVAIL: there is none. */
int netlink_interface_of(struct netlink *nl, const struct address *address,
                         char ret[static IFNAMSIZ]);

/*
 * Makes the network of @vip, the first @prefix_len bits of its address, reachable through its interface, with @vip as
 * the source. Any route that others have for that network goes first. @vip must be in place; @valid_sec is what
 * netlink_vip_set() was told: the route ends with the address, also when the kernel takes that away. Repeating it is
 * harmless, and needed for IPv6 with each renewal, and when the link was down. -ENODEV, -ENETDOWN. -EINVAL: the prefix
 * is that of a host, or the address is not in place.
 */
int netlink_route_set(struct netlink *nl, const struct vip *vip, unsigned prefix_len,
                      uint32_t valid_sec);

/* Takes that route away. 0 also if there is none. */
int netlink_route_remove(struct netlink *nl, const struct vip *vip, unsigned prefix_len);

/* 32 or 128. */
unsigned vip_prefix_len_host(const struct vip *vip);

/* Whether the first @prefix_len bits of @a and @b agree; false if the families do not. */
bool address_in_prefix(const struct address *a, const struct address *b, unsigned prefix_len);

/* Configured routes and rules. Each has a family. They carry our tag, and others' are left alone. */

/* Repeating it is harmless. -ENODEV, -ENETUNREACH: the gateway is not on a connected network. */
int netlink_routing_add(struct netlink *nl, const struct routing *routing);

/* 0 also if there is none. */
int netlink_routing_remove(struct netlink *nl, const struct routing *routing);

/*
 * While @is_on, the host answers for @vip even if it does not have that address: by a route of the type "local",
 * without our tag. It has no lifetime, so no node with a lease may rely on it.
 */
int netlink_vip_bridge(struct netlink *nl, const struct vip *vip, bool is_on);

/* All that carry our tag, as an array for free(). -E2BIG: more than ROUTINGS_OURS_MAX. */
int netlink_routing_list_ours(struct routing **ret, size_t *ret_n);

/* Static routes that others have added, and whose preferred source is one address. Begin with zeros. */
struct source_routes {
        struct netlink_message *requests;
        size_t n, n_max;
};

/* Replaces @routes with those that have @source now. */
int source_routes_save(struct source_routes *routes, const struct address *source);
/* Adds those that are missing. */
int source_routes_restore(struct netlink *nl, const struct source_routes *routes);
void source_routes_done(struct source_routes *routes);

/* Links. */

struct link_state {
        unsigned ifindex;
        char interface[IFNAMSIZ];
        bool up; /* set so by the administrator */
        bool running; /* up, and operational */
        bool carrier; /* something is at the other end of the cable */
        bool no_arp; /* without neighbours to tell: loopback, tunnels */
        bool no_ipv6; /* switched off there */
        bool forwards_ipv6; /* this host is a router there */
        bool promotes_secondaries; /* IPv4, as set for this interface */
        uint8_t mac[LINK_ADDRESS_MAX];
        size_t mac_len; /* 0: none */
        uint8_t broadcast[LINK_ADDRESS_MAX]; /* as long as the MAC */
};

/* -ENODEV: there is no such interface. */
int netlink_link_get(struct netlink *nl, const char *interface, struct link_state *ret);

/* What happens to links and addresses. */

enum netlink_event_type {
        NETLINK_ADDRESS_ADDED, /* or renewed, or changed: also by ourselves */
        NETLINK_ADDRESS_REMOVED,
        NETLINK_LINK_CHANGED, /* or added */
        NETLINK_LINK_REMOVED,
        NETLINK_OVERRUN, /* events were lost: read again all that matters */
};

struct netlink_event {
        enum netlink_event_type type;
        union {
                struct host_address address; /* of ADDRESS events */
                struct link_state link; /* of LINK events */
        };
};

/* Called with each event; @event is valid only meanwhile. It must not free the monitor. */
typedef void netlink_event_fn(const struct netlink_event *event, void *userdata);

struct netlink_monitor;

/* Events are collected from here on: read the state after this call, and none is missed. */
int netlink_monitor_new(struct netlink_monitor **ret);
void netlink_monitor_free(struct netlink_monitor *m);
DEFINE_CLEANUP(struct netlink_monitor *, netlink_monitor_free)

/* Readable when there are events. Stays the monitor's. */
int netlink_monitor_fd(const struct netlink_monitor *m);

/*
 * Reads what is there without waiting and tells @callback. Stops after a bounded number of
 * datagrams; the descriptor then stays readable. Returns the number of events. After a negative
 * answer the monitor may still be used, but events may be lost.
 */
int netlink_monitor_read(struct netlink_monitor *m, netlink_event_fn *callback, void *userdata);

/* Telling the neighbours. */

/* A packet socket that is open before it is needed; one is enough for all addresses. */
struct announcer;

/* Borrows @nl, which must live longer. */
int announcer_new(struct netlink *nl, struct announcer **ret);
void announcer_free(struct announcer *a);
DEFINE_CLEANUP(struct announcer *, announcer_free)

/*
 * Tells all neighbours that @vip is at this host's interface now: for IPv4 a gratuitous ARP request
 * and a reply, for IPv6 an unsolicited neighbour advertisement. Only to be called after the kernel
 * has acknowledged the address. Returns 0 when sent, also where there is nobody to tell (interface
 * without ARP). -ENODEV: no such interface. -EOPNOTSUPP: its hardware addresses do not have six
 * bytes. -ENETDOWN, -ENOBUFS, -EAGAIN: not sent now, try again soon.
 */
int announcer_send(struct announcer *a, const struct vip *vip);

/* A host that says that it has an address. */
struct rival {
        struct address address;
        unsigned ifindex;
        uint8_t mac[6];
};

/* Returns a socket for the next two, for addresses of @family; or a negative errno. */
int rivals_open(int family);
/* Asks the neighbours who has @vip. Returns 0 or a negative errno. */
int rivals_ask(struct netlink *nl, int fd, const struct vip *vip);
/* The next answer that has arrived, to any question. */
bool rivals_next(int fd, struct rival *ret);
/* A second interface on the same network answers too. */
bool rival_is_this_host(const struct rival *r);

/*
 * A TCP segment out of sequence, for a connection that another host had at our address. The client
 * answers with the number that it expects, and the kernel resets the connection with that number.
 *
 * A bare ACK would do, but connection tracking takes it for a new connection from the server, and
 * then finds the client's next SYN from that port invalid. So it has FIN or SYN, with which no
 * tracking begins. A stateful firewall on the way may drop the first kind as out of its window. It
 * passes the second, to which Linux before 6.0 gives only 1000 answers a second.
 */
struct tickle {
        struct endpoint from, to;
        unsigned ifindex; /* where a link-local client is */
        bool has_syn; /* instead of FIN */
};

/* Returns a socket for tickles to addresses of @family; or a negative errno. */
int tickle_open(int family);
/* This host must have the address that @t comes from. Does not wait. */
int tickle_send(int fd, const struct tickle *t);

/* Whether each renewal of a gate would be in the kernel's audit log. Only root can find that out. May wait. */
bool netlink_gate_is_audited(void);

/*
 * How long to wait before the next announcement of @address when @n_sent have been sent since it came to this host (or
 * since there is a reason to start over). They fall 0, 10, 50, 200 ms, 1, 2, 5, 10, 20 and 40 s after the first, then
 * every 60 s. After the first 5 s each wait is up to a quarter shorter, by the address: many that have come together
 * are not announced together for ever.
 */
usec_t announce_wait(unsigned n_sent, const struct address *address);
