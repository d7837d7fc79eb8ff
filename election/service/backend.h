/*
 * Between the services and the replica that keeps their leases and keys. The first half is what they
 * ask of it, in election/node-backend.c; the second is what it tells them. docs/design/leases.md says what
 * it must guarantee.
 */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "election/base/records.h"
#include "election/service/service.h"

enum service_store_state {
        SERVICE_STORE_UNREACHABLE, /* no request can succeed now */
        SERVICE_STORE_LAGGING, /* it is reachable, but the local copy is known to miss changes */
        SERVICE_STORE_REACHABLE,
};

/* A key in the local copy. All zero if there is no such key. */
struct service_value {
        const char *text;
        uint64_t version; /* the same on all members, and higher for a later write of any key */
};

enum service_action {
        SERVICE_PUT,
        SERVICE_APPEND, /* a new key below the path, with a number above those of earlier ones */
        SERVICE_DELETE,
};

struct service_write {
        enum service_action action;
        const char *path;
        const char *value; /* NULL is the empty string */
        bool if_absent; /* only if there is no such key */
        uint64_t if_version; /* only if the key has this version; 0: any */
        usec_t ttl; /* the key disappears after this time; 0: never */
        bool is_dispensable; /* it may be dropped to leave room for leases */
        uint64_t request; /* of the client that the backend answers; 0: nobody waits */
};

/* A renewal that is due. */
struct service_renewal {
        size_t service;
        struct store_renewal record; /* without a sequence */
        uint64_t old_incarnation; /* rule L10: the process whose lease is continued, or 0 */
        bool may_confirm; /* see service_lease_is_confirmable() */
        bool must_store; /* it has to reach the record, even if it is confirmed in another way */
        usec_t interval; /* until the next one */
        struct instant position_at; /* when the database last reported */
};

/*
 * No function blocks, and none keeps its arguments. Reads come from a local copy, and what they
 * return is valid until that changes. A request may be lost without notice. Its result is told
 * later, never during the call; only backend_renew() may call back, and not with a result.
 */

enum service_store_state backend_state(const struct node *n);
/* From when @member may get a lease. INSTANT_FOREVER: it cannot at present. */
struct instant backend_may_acquire_at(const struct node *n, node_id member, usec_t ttl);
/* How much longer than on a local network the farthest of @members may take to react. */
usec_t backend_slack(const struct node *n, node_set members);
/* Whether the store may have failed so recently that backend_may_acquire_at() does not show it. */
bool backend_is_doubted(const struct node *n);
/* Ends that doubt soon, for a moment at least, and calls service_leases_changed() then. */
void backend_test(struct node *n);
/* A pledge has changed. service_pledges_stored() follows when the disk has all of them. */
void backend_remember(struct node *n);
/* Rule K1: whether all members are known to spare the lease of a kept master. */
bool backend_all_spare_kept(const struct node *n);

/* Whether a renewal in the log can give a lease another TTL (rule L14). */
bool backend_may_change_ttl(const struct node *n);
/* The members that ran version 1.2 when they were last heard, also before a restart here. */
node_set backend_members_on_1_2(const struct node *n);
/* Rule K2: whether no member can take over without knowing the key with this @version. */
bool backend_is_lasting(const struct node *n, uint64_t version);
/* Rule E9: the members that can be made non-expiring. Those in @recorded are so already. */
node_set backend_possible_non_expiring(const struct node *n, node_set recorded);
/* Those that have long given no sign of life, neither directly nor through the store. */
node_set backend_absent(const struct node *n, node_set recorded);

/* NULL if the service has never had a master. */
const struct store_lease *backend_lease(const struct node *n, const char *service);
/* The master's position, if one has arrived by another way than the record. */
bool backend_position(const struct node *n, const char *service, struct failover_position *ret);
/* Requests a free lease. Returns a number for the request: not 0, and never used before. */
uint64_t backend_acquire(struct node *n, const char *service, usec_t ttl);
/* Returns such a number too, or 0 if nothing was sent to the store. */
uint64_t backend_renew(struct node *n, const struct service_renewal *renewal);
/* Frees @lease, of any process of this node. @last has a final position, or is NULL. */
void backend_release(struct node *n, const struct store_lease *lease, node_id reserved_for,
                     const struct store_renewal *last);

struct service_value backend_get(const struct node *n, const char *path);
/* Calls @visit with the value of each key in @directory. */
void backend_visit(const struct node *n, const char *directory,
                   void (*visit)(const char *value, void *userdata), void *userdata);
/* Takes effect at most once. The services see the result only by backend_get(). */
void backend_write(struct node *n, const struct service_write *write);
/* Deletes the keys in @directory, except for the @n_kept that were created last. */
void backend_trim(struct node *n, const char *directory, unsigned n_kept);

/* Sends @report to the other members that take part in failovers. */
void backend_report(struct node *n, const char *service, const struct failover_report *report);
/* Sends the results of our tests from outside to the same members. Only a voter has any. */
void backend_tell_reach(struct node *n, const struct buffer *results);
/* Whether this member and @member have lately heard each other. */
bool backend_is_linked(const struct node *n, node_id member);
/* These three are for the daemon, and are passed on in the order of the calls. */
void backend_effect(struct node *n, const struct node_effect *effect);
void backend_note(struct node *n, const struct node_note *note, const char *text);
/* The order @request is accepted, unless there is an @objection, which is valid until the next step. */
void backend_answer(struct node *n, uint64_t request, const char *objection);

