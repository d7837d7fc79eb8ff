/* Waiting for the master's database, or failing over. */
#include "tests/lib/failover-pair.h"

enum { NEVER = 200, IN_PLACE = -1 };

struct situation {
        const char *name;
        enum failover_database_state database;
        bool is_working;
        unsigned recovery, replay; /* seconds, by the estimates */
        bool lacks; /* the standby has less than was written */
        bool is_promised; /* but nothing that was acknowledged */
        bool crash_restart;
        int gives_way_after; /* seconds */
};

/* clang-format off */
#define RECOVERS FAILOVER_DATABASE_STARTING
#define HANGS FAILOVER_DATABASE_HUNG
static const struct situation situations[] = {
        { "a long recovery, and a ready standby",    RECOVERS, true,  20, 0,  .gives_way_after = 0 },
        { "a short recovery, and a long replay",     RECOVERS, true,  8,  40, .gives_way_after = NEVER },
        { "the same, but the recovery stands still", RECOVERS, false, 8,  40, .gives_way_after = 45 },
        { "no estimate",                             RECOVERS, true,  0,  3,  .gives_way_after = 8 },
        { "seconds are not worth commits",           RECOVERS, true,  25, 0,  .lacks = true, .gives_way_after = NEVER },
        { "minutes are, within max_loss",            RECOVERS, true,  90, 0,  .lacks = true, .gives_way_after = 30 },
        { "what is missing was not acknowledged",    RECOVERS, true,  20, 0,  .lacks = true, .is_promised = true },
        { "crash_restart tries it first",            RECOVERS, true,  20, 0,  .crash_restart = true, .gives_way_after = 5 },
        { "a stopped server",                        HANGS,    false, 0,  0,  .gives_way_after = 0 },
        { "a busy server",                           HANGS,    true,  0,  0,  .gives_way_after = 30 },
        { "a hang that would cost commits",          HANGS,    false, 0,  0,  .lacks = true, .gives_way_after = 30 },
        { "a crash",                 FAILOVER_DATABASE_CRASHED, false, 0, 3,  .gives_way_after = 0 },
        { "a crash, and a long replay", FAILOVER_DATABASE_CRASHED, false, 0, 40, .gives_way_after = IN_PLACE },
        { "its processes are ending",  FAILOVER_DATABASE_STOPPING, false, 0, 3,  .gives_way_after = 0 },
        { "the same, and a long replay", FAILOVER_DATABASE_STOPPING, false, 0, 40, .gives_way_after = 5 },
};
/* clang-format on */

static int play(const struct situation *s)
{
        struct failover_config c = config();
        struct failover_report *own;
        struct world w;
        int seconds = 0;

        c.options.crash_restart = s->crash_restart;
        make_master_with(&w, c);
        own = &w.view.reports[1];
        own->database = s->database;
        own->facts.working = s->is_working;
        own->facts.replay_left = s->recovery * USEC_PER_SEC;
        own->position.lsn += s->lacks;
        w.view.reports[2].facts.replay_left = s->replay * USEC_PER_SEC;
        if (s->is_promised)
                w.view.sync = (struct sync_record){
                        .order = { .id = 1, .standbys = node_set_of(2), .number = 1 },
                        .epoch = 20,
                        .master = 1,
                        .members = node_set_of(1) | node_set_of(2),
                        .copies = 1
                };
        for (look(&w); failover_state(w.f) == FAILOVER_MASTER && seconds < NEVER; seconds++)
                pass(&w, USEC_PER_SEC);
        if (failover_state(w.f) == FAILOVER_RESTARTING)
                seconds = IN_PLACE;
        failover_free(w.f);
        return seconds;
}

static void the_better_way_is_taken(void **state)
{
        (void)state;
        for (size_t i = 0; i < sizeof(situations) / sizeof(situations[0]); i++) {
                int seconds = play(&situations[i]);

                if (seconds != situations[i].gives_way_after)
                        fail_msg("%s: %d, not %d", situations[i].name, seconds,
                                 situations[i].gives_way_after);
        }
}

static void a_busy_server_without_a_standby_is_not_restarted_at_once(void **state)
{
        struct world w;

        (void)state;
        make_master(&w);
        w.view.reports[2].healthy = false;
        w.view.reports[1].database = FAILOVER_DATABASE_HUNG;
        w.view.reports[1].facts.working = true;
        pass(&w, 0);
        pass(&w, 29 * USEC_PER_SEC);
        assert_int_equal(failover_state(w.f), FAILOVER_MASTER);
        w.view.reports[1].facts.working = false;
        look(&w);
        assert_int_equal(failover_state(w.f), FAILOVER_RESTARTING);
        failover_free(w.f);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(the_better_way_is_taken),
                cmocka_unit_test(a_busy_server_without_a_standby_is_not_restarted_at_once),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
