/*
 * Node 1 becomes the master of three standbys under synchronous replication. The store takes each record, the agent
 * obeys it, and each one is checked against the invariant of docs/design/replication.md.
 */
#pragma once

#include <string.h>

#include "election/failover/failover-internal.h"
#include "tests/lib/failover-rig.h"

#define TICK (USEC_PER_SEC / 4)
#define TTL (3 * USEC_PER_SEC)

enum { ONE = 1 << 1, TWO = 1 << 2, THREE = 1 << 3, FOUR = 1 << 4, ALL = TWO | THREE | FOUR };
enum { OLD_EPOCH = 5, EPOCH = 10, FLOOR = 100, START = 1 << 30 };

/* How a standby differs from a sound one at the master's site. */
enum trait {
        SILENT = 1 << 0,
        DOWN = 1 << 1,
        UNSEEN = 1 << 2, /* its agent does not report */
        PROMOTED = 1 << 3,
        APART = 1 << 4, /* it says that it does not stream */
        STALLS = 1 << 5,
        LAGS = 1 << 6, /* by far, but it goes on */
        SICK = 1 << 7,
        DRAINED = 1 << 8,
        FLAWED = 1 << 9,
        PREFERRED = 1 << 10,
        WEST = 1 << 11,
        NO_SITE = 1 << 12,
        NO_MASTER = 1 << 13,
        NO_SYNC = 1 << 14,
        UPGRADED = 1 << 15,
        BACKLOG = 1 << 16, /* its replay takes longer than a TTL */
        GTIDS = 1 << 17,
};

struct cluster {
        struct world w;
        struct failover_config config;
        unsigned traits[3]; /* of nodes 2 to 4 */
        bool is_agent_mute;
};

static inline void hear(struct cluster *c, node_id node)
{
        struct failover_view *v = &c->w.view;
        struct failover_report *r = &v->reports[node];
        unsigned t = c->traits[node - 2];
        uint64_t lsn = v->reports[1].position.lsn - (t & LAGS ? START / 2 : 0);

        if (t & SILENT)
                return;
        *r = standby(1, t & (STALLS | APART) ? r->position.lsn : lsn);
        r->heard = v->now;
        r->epoch = v->epoch;
        if (t & (DOWN | UNSEEN))
                r->database = t & DOWN ? FAILOVER_DATABASE_DOWN : FAILOVER_DATABASE_UNKNOWN;
        r->role = t & PROMOTED ? FAILOVER_ROLE_PRIMARY : FAILOVER_ROLE_STANDBY;
        r->streaming = !(t & APART);
        r->healthy = !(t & SICK);
        r->drained = t & DRAINED;
        r->proofs[PROOF_REPLAY].state = t & FLAWED ? PROOF_FAILED : PROOF_PASSED;
        r->priority = t & PREFERRED ? 1 : 0;
        r->facts.replay_left = t & BACKLOG ? 2 * TTL : 0;
        r->position.gtids.kind = t & GTIDS ? GTID_MARIADB : GTID_NONE;
        if (!(t & NO_SITE))
                memcpy(r->site, t & WEST ? "west" : "east", sizeof("east"));
        r->conditions = (t & NO_MASTER ? CONDITION_NEVER_PROMOTED : 0U) |
                        (t & NO_SYNC ? CONDITION_NEVER_SYNCHRONOUS : 0U) |
                        (t & UPGRADED ? CONDITION_UPGRADE : 0U);
}

/* The record that the last step has asked for, or NULL. */
static inline const struct sync_record *asked(const struct cluster *c)
{
        for (size_t i = 0; i < c->w.effects.n; i++)
                if (c->w.effects.list[i].type == FAILOVER_RECORD)
                        return &c->w.effects.list[i].record;
        return NULL;
}

static inline void assert_covers(const struct cluster *c, const struct sync_record *r,
                                 struct sync_order order)
{
        node_set who = c->config.options.sync.is_nameless ? ALL : order.standbys;

        if (r->copies == 0 || node_set_count(who) < order.number)
                return; /* nothing is promised, or nothing acknowledged */
        assert_true(r->copies <= order.number);
        assert_int_equal((who | ONE) & ~r->members, 0);
}

/* The database has the old order for a while longer, so the record must be true of both. */
static inline bool store(struct cluster *c)
{
        const struct sync_record *next = asked(c);
        struct sync_record *r = &c->w.view.sync;

        if (!next)
                return false;
        assert_int_equal(next->order.id, r->order.id);
        if (r->epoch == c->w.view.epoch)
                assert_covers(c, next, r->order);
        assert_covers(c, next, next->order);
        *r = *next;
        r->order.id++;
        return true;
}

