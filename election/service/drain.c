/*
 * A node that is drained: each of its services gives itself away (see failover/). The drain is
 * settled when the caller has nothing left to give away either.
 */
#include <assert.h>

#include "election/service/service-internal.h"

#define TAKEN_WITHIN (500 * USEC_PER_MSEC)
/* after all that time we are a member like any other again */
#define NOT_STOPPED (5 * USEC_PER_SEC)

/* Services look at their world anew, and the others hear whether we take something over. */
static void change(struct service_node *n, enum failover_drain drain)
{
        n->drain.drain = drain;
        for (size_t i = 0; i < n->config.n_services; i++) {
                n->services[i].looked_at = false;
                n->services[i].report_at = n->now;
        }
}

void service_drain_begin(struct service_node *n, const struct node_event *event)
{
        n->drain.id++;
        n->drain.spared = event->order.spared;
        n->drain.returned = 0;
        n->drain.reserve = event->order.is_patient ? event->order.length / 2 : 0;
        n->drain.is_forced = event->order.is_forced;
        n->drain.accepts_loss = event->order.accepts_loss;
        n->drain.began = n->now;
        n->drain.until = instant_after(n->now, event->order.length);
        n->drain.ends_at = instant_after(n->drain.until, NOT_STOPPED);
        n->drain.is_settled = false;
        change(n, event->order.drain);
}

enum failover_drain service_drain_of(const struct service_node *n, size_t service)
{
        static_assert(SERVICES_MAX <= 64, "a bit for each service");

        return (n->drain.spared | n->drain.returned) & UINT64_C(1) << service ? FAILOVER_DRAIN_NONE
                                                                              : n->drain.drain;
}

/* Whoever the lease was given to asks for it now, which a change of the leader would delay. */
static bool is_being_taken(const struct service_node *n, const struct failover_view *v)
{
        return v->lease == FAILOVER_LEASE_FREE && v->reserved_for != NODE_NOBODY &&
               v->reserved_for != n->config.self &&
               !instant_reached(instant_after(v->freed_at, TAKEN_WITHIN), n->now);
}

/* Whether the master still needs this standby for its commits, or without etcd for its lease. */
static bool is_still_needed(const struct service_node *n, const struct node_service *s)
{
        /* A pledge answers one renewal, and is told with the next. */
        usec_t limit = FAILOVER_RELIEVED_WITHIN +
                       (service_pledge_is_due(n, s) ? 2 * s->config.renew : 0);

        return n->drain.drain == FAILOVER_DRAIN_STOP &&
               !instant_reached(
                       instant_earlier(instant_after(n->drain.began, limit), n->drain.until),
                       n->now) &&
               (service_pledge_is_due(n, s)
                        ? !s->pledge.is_told
                        : service_store_is_reachable(n) &&
                                  failover_is_still_awaited(s->failover, &s->view));
}

/* Whether a service is away, or stays for a reason. Without the store a lease cannot be given back. */
static bool is_settled(const struct service_node *n, const struct node_service *s)
{
        if (is_being_taken(n, &s->view))
                return false;
        if (!s->failover)
                return true;
        if (upgrade_is_open(&s->view.upgrade) && service_store_is_reachable(n))
                return false; /* we are undoing it */
        switch (failover_state(s->failover)) {
        case FAILOVER_STANDBY:
                return !is_still_needed(n, s);
        case FAILOVER_CANDIDATE:
        case FAILOVER_FENCED:
                return true;
        case FAILOVER_MASTER:
                return !failover_is_preparing(s->failover) &&
                       failover_stays(s->failover)[0] != '\0';
        case FAILOVER_RELEASING:
                return !service_store_is_reachable(n);
        case FAILOVER_CAMPAIGNING:
        case FAILOVER_PROMOTING:
        case FAILOVER_SWITCHING:
        case FAILOVER_RESTARTING:
        case FAILOVER_DEMOTING:
        case FAILOVER_SUSPENDED:
        case FAILOVER_STATES:
                return false;
        }
        return false;
}

static bool is_flushing(const struct service_node *n)
{
        for (size_t i = 0; i < n->config.n_services; i++)
                if (n->drain.reserve > 0 && service_drain_of(n, i) != FAILOVER_DRAIN_NONE &&
                    n->services[i].failover && failover_is_flushing(n->services[i].failover))
                        return true;
        return false;
}

bool service_drain_look(struct service_node *n)
{
        if (n->drain.drain == FAILOVER_DRAIN_NONE)
                return false;
        if (is_flushing(n)) {
                n->drain.until = instant_later(n->drain.until,
                                               instant_after(n->now, n->drain.reserve));
                n->drain.ends_at = instant_after(n->drain.until, NOT_STOPPED);
        }
        if (instant_reached(n->drain.ends_at, n->now)) {
                change(n, FAILOVER_DRAIN_NONE);
                return false;
        }
        for (size_t i = 0; i < n->config.n_services; i++)
                if (service_drain_of(n, i) != FAILOVER_DRAIN_NONE &&
                    !is_settled(n, &n->services[i]))
                        return false;
        return !n->drain.is_settled;
}

void service_drain_settle(struct service_node *n)
{
        n->drain.is_settled = true;
        if (n->drain.drain == FAILOVER_DRAIN_MOVE)
                change(n, FAILOVER_DRAIN_NONE);
}

struct instant service_drain_deadline(const struct service_node *n)
{
        return n->drain.drain == FAILOVER_DRAIN_NONE ? INSTANT_FOREVER : n->drain.ends_at;
}

struct node_drain_view service_drain_view(const struct service_node *n)
{
        return (struct node_drain_view){ .drain = n->drain.drain,
                                         .spared = n->drain.spared,
                                         .is_flushing = is_flushing(n),
                                         .id = n->drain.id,
                                         .is_settled = n->drain.is_settled };
}
