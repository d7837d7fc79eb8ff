/* Waiting for the master's database, or failing over. */
#include <string.h>

#include "tests/lib/failover-pair.h"

enum { NEVER = 200, LIMIT = 30 };

enum circumstance {
        CRASHED = 1 << 0, /* the agent has seen it */
        WORKS = 1 << 1,
        LACKS = 1 << 2, /* the standby has less than was written, */
        NO_TAIL = 1 << 3, /* and its agent cannot fetch that */
        UNFLUSHED = 1 << 4, /* commits do not wait for the disk */
        SYNC = 1 << 5,
        BYPASS = 1 << 6, /* reported before the failure, and not after it */
        LOCAL_SLOT = 1 << 7,
        FAILOVER_SLOT = 1 << 8, /* that the standby lacks */
        BACKLOG = 1 << 9,
        ON_CRASH_RESTART = 1 << 10,
        ALONE = 1 << 11,
        GTIDS = 1 << 12,
        UNREAD = 1 << 13, /* the agent has not found the end of the log yet */
        NOWHERE = 1 << 14, /* nor any position */
};

struct situation {
        const char *name;
        enum failover_database_state database;
        unsigned circumstances;
        unsigned estimate; /* of its recovery, in seconds */
        int gives_way_after; /* seconds */
        bool restarts; /* before that */
};

/* clang-format off */
#define RECOVERS FAILOVER_DATABASE_STARTING
#define HANGS FAILOVER_DATABASE_HUNG
#define ENDS FAILOVER_DATABASE_STOPPING
#define IS_GONE FAILOVER_DATABASE_CRASHED
static const struct situation situations[] = {
        { "a standby with everything",            RECOVERS, CRASHED,                              0,   0,     false },
        { "the end of the log follows",           RECOVERS, CRASHED | LACKS,                      900, 0,     false },
        { "however short the estimate",           RECOVERS, CRASHED | WORKS | SYNC | LACKS,       1,   0,     false },
        { "a start without a crash",              RECOVERS, SYNC | WORKS,                         1,   LIMIT, false },
        { "a log that cannot follow",             RECOVERS, CRASHED | NO_TAIL,                    900, LIMIT, false },
        { "no estimate extends the wait",         RECOVERS, CRASHED | WORKS | NO_TAIL,            1,   LIMIT, false },
        { "commits that waited need no log",      RECOVERS, CRASHED | SYNC | NO_TAIL,             9,   0,     false },
        { "commits that did not wait",            RECOVERS, CRASHED | SYNC | BYPASS | NO_TAIL,    9,   LIMIT, false },
        { "unless the log follows",               RECOVERS, CRASHED | SYNC | BYPASS | LACKS,      9,   0,     false },
        { "a logical slot",                       RECOVERS, CRASHED | SYNC | LOCAL_SLOT,          9,   LIMIT, false },
        { "a failover slot that is not ready",    RECOVERS, CRASHED | SYNC | FAILOVER_SLOT,       9,   LIMIT, false },
        { "a long replay",                        RECOVERS, CRASHED | BACKLOG,                    8,   LIMIT, false },
        { "no standby",                           RECOVERS, CRASHED | ALONE,                      0,   NEVER, false },
        { "on_crash = restart",                   RECOVERS, CRASHED | ON_CRASH_RESTART,           20,  LIMIT, false },
        { "which never gives up commits",         RECOVERS, CRASHED | ON_CRASH_RESTART | NO_TAIL, 20,  NEVER, false },
        { "a stopped server",                     HANGS,    LACKS,                                0,   0,     false },
        { "a busy server",                        HANGS,    WORKS,                                0,   LIMIT, false },
        { "a hang with commits in memory",        HANGS,    LACKS | UNFLUSHED,                    0,   LIMIT, false },
        { "a hang whose log cannot follow",       HANGS,    LACKS | NO_TAIL,                      0,   LIMIT, false },
        { "or might have to",                     HANGS,    UNREAD | NO_TAIL,                     0,   LIMIT, false },
        { "or need not",                          HANGS,    NO_TAIL,                              0,   0,     false },
        { "a position that is not known",         HANGS,    NOWHERE | NO_TAIL,                    0,   LIMIT, false },
        { "a hang with a slot",                   HANGS,    SYNC | LOCAL_SLOT,                    0,   LIMIT, false },
        { "a dead server",                        IS_GONE,  SYNC | LACKS,                         0,   0,     false },
        { "under async too",                      IS_GONE,  LACKS | UNFLUSHED,                    0,   0,     false },
        { "not even its last moment is given up", IS_GONE,  NO_TAIL,                              0,   LIMIT, true },
        { "nor anything under sync",              IS_GONE,  SYNC | BYPASS | NO_TAIL,              0,   LIMIT, true },
        { "unless it only skipped its disk",      IS_GONE,  SYNC | BYPASS | GTIDS | NO_TAIL,      0,   0,     false },
        { "a dead server with a slot",            IS_GONE,  SYNC | LOCAL_SLOT,                    0,   LIMIT, true },
        { "a dead server, and a long replay",     IS_GONE,  BACKLOG,                              0,   LIMIT, true },
        { "its processes are ending",             ENDS,     0,                                    0,   0,     false },
        { "the same, with a slot",                ENDS,     LOCAL_SLOT,                           0,   LIMIT, false },
        { "a stopped one is started again",       FAILOVER_DATABASE_DOWN, LOCAL_SLOT,             0,   NEVER, true },
        { "GTIDs alone promise nothing",          IS_GONE,  GTIDS | NO_TAIL,                      0,   LIMIT, true },
        { "a dead server is not busy",            IS_GONE,  WORKS,                                0,   0,     false },
        { "another server in its place",          FAILOVER_DATABASE_FOREIGN, LOCAL_SLOT,          0,   0,     false },
        { "nothing is left to recover",           FAILOVER_DATABASE_ABSENT, LOCAL_SLOT,           0,   0,     false },
};
/* clang-format on */

