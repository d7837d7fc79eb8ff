/* A master gives up a failed standby before its TTL is over, but only while clients wait for it. */
#include "tests/unit/failover/sync-cluster.h"

#define NEVER (10 * TTL)

static void set_stall(struct cluster *c, usec_t stall)
{
        c->w.view.reports[1].facts.stall = stall;
}

/* Until the setting changes. As the agent does, it measures the stall only when it is asked to. */
static usec_t stall_commits(struct cluster *c)
{
        const struct sync_order before = c->w.view.sync.order, *now = &c->w.view.sync.order;
        usec_t t = 0, stall = 0;

        for (; now->standbys == before.standbys && now->number == before.number && t < NEVER;
             t += TICK) {
                stall += stall > 0 || failover_suspects_standby(c->w.f) ? TICK : 0;
                set_stall(c, stall);
                run(c, TICK);
        }
        set_stall(c, 0);
        return t;
}

static void a_stall_counts_only_against_a_suspected_standby(void **state)
{
        static const struct {
                unsigned traits;
                usec_t wait;
        } cases[] = {
                { DOWN | APART, 2 * TICK },
                { SILENT, 4 * TICK },
                { UNSEEN, 3 * TICK },
                { STALLS, TTL },
        };

        (void)state;
        for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
                struct cluster c;

                serve_with_one(&c);
                c.traits[0] = cases[i].traits;
                assert_int_equal(stall_commits(&c), cases[i].wait);
                assert_int_equal(c.w.view.sync.members, ONE);
                assert_int_equal(c.w.view.sync.order.number, 0);
                assert_false(failover_suspects_standby(c.w.f));
                failover_free(c.w.f);
        }
}

static void a_crash_counts_until_the_standby_streams_again(void **state)
{
        (void)state;
        for (unsigned streams = 0; streams <= 1; streams++) {
                struct cluster c;

                serve_with_one(&c);
                c.w.view.reports[2].database = FAILOVER_DATABASE_CRASHED;
                c.w.view.reports[2].streaming = false;
                settle(&c);
                assert_int_equal(c.w.view.sync.copies, 1); /* nobody is waiting */
                c.w.view.reports[2].database = FAILOVER_DATABASE_RUNNING;
                c.w.view.reports[2].streaming = streams;
                set_stall(&c, 1);
                settle(&c);
                assert_int_equal(c.w.view.sync.copies, streams);
                failover_free(c.w.f);
        }
}

static void a_silent_standby_stays_while_it_acknowledges(void **state)
{
        struct cluster c;

        (void)state;
        serve_with_one(&c);
        c.traits[0] = SILENT;
        set_stall(&c, TICK); /* a hiccup */
        run(&c, TTL - TICK);
        assert_true(failover_suspects_standby(c.w.f));
        assert_int_equal(c.w.view.sync.copies, 1);
        failover_free(c.w.f);
}

static void another_standby_takes_the_place_where_there_is_one(void **state)
{
        /* clang-format off */
        static const struct {
                struct sync_policy policy;
                unsigned fourth;
                node_set standbys;
                unsigned number;
        } cases[] = {
                { SYNC(1, CHOSEN),        0,      THREE,        1 },
                { STRICT(1, CHOSEN),      0,      THREE,        1 },
                { SYNC(2, CHOSEN),        0,      THREE | FOUR, 2 },
                { SYNC(2, ANY),           DOWN,   THREE,        1 },
                { SYNC(2, ANY, NAMELESS), DOWN,   ALL,          1 },
                { STRICT(2, CHOSEN),      DOWN,   TWO | THREE,  2 },
        };
        /* clang-format on */

        (void)state;
        for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
                struct cluster c;

                serve(&c, cases[i].policy, (const unsigned[]){ 0, 0, cases[i].fourth });
                c.traits[0] = SILENT;
                set_stall(&c, TTL);
                run(&c, 2 * TICK);
                assert_int_equal(c.w.view.sync.order.standbys, cases[i].standbys);
                assert_int_equal(c.w.view.sync.copies, cases[i].number);
                failover_free(c.w.f);
        }
}

