/*
 * What the tests of leases share: a cluster with a master, its keys and messages, and a way to try
 * guards one by one.
 */
#pragma once

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "tests/lib/etcd-rig.h"

enum { MASTER = 1, STANDBY = 2, LEADER = 3 };
enum { EXTENSION_AT = 17 }; /* behind the type and an empty milestone */

/* The state is an etcd_bench, which the test starts. */
#define BENCH_TEST(f) cmocka_unit_test_setup_teardown(f, etcd_bench_setup, etcd_bench_teardown)

static inline struct bench *bench_of(void **state)
{
        return &((struct etcd_bench *)*state)->b;
}

/* For the next case of a table. */
static inline void start_over(struct etcd_bench *e)
{
        if (e->b.queue)
                bench_done(&e->b);
        memset(e->members, 0, sizeof(e->members));
        e->keys.n = e->n_bytes = 0;
}

static inline struct node *node_of(const struct bench *b, node_id id)
{
        return b->machines[id].node;
}

static inline struct node_service *service_of(const struct bench *b, node_id id)
{
        return &node_of(b, id)->services->services[0];
}

static inline void say_status(struct bench *b, node_id node)
{
        bench_feed(b, node, (struct node_event){ .type = NODE_HANDS_STATUS });
}

/* It does not stream. */
static inline void report_standby(struct bench *b, node_id node)
{
        b->machines[node].status = (struct node_database_status){
                .state = FAILOVER_DATABASE_RUNNING,
                .role = FAILOVER_ROLE_STANDBY,
                .healthy = true,
                .position = { .system_id = 7, .timeline = 1, .lsn = 5000 },
        };
        say_status(b, node);
}

static inline void bootstrap_databases(struct bench *b)
{
        if (!b->services[0].failover.has_database)
                return;
        for (unsigned i = 0; i < b->services[0].failover.n_members; i++)
                report_standby(b, b->services[0].failover.members[i]);
        (void)bench_order(b, MASTER, NODE_ORDER_BOOTSTRAP, NODE_NOBODY);
}

static inline struct bench *start_cluster(void **state, struct bench_setup setup)
{
        struct bench *b = bench_of(state);

        start_over(*state);
        bench_start(b, &setup);
        bench_lead(b, LEADER);
        bootstrap_databases(b);
        bench_master(b, MASTER);
        bench_wait(b, BENCH_TTL);
        bench_forget(b);
        return b;
}

/* Follows bench_start() and the test's changes to the configuration. */
static inline void begin_with_etcd(struct etcd_bench *e)
{
        for (unsigned i = 0; i < e->b.config.members.n; i++)
                etcd_bench_restart(e, e->b.config.members.list[i].id);
        etcd_bench_wait(e, BENCH_TTL + BENCH_RENEW);
        bootstrap_databases(&e->b);
        etcd_bench_wait(e, BENCH_TTL);
        assert_int_equal(bench_view(&e->b, MASTER).state, FAILOVER_MASTER);
}

static inline struct bench *start_cluster_with_etcd(void **state, struct bench_setup setup)
{
        start_over(*state);
        bench_start(bench_of(state), &setup);
        begin_with_etcd(*state);
        return bench_of(state);
}

/* @node reads its file again, which is b->services. */
static inline void reload(struct bench *b, node_id node)
{
        bench_feed(
                b, node,
                (struct node_event){ .type = NODE_CONFIGURED,
                                     .config = &(struct node_config){ .services = b->services } });
}

static inline void restart(struct bench *b, node_id node)
{
        bench_stop(b, node);
        bench_run(b, node, true);
}

/* To @node, a new process of @from seems to connect. */
static inline void greet(struct bench *b, node_id node, node_id from)
{
        bench_feed(b, node,
                   (struct node_event){
                           .type = NODE_GREETED, .from = from, .milestone.number = ++b->request });
}

static inline void cut_all(struct bench *b, bool cut)
{
        memset(b->cut, cut, sizeof(b->cut));
}

