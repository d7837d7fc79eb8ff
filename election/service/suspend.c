/*
 * What a suspended master needs of the lease: its holder keeps the epoch, and a cluster that has just
 * regained its quorum waits for it. The rules S1 to S6 are in docs/leases.md.
 */
#include "election/node-internal.h"

/* A connection between members takes up to two seconds to come back. */
#define GRACE (3 * USEC_PER_SEC)

/* In a mere election, the candidates are heard more often than once in so many timeouts. */
enum { OUTAGE_TIMEOUTS = 3 };

bool node_is_suspended(const struct node_service *s)
{
        return s->failover && failover_state(s->failover) == FAILOVER_SUSPENDED;
}

struct instant node_suspend_until(const struct node_service *s, struct instant demote_at)
{
        if (!s->failover || !failover_may_suspend(s->failover))
                return INSTANT_NEVER;
        return instant_after(demote_at, s->config.failover.suspend_timeout);
}

struct instant node_suspend_end(const struct node_service *s)
{
        const struct node_holder *h = &s->holder;

        if (!h->hands_suspend || !s->failover || !failover_may_suspend(s->failover))
                return h->valid_until;
        return instant_later(h->valid_until, h->suspend_until);
}

/* The latest time since which a majority of the voters was heard. */
static struct instant majority_heard(const struct node *n)
{
        const struct raft_members *m = raft_members(n->raft);
        const struct instant *heard = n->contact.heard;
        struct instant latest = INSTANT_NEVER;

        for (unsigned i = 0; i < m->n_voters; i++) {
                struct instant since = heard[m->voters[i]];
                unsigned count = 0;

                for (unsigned k = 0; k < m->n_voters; k++)
                        count += m->voters[k] == n->config.self ||
                                 instant_reached(since, heard[m->voters[k]]);
                if (count >= node_quorum(n))
                        latest = instant_later(latest, since);
        }
        return latest;
}

void node_suspend_look(struct node *n)
{
        struct node_contact *c = &n->contact;
        usec_t timeout = n->config.election_timeout;
        bool is_lost = raft_leader(n->raft) == NODE_NOBODY;
        struct instant last = is_lost ? instant_later(majority_heard(n), c->last) : n->now;

        if (c->is_lost && c->last.usec != INSTANT_NEVER.usec &&
            instant_until(last, c->last) > OUTAGE_TIMEOUTS * timeout) {
                c->regained = n->now;
                c->grace_until = instant_after(n->now, GRACE + 2 * timeout);
        }
        c->last = last;
        c->is_lost = is_lost;
}

/*
 * S6. A master that serves again needs no more time. One without a gate has shut down by now, but
 * may have the only copy of its last commits.
 */
bool node_suspend_awaits(const struct node *n, size_t service)
{
        const struct failover_view *v = &n->services[service].view;
        const struct failover_report *r = &v->reports[v->holder];
        bool may_have_more = n->services[service].config.failover.has_database &&
                             v->sync.copies == 0;

        if (r->state == FAILOVER_MASTER && instant_until(r->heard, n->contact.regained) > 0)
                return false;
        return (r->gate == GATE_ON || may_have_more) &&
               !instant_reached(n->contact.grace_until, n->now);
}

static struct history_event event_of(const struct node *n, const struct node_service *s,
                                     usec_t took, bool has_continued, const char *text)
{
        return (struct history_event){ .service = s->config.name,
                                       .kind = "suspended",
                                       .node = node_name(n, n->config.self),
                                       .wall = n->wall > took ? n->wall - took : 0,
                                       .took = took,
                                       .text = text,
                                       .details = has_continued ? "{\"continued\":true}"
                                                                : "{\"continued\":false}" };
}

void node_suspend_ended(struct node *n, const struct node_service *s,
                        const struct failover_effect *f)
{
        struct history_event event = event_of(n, s, f->took, f->ok, f->text);

        node_history_add(n, &event);
}

/* By rule S5, the executor shuts the master down when the engine ends. */
struct history_event node_suspend_cut_short(const struct node *n, const struct node_service *s)
{
        return event_of(n, s, instant_until(n->now, failover_since(s->failover)), false,
                        "the master was suspended, then shut down: failoverd ended on that node");
}
