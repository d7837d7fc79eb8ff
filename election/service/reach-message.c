/*
 * A member's results, as bytes. A witness sends no reports, so they are a message of their own:
 *
 *      EPOCH QUESTION COUNT (WAY RESULT COUNTS [ADDRESS])...
 *
 * An address of the service is sent as such, because the members may list them in different orders.
 */
#include <string.h>

#include "election/service/service-internal.h"

/* For a member that has restarted, or has missed a message. */
#define REPEAT_INTERVAL (5 * USEC_PER_SEC)

enum { WAY_WITH_ADDRESS = 0xff };

static bool says_something(const struct reach_test *test)
{
        return test->result != RESULT_NONE || test->counts;
}

static void put_way(struct buffer *b, const struct node_doors *doors, unsigned way,
                    const struct reach_test *test)
{
        buffer_put_u8(b, way < REACH_WAY_ADDRESS ? (uint8_t)way : WAY_WITH_ADDRESS);
        buffer_put_u8(b, (uint8_t)test->result);
        buffer_put_u8(b, test->counts);
        if (way >= REACH_WAY_ADDRESS) {
                const struct address *address = &doors->addresses[way - REACH_WAY_ADDRESS];

                buffer_put_blob(b, &address->v6, address_size(address));
        }
}

void service_reach_tell(struct service_node *n, struct node_service *s)
{
        const struct reach_results *own = &s->reach.members[n->config.self];
        struct buffer b = { 0 };
        uint8_t count = 0;

        for (unsigned way = 0; way < REACH_WAYS; way++)
                if (says_something(&own->ways[way]))
                        count++;
        buffer_put_string(&b, s->config.name);
        buffer_put_u64(&b, own->epoch);
        buffer_put_u64(&b, own->question);
        buffer_put_u8(&b, count);
        for (unsigned way = 0; way < REACH_WAYS; way++)
                if (says_something(&own->ways[way]))
                        put_way(&b, &s->config.doors, way, &own->ways[way]);
        backend_tell_reach(n->node, &b);
        buffer_done(&b);
        s->reach.has_news = false;
        s->reach.repeat_at = instant_after(n->now, REPEAT_INTERVAL);
}

void service_reach_repeat(struct service_node *n)
{
        for (struct node_service *s = n->services; s < n->services + n->config.n_services; s++)
                if (s->config.failover.options.tests_reach &&
                    instant_reached(s->reach.repeat_at, n->now))
                        service_reach_tell(n, s);
}

static unsigned way_of(const struct node_doors *doors, const struct address *address)
{
        for (unsigned i = 0; i < doors->n_addresses; i++)
                if (address_equal(address, &doors->addresses[i]))
                        return REACH_WAY_ADDRESS + i;
        return REACH_WAY_FOREIGN;
}

/*
 * An address that our files lack may be the right one, so the worst of those is kept. One that has
 * lapsed is rather being removed from all files.
 */
static void get_address_test(struct reader *r, const struct node_doors *doors,
                             struct reach_test test, struct reach_results *ret)
{
        size_t size;
        const uint8_t *bytes = reader_get_blob(r, &size);
        struct address address = { .family = size == sizeof(address.v4) ? AF_INET : AF_INET6 };
        unsigned way;

        if (r->failed || size != address_size(&address) || test.result >= REACH_RESULTS)
                return;
        memcpy(&address.v6, bytes, size);
        way = way_of(doors, &address);
        if (way == REACH_WAY_FOREIGN) {
                if (!test.counts || test.result == RESULT_LAPSED ||
                    reach_is_failure(ret->ways[way].result))
                        return;
                ret->foreign = address;
        }
        ret->ways[way] = test;
}

/* Later versions may have more ways and results. */
static void get_results(struct reader *r, const struct node_doors *doors, struct reach_results *ret)
{
        ret->epoch = reader_get_u64(r);
        ret->question = reader_get_u64(r);
        for (unsigned left = reader_get_u8(r); left > 0 && !r->failed; left--) {
                unsigned way = reader_get_u8(r);
                struct reach_test test = { .result = reader_get_u8(r) };

                test.counts = reader_get_u8(r);
                if (way == WAY_WITH_ADDRESS)
                        get_address_test(r, doors, test, ret);
                else if (way < REACH_WAY_ADDRESS && test.result < REACH_RESULTS)
                        ret->ways[way] = test;
        }
}

void service_reach_told(struct service_node *n, node_id from, struct reader *r)
{
        struct reach_results results = { .heard = n->now };
        struct node_service *s;
        char name[NAME_SIZE];
        size_t service;

        reader_get_string(r, name, sizeof(name));
        service = service_find(n, name);
        if (r->failed || service == n->config.n_services)
                return;
        s = &n->services[service];
        get_results(r, &s->config.doors, &results);
        if (r->failed)
                return;
        s->reach.members[from] = results;
        service_reach_noted(n, s, from);
        s->reach.look_at = n->now;
}
