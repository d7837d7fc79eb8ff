/* Which standbys the commits of a master wait for, and for how long when one of them fails. */
#include "tests/unit/failover/sync-cluster.h"

struct choice {
        struct sync_policy policy;
        unsigned traits[3];
        node_set standbys;
        unsigned number;
};

static void assert_choice(const struct cluster *c, const struct choice *wanted, size_t row)
{
        const struct sync_order *o = &c->w.view.sync.order;

        if (o->standbys != wanted->standbys || o->number != wanted->number)
                fail_msg("row %zu: commits wait for %u of %#x", row, o->number, o->standbys);
}

static void a_new_master_chooses_by_health_then_priority_then_site(void **state)
{
        /* clang-format off */
        static const struct choice choices[] = {
                { SYNC(1, CHOSEN),            { 0, 0, 0 },                          TWO,          1 },
                { SYNC(1, CHOSEN),            { SICK | PREFERRED, FLAWED, FLAWED }, THREE,        1 },
                { SYNC(1, CHOSEN),            { DRAINED, 0, 0 },                    THREE,        1 },
                { SYNC(1, CHOSEN),            { FLAWED | PREFERRED, 0, 0 },         THREE,        1 },
                { SYNC(1, CHOSEN),            { 0, 0, PREFERRED | WEST },           FOUR,         1 },
                { SYNC(1, CHOSEN),            { WEST, 0, 0 },                       THREE,        1 },
                /* Only one that can acknowledge now. */
                { SYNC(3, CHOSEN),            { DOWN, PROMOTED, 0 },                FOUR,         1 },
                { SYNC(3, CHOSEN),            { APART, LAGS, 0 },                   FOUR,         1 },
                { STRICT(2, CHOSEN),          { APART, LAGS, 0 },                   FOUR,         2 },
                { STRICT(1, CHOSEN),          { SILENT, SILENT, SILENT },           0,            1 },
                { SYNC(1, ANY),               { NO_MASTER, 0, 0 },                  THREE | FOUR, 1 },
                { SYNC(2, CHOSEN),            { NO_MASTER, 0, SICK },               TWO | THREE,  2 },
                /* Such a database takes the answer of any standby, whatever it is told. */
                { SYNC(1, ANY, NAMELESS),     { NO_MASTER, 0, SILENT },             ALL,          1 },
                { STRICT(1, NAMELESS, SPANS), { 0, WEST, WEST | APART },            THREE | FOUR, 1 },
                /* Each commit reaches another site. */
                { SYNC(1, SPANS),             { PREFERRED, NO_SITE, WEST },         FOUR,         1 },
                { SYNC(2, ANY, SPANS),        { 0, PREFERRED, WEST },               THREE | FOUR, 2 },
                { SYNC(1, SPANS),             { 0, 0, WEST | APART },               TWO,          1 },
                { STRICT(1, SPANS),           { 0, 0, WEST | APART },               0,            1 },
        };
        /* clang-format on */

        (void)state;
        for (size_t i = 0; i < sizeof(choices) / sizeof(choices[0]); i++) {
                struct cluster c;

                serve(&c, choices[i].policy, choices[i].traits);
                assert_choice(&c, &choices[i], i);
                run(&c, 2 * TTL);
                assert_choice(&c, &choices[i], i);
                failover_free(c.w.f);
        }
}

static void sync_makes_do_with_the_standbys_that_are_left_and_strict_waits(void **state)
{
        /* clang-format off */
        static const struct choice choices[] = {
                { SYNC(2, CHOSEN),     { SILENT, SILENT, 0 },          FOUR,         1 },
                { SYNC(2, CHOSEN),     { SILENT, STALLS, APART },      0,            0 },
                { SYNC(2, ANY),        { SILENT, 0, 0 },               THREE | FOUR, 2 },
                { STRICT(1, ANY),      { SILENT, 0, 0 },               THREE | FOUR, 1 },
                /* Commits go on as soon as a lost one is back. */
                { STRICT(1, CHOSEN),   { SILENT, SILENT, SILENT },     TWO,          1 },
                { STRICT(2, CHOSEN),   { SILENT, SILENT, SICK },       TWO | FOUR,   2 },
                { STRICT(1, NAMELESS), { NO_SYNC, NO_SYNC, NO_SYNC },  0,            1 },
        };
        /* clang-format on */

        (void)state;
        for (size_t i = 0; i < sizeof(choices) / sizeof(choices[0]); i++) {
                struct cluster c;

                serve(&c, choices[i].policy, (const unsigned[3]){ 0 });
                for (unsigned round = 0; round < 2; round++) {
                        memcpy(c.traits, choices[i].traits, sizeof(c.traits));
                        run(&c, TTL + TICK);
                        assert_choice(&c, &choices[i], i);
                        memset(c.traits, 0, sizeof(c.traits));
                        run(&c, TICK);
                        assert_int_equal(c.w.view.sync.copies, choices[i].policy.number);
                        run(&c, 3 * TTL); /* or they would flap */
                }
                failover_free(c.w.f);
        }
}

