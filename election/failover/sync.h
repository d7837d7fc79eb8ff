/*
 * Synchronous replication as values: what the administrator wants, what the store says, what a database is told and
 * what it answers. sync.c changes the record, quorum.c judges by it; docs/design/replication.md has the argument.
 */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "election/base/names.h"

typedef uint16_t node_set; /* a bit for each node */

#define NODE_SET_ALL ((node_set)UINT16_MAX)

static inline node_set node_set_of(node_id node)
{
        return (node_set)(1U << node);
}

static inline bool node_set_has(node_set set, node_id node)
{
        return (set & node_set_of(node)) != 0;
}

static inline unsigned node_set_count(node_set set)
{
        unsigned n = 0;

        for (unsigned rest = set; rest != 0; rest &= rest - 1)
                n++;
        return n;
}

enum sync_mode {
        SYNC_ASYNC,
        SYNC_SYNC, /* a master without standbys goes on alone */
        SYNC_STRICT, /* its commits wait */
};

struct sync_policy {
        enum sync_mode mode;
        bool is_default; /* nobody has chosen the mode, and 1.2 takes that for async */
        unsigned number; /* of standbys that a commit waits for: */
        bool any; /* the fastest of all; otherwise chosen ones */
        bool spans_sites; /* one of them is at another site than the master */
        /* the database takes an acknowledgement from any standby that sends one */
        bool is_nameless;
};

/* Commits wait for @number of @standbys: for ever if there are fewer, and not at all if it is 0. */
struct sync_order {
        /* the version of the record; 0: there is none, and all this is the administrator's */
        uint64_t id;
        node_set standbys;
        unsigned number;
        bool is_spare; /* for a standby: the master's commits wait for nobody now */
        bool measures_stall; /* only on the way to the master's agent: see failover_suspects_standby() */
};

/*
 * The order @id is in force, with @number or more: that is 0 while anything but a member's standby can acknowledge.
 * What was acknowledged under earlier orders, or by such an unknown client, ends at @lsn.
 */
struct sync_answer {
        uint64_t id;
        unsigned number;
        uint64_t lsn;
};

/*
 * What the store says. Each acknowledged commit is on @master; and it is either not beyond @floor, or on more than
 * @copies of @members.
 */
struct sync_record {
        struct sync_order order; /* for the database of the master */
        uint64_t epoch; /* of the mastership that wrote it */
        node_id master;
        node_set members; /* with the master */
        unsigned copies; /* 0: there is no promise */
        uint64_t floor; /* an lsn */
        /* microseconds since 1970 at which the promise began or ended: for people */
        uint64_t since;
};

static inline bool sync_exists(const struct sync_record *r)
{
        return r->order.id != 0;
}

/* It only keeps the standbys from succeeding a first master that has yet to claim it. No database is told. */
static inline bool sync_is_nomination(const struct sync_record *r)
{
        return r->master != NODE_NOBODY && r->epoch == 0;
}

/* The same version, with a master whose commits wait for nobody. */
static inline struct sync_record sync_alone(struct sync_record r)
{
        return (struct sync_record){ .order.id = r.order.id,
                                     .epoch = r.epoch,
                                     .master = r.master,
                                     .members = node_set_of(r.master),
                                     .since = r.since };
}

/* Whether the database of the master cannot acknowledge anything, because nobody was chosen yet. */
static inline bool sync_is_blocked(const struct sync_record *r)
{
        return r->order.standbys == 0 && r->order.number > 0;
}

/*
 * Those of the members @on_1_2 whose upgrade a default of sync waits for. A record shows that the wait
 * is over, whatever becomes of the members.
 */
static inline node_set sync_awaited_upgrades(const struct sync_policy *p,
                                             const struct sync_record *r, node_set on_1_2)
{
        return p->is_default && !sync_exists(r) ? on_1_2 : 0;
}

/* Whether @node is a standby that commits are known to wait for, alone or among others. */
bool sync_relies_on(const struct sync_record *r, node_id node);

/* What the database of @node is told. That of a standby waits for nobody but itself, whoever promotes it. */
struct sync_order sync_order_for(const struct sync_record *r, node_id node);
