/* The output of pg_controldata. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "actions/postgres/formats/formats.h"

/* As PostgreSQL 15 prints it, shortened. */
static const char format[] =
        "pg_control version number:            1300\n"
        "Database system identifier:           7301234567890123456\n"
        "Database cluster state:               %s\n"
        "pg_control last modified:             Thu 01 Jan 2026 10:11:12 AM UTC\n"
        "Latest checkpoint location:           0/5000028\n"
        "Latest checkpoint's REDO location:    0/5000028\n"
        "Latest checkpoint's TimeLineID:       3\n"
        "Latest checkpoint's PrevTimeLineID:   3\n"
        "Minimum recovery ending location:     0/6000000\n"
        "Min recovery ending loc's timeline:   4\n"
        "wal_log_hints setting:                on\n"
        "Latest checkpoint's NextOID:          16383\n"
        "Bytes per WAL segment:                16777216\n"
        "max_connections setting:              100\n"
        "max_worker_processes setting:         8\n"
        "max_wal_senders setting:              10\n"
        "max_prepared_xacts setting:           1\n"
        "max_locks_per_xact setting:           64\n"
        "Data page checksum version:           0\n";

static int parse(const char *state, struct controldata *ret)
{
        char text[2048];

        snprintf(text, sizeof(text), format, state);
        return controldata_parse(text, ret);
}

static void values_are_found(void **state)
{
        static const unsigned limits[CONTROL_LIMITS] = { 100, 8, 10, 1, 64 };
        struct controldata c;

        (void)state;
        assert_int_equal(parse("shut down", &c), 0);
        assert_string_equal(c.system_id, "7301234567890123456");
        assert_int_equal(c.checkpoint, 0x5000028);
        assert_int_equal(c.timeline, 3);
        assert_int_equal(c.recovery_end, 0x6000000);
        assert_int_equal(c.recovery_end_timeline, 4);
        assert_int_equal(c.segment_size, 16 * 1024 * 1024);
        for (unsigned i = 0; i < CONTROL_LIMITS; i++)
                assert_int_equal(c.limits[i], limits[i]);
        assert_true(c.wal_log_hints);
        assert_false(c.checksums);
        assert_true(controldata_may_be_untouched(&c));
        c.next_oid = 200000;
        assert_false(controldata_may_be_untouched(&c));
}

static void state_tells_role_and_cleanliness(void **state)
{
        static const struct {
                const char *words;
                enum control_state state;
                bool clean, primary;
        } table[] = {
                { "shut down", CONTROL_SHUT_DOWN, true, true },
                { "shut down in recovery", CONTROL_SHUT_DOWN_IN_RECOVERY, true, false },
                { "in production", CONTROL_IN_PRODUCTION, false, true },
                { "shutting down", CONTROL_IN_PRODUCTION, false, true },
                { "in crash recovery", CONTROL_IN_PRODUCTION, false, true },
                { "in archive recovery", CONTROL_IN_RECOVERY, false, false },
                { "something new", CONTROL_UNKNOWN, false, false },
        };
        struct controldata c;

        (void)state;
        for (size_t i = 0; i < sizeof(table) / sizeof(table[0]); i++) {
                assert_int_equal(parse(table[i].words, &c), 0);
                assert_int_equal(c.state, table[i].state);
                assert_int_equal(controldata_is_clean(&c), table[i].clean);
                assert_int_equal(controldata_was_primary(&c), table[i].primary);
        }
}

static void interrupted_recovery_of_a_crash_is_not_clean(void **state)
{
        char text[2048], *end;
        struct controldata c;

        (void)state;
        snprintf(text, sizeof(text), format, "shut down in recovery");
        end = strstr(text, "0/6000000");
        assert_non_null(end);
        memcpy(end, "0/0      ", 9);
        assert_int_equal(controldata_parse(text, &c), 0);
        assert_false(controldata_is_clean(&c));
}

static void missing_line_is_refused(void **state)
{
        static const char *const needed[] = { "Database system identifier",
                                              "Database cluster state",
                                              "Latest checkpoint location",
                                              "Latest checkpoint's TimeLineID" };
        struct controldata c;
        char text[2048];

        (void)state;
        for (size_t i = 0; i < sizeof(needed) / sizeof(needed[0]); i++) {
                snprintf(text, sizeof(text), format, "shut down");
                *strstr(text, needed[i]) = 'x';
                assert_int_equal(controldata_parse(text, &c), -EINVAL);
        }
        assert_int_equal(controldata_parse("", &c), -EINVAL);
}

static void only_a_standby_that_stopped_at_the_checkpoint_is_a_copy(void **state)
{
        const struct controldata primary = { .system_id = "71", .checkpoint = 0x5000028, .timeline = 3 };
        struct controldata good = primary, others[6];

        (void)state;
        good.state = CONTROL_SHUT_DOWN_IN_RECOVERY;
        good.recovery_end = 0x50000a0;
        assert_true(controldata_is_copy_at(&good, &primary));
        for (size_t i = 0; i < sizeof(others) / sizeof(others[0]); i++)
                others[i] = good;
        others[0].state = CONTROL_IN_RECOVERY;
        others[1].state = CONTROL_SHUT_DOWN;
        others[2].system_id[1] = '2';
        others[3].timeline = 2;
        others[4].checkpoint -= 8;
        others[5].recovery_end += 128;
        for (size_t i = 0; i < sizeof(others) / sizeof(others[0]); i++)
                assert_false(controldata_is_copy_at(&others[i], &primary));
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(values_are_found),
                cmocka_unit_test(state_tells_role_and_cleanliness),
                cmocka_unit_test(interrupted_recovery_of_a_crash_is_not_clean),
                cmocka_unit_test(missing_line_is_refused),
                cmocka_unit_test(only_a_standby_that_stopped_at_the_checkpoint_is_a_copy),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
