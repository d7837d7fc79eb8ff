/* One address of a service, for the files that handle them. */
#pragma once

#include "daemon/executor/internal.h"
#include "netlink/relay.h"
#include "system/loop.h"

/* Somebody else removes our address: it is put back at once so often in so long, and then later each time. */
#define RESTORES_MAX 10
#define RESTORES_WINDOW (60 * USEC_PER_SEC)

/*
 * But for a moment, in which whoever empties an interface can end: `ip addr flush` goes over it until nothing is left,
 * fails if that does not come true, and would use up all tries.
 */
#define RESTORE_PAUSE (10 * USEC_PER_MSEC)

/* How long to wait after a failure: twice as long after each one, until an address has lasted for the longest wait. */
#define BACKOFF_WAIT_MIN USEC_PER_SEC
#define BACKOFF_WAIT_MAX (60 * USEC_PER_SEC)

/* Of some things that are in the way the kernel does not tell when they are over. */
#define PROBLEM_LOOK (5 * USEC_PER_SEC)

enum transit_state {
        TRANSIT_NONE,
        TRANSIT_AWAY, /* the address has left, and nobody has announced it: requests are kept */
        TRANSIT_ELSEWHERE, /* they are sent to the host that has announced it */
        TRANSIT_EXPECTED, /* it is being set here: requests are kept */
        TRANSIT_HERE, /* they are looped back */
};

/* The connection requests for an address that moves. */
struct transit {
        enum transit_state state;
        struct request_filter filter;
        struct event *requests, *announcements; /* each owns its socket; or NULL */
        uint8_t mac[ETH_ALEN]; /* of the last announcement */
        struct loop_timer timer; /* ends the state */
};

/* A service address. */
struct address_slot {
        struct service *service;
        unsigned prefix; /* as configured: that of its network */
        bool finds_interface; /* none is configured */
        struct vip vip; /* with the prefix of a host, always */
        /* why nobody reaches it here, or could if it was here; empty: all is well */
        char problem[REASON_SIZE];
        bool is_here; /* on this host, as last seen */
        /* set by us under this hold: whatever others make of it, it goes with the lease */
        bool is_ours;
        bool is_foreign; /* added to this host outside failoverd, as last seen */
        bool is_asked_for; /* in the last search for conflicts */
        bool is_lent; /* here only while its clients are reset */
        bool is_reached; /* by its clients, as far as this host can know */
        bool has_route; /* to its network, by us; also if an earlier life may have made one */
        bool is_touched; /* something has happened that concerns it */
        struct instant renew_at; /* before that, the kernel keeps it long enough */
        struct instant ends_at; /* when the kernel takes it by itself */

        unsigned ifindex; /* the link, as last seen; 0: none */
        bool was_running;
        bool has_neighbours; /* no loopback or dummy, where a network would end */
        uint8_t mac[LINK_ADDRESS_MAX];
        size_t mac_len;

        unsigned n_announced; /* since there was a reason to begin anew */
        struct loop_timer announce; /* the next announcement */
        struct instant local_by; /* the first one waits for the kernel at most until then */
        struct transit transit;

        bool is_removed; /* by somebody else, a moment ago, */
        struct instant restore_at; /* until when it is left so */
        struct instant restores[RESTORES_MAX]; /* when it was put back, a ring */
        unsigned n_restores;
        unsigned n_setbacks; /* in a row */
        struct instant again; /* after the last one it is not tried before, */
        char setback[REASON_SIZE]; /* which was this one */
        struct loop_timer retry;

        struct routing *routings; /* the configured routes and rules that we have added */
        size_t n_routings;
        struct instant routings_due; /* they are added again then */

        struct source_routes hook_routes; /* as the last hook has left them */
        bool lacks_hook_routes; /* the address has been away since */
};

static inline struct netlink *slot_netlink(const struct address_slot *a)
{
        return a->service->executor->netlink;
}

static inline const char *slot_print(const struct address_slot *a, char ret[static ADDRESS_SIZE])
{
        address_print(&a->vip.address, ret, ADDRESS_SIZE);
        return ret;
}

/* Whether the addresses of @s are to be here, and may be. */
static inline bool addresses_are_served(const struct service *s)
{
        return s->addresses.wanted && s->grip == GRIP_HELD;
}

/* Returns 0 or -ENAMETOOLONG. */
int slot_new(struct service *s, const struct conf_vip *conf, struct address_slot **ret);
void slot_free(struct address_slot *a);

/*
 * Without a name in the configuration it is the interface whose network has the address now. The one
 * of before stays known if there is none, and is good enough while the address is served: it may be its
 * own address that is missing for a moment.
 */
int slot_choose_interface(struct address_slot *a);

void slot_note_link(struct address_slot *a, const struct link_state *link);

/* Sets it and reads it back. -EAGAIN: somebody has removed it in between. */
int slot_put(struct address_slot *a);

/* Whether it may have been the kernel that has removed it by now. */
bool slot_has_run_out(const struct address_slot *a);

/* Prolongs its time in the kernel, if a good part of that is over. */
int slot_renew(struct address_slot *a);

/* The network of an address comes with the interface's own one; where there is none, by a route of ours. */
int slot_connect(struct address_slot *a);

/* Takes it off the host. */
int slot_remove(struct address_slot *a);

/* The same; what fails is logged. */
void slot_take_away(struct address_slot *a);

/* Tells the neighbours now, and again and again. */
void slot_announce_anew(struct address_slot *a);

/* Words for the error @r of what was to be done to the address. */
void slot_describe_failure(const struct address_slot *a, const char *what, int r, char *ret,
                           size_t size);

/* address-transit.c: clients that connect while the address moves. */

void transit_init(struct address_slot *a);
void transit_done(struct address_slot *a);
/* Call it before the address is removed. */
void transit_leave(struct address_slot *a);
/* Call it before the address is set. */
void transit_expect(struct address_slot *a);
/* The address is here under a valid hold, and has been announced. */
void transit_arrive(struct address_slot *a);

/* address-fit.c */

/* Whether clients find it at its interface once it is there; else why not. */
bool slot_fits(struct address_slot *a, char ret_problem[static REASON_SIZE]);

/* Words a problem. It begins with "address", by which the others know it: see fit() in election/failover/rank.c. */
__attribute__((format(printf, 3, 4))) void slot_object(const struct address_slot *a,
                                                       char ret[static REASON_SIZE],
                                                       const char *format, ...);

/* address-routing.c: the configured routes and rules of an address. */

/* Adds those of today's configuration and removes the others. A failure becomes the slot's problem. */
void slot_route(struct address_slot *a);
/* Whether it is time to do that again. */
bool slot_route_is_due(const struct address_slot *a);
/* Removes them; what fails is logged. */
void slot_unroute(struct address_slot *a);
/* Removes all of ours from the host that no address has added. */
void routings_clean(struct executor *x);

/* address-hook-routes.c. A failure becomes the slot's problem. */
void slot_restore_hook_routes(struct address_slot *a);

/* address-backoff.c: an address that does not stay, or cannot be set, is tried again later each time. */

void setback_note(struct address_slot *a, const char *why);
/* Whether it is too early to try again. */
bool setback_is_on(const struct address_slot *a);
/* Looks at one that has a problem when it may be tried again, or when nothing is heard of that for long. */
void slot_look_later(struct address_slot *a);
/* Somebody has removed the address, which may come back in a moment. */
void removal_note(struct address_slot *a);
/* Whether that moment lasts. */
bool removal_is_on(struct address_slot *a);
/* Notes that the address is put back. Returns whether it may be put back at once. */
bool setback_allows_restore(struct address_slot *a);
