/* A master that is found unhealthy: when it gives the service away, and when it had better keep it. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "election/failover/failover.h"

#define SECONDS(n) ((usec_t)(n) * USEC_PER_SEC)

/* Node 1 is the master, and node 2 could be. */
struct world {
        struct failover_config config;
        struct failover_view view;
        struct failover *f;
        char notes[512]; /* all that were made, in lines */
};

/* Ends each step at once, and well. */
static void feed(struct world *w, struct failover_event event)
{
        struct failover_effects effects;
        uint64_t id = 0;

        failover_step(w->f, &event, &w->view, &effects);
        for (size_t i = 0; i < effects.n; i++) {
                if (effects.list[i].type == FAILOVER_RUN)
                        id = effects.list[i].id;
                if (effects.list[i].type == FAILOVER_NOTE)
                        (void)snprintf(w->notes + strlen(w->notes),
                                       sizeof(w->notes) - strlen(w->notes), "%s\n",
                                       effects.list[i].text);
        }
        if (id != 0 && failover_state(w->f) != FAILOVER_SWITCHING)
                feed(w, (struct failover_event){ .type = FAILOVER_EVENT_STEP_DONE, .id = id });
}

/* Time passes, in which all goes on reporting what it reported. */
static void pass(struct world *w, usec_t length)
{
        struct instant end = instant_after(w->view.now, length);

        while (!instant_reached(end, w->view.now)) {
                w->view.now = instant_after(w->view.now, 500 * USEC_PER_MSEC);
                w->view.demote_at = instant_after(w->view.now, SECONDS(2));
                for (node_id id = 1; id <= 2; id++)
                        w->view.reports[id].heard = w->view.now;
                feed(w, (struct failover_event){ .type = FAILOVER_EVENT_VIEW });
        }
}

static void find_healthy(struct world *w, node_id node, bool healthy)
{
        w->view.reports[node].healthy = healthy;
        w->view.reports[node].unhealthy = !healthy && node == 1;
}

static void begin(struct world *w, bool has_database)
{
        const struct failover_position position = { .system_id = 7, .timeline = 1, .lsn = 5000 };

        *w = (struct world){ 0 };
        w->config = (struct failover_config){ .self = 1,
                                              .members = { 1, 2 },
                                              .n_members = 2,
                                              .names = { NULL, "db1", "db2" },
                                              .has_database = has_database,
                                              .has_address = true,
                                              .options.automatic = true,
                                              .options.health_failover = true,
                                              .ttl = SECONDS(3),
                                              .report_interval = SECONDS(1) };
        w->view = (struct failover_view){ .now = { SECONDS(100) },
                                          .lease = FAILOVER_LEASE_OURS,
                                          .holder = 1,
                                          .epoch = 20,
                                          .demote_at = { SECONDS(102) } };
        for (node_id id = 1; id <= 2; id++)
                w->view.reports[id] = (struct failover_report){
                        .known = true,
                        .database = FAILOVER_DATABASE_RUNNING,
                        .role = id == 1 ? FAILOVER_ROLE_PRIMARY : FAILOVER_ROLE_STANDBY,
                        .healthy = true,
                        .streaming = id == 2,
                        .upstream = id == 2 ? 1 : NODE_NOBODY,
                        .position = position
                };
        w->f = failover_new(&w->config, w->view.now);
        pass(w, SECONDS(2));
        assert_int_equal(failover_state(w->f), FAILOVER_MASTER);
}

static void expect(struct world *w, enum failover_state state)
{
        assert_int_equal(failover_state(w->f), state);
        failover_free(w->f);
}

static void trouble_that_passes_moves_nothing(void **state)
{
        struct world w;

        (void)state;
        begin(&w, true);
        for (unsigned i = 0; i < 20; i++) {
                find_healthy(&w, 1, false);
                pass(&w, SECONDS(9));
                find_healthy(&w, 1, true);
                pass(&w, SECONDS(1));
        }
        expect(&w, FAILOVER_MASTER);
}

static void trouble_that_stays_is_handed_over_without_a_checkpoint(void **state)
{
        struct failover_effects effects;
        struct world w;

        (void)state;
        begin(&w, true);
        find_healthy(&w, 1, false);
        pass(&w, SECONDS(9));
        assert_int_equal(failover_state(w.f), FAILOVER_MASTER);
        w.view.now = instant_after(w.view.now, SECONDS(2));
        w.view.demote_at = instant_after(w.view.now, SECONDS(2));
        w.view.reports[2].heard = w.view.now;
        failover_step(w.f, &(struct failover_event){ .type = FAILOVER_EVENT_VIEW }, &w.view,
                      &effects);
        for (size_t i = 0; i < effects.n; i++)
                assert_true(effects.list[i].type != FAILOVER_RUN ||
                            effects.list[i].step == FAILOVER_STEP_ADDRESS_REMOVE);
        expect(&w, FAILOVER_SWITCHING);
}