/* For how long commits still wait. Frees @c. */
static usec_t time_until_alone(struct cluster *c)
{
        usec_t t = 0;

        for (; c->w.view.sync.order.number > 0 && t < 10 * TTL; t += TICK)
                run(c, TICK);
        failover_free(c->w.f);
        return t;
}

static void a_standby_gets_a_ttl_unless_it_says_that_it_is_gone(void **state)
{
        enum { GRACE = USEC_PER_SEC / 2 + TICK, GIVEN = 2 * TTL };
        static const struct {
                unsigned traits;
                bool was_suspended, was_upgraded; /* and has been GIVEN time for that */
                usec_t ttl, health_interval, wait;
        } cases[] = {
                { SILENT, .ttl = TTL, .wait = TTL },
                { STALLS, .ttl = TTL, .wait = TTL },
                { APART, .ttl = TTL, .wait = GRACE },
                { APART | UNSEEN, .ttl = TTL, .wait = TTL },
                { LAGS, .ttl = TTL, .wait = 10 * TTL },
                /* Progress shows only in a look at the database, and three may be missed. */
                { STALLS, .ttl = TTL / 3, .health_interval = USEC_PER_SEC / 2, .wait = TTL / 2 },
                { STALLS, .ttl = TTL / 3, .health_interval = 10 * USEC_PER_SEC,
                  .wait = 3 * USEC_PER_SEC },
                { STALLS, .ttl = TTL, .was_suspended = true, .wait = GIVEN - TICK + TTL },
                { APART, .ttl = TTL, .was_suspended = true, .wait = GRACE },
                { APART, .ttl = TTL, .was_upgraded = true, .wait = GRACE },
        };

        (void)state;
        for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
                struct cluster c;

                serve_with_one(&c);
                c.config.ttl = cases[i].ttl;
                c.config.options.health_interval = cases[i].health_interval;
                reload(&c, c.config.options.sync);
                if (cases[i].was_suspended)
                        c.w.f->suspension.settles_at = instant_after(c.w.view.now, GIVEN);
                if (cases[i].was_upgraded)
                        c.w.f->upgrade.settles_by = instant_after(c.w.view.now, GIVEN);
                c.traits[0] = cases[i].traits;
                assert_int_equal(time_until_alone(&c), cases[i].wait);
        }
}

static void the_end_of_that_time_needs_no_other_event(void **state)
{
        struct cluster c;

        (void)state;
        serve_with_one(&c);
        c.w.view.reports[1].position.lsn++;
        look(&c.w);
        assert_false(failover_suspects_standby(c.w.f));
        assert_in_range(instant_until(failover_deadline(c.w.f), c.w.view.now), TICK, 2 * TICK);
        c.w.view.now = failover_deadline(c.w.f);
        look(&c.w);
        assert_true(failover_suspects_standby(c.w.f));
        assert_int_equal(instant_until(failover_deadline(c.w.f), c.w.view.reports[2].heard), TTL);
        failover_free(c.w.f);
}

static void a_new_master_waits_only_for_standbys_that_run(void **state)
{
        static const struct sync_policy policies[] = { SYNC(1, CHOSEN), SYNC(1, NAMELESS) };

        (void)state;
        for (size_t i = 0; i < 2; i++) {
                struct cluster c;

                serve(&c, policies[i], (const unsigned[]){ DOWN, PROMOTED, SILENT });
                assert_int_equal(time_until_alone(&c), 0);
                serve(&c, policies[i], (const unsigned[]){ APART, SILENT, SILENT });
                assert_int_equal(time_until_alone(&c), TTL);
                serve(&c, policies[i], (const unsigned[]){ LAGS, SILENT, SILENT });
                assert_int_equal(time_until_alone(&c), TTL);
        }
}

