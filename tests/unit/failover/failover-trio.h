/*
 * The failover core of node 1 in a service of three databases. The rig plays the engine: it remembers
 * the steps that run, and lets time pass only from one of the core's deadlines to the next, so a
 * forgotten timer shows. It also checks after each event what the engine relies on.
 */
#pragma once

#include <stdlib.h>

#include "election/base/status/outcome.h"
#include "tests/lib/failover-rig.h"

#define SEC USEC_PER_SEC
#define MSEC USEC_PER_MSEC
#define NEVER (1000 * SEC) /* longer than any timer that these tests wait for */

struct trio {
        struct failover *f;
        struct failover_config config;
        struct failover_view view;
        struct failover_report *own, *db2, *db3; /* in the view */
        node_set silent; /* their reports no longer arrive */
        struct failover_effect running[FAILOVER_STEPS]; /* by kind; id 0: none does */
        struct failover_effect last[FAILOVER_NOTE + 1]; /* by type */
        unsigned count[FAILOVER_NOTE + 1]; /* likewise, since forget() */
        unsigned n_actions; /* effects that are more than a report or a note */
};

/* One case of a table: the trio "t" in a @situation, with some changes that the core has yet to see. */
#define WITH(situation, ...) ((situation)(t), __VA_ARGS__, reload(t))
#define AS_IT_IS (void)0

#define TRIO_TEST(name) cmocka_unit_test_setup_teardown(name, trio_new, trio_free)
#define assert_state(t, state) assert_int_equal(failover_state((t)->f), state)
#define assert_answer(t, outcome) assert_int_equal(answer(t), outcome)

static inline int trio_new(void **state)
{
        *state = calloc(1, sizeof(struct trio));
        return *state ? 0 : -1;
}

static inline int trio_free(void **state)
{
        struct trio *t = *state;

        failover_free(t->f);
        free(t);
        return 0;
}

static inline struct trio *reload(struct trio *t)
{
        failover_configure(t->f, &t->config);
        return t;
}

/* --- The engine */

/* What other nodes decide by. */
struct news {
        enum failover_state state;
        bool is_closed, is_barred;
        struct reach_report reach;
};

static inline struct news news_of(const struct trio *t)
{
        return (struct news){ failover_state(t->f), failover_is_closed(t->f),
                              failover_bar(t->f)[0] != '\0',
                              failover_reach_report(t->f, &t->view) };
}

static inline bool news_differ(struct news a, struct news b)
{
        return a.state != b.state || a.is_closed != b.is_closed || a.is_barred != b.is_barred ||
               a.reach.question != b.reach.question || a.reach.returns_to != b.reach.returns_to ||
               a.reach.is_on_trial != b.reach.is_on_trial;
}

static inline void carry_out(struct trio *t, const struct failover_effect *e)
{
        if (e->type == FAILOVER_RUN) {
                /* Nothing waits for after_promote. */
                assert_true(t->running[e->step].id == 0 || e->step == FAILOVER_STEP_AFTER_PROMOTE);
                t->running[e->step] = *e;
        } else if (e->type == FAILOVER_CANCEL && e->step != FAILOVER_STEP_CLONE) {
                assert_int_not_equal(e->id, 0);
                for (unsigned i = 0; i < FAILOVER_STEPS; i++)
                        t->running[i].id = t->running[i].id == e->id ? 0 : t->running[i].id;
        } else if (e->type == FAILOVER_END_ORDER) {
                assert_int_not_equal(e->order.type, FAILOVER_ORDER_NONE);
                assert_int_not_equal(e->order.id, t->last[e->type].order.id); /* one answer each */
        }
        t->last[e->type] = *e;
        t->count[e->type]++;
        t->n_actions += e->type != FAILOVER_REPORT && e->type != FAILOVER_NOTE;
}

static inline void check_lease_is_wanted_while_in_use(const struct trio *t)
{
        enum failover_state s = failover_state(t->f);

        assert_int_equal(failover_wants_lease(t->f),
                         s != FAILOVER_STANDBY && s != FAILOVER_CANDIDATE &&
                                 s != FAILOVER_DEMOTING && s != FAILOVER_RELEASING &&
                                 s != FAILOVER_FENCED);
}

/* Returns whether the core has to look again: a node hears its own reports too. */
static inline bool feed_once(struct trio *t, const struct failover_event *event)
{
        unsigned n_reports = t->count[FAILOVER_REPORT];
        struct news before = news_of(t);
        struct failover_effects effects;

        t->own->state = before.state;
        t->own->reach = before.reach;
        for (node_id node = 1; node <= 3; node++)
                if (!node_set_has(t->silent, node))
                        t->view.reports[node].heard = t->view.now;
        failover_step(t->f, event, &t->view, &effects);
        for (size_t i = 0; i < effects.n; i++)
                carry_out(t, &effects.list[i]);

        check_lease_is_wanted_while_in_use(t);
        assert_true(t->count[FAILOVER_REPORT] > n_reports || !news_differ(before, news_of(t)));
        return t->count[FAILOVER_REPORT] > n_reports ||
               instant_reached(failover_deadline(t->f), t->view.now);
}