static void serve(struct world *w, unsigned circumstances)
{
        struct failover_config c = config();
        struct failover_report *own = &w->view.reports[1];

        c.options.crash_restart = circumstances & ON_CRASH_RESTART;
        make_master_with(w, c);
        if (circumstances & SYNC)
                promise(w);
        if (circumstances & BYPASS)
                memcpy(own->escape, "local", sizeof("local"));
        if (circumstances & LOCAL_SLOT)
                memcpy(own->facts.local_slots, "debezium", sizeof("debezium"));
        own->facts.failover_slots = circumstances & FAILOVER_SLOT ? 1 : 0;
        own->position.lsn += circumstances & LACKS ? 1 : 0;
        own->facts.transfers_tail = true;
        w->view.reports[2].facts.transfers_tail = !(circumstances & NO_TAIL);
        own->facts.unflushed[0] = circumstances & UNFLUSHED ? 'x' : '\0';
        w->view.reports[2].facts.replay_left = circumstances & BACKLOG ? 40 * USEC_PER_SEC : 0;
        w->view.reports[2].position.gtids.kind = circumstances & GTIDS ? GTID_MYSQL : GTID_NONE;
        w->view.reports[2].healthy = !(circumstances & ALONE);
        look(w);
}

static void break_down(struct world *w, const struct situation *s)
{
        struct failover_report *own = &w->view.reports[1];

        own->database = s->database;
        own->escape[0] = '\0';
        own->facts.failover_slots = 0;
        own->facts.crashed_at = s->circumstances & CRASHED;
        own->facts.working = s->circumstances & WORKS;
        own->facts.has_more = s->circumstances & UNREAD;
        own->facts.replay_left = s->estimate * USEC_PER_SEC;
        own->position.lsn = s->circumstances & NOWHERE ? 0 : own->position.lsn;
        look(w);
}

static int seconds_until_it_gives_way(struct world *w)
{
        int seconds = 0;

        for (; failover_state(w->f) != FAILOVER_DEMOTING && seconds < NEVER; seconds++)
                pass(w, USEC_PER_SEC);
        return seconds;
}

static void a_failover_that_costs_something_waits_up_to_the_limit(void **state)
{
        (void)state;
        for (size_t i = 0; i < sizeof(situations) / sizeof(situations[0]); i++) {
                const struct situation *s = &situations[i];
                struct world w;
                bool restarts;
                int seconds;

                serve(&w, s->circumstances);
                break_down(&w, s);
                restarts = failover_state(w.f) == FAILOVER_RESTARTING;
                seconds = seconds_until_it_gives_way(&w);
                failover_free(w.f);
                if (seconds != s->gives_way_after || restarts != s->restarts)
                        fail_msg("%s: %d, not %d; restarts: %d", s->name, seconds,
                                 s->gives_way_after, restarts);
        }
}

static void the_limit_counts_from_the_crash_through_all_phases(void **state)
{
        static const enum failover_database_state phases[] = { ENDS, IS_GONE, RECOVERS, HANGS };
        struct world w;

        (void)state;
        serve(&w, LOCAL_SLOT);
        for (size_t i = 0; i < sizeof(phases) / sizeof(phases[0]); i++) {
                break_down(&w, &(struct situation){ .database = phases[i] });
                pass(&w, 5 * USEC_PER_SEC);
        }
        assert_int_equal(seconds_until_it_gives_way(&w), LIMIT - 20);
        failover_free(w.f);
}

