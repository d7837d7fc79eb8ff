/*
 * What a suspended master needs of the lease: its holder keeps the epoch, and a cluster that has just
 * regained its quorum waits for it. The rules S1 to S6 are in docs/design/gate.md.
 */
#include "election/service/service-internal.h"

bool service_is_suspended(const struct node_service *s)
{
        return s->failover && failover_state(s->failover) == FAILOVER_SUSPENDED;
}

struct instant service_suspend_until(const struct node_service *s, struct instant demote_at)
{
        if (!s->failover || !failover_may_suspend(s->failover))
                return INSTANT_NEVER;
        return instant_after(demote_at, s->config.failover.options.suspend_timeout);
}

struct instant service_suspend_end(const struct node_service *s)
{
        const struct node_holder *h = &s->holder;

        if (!h->hands_suspend || !s->failover || !failover_may_suspend(s->failover))
                return h->valid_until;
        return instant_later(h->valid_until, h->suspend_until);
}

/*
 * S6. A master that serves again needs no more time. One without a gate has shut down by now, but
 * may have the only copy of its last commits.
 */
bool service_suspend_awaits(const struct service_node *n, size_t service)
{
        const struct node_service *s = &n->services[service];
        const struct failover_report *r = &s->view.reports[s->view.holder];
        bool may_have_more = s->config.failover.has_database && s->view.sync.copies == 0;

        if (r->state == FAILOVER_MASTER && instant_until(r->heard, s->grace_from) > 0)
                return false;
        return (r->gate == GATE_ON || may_have_more) && !instant_reached(s->grace_until, n->now);
}

static struct history_event event_of(const struct service_node *n, const struct node_service *s,
                                     usec_t took, bool has_continued, const char *text)
{
        return (struct history_event){ .service = s->config.name,
                                       .kind = "suspended",
                                       .node = service_member_name(n, n->config.self),
                                       .wall = n->wall > took ? n->wall - took : 0,
                                       .took = took,
                                       .text = text,
                                       .details = has_continued ? "{\"continued\":true}"
                                                                : "{\"continued\":false}" };
}

void service_suspend_ended(struct service_node *n, const struct node_service *s,
                           const struct failover_effect *f)
{
        struct history_event event = event_of(n, s, f->took, f->ok, f->text);

        service_history_add(n, &event);
}

/* By rule S5, the executor shuts the master down when the engine ends. */
struct history_event service_suspend_cut_short(const struct service_node *n,
                                               const struct node_service *s)
{
        return event_of(n, s, instant_until(n->now, failover_since(s->failover)), false,
                        "the master was suspended, then shut down: failoverd ended on that node");
}
