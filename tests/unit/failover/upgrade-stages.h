/* A service of three databases in a major upgrade, at each of its stages. This node is db1. */
#pragma once

#include <string.h>

#include "election/base/words.h"
#include "tests/lib/failover-pair.h"

#define OLD_END ((struct failover_position){ .timeline = 3, .lsn = 6000 })
#define NEW_START ((struct failover_position){ .system_id = 8, .timeline = 1, .lsn = 9000 })

static inline struct failover_config three(void)
{
        struct failover_config c = config();

        c.members[c.n_members++] = 3;
        c.names[3] = "db3";
        c.is_replaceable = c.watches_progress = true;
        c.options.health_failover = true;
        c.options.sync = (struct sync_policy){ .mode = SYNC_SYNC, .number = 1 };
        c.options.hook_limits[FAILOVER_STEP_BEFORE_RESTART] = USEC_PER_SEC;
        c.options.hook_limits[FAILOVER_STEP_AFTER_PROMOTE] = USEC_PER_SEC;
        return c;
}

static inline struct failover_report of_version(struct failover_report r, unsigned version)
{
        r.epoch = 20;
        r.facts.upgrades = true;
        r.facts.database_version = version;
        if (version > 15)
                r.position = NEW_START;
        return r;
}

static inline void go_by(struct world *w, usec_t length)
{
        w->view.reports[3].heard = instant_after(w->view.now, length);
        pass(w, length);
}

static inline void mark(struct world *w, node_id node, const char *phase)
{
        struct failover_report *r = &w->view.reports[node];

        r->database = FAILOVER_DATABASE_DOWN;
        r->role = FAILOVER_ROLE_NONE;
        r->healthy = r->writable = r->streaming = false;
        r->facts.upgrade = phase ? 1 : 0;
        words_print(r->facts.upgrade_phase, FACT_TEXT_SIZE, "%s", phase ? phase : "");
}

static inline struct failover_effect expect_phase(const struct world *w, enum failover_phase phase)
{
        const struct failover_effect *run = find_step(w, FAILOVER_STEP_UPGRADE);

        assert_non_null(run);
        assert_string_equal(failover_phase_name(run->arguments.phase), failover_phase_name(phase));
        return *run;
}

static inline void finish(struct world *w, uint64_t id, struct failover_position reported)
{
        failover_step(w->f,
                      &(struct failover_event){
                              .type = FAILOVER_EVENT_STEP_DONE, .id = id, .reported = reported },
                      &w->view, &w->effects);
}

static inline void put(struct world *w, struct upgrade_record record)
{
        record.version = w->view.upgrade.version + 1;
        w->view.upgrade = record;
        (void)failover_correct_recorded(&w->view);
        look(w);
}

/* The store takes the write that the last step has asked for. */
static inline void store(struct world *w, enum upgrade_stage stage)
{
        const struct failover_effect *e = find(w, FAILOVER_UPGRADE_RECORD);

        assert_non_null(e);
        assert_string_equal(upgrade_stage_name(e->upgrade.stage), upgrade_stage_name(stage));
        assert_int_equal(e->upgrade.version, w->view.upgrade.version);
        put(w, e->upgrade);
}

/* db1 is the master, and its commits wait for db2. */
static inline void serve(struct world *w)
{
        struct failover_config c = three(), async = c;

        async.options.sync.mode = SYNC_ASYNC;
        make_master_with(w, async);
        failover_configure(w->f, &c);
        promise(w);
        w->view.reports[1] = of_version(primary(20, 5000), 15);
        w->view.reports[2] = w->view.reports[3] = of_version(standby(1, 5000), 15);
        look(w);
}

static inline void run_until_hook(struct world *w)
{
        serve(w);
        put(w, failover_order_upgrade(&w->view, 18, false));
        (void)expect_phase(w, FAILOVER_PHASE_READY);
        end_step(w, FAILOVER_STEP_UPGRADE, true, 0);
        end_step(w, FAILOVER_STEP_CHECKPOINT, true, 0);
}

