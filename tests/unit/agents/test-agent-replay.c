/* The pace of a standby's replay, from one sample a second. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "actions/agent/report/replay.h"

static enum replay_pace look(struct replay *r, uint64_t second, uint64_t received,
                             uint64_t replayed)
{
        const struct replay_sample s = { received, replayed, { second * USEC_PER_SEC } };

        return replay_judge(r, &s);
}

static void replay_that_is_always_a_little_behind_keeps_up(void **state)
{
        struct replay r = { 0 };

        (void)state;
        for (uint64_t t = 10; t < 100; t++)
                assert_int_equal(look(&r, t, t, t - 9), REPLAY_KEEPS_UP);
}

static void replay_that_is_far_behind_stays_so_until_it_has_caught_up(void **state)
{
        struct replay r = { 0 };

        (void)state;
        for (uint64_t t = 20; t < 100; t++)
                assert_int_equal(look(&r, t, t, t - 15),
                                 t < 30 ? REPLAY_KEEPS_UP : REPLAY_IS_BEHIND);
        assert_int_equal(look(&r, 100, 100, 100), REPLAY_KEEPS_UP);
}

static void a_backlog_counts_while_the_master_is_idle(void **state)
{
        struct replay r = { 0 };

        (void)state;
        for (uint64_t t = 1; t < 30; t++)
                assert_int_equal(look(&r, t, 1000, t), t < 11 ? REPLAY_KEEPS_UP : REPLAY_IS_BEHIND);
}

static void half_a_record_is_no_backlog(void **state)
{
        struct replay r = { 0 };

        (void)state;
        for (uint64_t t = 1; t < 60; t++)
                assert_int_equal(look(&r, t, 110, 100), REPLAY_KEEPS_UP);
        assert_int_equal(look(&r, 60, 130, 120), REPLAY_KEEPS_UP);
}

static void replay_stands_still_once_more_has_arrived(void **state)
{
        struct replay r = { 0 };

        (void)state;
        for (uint64_t t = 1; t < 30; t++)
                assert_int_equal(look(&r, t, 100 + t, 100),
                                 t < 6 ? REPLAY_KEEPS_UP : REPLAY_STANDS_STILL);
        assert_int_equal(look(&r, 30, 130, 130), REPLAY_KEEPS_UP);
}

/* In seconds, by a usual speed of 100. */
static usec_t left_after(struct replay_speed *r, uint64_t second, uint64_t received,
                         uint64_t replayed)
{
        replay_measure(r, &(struct replay_sample){ received, replayed, { second * USEC_PER_SEC } });
        return (replay_time_left(r, 100) + USEC_PER_SEC / 2) / USEC_PER_SEC;
}

static void the_time_left_goes_by_the_speed_of_a_busy_replay(void **state)
{
        struct replay_speed r = { 0 };

        (void)state;
        assert_int_equal(left_after(&r, 1, 1000, 0), 10);
        assert_int_equal(left_after(&r, 2, 1000, 10), 99);
        /* One that has caught up was idle for a part of the time, and may be much faster. */
        assert_int_equal(left_after(&r, 100, 1200, 1000), 2);
        assert_int_equal(left_after(&r, 101, 1200, 1200), 0);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(replay_that_is_always_a_little_behind_keeps_up),
                cmocka_unit_test(replay_that_is_far_behind_stays_so_until_it_has_caught_up),
                cmocka_unit_test(a_backlog_counts_while_the_master_is_idle),
                cmocka_unit_test(the_time_left_goes_by_the_speed_of_a_busy_replay),
                cmocka_unit_test(half_a_record_is_no_backlog),
                cmocka_unit_test(replay_stands_still_once_more_has_arrived),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