static inline void mend(struct bench *b, node_id one, node_id other)
{
        b->cut[one][other] = b->cut[other][one] = false;
}

static inline void stall_disks(struct bench *b, bool stall)
{
        for (node_id id = 1; id <= (node_id)MEMBERS_MAX; id++)
                if (node_of(b, id))
                        bench_stall(b, id, stall);
}

/* The hands confirm the hold that ends at @close_by. */
static inline void acknowledge(struct bench *b, struct instant close_by, bool can_suspend)
{
        bench_feed(b, MASTER,
                   (struct node_event){ .type = NODE_HANDS_ACK,
                                        .epoch = b->machines[MASTER].holds[0].epoch,
                                        .close_by = close_by,
                                        .ok = can_suspend });
}

static inline bool would_accept(struct bench *b, node_id node, struct node_order order)
{
        order.is_dry_run = true;
        bench_feed(
                b, node,
                (struct node_event){ .type = NODE_ORDER, .request = ++b->request, .order = order });
        return bench_answer(b, b->request)->effect.outcome == NODE_OK;
}

/* Keys of the first service. */

static inline const char *key_at(const struct bench *b, node_id node, enum service_key key)
{
        return service_key_get(node_of(b, node)->services, key, b->services[0].name).text;
}

/* A @value of NULL deletes it. */
static inline void set_key(struct bench *b, node_id node, enum service_key key, const char *value)
{
        char path[SERVICE_KEY_PATH_SIZE];

        service_key_path(key, b->services[0].name, path);
        (void)bench_write(b, node,
                          &(struct store_key_command){ .action = value ? STORE_SET : STORE_DELETE,
                                                       .path = path,
                                                       .value = value,
                                                       .system = true });
}

struct writes {
        unsigned n;
        unsigned n_blind; /* these would replace a version that their author has not seen */
};

/* Those in the log of @node, whether they have taken effect or not. */
static inline struct writes writes_of(const struct bench *b, node_id node, enum service_key key)
{
        char path[SERVICE_KEY_PATH_SIZE];
        struct writes found = { 0 };
        struct store_command c;

        service_key_path(key, b->services[0].name, path);
        for (uint64_t i = 1; i <= raft_index_last(node_of(b, node)->raft); i++) {
                const struct raft_entry *entry = node_entry_at(node_of(b, node), i);

                if (!entry || entry->type != RAFT_ENTRY_COMMAND ||
                    store_command_decode(entry->bytes, entry->n, &c) < 0)
                        continue;
                if (c.type == STORE_KEY && strncmp(c.key.path, path, strlen(path)) == 0) {
                        found.n++;
                        found.n_blind += c.key.condition == STORE_ANY && c.key.previous_index == 0;
                }
                store_command_done(&c);
        }
        return found;
}

/* Messages. */

static inline bool is_extension(const uint8_t *bytes, size_t n)
{
        return bytes[0] == NODE_MESSAGE_MILESTONE && n > EXTENSION_AT;
}

static inline bool is_of_kind(const uint8_t *bytes, size_t n, enum node_extension extension)
{
        return is_extension(bytes, n) && bytes[EXTENSION_AT] == extension;
}

static inline size_t count_sent(const struct bench *b, node_id from, enum node_extension extension)
{
        size_t n = 0;

        assert_true(b->n_seen < BENCH_SEEN_MAX);
        for (const struct bench_seen *s = b->seen; s < b->seen + b->n_seen; s++)
                n += s->node == from && s->effect.type == NODE_SEND &&
                     is_of_kind(s->bytes, s->effect.n, extension);
        return n;
}

static inline void put_extension(struct buffer *m, enum node_extension extension)
{
        buffer_put_u8(m, NODE_MESSAGE_MILESTONE);
        buffer_put_u64(m, 0);
        buffer_put_u64(m, 0);
        buffer_put_u8(m, (uint8_t)extension);
}

