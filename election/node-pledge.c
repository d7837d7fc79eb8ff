/*
 * The messages about pledges (election/service/pledge.c). A member states its stance in answer to
 * each direct renewal, and the master releases it by returning that statement.
 */
#include "election/node-internal.h"

static void send_statement(struct node *n, node_id to, enum node_extension extension,
                           size_t service, const struct service_statement *s)
{
        struct buffer *b = node_send_extension(n, to, extension);

        buffer_put_string(b, service_config(n->services, service)->name);
        buffer_put_u64(b, s->epoch);
        buffer_put_u64(b, s->stamp.usec);
        buffer_put_u8(b, (uint8_t)s->stance);
        node_send_end(n);
}

/* Returns n_services unless the statement is about one of ours. */
static size_t get_statement(const struct node *n, struct reader *r, struct service_statement *ret)
{
        char name[NAME_SIZE];

        reader_get_string(r, name, sizeof(name));
        ret->epoch = reader_get_u64(r);
        ret->stamp.usec = reader_get_u64(r);
        ret->stance = reader_get_u8(r);
        if (r->failed || ret->epoch == 0 || !n->config.has_etcd)
                return n->config.n_services;
        return service_find(n->services, name);
}

void node_pledge_answer(struct node *n, node_id holder, const struct store_renewal *renewal)
{
        struct service_statement s = { .epoch = renewal->epoch, .stamp = { renewal->sequence } };
        size_t service = service_find(n->services, renewal->service);

        if (!n->config.has_etcd || service == n->config.n_services ||
            !n->presences[holder].takes_pledges)
                return;
        s.stance = service_pledge_answer(n->services, service, s.epoch, s.stamp);
        if (s.stance != SERVICE_STANDS_BY)
                send_statement(n, holder, NODE_EXTENSION_PLEDGE, service, &s);
}

void node_pledge_told(struct node *n, node_id from, struct reader *r)
{
        struct service_statement s = { .from = from };
        size_t service = get_statement(n, r, &s);

        if (service < n->config.n_services && instant_reached(n->started, s.stamp) &&
            service_pledge_heard(n->services, service, &s))
                send_statement(n, from, NODE_EXTENSION_RELEASED, service, &s);
}

/* The master may have relied on the pledge until it sent this. */
void node_pledge_released(struct node *n, struct reader *r)
{
        struct service_statement s = { 0 };
        size_t service = get_statement(n, r, &s);

        if (service < n->config.n_services &&
            service_pledge_released(n->services, service, s.epoch, s.stamp))
                node_promise_assume_all(n);
}
