/* A service of two databases, of which this node can be made the master. */
#pragma once

#include "tests/lib/failover-rig.h"

static inline struct failover_config config(void)
{
        return (struct failover_config){ .self = 1,
                                         .members = { 1, 2 },
                                         .n_members = 2,
                                         .names = { NULL, "db1", "db2" },
                                         .has_database = true,
                                         .has_address = true,
                                         .options.automatic = true,
                                         .options.max_loss = 1000,
                                         .options.recovery_timeout = 30 * USEC_PER_SEC,
                                         .ttl = 3 * USEC_PER_SEC,
                                         .report_interval = 300 * USEC_PER_MSEC };
}

static inline void setup_with(struct world *w, struct failover_config c)
{
        *w = (struct world){ 0 };
        w->view.now = (struct instant){ USEC_PER_SEC };
        w->view.epoch = 10;
        w->view.has_recorded = true;
        w->view.recorded = (struct failover_position){ .system_id = 7, .timeline = 1, .lsn = 5000 };
        w->f = failover_new(&c, w->view.now);
}

static inline void setup(struct world *w)
{
        setup_with(w, config());
}

static inline const struct failover_effect *find(const struct world *w,
                                                 enum failover_effect_type type)
{
        for (size_t i = 0; i < w->effects.n; i++) {
                if (w->effects.list[i].type == type)
                        return &w->effects.list[i];
        }
        return NULL;
}

static inline void have_lease(struct world *w)
{
        w->view.lease = FAILOVER_LEASE_OURS;
        w->view.holder = 1;
        w->view.epoch = 20;
        w->view.demote_at = (struct instant){ w->view.now.usec + 2 * USEC_PER_SEC };
        w->view.valid_until = (struct instant){ w->view.now.usec + 3 * USEC_PER_SEC };
}

static inline void make_master_with(struct world *w, struct failover_config c)
{
        setup_with(w, c);
        w->view.reports[1] = standby(2, 5000);
        w->view.reports[2] = standby(1, 5000);
        have_lease(w);
        look(w);
        end_step(w, FAILOVER_STEP_PROMOTE, true, 0);
        w->view.reports[1] = primary(20, 5000);
        end_step(w, FAILOVER_STEP_ADDRESS_ADD, true, 0);
        assert_int_equal(failover_state(w->f), FAILOVER_MASTER);
}

static inline void make_master(struct world *w)
{
        make_master_with(w, config());
}

/* The holder's commits wait for the other node, and its agent has said so. */
static inline void promise(struct world *w)
{
        node_id master = w->view.holder;

        w->view.sync = (struct sync_record){
                .order = { .id = 1, .standbys = node_set_of(master == 1 ? 2 : 1), .number = 1 },
                .epoch = w->view.epoch,
                .master = master,
                .members = node_set_of(1) | node_set_of(2),
                .copies = 1
        };
        w->view.reports[master].sync_id = 1;
}

/* Time goes on for a master with its lease, and for the one who follows it. */
static inline void pass(struct world *w, usec_t length)
{
        w->view.now = instant_after(w->view.now, length);
        w->view.demote_at = instant_after(w->view.now, USEC_PER_SEC);
        w->view.reports[1].heard = w->view.reports[2].heard = w->view.now;
        look(w);
}

static inline void drain(struct world *w, enum failover_drain drain)
{
        w->view.drain = drain;
        w->view.drain_id++;
        w->view.drain_until = instant_after(w->view.now, 60 * USEC_PER_SEC);
        look(w);
}