/* Until the master is content with the record. */
static inline void settle(struct cluster *c)
{
        struct failover_view *v = &c->w.view;
        unsigned n_writes = 0;

        do {
                assert_true(n_writes++ < 10);
                if (!c->is_agent_mute)
                        v->sync_answer = (struct sync_answer){ v->sync.order.id,
                                                               v->sync.order.number,
                                                               v->reports[1].position.lsn };
                look(&c->w);
        } while (store(c));
}

/* Clients write meanwhile. */
static inline void run(struct cluster *c, usec_t length)
{
        for (usec_t t = 0; t < length; t += TICK) {
                c->w.view.now = instant_after(c->w.view.now, TICK);
                c->w.view.reports[1].position.lsn += 100;
                for (node_id node = 2; node <= 4; node++)
                        hear(c, node);
                settle(c);
        }
}

/* Node 4 was the master, and this node its synchronous standby. */
static inline void prepare(struct cluster *c, struct sync_policy policy)
{
        *c = (struct cluster){
                .config = { .self = 1,
                            .members = { 1, 2, 3, 4 },
                            .n_members = 4,
                            .names = { NULL, "db1", "db2", "db3", "db4" },
                            .has_database = true,
                            .options = { .automatic = true, .sync = policy, .site = "east" },
                            .ttl = TTL,
                            .report_interval = TICK },
                .w.view = { .now = { 100 * USEC_PER_SEC },
                            .lease = FAILOVER_LEASE_FREE,
                            .holder = 4,
                            .epoch = OLD_EPOCH,
                            .expired = true,
                            .freed = 9,
                            .sync = { .order = { .id = 1, .standbys = ONE, .number = 1 },
                                      .epoch = OLD_EPOCH,
                                      .master = 4,
                                      .members = ONE | FOUR,
                                      .copies = 1,
                                      .floor = FLOOR } },
        };
        c->w.view.reports[1] = standby(NODE_NOBODY, START);
        c->w.view.reports[1].frozen = true;
        c->w.view.reports[1].round = c->w.view.freed;
}

static inline void grant(struct cluster *c)
{
        struct failover_view *v = &c->w.view;

        v->lease = FAILOVER_LEASE_OURS;
        v->holder = 1;
        v->epoch = EPOCH;
        v->demote_at = v->valid_until = INSTANT_FOREVER;
        look(&c->w);
}

/* Up to the start of the promotion. */
static inline void claim(struct cluster *c)
{
        c->w.f = failover_new(&c->config, c->w.view.now);
        look(&c->w);
        assert_int_equal(failover_state(c->w.f), FAILOVER_CAMPAIGNING);
        c->w.view.is_in_turn = true;
        grant(c);
        if (store(c))
                look(&c->w);
        assert_int_equal(failover_state(c->w.f), FAILOVER_PROMOTING);
}

static inline void open_database(struct cluster *c)
{
        c->w.view.reports[1] = primary(EPOCH, START);
        for (node_id node = 2; node <= 4; node++)
                hear(c, node);
        end_step(&c->w, FAILOVER_STEP_PROMOTE, true, START);
        (void)store(c);
        settle(c);
}

static inline void serve(struct cluster *c, struct sync_policy policy,
                         const unsigned traits[static 3])
{
        prepare(c, policy);
        memcpy(c->traits, traits, sizeof(c->traits));
        claim(c);
        open_database(c);
}

/* Commits wait for node 2, and no other one can take its place. */
static inline void serve_with_one(struct cluster *c)
{
        serve(c, (struct sync_policy){ SYNC_SYNC, .number = 1 },
              (const unsigned[]){ 0, SILENT, SILENT });
        assert_int_equal(c->w.view.sync.order.standbys, TWO);
}

static inline void reload(struct cluster *c, struct sync_policy policy)
{
        c->config.options.sync = policy;
        failover_configure(c->w.f, &c->config);
        settle(c);
}

/* The policies of docs/databases/replication.md. */
/* clang-format off */
#define SYNC(n, ...) { SYNC_SYNC, .number = n, __VA_ARGS__ }
#define STRICT(n, ...) { SYNC_STRICT, .number = n, __VA_ARGS__ }
#define CHOSEN .any = false
#define ANY .any = true
#define SPANS .spans_sites = true
#define NAMELESS .is_nameless = true
/* clang-format on */
