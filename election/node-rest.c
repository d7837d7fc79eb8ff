/*
 * What an idle member costs is mostly its wake-ups. So heartbeats, reports and announcements travel
 * with the renewals, which have to be sent and answered anyway.
 */
#include "election/node-internal.h"

/* The next renewal is always a little late, and must come before what is to travel with it. */
enum { JITTER_PART = 8 };

usec_t node_rest_interval(const struct node *n)
{
        usec_t interval = RAFT_REST_TIMEOUTS * n->config.election_timeout;

        for (size_t i = 0; i < n->config.n_services; i++)
                if (service_config(n->services, i)->renew < interval)
                        interval = service_config(n->services, i)->renew;
        return interval;
}

static void tell_raft(struct node *n)
{
        node_feed_raft(n, &(struct raft_event){ .type = RAFT_EVENT_REST,
                                                .now = n->now,
                                                .interval = n->rest_interval });
}

void node_rest_look(struct node *n)
{
        bool may_rest = n->config.rests && node_is_leader(n) && node_presence_all_rest(n);
        usec_t interval = may_rest ? node_rest_interval(n) : 0;

        interval += interval / JITTER_PART;
        if (interval == n->rest_interval)
                return;
        n->rest_interval = interval;
        tell_raft(n);
}

void node_rest_renewing(struct node *n)
{
        if (n->config.rests)
                node_presence_look(n);
        if (n->rest_interval > 0)
                tell_raft(n);
}

void node_rest_travel_along(struct node *n, size_t service)
{
        usec_t renew;

        if (!n->config.rests || service == n->config.n_services)
                return;
        renew = service_config(n->services, service)->renew;
        node_presence_hurry(n, renew);
        service_report_early(n->services, service, renew / JITTER_PART);
}

/* Earlier versions read a byte behind each message for Raft, and ignore the rest. */
void node_rest_put(const struct raft_message *m, struct buffer *b)
{
        if (m->type != RAFT_APPEND || m->pause == 0)
                return;
        buffer_put_u8(b, 0);
        buffer_put_u64(b, m->pause);
}

void node_rest_get(struct raft_message *m, struct reader *r)
{
        if (m->type == RAFT_APPEND && r->n >= sizeof(uint64_t))
                m->pause = reader_get_u64(r);
}