/* Returns the id of the phase "stop". */
static inline uint64_t run_until_stop(struct world *w)
{
        run_until_hook(w);
        end_step(w, FAILOVER_STEP_BEFORE_RESTART, true, 0);
        assert_null(find_step(w, FAILOVER_STEP_AFTER_PROMOTE));
        end_step(w, FAILOVER_STEP_CHECKPOINT, true, 0);
        assert_int_equal(failover_state(w->f), FAILOVER_RESTARTING);
        assert_null(find_step(w, FAILOVER_STEP_ADDRESS_REMOVE));
        return expect_phase(w, FAILOVER_PHASE_STOP).id;
}

static inline void run_until_converted(struct world *w)
{
        uint64_t id = run_until_stop(w);

        mark(w, 1, "stop");
        finish(w, id, OLD_END);
        id = expect_phase(w, FAILOVER_PHASE_CONVERT).id;
        store(w, UPGRADE_STOPPED);
        mark(w, 2, "settle");
        mark(w, 3, "settle");
        finish(w, id, NEW_START);
        store(w, UPGRADE_CONVERTED);
        assert_null(find(w, FAILOVER_UPGRADE_RECORD));
}

static inline void open_as(struct world *w, unsigned version)
{
        assert_null(find_step(w, FAILOVER_STEP_RESTART));
        end_step(w, FAILOVER_STEP_UPGRADE, true, 0);
        w->view.reports[1] = of_version(primary(20, 6000), version);
        end_step(w, FAILOVER_STEP_RESTART, true, 0);
        end_step(w, FAILOVER_STEP_ADDRESS_ADD, true, 0);
        assert_int_equal(failover_state(w->f), FAILOVER_MASTER);
        assert_non_null(find_step(w, FAILOVER_STEP_AFTER_PROMOTE));
}

static inline void run_to_end(struct world *w)
{
        run_until_converted(w);
        mark(w, 2, "link");
        mark(w, 3, "link");
        go_by(w, USEC_PER_SEC);
        store(w, UPGRADE_COMMITTED);
        assert_true(expect_phase(w, FAILOVER_PHASE_CONCLUDE).arguments.is_linked);
        open_as(w, 18);
        store(w, UPGRADE_DONE);
}

/* db1 was away while db2 upgraded the database. */
static inline void come_back(struct world *w, enum failover_lease_state lease)
{
        struct failover_config c = three();

        c.options.sync.mode = SYNC_ASYNC;
        setup_with(w, c);
        w->view.lease = lease;
        w->view.holder = 2;
        w->view.epoch = 20;
        w->view.reports[1] = of_version(standby(NODE_NOBODY, 5000), 15);
        w->view.upgrade = (struct upgrade_record){
                .version = 5,
                .id = 1,
                .stage = UPGRADE_DONE,
                .has_ended = true,
                .epoch = 20,
                .master = 2,
                .lineage = { .versions = { { 15, 18 }, 2 },
                             .id = 1,
                             .linked = node_set_of(2),
                             .stragglers = node_set_of(1),
                             .origin = { 8, 1, 9000 } },
        };
}

/* The stage that the last step has asked the store for first, if any. */
static inline enum upgrade_stage asked_stage(const struct world *w)
{
        const struct failover_effect *e = find(w, FAILOVER_UPGRADE_RECORD);

        return e ? e->upgrade.stage : UPGRADE_UNHEARD_OF;
}

static inline bool cancels(const struct world *w, uint64_t id)
{
        for (size_t i = 0; i < w->effects.n; i++)
                if (w->effects.list[i].type == FAILOVER_CANCEL && w->effects.list[i].id == id)
                        return true;
        return false;
}

static inline void happen(struct world *w, struct failover_event event)
{
        failover_step(w->f, &event, &w->view, &w->effects);
}

/* failoverd starts again, and has yet to look. */
static inline void restart_process(struct world *w)
{
        struct failover_config c = three();

        failover_free(w->f);
        w->f = failover_new(&c, w->view.now);
}

static inline usec_t next_look_in(const struct world *w)
{
        return instant_until(failover_deadline(w->f), w->view.now);
}