static void a_master_that_is_cut_off_does_not_blame_its_standby(void **state)
{
        struct cluster c;

        (void)state;
        serve_with_one(&c);
        c.traits[0] = SILENT;
        set_stall(&c, TTL);
        for (unsigned i = 1; i <= 4; i++) {
                c.w.view.renewal_age = i * TICK;
                run(&c, TICK);
        }
        c.w.view.renewal_age = 0; /* the witness is the first to be heard again */
        run(&c, 3 * TICK);
        assert_int_equal(c.w.view.sync.copies, 1);
        run(&c, TICK);
        assert_int_equal(c.w.view.sync.copies, 0);
        failover_free(c.w.f);
}

static void a_standby_that_is_heard_before_the_record_changes_stays(void **state)
{
        struct cluster c;

        (void)state;
        serve_with_one(&c);
        c.traits[0] = SILENT;
        c.is_agent_mute = true;
        set_stall(&c, TTL);
        run(&c, 4 * TICK);
        assert_int_equal(c.w.view.sync.copies, 1);
        c.traits[0] = STALLS;
        c.is_agent_mute = false;
        run(&c, TICK);
        assert_int_equal(c.w.view.sync.copies, 1);
        failover_free(c.w.f);
}

/* Node 2 crashes and comes back. Returns how long it then takes until commits wait for it. */
static usec_t flap(struct cluster *c, unsigned traits)
{
        usec_t t = 0;

        c->traits[0] = DOWN | APART;
        assert_true(stall_commits(c) < TTL);
        c->traits[0] = traits;
        for (run(c, TICK); c->w.view.sync.order.standbys != TWO && t < NEVER; t += TICK)
                run(c, TICK);
        return t;
}

static void a_standby_that_flaps_is_taken_back_later_each_time(void **state)
{
        static const usec_t waits[] = { 0, TTL, 2 * TTL, 4 * TTL, 8 * TTL, 8 * TTL };

        (void)state;
        for (unsigned has_other = 0; has_other <= 1; has_other++) {
                struct cluster c;

                serve(&c, (struct sync_policy)SYNC(1, CHOSEN),
                      (const unsigned[]){ PREFERRED, has_other ? 0 : SILENT, SILENT });
                for (size_t i = 0; i < sizeof(waits) / sizeof(waits[0]); i++)
                        assert_int_equal(flap(&c, PREFERRED), waits[i]);
                run(&c, 3 * TTL);
                assert_int_equal(flap(&c, PREFERRED), 0);
                failover_free(c.w.f);
        }
}

static void a_standby_that_keeps_failing_stays_out(void **state)
{
        struct cluster c;
        uint64_t version;

        (void)state;
        serve_with_one(&c);
        assert_int_equal(flap(&c, 0), 0);
        c.traits[0] = DOWN | APART;
        (void)stall_commits(&c);
        version = c.w.view.sync.order.id;
        for (unsigned i = 0; i < 20; i++) {
                c.traits[0] = i % 2 ? DOWN | APART : 0;
                run(&c, i % 2 ? TICK : TTL - TICK);
        }
        assert_int_equal(c.w.view.sync.order.id, version);
        failover_free(c.w.f);
}

static void a_standby_that_has_flapped_is_better_than_none(void **state)
{
        static const struct sync_policy policies[] = { SYNC(1, CHOSEN), STRICT(1, CHOSEN) };

        (void)state;
        for (size_t i = 0; i < 2; i++) {
                struct cluster c;

                serve(&c, policies[i], (const unsigned[]){ PREFERRED, 0, SILENT });
                assert_int_equal(flap(&c, PREFERRED), 0);
                c.traits[0] = DOWN | APART;
                (void)stall_commits(&c);
                c.traits[0] = 0;
                c.traits[1] = DOWN | APART;
                assert_int_equal(stall_commits(&c), 2 * TICK);
                assert_int_equal(c.w.view.sync.order.standbys, TWO);
                failover_free(c.w.f);
        }
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(a_stall_counts_only_against_a_suspected_standby),
                cmocka_unit_test(a_crash_counts_until_the_standby_streams_again),
                cmocka_unit_test(a_silent_standby_stays_while_it_acknowledges),
                cmocka_unit_test(another_standby_takes_the_place_where_there_is_one),
                cmocka_unit_test(a_master_that_is_cut_off_does_not_blame_its_standby),
                cmocka_unit_test(a_standby_that_is_heard_before_the_record_changes_stays),
                cmocka_unit_test(a_standby_that_flaps_is_taken_back_later_each_time),
                cmocka_unit_test(a_standby_that_keeps_failing_stays_out),
                cmocka_unit_test(a_standby_that_has_flapped_is_better_than_none),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