/* The local copy has all that was stored before this process started. Until then, it is history. */
void service_store_caught_up(struct service_node *n);
/* The store has become unreachable, is back, or has a new server. Requests may have been lost. */
void service_store_switched(struct service_node *n);
/* The local copy has been replaced as a whole, so results may have been missed. */
void service_store_replaced(struct service_node *n);
/* Rule S6: an outage of the store has just ended, and masters have until @grace_until to answer. */
void service_store_recovered(struct service_node *n, struct instant grace_until);
/* To be called after each change of the local copy. */
void service_keys_changed(struct service_node *n);
void service_leases_changed(struct service_node *n);

enum service_lease_result {
        SERVICE_LEASE_GRANTED,
        SERVICE_LEASE_RENEWED,
        SERVICE_LEASE_REFUSED, /* a renewal */
        SERVICE_LEASE_RELEASED,
        SERVICE_LEASE_EXPIRED,
        SERVICE_LEASE_NOTED, /* the holder has renewed it without the store: `noted` is later */
};

struct service_lease_event {
        enum service_lease_result result;
        const char *service;
        uint64_t epoch;
        node_id member; /* GRANTED, RELEASED: who asked */
        uint64_t request; /* its number, if this process asked; else 0 */
        struct instant sent; /* it left this process no earlier; INSTANT_NEVER: as it was asked */
};

/* What became of a lease, whoever asked. The local copy already shows it. */
void service_lease_event(struct service_node *n, const struct service_lease_event *event);
/* Rule D1: whether our lease is valid. The backend minds rule L10 for one that is adopted. */
bool service_lease_is_confirmable(const struct service_node *n, size_t service);
/*
 * Members have promised that our lease is not expired until a TTL after @stamped. If the lease is not
 * confirmable, the backend must also know that nobody can have expired it before (rule D9).
 */
void service_lease_confirmed(struct service_node *n, size_t service, struct instant stamped);
/* The epoch that this process holds or held last, or 0. */
uint64_t service_lease_epoch(const struct service_node *n, size_t service);
/* Whether this node has given that epoch up, and its last deadline has passed. */
bool service_lease_is_spent(const struct service_node *n, size_t service);
/* Whether this process holds a lease, or is suspended under one. */
bool service_lease_holds_any(const struct service_node *n);
/* Whether @l is held in this node's name, and nothing proves that this machine is its holder. */
bool service_lease_is_of_other_boot(const struct service_node *n, const struct store_lease *l);
/* A renewal of that epoch with the current position, and without a sequence. */
void service_lease_renewal(const struct service_node *n, size_t service, struct store_renewal *ret);

/* Rules E9 and P2: the members whose confirmations our lease does not need. */
node_set service_non_expiring(struct service_node *n, size_t service);

/* A backend asks these three before it expires a lease. Rule K1: the master is kept. */
bool service_pause_spares(const struct service_node *n, const char *service, uint64_t epoch);
/* Rules E9 and P1: the expiry is left to others. */
bool service_bystanders_include_us(const struct service_node *n, const char *service);
/* Rule S6: the holder gets more time to answer. */
bool service_suspend_awaits(const struct service_node *n, size_t service);

/* Pledges; see pledge.c. */

struct service_pledge {
        uint64_t epoch; /* this member does not expire that lease; or 0 */
        bool gives_up_sync; /* it does not count as a synchronous standby, whatever the store says */
};

static inline bool service_pledge_exists(struct service_pledge pledge)
{
        return pledge.epoch != 0 || pledge.gives_up_sync;
}

/* The numbers are a format. */
enum service_stance {
        SERVICE_STANDS_BY, /* it has nothing to say */
        SERVICE_STANDS_ASIDE,
        SERVICE_STANDS_ASIDE_FROM_SYNC,
        SERVICE_RETURNS, /* it asks to be released from its pledge */
        SERVICE_RETURNS_TO_SYNC,
};

/* A member's answer to the direct renewal with @stamp. */
struct service_statement {
        node_id from;
        uint64_t epoch;
        struct instant stamp;
        enum service_stance stance;
};

struct service_pledge service_pledge_of(const struct service_node *n, size_t service);
/* An earlier process has given it. */
void service_pledge_recall(struct service_node *n, size_t service, struct service_pledge pledge);
void service_pledges_stored(struct service_node *n);
/* A direct renewal has come. Gives a pledge if one is needed, and returns what to answer. */
enum service_stance service_pledge_answer(struct service_node *n, size_t service, uint64_t epoch,
                                          struct instant stamp);
/* On the master. Returns whether the member is to be released. */
bool service_pledge_heard(struct service_node *n, size_t service,
                          const struct service_statement *told);
/* The master has returned our statement. Returns whether that has ended the pledge. */
bool service_pledge_released(struct service_node *n, size_t service, uint64_t epoch,
                             struct instant stamp);
/* The member @id has a new process, which must speak for itself. */
void service_pledges_forget(struct service_node *n, node_id id);
void service_pledge_look(struct service_node *n);