/* The database goes on, with its order. */
static void restart_failoverd(struct cluster *c)
{
        failover_free(c->w.f);
        memset(&c->w.view.reports[2], 0, 3 * sizeof(c->w.view.reports[0]));
        c->w.f = failover_new(&c->config, c->w.view.now);
        look(&c->w);
}

static void a_new_process_keeps_the_standby_of_which_it_has_not_heard_yet(void **state)
{
        struct cluster c;

        (void)state;
        serve(&c, (struct sync_policy)SYNC(1, ANY), (const unsigned[3]){ 0 });
        c.traits[0] = SILENT;
        restart_failoverd(&c);
        run(&c, TTL - TICK);
        assert_int_equal(c.w.view.sync.order.standbys, ALL);
        run(&c, TICK);
        assert_int_equal(c.w.view.sync.order.standbys, THREE | FOUR);
        failover_free(c.w.f);
}

static void a_standby_that_an_upgrade_has_stopped_gets_time_while_it_reports(void **state)
{
        (void)state;
        for (unsigned falls_silent = 0; falls_silent <= 1; falls_silent++) {
                struct cluster c;

                serve_with_one(&c);
                c.traits[0] = DOWN | APART | UPGRADED;
                restart_failoverd(&c);
                c.w.f->upgrade.settles_by = instant_after(c.w.view.now, 5 * TTL);
                run(&c, TICK);
                c.traits[0] |= falls_silent ? SILENT : 0;
                assert_in_range(time_until_alone(&c), falls_silent ? TTL : 5 * TTL,
                                falls_silent ? 2 * TTL : 6 * TTL);
        }
}

static void a_standby_that_returns_must_reach_where_the_master_is_now(void **state)
{
        struct cluster c;

        (void)state;
        serve(&c, (struct sync_policy)SYNC(1, CHOSEN), (const unsigned[]){ LAGS, SILENT, SILENT });
        c.traits[0] = APART;
        run(&c, TTL);
        c.w.view.reports[1].position.lsn += START;
        c.traits[0] = LAGS;
        run(&c, TTL);
        assert_int_equal(c.w.view.sync.order.number, 0);
        c.traits[0] = 0;
        run(&c, TICK);
        assert_int_equal(c.w.view.sync.copies, 1);
        failover_free(c.w.f);
}

static void only_the_operator_lets_a_strict_master_commit_alone(void **state)
{
        struct cluster c;

        (void)state;
        serve(&c, (struct sync_policy)STRICT(1, CHOSEN), (const unsigned[3]){ 0 });
        c.w.view.waives_sync = true;
        settle(&c);
        assert_int_equal(c.w.view.sync.order.number, 0);
        c.w.view.waives_sync = false;
        settle(&c);
        assert_int_equal(c.w.view.sync.copies, 1);
        failover_free(c.w.f);
}

static bool is_awaited(const struct failover_view *v)
{
        struct cluster c;
        bool ret;

        prepare(&c, (struct sync_policy)STRICT(1, CHOSEN));
        c.w.f = failover_new(&c.config, v->now);
        ret = failover_is_still_awaited(c.w.f, v);
        failover_free(c.w.f);
        return ret;
}

static void a_standby_delays_its_stop_only_if_that_spares_commits_a_wait(void **state)
{
        struct failover_view sound;
        struct cluster c;

        (void)state;
        prepare(&c, (struct sync_policy)STRICT(1, CHOSEN));
        sound = c.w.view;
        sound.lease = FAILOVER_LEASE_THEIRS;
        sound.reports[1] = sound.reports[2] = standby(4, START);
        sound.reports[4] = primary(OLD_EPOCH, START);
        sound.reports[4].sync_id = sound.sync.order.id;
        sound.reports[2].heard = sound.reports[4].heard = sound.now;
        ASSERT_SPOILS(is_awaited, sound, v.sync = (struct sync_record){ 0 });
        ASSERT_SPOILS(is_awaited, sound, v.sync.order.standbys = THREE);
        ASSERT_SPOILS(is_awaited, sound, v.lease = FAILOVER_LEASE_FREE);
        ASSERT_SPOILS(is_awaited, sound, v.reports[4].writable = false);
        ASSERT_SPOILS(is_awaited, sound, v.reports[1].streaming = false);
        ASSERT_SPOILS(is_awaited, sound, v.reports[2].heard.usec = 1); /* nobody replaces it */
}