static inline void feed(struct trio *t, struct failover_event event)
{
        for (unsigned n = 0; feed_once(t, &event); n++) {
                assert_true(n < FAILOVER_STATES); /* no busy loop */
                event = (struct failover_event){ .type = FAILOVER_EVENT_VIEW };
        }
}

static inline struct trio *tell(struct trio *t, enum failover_event_type type)
{
        feed(t, (struct failover_event){ .type = type, .ok = true });
        return t;
}

static inline struct trio *see(struct trio *t)
{
        return tell(t, FAILOVER_EVENT_VIEW);
}

static inline void forget(struct trio *t)
{
        for (unsigned i = 0; i <= FAILOVER_NOTE; i++)
                t->count[i] = 0;
}

/* --- Time */

static inline struct trio *let_pass(struct trio *t, usec_t length)
{
        struct instant end = instant_after(t->view.now, length);

        see(t);
        while (!instant_reached(end, t->view.now)) {
                t->view.now = instant_earlier(end, failover_deadline(t->f));
                see(t);
        }
        return t;
}

/* Lets time pass until the core does something. Returns how long that took, or NEVER. */
static inline usec_t idle_time(struct trio *t)
{
        struct instant began = t->view.now;
        unsigned n_actions = t->n_actions;

        for (see(t); t->n_actions == n_actions; see(t)) {
                if (instant_until(failover_deadline(t->f), began) >= NEVER)
                        return NEVER;
                t->view.now = failover_deadline(t->f);
        }
        return instant_until(t->view.now, began);
}

/* --- Steps */

static inline bool runs(const struct trio *t, enum failover_step step)
{
        return t->running[step].id != 0;
}

/* The newest of those that run, or none. */
static inline enum failover_step current_step(const struct trio *t)
{
        enum failover_step newest = FAILOVER_STEP_NONE;

        for (unsigned i = 0; i < FAILOVER_STEPS; i++)
                if (t->running[i].id > t->running[newest].id)
                        newest = t->running[i].step;
        return newest;
}

static inline const struct failover_effect *step_of(const struct trio *t, enum failover_step step)
{
        assert_true(runs(t, step));
        return &t->running[step];
}

static inline usec_t time_left(const struct trio *t, enum failover_step step)
{
        return instant_until(step_of(t, step)->deadline, t->view.now);
}

/* @error is NULL if the step succeeds. The agent's steps tell where the database here is. */
static inline struct trio *end_with(struct trio *t, enum failover_step step, const char *error)
{
        struct failover_event event = { .type = error ? FAILOVER_EVENT_STEP_FAILED
                                                      : FAILOVER_EVENT_STEP_DONE,
                                        .id = step_of(t, step)->id,
                                        .text = error };

        if (step_specs[step].runner == RUN_BY_AGENT)
                event.position = t->own->position;
        t->running[step].id = 0;
        feed(t, event);
        return t;
}

static inline struct trio *finish(struct trio *t, enum failover_step step)
{
        return end_with(t, step, NULL);
}

static inline struct trio *botch(struct trio *t, enum failover_step step)
{
        return end_with(t, step, "it has failed");
}

/* All steps succeed at once, until @step is the one that runs. */
static inline struct trio *run_until(struct trio *t, enum failover_step step)
{
        see(t);
        for (unsigned n = 0; current_step(t) != step; n++) {
                assert_true(n < FAILOVER_STEPS);
                finish(t, current_step(t));
        }
        return t;
}

static inline struct trio *run_all(struct trio *t)
{
        return run_until(t, FAILOVER_STEP_NONE);
}

/* --- What has come of it */

/* How the operator's order has ended; OUTCOMES if it has not. */
static inline enum outcome answer(const struct trio *t)
{
        const struct failover_effect *e = &t->last[FAILOVER_END_ORDER];

        if (t->count[FAILOVER_END_ORDER] == 0)
                return OUTCOMES;
        assert_int_equal(e->ok, outcome_parse(e->text) == OUTCOME_DONE);
        return outcome_parse(e->text);
}

/* For whom the lease was released, which it must have been. */
static inline node_id released_for(const struct trio *t)
{
        assert_state(t, FAILOVER_RELEASING);
        return t->last[FAILOVER_RELEASE].peer;
}

/* Who gets the service from this master if all steps succeed; node 1 if it stays. */
static inline node_id heir(struct trio *t)
{
        assert_false(failover_is_preparing(run_all(t)->f));
        return failover_state(t->f) == FAILOVER_MASTER ? 1 : released_for(t);
}