static void a_second_crash_and_the_end_of_a_pause_get_the_whole_limit(void **state)
{
        const struct situation crash = { .database = RECOVERS, .circumstances = CRASHED };
        struct world w;

        (void)state;
        serve(&w, LOCAL_SLOT);
        break_down(&w, &crash);
        pass(&w, 20 * USEC_PER_SEC);
        break_down(&w, &(struct situation){ .database = FAILOVER_DATABASE_RUNNING });
        break_down(&w, &crash);
        pass(&w, 20 * USEC_PER_SEC);
        w.view.paused = true;
        pass(&w, 100 * USEC_PER_SEC);
        w.view.paused = false;
        look(&w);
        assert_int_equal(seconds_until_it_gives_way(&w), LIMIT);
        failover_free(w.f);
}

static void the_wait_ends_when_a_failover_becomes_free(void **state)
{
        struct world w;

        (void)state;
        serve(&w, LACKS | NO_TAIL);
        break_down(&w, &(struct situation){ .database = HANGS });
        pass(&w, USEC_PER_SEC);
        w.view.reports[2].position = w.view.reports[1].position;
        assert_int_equal(seconds_until_it_gives_way(&w), 1);
        failover_free(w.f);
}

static void a_busy_server_without_a_standby_is_not_restarted_at_once(void **state)
{
        struct world w;

        (void)state;
        serve(&w, ALONE);
        break_down(&w, &(struct situation){ .database = HANGS, .circumstances = WORKS });
        pass(&w, (LIMIT - 1) * USEC_PER_SEC);
        assert_int_equal(failover_state(w.f), FAILOVER_MASTER);
        w.view.reports[1].facts.working = false;
        look(&w);
        assert_int_equal(failover_state(w.f), FAILOVER_RESTARTING);
        failover_free(w.f);
}

static void a_busy_server_is_restarted_in_place_at_the_limit(void **state)
{
        static const unsigned circumstances[] = { ALONE, ON_CRASH_RESTART };

        (void)state;
        for (size_t i = 0; i < 2; i++) {
                struct world w;

                serve(&w, circumstances[i]);
                w.view.demote_at = INSTANT_FOREVER;
                break_down(&w, &(struct situation){ .database = HANGS, .circumstances = WORKS });
                assert_true(instant_until(failover_deadline(w.f), w.view.now) <=
                            LIMIT * USEC_PER_SEC);
                pass(&w, LIMIT * USEC_PER_SEC);
                assert_int_equal(failover_state(w.f), FAILOVER_RESTARTING);
                failover_free(w.f);
        }
}

static void the_time_without_an_agent_does_not_count(void **state)
{
        struct world w;

        (void)state;
        serve(&w, LOCAL_SLOT);
        break_down(&w, &(struct situation){ .database = FAILOVER_DATABASE_UNKNOWN });
        pass(&w, 20 * USEC_PER_SEC);
        break_down(&w, &(struct situation){ .database = HANGS });
        assert_int_equal(seconds_until_it_gives_way(&w), LIMIT);
        failover_free(w.f);
}

static void a_wait_is_explained_while_it_lasts_unless_it_is_for_an_ordinary_start(void **state)
{
        static const struct situation phases[] = {
                { .database = RECOVERS, .circumstances = CRASHED },
                { .database = FAILOVER_DATABASE_RUNNING },
                { .database = HANGS, .circumstances = WORKS },
                { .database = RECOVERS },
        };
        struct world w;

        (void)state;
        serve(&w, LOCAL_SLOT);
        for (size_t i = 0; i < sizeof(phases) / sizeof(phases[0]); i++) {
                break_down(&w, &phases[i]);
                assert_int_equal(failover_patience(w.f) != NULL, phases[i].circumstances != 0);
        }
        failover_free(w.f);
}

static void a_new_process_that_finds_a_recovery_has_a_limit_too(void **state)
{
        struct world w;
        struct failover_config c = config();

        (void)state;
        serve(&w, LOCAL_SLOT);
        break_down(&w, &(struct situation){ .database = RECOVERS, .circumstances = CRASHED });
        failover_free(w.f);
        w.f = failover_new(&c, w.view.now);
        look(&w);
        assert_int_equal(seconds_until_it_gives_way(&w), LIMIT);
        failover_free(w.f);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(a_failover_that_costs_something_waits_up_to_the_limit),
                cmocka_unit_test(the_limit_counts_from_the_crash_through_all_phases),
                cmocka_unit_test(a_second_crash_and_the_end_of_a_pause_get_the_whole_limit),
                cmocka_unit_test(the_wait_ends_when_a_failover_becomes_free),
                cmocka_unit_test(a_busy_server_without_a_standby_is_not_restarted_at_once),
                cmocka_unit_test(a_busy_server_is_restarted_in_place_at_the_limit),
                cmocka_unit_test(the_time_without_an_agent_does_not_count),
                cmocka_unit_test(
                        a_wait_is_explained_while_it_lasts_unless_it_is_for_an_ordinary_start),
                cmocka_unit_test(a_new_process_that_finds_a_recovery_has_a_limit_too),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