/* Releases @m, and returns whether it was well-formed. Only what follows from it is seen afterwards. */
static inline bool deliver(struct bench *b, node_id from, node_id to, struct buffer *m)
{
        bench_forget(b);
        bench_message(b, from, to, m->bytes, m->n);
        buffer_done(m);
        *m = (struct buffer){ 0 };
        return bench_count_notes(b, to, NODE_NOTE_BAD_MESSAGE) == 0;
}

/* Returns whether @to confirms a renewal that the master stamps now. */
static inline bool confirms(struct bench *b, node_id to, uint64_t epoch)
{
        struct store_renewal renewal = { .epoch = epoch, .sequence = b->now.usec };
        struct buffer m = { 0 };

        memcpy(renewal.service, b->services[0].name, sizeof(renewal.service));
        put_extension(&m, NODE_EXTENSION_RENEW);
        node_promise_put(&m, &renewal);
        assert_true(deliver(b, MASTER, to, &m));
        return count_sent(b, to, NODE_EXTENSION_CONFIRM) > 0;
}

/* @from confirms the master's renewal of @stamp, without a tally. Returns like deliver(). */
static inline bool confirm(struct bench *b, node_id from, struct instant stamp)
{
        struct buffer m = { 0 };

        put_extension(&m, NODE_EXTENSION_CONFIRM);
        buffer_put_u64(&m, node_of(b, from)->voters_digest);
        buffer_put_u64(&m, bench_holder(b, MASTER)->epoch);
        buffer_put_u64(&m, stamp.usec);
        return deliver(b, from, MASTER, &m);
}

/* For bench.catches: Raft's heartbeats and answers pass. */
static inline bool drops_entries(struct bench *b, node_id from, node_id to, const uint8_t *bytes,
                                 size_t n)
{
        struct raft_entry entries[RAFT_APPEND_ENTRIES_MAX];
        struct reader r = reader_of(bytes + 1, n - 1);
        struct raft_message m;

        (void)b, (void)from, (void)to;
        return bytes[0] == NODE_MESSAGE_RAFT && raft_message_decode(&r, entries, &m) &&
               m.n_entries > 0;
}

/*
 * In a whole cluster, guards stand behind each other, so that one can fail unnoticed. A scene is one
 * node at one moment, where a test changes one thing and asks a guard directly.
 */
struct scene {
        struct node *node;
        struct service_node *n;
        struct node_service *s;
        struct store_lease *l;
        struct {
                uint8_t n[sizeof(struct service_node) + sizeof(struct node_service)];
                struct store_lease l;
                struct node_presence presences[MEMBERS_MAX + 1];
                enum node_etcd_state etcd;
        } before;
};

static inline void scene_init(struct scene *x, struct bench *b, node_id id)
{
        x->node = node_of(b, id);
        x->n = x->node->services;
        x->s = service_of(b, id);
        x->l = (struct store_lease *)bench_lease(b, id);
        service_order_read_all(x->n);
        memcpy(x->before.n, x->n, sizeof(x->before.n));
        x->before.l = *x->l;
        memcpy(x->before.presences, x->node->presences, sizeof(x->before.presences));
        x->before.etcd = x->node->etcd.state;
}

static inline void scene_restore(struct scene *x)
{
        struct node_history_entry *history = x->n->history; /* it owns that */

        memcpy(x->n, x->before.n, sizeof(x->before.n));
        x->n->history = history;
        *x->l = x->before.l;
        memcpy(x->node->presences, x->before.presences, sizeof(x->before.presences));
        x->node->etcd.state = x->before.etcd;
}

/* Whether @look makes the node write a key. */
static inline bool scene_writes(struct scene *x, void (*look)(struct service_node *n))
{
        size_t before = x->node->n_requests;

        look(x->n);
        return x->node->n_requests > before;
}

/* @claim holds after @change alone has been made to the scene "x". */
#define ASSERT_IF(change, claim)                                                                   \
        do {                                                                                       \
                (void)(change);                                                                    \
                assert_true(claim);                                                                \
                scene_restore(&x);                                                                 \
        } while (0)