/* --- Changes of the world, which the core sees with the next event */

static inline void order(struct trio *t, enum failover_order_type type, node_id target)
{
        t->view.order = (struct failover_order){
                .type = type, .epoch = t->view.epoch, .target = target, .id = t->view.order.id + 1
        };
        t->view.order_from = t->view.holder;
}

static inline void switch_to(struct trio *t, node_id target)
{
        order(t, FAILOVER_ORDER_SWITCHOVER, target);
}

static inline void withdraw_order(struct trio *t)
{
        t->view.order.type = FAILOVER_ORDER_NONE;
}

static inline void begin_drain(struct trio *t, enum failover_drain drain, usec_t limit)
{
        t->view.drain = drain;
        t->view.drain_id++;
        t->view.drain_until = instant_after(t->view.now, limit);
}

static inline void set_hook(struct trio *t, enum failover_step hook, usec_t limit)
{
        t->config.options.hook_limits[hook] = limit;
        reload(t);
}

/* Its last report is too old to count. */
static inline void lose(struct trio *t, node_id node)
{
        t->silent |= node_set_of(node);
        t->view.reports[node].heard = instant_before(t->view.now, 10 * SEC);
}

static inline void lose_both(struct trio *t)
{
        lose(t, 2);
        lose(t, 3);
}

static inline void stop_database(struct failover_report *r, enum failover_database_state state)
{
        r->database = state;
        r->healthy = r->writable = r->streaming = false;
}

static inline void free_lease(struct trio *t, node_id reserved_for)
{
        t->view.lease = FAILOVER_LEASE_FREE;
        t->view.freed = t->view.epoch + 1;
        t->view.freed_at = t->view.now;
        t->view.reserved_for = reserved_for;
        t->own->streaming = false;
        t->view.reports[t->view.holder].state = FAILOVER_STANDBY;
        stop_database(&t->view.reports[t->view.holder], FAILOVER_DATABASE_DOWN);
}

static inline void grant(struct trio *t, node_id node)
{
        t->view.lease = node == 1 ? FAILOVER_LEASE_OURS : FAILOVER_LEASE_THEIRS;
        t->view.holder = node;
        t->view.epoch += 10;
        t->view.reserved_for = NODE_NOBODY;
        t->view.demote_at = t->view.valid_until = instant_after(t->view.now, 1000 * NEVER);
}

/* All databases are well, and follow the holder. */
static inline void line_up(struct trio *t)
{
        for (node_id node = 1; node <= 3; node++) {
                struct failover_report *r = &t->view.reports[node];

                *r = node == t->view.holder ? primary(t->view.epoch, 5000)
                                            : standby(t->view.holder, 5000);
                r->heard = node_set_has(t->silent, node) ? INSTANT_NEVER : t->view.now;
        }
}

/* --- Situations */

/* Node 2 is the master, and the core here has seen nothing yet. */
static inline void new_process(struct trio *t)
{
        failover_free(t->f);
        *t = (struct trio){ .config = { .self = 1,
                                        .members = { 1, 2, 3 },
                                        .n_members = 3,
                                        .names = { NULL, "db1", "db2", "db3" },
                                        .has_database = true,
                                        .has_address = true,
                                        .options.automatic = true,
                                        .options.recovery_timeout = 30 * SEC,
                                        .ttl = 3 * SEC,
                                        .report_interval = 300 * MSEC },
                            .view.now = { 10 * NEVER } };
        t->own = &t->view.reports[1];
        t->db2 = &t->view.reports[2];
        t->db3 = &t->view.reports[3];
        t->f = failover_new(&t->config, t->view.now);
        grant(t, 2);
        line_up(t);
}

static inline void a_standby(struct trio *t)
{
        new_process(t);
        see(t);
}

/* The lease is free, and this standby asks for it. */
static inline void win_lease(struct trio *t)
{
        run_all(t);
        if (failover_state(t->f) == FAILOVER_CANDIDATE)
                (void)idle_time(t);
        assert_state(t, FAILOVER_CAMPAIGNING);
        grant(t, 1);
        see(t);
}

static inline void promoting(struct trio *t)
{
        a_standby(t);
        free_lease(t, 1);
        win_lease(t);
}

static inline void complete_promotion(struct trio *t)
{
        line_up(t);
        run_all(t);
        assert_state(t, FAILOVER_MASTER);
}

static inline void a_master(struct trio *t)
{
        promoting(t);
        complete_promotion(t);
        forget(t);
}

/* This node has released the lease, and @node becomes the master. */
static inline void give_way_to(struct trio *t, node_id node)
{
        free_lease(t, released_for(t));
        grant(t, node);
        line_up(t);
        see(t);
        assert_state(t, FAILOVER_STANDBY);
}
