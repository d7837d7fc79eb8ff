/* The bench of etcd-rig.h. */
#include "tests/lib/etcd-rig.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "election/base/memory.h"
#include "election/base/words.h"

#define TICK (10 * USEC_PER_MSEC)

enum { LSN = 5000 };

static size_t place_of(const struct etcd_bench_keys *keys, const char *key)
{
        size_t i = 0;

        while (i < keys->n && strcmp(keys->list[i].key, key) < 0)
                i++;
        return i;
}

static bool has_key(const struct etcd_bench_keys *keys, const char *key)
{
        size_t i = place_of(keys, key);

        return i < keys->n && strcmp(keys->list[i].key, key) == 0;
}

static size_t end_of(const struct etcd_bench_keys *keys, const struct etcd_operation *o)
{
        return o->end[0] ? place_of(keys, o->end) : place_of(keys, o->key) + has_key(keys, o->key);
}

static void change(struct etcd_bench *e, const struct etcd_operation *o)
{
        struct etcd_bench_keys *keys = &e->keys;
        size_t first = place_of(keys, o->key), end = end_of(keys, o), n_new = o->action == ETCD_PUT;
        struct etcd_pair *p = &keys->list[first];
        uint64_t version = first < end ? p->version : 0;

        assert_true(keys->n < ETCD_BENCH_KEYS_MAX && e->n_bytes + o->n <= ETCD_BENCH_BYTES_MAX);
        memmove(p + n_new, keys->list + end, (keys->n - end) * sizeof(*p));
        keys->n = keys->n + n_new - (end - first);
        if (n_new == 0)
                return;
        *p = (struct etcd_pair){ .value = memcpy(e->bytes + e->n_bytes, o->value, o->n),
                                 .n = o->n,
                                 .revision = keys->revision,
                                 .version = version + 1 };
        memcpy(p->key, o->key, sizeof(p->key));
        e->n_bytes += o->n;
}

static bool is_as_expected(const struct etcd_bench_keys *keys, const struct etcd_pair *expected)
{
        const struct etcd_pair *p = &keys->list[place_of(keys, expected->key)];

        if (!has_key(keys, expected->key))
                return expected->revision == 0;
        return p->revision == expected->revision && p->n == expected->n &&
               memcmp(p->value, expected->value, p->n) == 0;
}

static void answer_transaction(struct etcd_bench *e, node_id node, const struct etcd_transaction *t)
{
        struct etcd_bench_member *m = &e->members[node];
        struct etcd_pair pairs[ETCD_BENCH_KEYS_MAX];
        struct etcd_answer answer = { .place = 1, .pairs = pairs };

        if (m->link == ETCD_BENCH_DOWN) {
                answer.outcome = ETCD_UNANSWERED;
        } else if (is_as_expected(&e->keys, &t->expected)) {
                answer.outcome = ETCD_SUCCEEDED;
                e->keys.revision += t->success.n > 0;
                for (size_t i = 0; i < t->success.n; i++)
                        change(e, &t->success.list[i]);
        } else {
                answer.outcome = ETCD_CONFLICT;
                for (const struct etcd_operation *o = t->failure.list;
                     o < t->failure.list + t->failure.n; o++)
                        for (size_t i = place_of(&e->keys, o->key); i < end_of(&e->keys, o); i++)
                                pairs[answer.n_pairs++] = e->keys.list[i];
        }
        answer.revision = e->keys.revision;
        answer.has_reconnected = m->link == ETCD_BENCH_WORKS && !m->is_connected;
        m->is_connected = m->link == ETCD_BENCH_WORKS;
        bench_feed(&e->b, node,
                   (struct node_event){ .type = NODE_ETCD_ANSWERED, .answer = &answer });
}

static void serve(struct etcd_bench *e, node_id node)
{
        const struct node *n = e->b.machines[node].node;
        const struct node_service *s = &n->services->services[0];
        struct etcd_bench_member *m = &e->members[node];

        if (n->etcd.is_asking && m->link != ETCD_BENCH_HANGS)
                answer_transaction(e, node, &n->etcd.transaction);
        if (n->memo.is_writing && !m->local_state_hangs) {
                words_print(m->memo, sizeof(m->memo), "%s", (const char *)n->memo.written.bytes);
                bench_feed(&e->b, node,
                           (struct node_event){ .type = NODE_MEMO_STORED, .ok = true });
        }
        if (s->config.failover.has_database) {
                e->b.machines[node].status.sync = (struct sync_answer){ s->view.sync.order.id,
                                                                        s->view.sync.order.number,
                                                                        LSN };
                bench_feed(&e->b, node, (struct node_event){ .type = NODE_HANDS_STATUS });
        }
}

void etcd_bench_wait(struct etcd_bench *e, usec_t length)
{
        for (usec_t t = TICK; t <= length; t += TICK) {
                bench_wait(&e->b, TICK);
                for (node_id id = 1; id <= (node_id)BENCH_NODES_MAX; id++)
                        if (e->b.machines[id].node)
                                serve(e, id);
        }
}

void etcd_bench_fail(struct etcd_bench *e)
{
        for (node_id id = 1; id <= (node_id)BENCH_NODES_MAX; id++)
                e->members[id].link = ETCD_BENCH_DOWN;
        etcd_bench_wait(e, BENCH_TTL);
}

void etcd_bench_restart(struct etcd_bench *e, node_id node)
{
        bench_stop(&e->b, node);
        e->members[node].is_connected = false;
        e->b.config.has_etcd = true;
        e->b.config.memo = e->members[node].memo;
        bench_run(&e->b, node, true);
}

void etcd_bench_start(struct etcd_bench *e, unsigned n_nodes, enum sync_mode mode)
{
        bool has_database = mode != SYNC_ASYNC;

        bench_start(&e->b, &(struct bench_setup){ .n_nodes = n_nodes,
                                                  .n_candidates = n_nodes,
                                                  .has_database = has_database });
        e->b.services[0].failover.options.sync =
                (struct sync_policy){ .mode = mode, .number = 1, .any = true };
        for (node_id id = 1; id <= (node_id)n_nodes; id++) {
                if (has_database)
                        e->b.machines[id].status = (struct node_database_status){
                                .state = FAILOVER_DATABASE_RUNNING,
                                .role = FAILOVER_ROLE_STANDBY,
                                .healthy = true,
                                .position = { .system_id = 7, .timeline = 1, .lsn = LSN },
                        };
                etcd_bench_restart(e, id);
        }
        etcd_bench_wait(e, 2 * BENCH_TTL);
        if (has_database)
                (void)bench_order(&e->b, 1, NODE_ORDER_BOOTSTRAP, NODE_NOBODY);
        etcd_bench_wait(e, 2 * BENCH_TTL);
        assert_int_equal(bench_view(&e->b, 1).state, FAILOVER_MASTER);
}

int etcd_bench_setup(void **state)
{
        *state = must_alloc(1, sizeof(struct etcd_bench));
        return 0;
}

int etcd_bench_teardown(void **state)
{
        struct etcd_bench *e = *state;

        bench_done(&e->b);
        free(e);
        return 0;
}