/* Somebody who reads the journal next morning. */
static void trouble_is_told_once_and_its_end_too(void **state)
{
        struct world w;

        (void)state;
        begin(&w, true);
        find_healthy(&w, 2, false); /* nobody else can have it */
        find_healthy(&w, 1, false);
        strcpy(w.view.reports[1].reason, "it refuses connections");
        pass(&w, SECONDS(100));
        assert_string_equal(w.notes, "the service is unhealthy: it refuses connections\n");
        find_healthy(&w, 1, true);
        pass(&w, SECONDS(100));
        assert_string_equal(
                w.notes,
                "the service is unhealthy: it refuses connections\nthe service is healthy again\n");
        expect(&w, FAILOVER_MASTER);
}

static void trouble_that_comes_and_goes_is_told_once_a_minute(void **state)
{
        struct world w;
        size_t n = 0;

        (void)state;
        begin(&w, true);
        for (unsigned i = 0; i < 60; i++) {
                find_healthy(&w, 1, i % 2 != 0);
                pass(&w, SECONDS(2));
        }
        for (const char *s = w.notes; (s = strchr(s, '\n')); s++)
                n++;
        assert_int_equal(n, 2 * 2);
        expect(&w, FAILOVER_MASTER);
}

static void addresses_alone_move_at_once(void **state)
{
        struct world w;

        (void)state;
        begin(&w, false);
        find_healthy(&w, 1, false);
        pass(&w, SECONDS(2));
        expect(&w, FAILOVER_SWITCHING);
}

static void nobody_gets_it_who_is_not_better(void **state)
{
        struct world w;

        (void)state;
        for (unsigned has_database = 0; has_database < 2; has_database++) {
                begin(&w, has_database);
                find_healthy(&w, 1, false);
                find_healthy(&w, 2, false);
                pass(&w, SECONDS(1000));
                expect(&w, FAILOVER_MASTER);
        }
        begin(&w, true);
        find_healthy(&w, 1, false);
        w.view.reports[2].streaming = false; /* something would be lost */
        pass(&w, SECONDS(1000));
        expect(&w, FAILOVER_MASTER);
}

/* Members of earlier versions say nothing of a service without a database. */
static void node_of_which_nobody_says_anything_can_have_it(void **state)
{
        struct world w;

        (void)state;
        begin(&w, false);
        w.view.reports[2].healthy = false;
        w.view.reports[2].database = FAILOVER_DATABASE_UNKNOWN;
        find_healthy(&w, 1, false);
        pass(&w, SECONDS(2));
        expect(&w, FAILOVER_SWITCHING);
}

static void operator_may_keep_it_where_it_is(void **state)
{
        struct world w;

        (void)state;
        for (unsigned i = 0; i < 3; i++) {
                begin(&w, true);
                w.config.options.health_failover = i != 0;
                w.config.options.automatic = i != 1;
                w.view.paused = i == 2;
                failover_configure(w.f, &w.config);
                find_healthy(&w, 1, false);
                pass(&w, SECONDS(1000));
                if (i == 2) { /* what was in the pause does not count behind it */
                        w.view.paused = false;
                        pass(&w, SECONDS(9));
                }
                expect(&w, FAILOVER_MASTER);
        }
}

/* A server that was restarted is well only after some looks; with long intervals that takes its time. */
static void not_looked_at_often_enough_is_not_unhealthy(void **state)
{
        struct world w;

        (void)state;
        begin(&w, true);
        w.view.reports[1].healthy = false;
        pass(&w, SECONDS(1000));
        expect(&w, FAILOVER_MASTER);
}

