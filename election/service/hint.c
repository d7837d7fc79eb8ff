/*
 * Hints: what is said about the health of other members. Evidence that one is gone shortens waits: for
 * a new leader, and in the preparation for a free lease. It decides nothing: an election takes votes,
 * and a lease its time. A hint that was wrong is over as soon as its member is heard.
 */
#include "election/service/service-internal.h"

/*
 * How many hints about a member are believed at once, and after how many election timeouts one more is:
 * false ones, however many, must not keep its followers from following, and who really dies again and
 * again is replaced each time.
 */
enum { HINTS_AT_ONCE = 8, HINT_PAUSE_TIMEOUTS = 10 };

/* Each hint that is believed is paid for with time, up to some in advance. */
static bool is_believed(const struct service_node *n, struct node_doubt *d)
{
        usec_t pause = HINT_PAUSE_TIMEOUTS * n->config.election_timeout;

        if (!instant_reached(d->paid_until, instant_after(n->now, (HINTS_AT_ONCE - 1) * pause)))
                return false;
        d->paid_until = instant_after(instant_later(d->paid_until, n->now), pause);
        return true;
}

static void end_doubt(struct service_node *n, struct node_doubt *d)
{
        if (!d->stands)
                return;
        d->stands = false;
        service_look_again(n);
}

void service_hint_well(struct service_node *n, node_id about)
{
        end_doubt(n, &n->doubts[about]);
}

bool service_hint_gone(struct service_node *n, node_id about)
{
        struct node_doubt *d = &n->doubts[about];

        if (!is_believed(n, d))
                return false;
        d->stands = true;
        d->since = n->now;
        service_look_again(n);
        return true;
}

void service_hint_heard(struct service_node *n, node_id from)
{
        struct node_doubt *d = &n->doubts[from];

        n->heard[from] = n->now;
        /* What was under way when the hint came proves nothing. */
        if (instant_reached(instant_after(d->since, n->config.heartbeat), n->now))
                end_doubt(n, d);
}

bool service_hint_misses(const struct service_node *n, size_t service)
{
        const struct node_service *s = &n->services[service];
        struct instant heard = n->heard[s->view.holder];

        return instant_reached(s->view.closed_by, n->now) &&
               instant_reached(instant_after(heard, s->config.chain.demote), n->now) &&
               service_store_is_reachable(n) && !service_suspend_awaits(n, service);
}

bool service_hint_doubts(const struct service_node *n, const struct store_lease *l)
{
        const struct node_doubt *d = &n->doubts[l->holder];

        /* Without a leader we miss renewals, and cannot take over anyway. */
        if (!d->stands || !service_store_is_reachable(n))
                return false;
        /*
         * A renewal proves as much as a message, if it cannot have been in the log of a leader that died
         * with the holder: a new one spreads that after its election.
         */
        return !instant_reached(instant_after(d->since, 2 * n->config.election_timeout), l->noted);
}