static void the_place_of_a_failed_standby_goes_to_one_that_is_known_to_follow(void **state)
{
        struct cluster c;

        (void)state;
        serve(&c, (struct sync_policy)SYNC(1, CHOSEN), (const unsigned[3]){ 0 });
        c.traits[0] = APART;
        c.traits[1] = UNSEEN;
        run(&c, TTL / 3);
        assert_int_equal(c.w.view.sync.order.standbys, FOUR);
        failover_free(c.w.f);
}

static void a_hook_before_a_switchover_does_not_keep_commits_waiting(void **state)
{
        struct cluster c;

        (void)state;
        serve(&c, (struct sync_policy)SYNC(1, CHOSEN), (const unsigned[3]){ 0 });
        c.config.options.hook_limits[FAILOVER_STEP_BEFORE_DEMOTE] = 10 * TTL;
        reload(&c, c.config.options.sync);
        c.w.view.order =
                (struct failover_order){ FAILOVER_ORDER_SWITCHOVER, EPOCH, 3, 1, false, false };
        look(&c.w);
        end_step(&c.w, FAILOVER_STEP_CHECKPOINT, true, START);
        c.traits[0] = APART;
        run(&c, TTL / 3);
        assert_int_equal(failover_state(c.w.f), FAILOVER_SWITCHING);
        assert_int_equal(c.w.view.sync.order.standbys, THREE);
        failover_free(c.w.f);
}

static void only_postgresql_must_replay_before_it_can_connect(void **state)
{
        struct cluster c;

        (void)state;
        serve(&c, (struct sync_policy)SYNC(1, CHOSEN),
              (const unsigned[]){ APART | BACKLOG, DOWN, DOWN });
        assert_true(time_until_alone(&c) < TTL / 3);
        serve(&c, (struct sync_policy)SYNC(1, CHOSEN),
              (const unsigned[]){ APART | BACKLOG | GTIDS, DOWN, DOWN });
        assert_int_equal(time_until_alone(&c), TTL);
}

static void a_suspension_excuses_only_the_standby_that_commits_wait_for(void **state)
{
        struct cluster c;

        (void)state;
        serve(&c, (struct sync_policy)SYNC(1, CHOSEN), (const unsigned[3]){ 0 });
        c.w.f->suspension.settles_at = INSTANT_FOREVER;
        c.traits[1] = STALLS;
        run(&c, TTL);
        c.traits[0] = APART;
        run(&c, TTL / 3);
        assert_int_equal(c.w.view.sync.order.standbys, FOUR);
        failover_free(c.w.f);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(a_new_master_chooses_by_health_then_priority_then_site),
                cmocka_unit_test(sync_makes_do_with_the_standbys_that_are_left_and_strict_waits),
                cmocka_unit_test(a_standby_gets_a_ttl_unless_it_says_that_it_is_gone),
                cmocka_unit_test(the_end_of_that_time_needs_no_other_event),
                cmocka_unit_test(a_new_master_waits_only_for_standbys_that_run),
                cmocka_unit_test(a_new_process_keeps_the_standby_of_which_it_has_not_heard_yet),
                cmocka_unit_test(a_standby_that_an_upgrade_has_stopped_gets_time_while_it_reports),
                cmocka_unit_test(a_standby_that_returns_must_reach_where_the_master_is_now),
                cmocka_unit_test(only_the_operator_lets_a_strict_master_commit_alone),
                cmocka_unit_test(a_standby_delays_its_stop_only_if_that_spares_commits_a_wait),
                cmocka_unit_test(the_place_of_a_failed_standby_goes_to_one_that_is_known_to_follow),
                cmocka_unit_test(a_hook_before_a_switchover_does_not_keep_commits_waiting),
                cmocka_unit_test(only_postgresql_must_replay_before_it_can_connect),
                cmocka_unit_test(a_suspension_excuses_only_the_standby_that_commits_wait_for),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