/* The cause may be the same everywhere: the way back would begin at once, and never end. */
static void each_attempt_waits_longer(void **state)
{
        usec_t before = 0;
        struct world w;

        (void)state;
        begin(&w, true);
        for (unsigned i = 0; i < 8; i++) {
                struct instant since;
                usec_t waited;

                find_healthy(&w, 1, true);
                pass(&w, SECONDS(5));
                assert_int_equal(failover_state(w.f), FAILOVER_MASTER);
                find_healthy(&w, 1, false);
                since = w.view.now;
                while (failover_state(w.f) == FAILOVER_MASTER)
                        pass(&w, SECONDS(1));
                waited = instant_until(w.view.now, since);
                assert_true(waited + SECONDS(3) >=
                            (before * 2 < SECONDS(300) ? before * 2 : SECONDS(300)));
                assert_true(waited <= SECONDS(302));
                before = waited;
                /* The target is lost before anything was closed, and so the service stays. */
                w.view.reports[2].database = FAILOVER_DATABASE_DOWN;
                pass(&w, SECONDS(1));
                w.view.reports[2].database = FAILOVER_DATABASE_RUNNING;
                find_healthy(&w, 1, true);
                while (failover_state(w.f) != FAILOVER_MASTER)
                        pass(&w, SECONDS(1));
        }
        failover_free(w.f);
}

/* Node 1 streams from node 2, which is master. */
static void begin_standby(struct world *w, bool master_is_healthy)
{
        begin(w, true);
        failover_free(w->f);
        w->config.options.health_interval = SECONDS(10);
        w->f = failover_new(&w->config, w->view.now);
        w->view.lease = FAILOVER_LEASE_THEIRS;
        w->view.holder = 2;
        w->view.has_recorded = true;
        w->view.recorded = w->view.reports[2].position;
        w->view.reports[2] = w->view.reports[1];
        w->view.reports[2].state = FAILOVER_MASTER;
        w->view.reports[2].writable = true;
        w->view.reports[2].epoch = w->view.epoch;
        w->view.reports[2].healthy = master_is_healthy;
        w->view.reports[1].role = FAILOVER_ROLE_STANDBY;
        w->view.reports[1].streaming = true;
        w->view.reports[1].upstream = 2;
}

/*
 * The position of a master whose agent gets no answer stands still, while its standby goes on. That is the one to take
 * over, and not one that has more than its master, as behind a restore.
 */
static void standby_is_ahead_only_of_a_master_that_is_looked_at(void **state)
{
        (void)state;
        for (unsigned healthy = 0; healthy < 2; healthy++) {
                struct world w;

                begin_standby(&w, healthy);
                for (unsigned i = 0; i < 60; i++) {
                        w.view.reports[1].position.lsn += 100;
                        w.view.recorded_at = w.view.now;
                        pass(&w, SECONDS(1));
                }
                assert_int_equal(failover_is_ahead(w.f), healthy);
                failover_free(w.f);
        }
}

/* With long intervals between looks, what is known of the master may be older than what is known of the standby. */
static void standby_is_not_ahead_of_a_master_that_is_looked_at_seldom(void **state)
{
        struct world w;

        (void)state;
        begin_standby(&w, true);
        for (unsigned i = 0; i < 100; i++) {
                if (i % 10 == 0)
                        w.view.recorded = w.view.reports[1].position;
                w.view.reports[1].position.lsn += 100;
                w.view.recorded_at = w.view.now;
                pass(&w, SECONDS(1));
                assert_false(failover_is_ahead(w.f));
        }
        failover_free(w.f);
}

/* An agent may replace the data without stopping the server. */
static void standby_is_not_ahead_by_data_that_a_clone_has_replaced(void **state)
{
        struct world w;

        (void)state;
        begin_standby(&w, true);
        w.view.reports[1].position.lsn += 100;
        pass(&w, SECONDS(1));
        w.view.reports[1].position = w.view.recorded;
        for (unsigned i = 0; i < 60; i++) {
                w.view.recorded_at = w.view.now;
                pass(&w, SECONDS(1));
                assert_false(failover_is_ahead(w.f));
        }
        failover_free(w.f);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(trouble_that_passes_moves_nothing),
                cmocka_unit_test(trouble_that_stays_is_handed_over_without_a_checkpoint),
                cmocka_unit_test(trouble_is_told_once_and_its_end_too),
                cmocka_unit_test(trouble_that_comes_and_goes_is_told_once_a_minute),
                cmocka_unit_test(addresses_alone_move_at_once),
                cmocka_unit_test(nobody_gets_it_who_is_not_better),
                cmocka_unit_test(node_of_which_nobody_says_anything_can_have_it),
                cmocka_unit_test(operator_may_keep_it_where_it_is),
                cmocka_unit_test(not_looked_at_often_enough_is_not_unhealthy),
                cmocka_unit_test(each_attempt_waits_longer),
                cmocka_unit_test(standby_is_ahead_only_of_a_master_that_is_looked_at),
                cmocka_unit_test(standby_is_not_ahead_of_a_master_that_is_looked_at_seldom),
                cmocka_unit_test(standby_is_not_ahead_by_data_that_a_clone_has_replaced),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
