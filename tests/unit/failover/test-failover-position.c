/* How two positions stand to each other, and their bytes and texts, which members of other versions and people know. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "election/failover/position.h"

static const struct failover_position here = { .system_id = 7, .timeline = 2, .lsn = 5000 };

static struct failover_position at(uint64_t system_id, uint64_t timeline, uint64_t lsn)
{
        return (struct failover_position){ .system_id = system_id,
                                           .timeline = timeline,
                                           .lsn = lsn };
}

/* Both ways: what is behind from here is ahead from there. */
static void expect(struct failover_position other, enum position_relation relation,
                   enum position_relation back, uint64_t distance)
{
        uint64_t found = 1;

        assert_int_equal(position_compare(&here, &other, &found), relation);
        assert_int_equal(found, distance);
        assert_int_equal(position_compare(&other, &here, &found), back);
        assert_int_equal(found, distance);
        assert_int_equal(position_compare(&here, &other, NULL), relation);
        assert_int_equal(position_order(&here, &other), -position_order(&other, &here));
}

static void position_is_the_same_behind_or_ahead_on_one_timeline(void **state)
{
        (void)state;
        expect(here, POSITION_SAME, POSITION_SAME, 0);
        expect(at(7, 2, 5001), POSITION_BEHIND, POSITION_AHEAD, 1);
        expect(at(7, 2, 1), POSITION_AHEAD, POSITION_BEHIND, 4999);
        expect(at(7, 2, UINT64_MAX), POSITION_BEHIND, POSITION_AHEAD, UINT64_MAX - 5000);
}

/* More bytes do not make an old timeline the better one, and no distance is made up. */
static void other_timelines_have_diverged_and_the_later_one_goes_on(void **state)
{
        const struct failover_position older = at(7, 1, 9000), newer = at(7, 3, 4000),
                                       earlier = at(7, 2, 1);

        (void)state;
        expect(older, POSITION_DIVERGED, POSITION_DIVERGED, 0);
        expect(newer, POSITION_DIVERGED, POSITION_DIVERGED, 0);
        assert_true(position_order(&here, &older) > 0);
        assert_true(position_order(&here, &newer) < 0);
        assert_false(position_is_on_line(&here, &older));
        assert_true(position_is_on_line(&here, &earlier));
}

/* Two databases that were made apart may be equally far, by chance. */
static void another_system_has_nothing_in_common(void **state)
{
        const struct failover_position other = at(8, 2, 5000);

        (void)state;
        expect(other, POSITION_OTHER_SYSTEM, POSITION_OTHER_SYSTEM, 0);
        assert_false(position_is_on_line(&here, &other));
}

static void standby_lacks_what_its_master_has_more(void **state)
{
        const struct failover_position master = at(7, 3, 5600);

        (void)state;
        /* which it follows, and has not said so yet */
        assert_int_equal(position_missing(&here, &master), 600);
        assert_int_equal(position_missing(&master, &here), 0);
        assert_int_equal(position_missing(&here, &here), 0);
}

static void reason_names_both_histories(void **state)
{
        const struct {
                struct failover_position last;
                const char *text;
        } cases[] = {
                { at(7, 3, 10), "timeline 2 is older than the last master's, 3" },
                { at(8, 2, 5000), "a different database: its system id is 7, the service's is 8" },
        };
        char text[100];

        (void)state;
        for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
                position_explain(&here, &cases[i].last, text, sizeof(text));
                assert_string_equal(text, cases[i].text);
        }
}

static void expect_at(const struct failover_position *p, uint64_t timeline, uint64_t lsn)
{
        const struct failover_position expected = at(7, timeline, lsn);

        assert_int_equal(position_compare(p, &expected, NULL), POSITION_SAME);
}

static void report_of_a_step_completes_what_is_known(void **state)
{
        struct failover_position p = here;

        (void)state;
        assert_false(position_update(&p, &(struct failover_position){ .timeline = 9 }));
        assert_int_equal(position_compare(&p, &here, NULL), POSITION_SAME);
        assert_true(position_update(&p, &(struct failover_position){ .lsn = 5008 }));
        expect_at(&p, 2, 5008);
        assert_true(position_update(&p, &(struct failover_position){ .timeline = 3, .lsn = 5016 }));
        expect_at(&p, 3, 5016);
}

static void half_a_position_is_not_known(void **state)
{
        (void)state;
        assert_true(position_is_known(&here));
        assert_false(position_is_known(&(struct failover_position){ .timeline = 2, .lsn = 5000 }));
        assert_false(
                position_is_known(&(struct failover_position){ .system_id = 7, .timeline = 2 }));
}

static void position_is_printed_as_the_database_does(void **state)
{
        char text[POSITION_TEXT_SIZE];

        (void)state;
        position_print(&(struct failover_position){ .lsn = 0x12A000060 }, text);
        assert_string_equal(text, "1/2A000060");
        position_print(&(struct failover_position){ .lsn = UINT64_MAX }, text);
        assert_string_equal(text, "FFFFFFFF/FFFFFFFF");
        position_print(&(struct failover_position){ .system_id = 7 }, text);
        assert_string_equal(text, "");
}

/* These bytes are in logs and snapshots, and members of other versions send them. */
static void bytes_of_a_position_are_for_ever(void **state)
{
        static const uint8_t expected[POSITION_BYTES] = {
                8, 7, 6, 5, 4, 3, 2, 1, 3, 0, 0, 0, 0, 0, 0, 0, 0x60, 0, 0, 0x2a, 1, 0, 0, 0
        };
        const struct failover_position p = at(0x0102030405060708, 3, 0x12A000060);
        struct reader r = reader_of(expected, sizeof(expected));
        uint8_t bytes[POSITION_BYTES];
        struct failover_position back;

        (void)state;
        position_encode(&p, bytes);
        assert_memory_equal(bytes, expected, sizeof(expected));
        position_get(&r, &back);
        assert_true(reader_done(&r));
        assert_int_equal(position_compare(&back, &p, NULL), POSITION_SAME);
        r = reader_of(expected, sizeof(expected) - 1);
        position_get(&r, &back);
        assert_true(r.failed);
}

/* Which transactions are there is read from @gtids, and how many from that. */
static struct failover_position with(uint64_t timeline, const char *gtids)
{
        struct failover_position p = at(7, timeline, 0);
        char error[GTID_ERROR_SIZE];

        assert_int_equal(gtid_parse(gtids, &p.gtids, error), 0);
        p.lsn = gtid_count(&p.gtids);
        return p;
}

static void transactions_with_names_are_compared_one_by_one(void **state)
{
        static const struct {
                uint64_t timeline;
                const char *gtids;
                enum position_relation relation;
                uint64_t distance;
        } cases[] = {
                { 2, "0-1-100", POSITION_SAME, 0 },
                { 2, "0-1-90", POSITION_AHEAD, 10 },
                { 1, "0-1-90", POSITION_AHEAD, 10 }, /* it has not heard of the new master */
                { 3, "0-1-100,0-2-103", POSITION_BEHIND, 3 },
                { 3, "0-1-97,0-2-103", POSITION_DIVERGED, 0 },
                { 1, "0-1-97,0-2-103", POSITION_DIVERGED, 0 },
        };
        const struct failover_position own = with(2, "0-1-100");

        (void)state;
        for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
                const struct failover_position other = with(cases[i].timeline, cases[i].gtids);
                uint64_t distance;

                assert_int_equal(position_compare(&own, &other, &distance), cases[i].relation);
                assert_int_equal(distance, cases[i].distance);
                assert_int_equal(position_is_on_line(&own, &other),
                                 cases[i].relation != POSITION_DIVERGED);
        }
}

/* As many are no proof, if they are others. */
static void each_is_behind_when_both_have_transactions_of_their_own(void **state)
{
        const struct failover_position a = with(2, "0-1-100"), b = with(2, "0-1-98,0-2-100");
        uint64_t distance;

        (void)state;
        assert_int_equal(position_compare(&a, &b, &distance), POSITION_BEHIND);
        assert_int_equal(distance, 2);
        assert_int_equal(position_compare(&b, &a, NULL), POSITION_BEHIND);
        assert_int_equal(position_missing(&b, &a), 2);
}

/* As if nobody knew the names: by their number, and only on one timeline. */
static void partial_set_decides_nothing(void **state)
{
        struct failover_position a = with(2, "0-1-100"), b = with(2, "0-1-90"),
                                 later = with(3, "0-1-100,0-2-101");
        uint64_t distance;

        (void)state;
        b.gtids.partial = true;
        assert_int_equal(position_compare(&a, &b, &distance), POSITION_AHEAD);
        assert_int_equal(distance, 10);
        assert_int_equal(position_compare(&b, &a, &distance), POSITION_BEHIND);
        assert_int_equal(distance, 10);
        later.gtids.partial = true;
        assert_int_equal(position_compare(&a, &later, NULL), POSITION_DIVERGED);
        /* But what it names is missed. */
        b = with(2, "0-1-98,0-2-100");
        b.gtids.partial = true;
        assert_int_equal(position_missing(&a, &b), 2);
}

static void numbers_decide_when_one_side_names_nothing(void **state)
{
        const struct failover_position a = with(2, "0-1-100"), b = at(7, 2, 90), c = at(7, 1, 90);
        uint64_t distance;

        (void)state;
        assert_int_equal(position_compare(&a, &b, &distance), POSITION_AHEAD);
        assert_int_equal(distance, 10);
        assert_int_equal(position_compare(&a, &c, NULL), POSITION_DIVERGED);
}

static void distance_has_its_unit(void **state)
{
        const struct failover_position transactions = with(2, "0-1-100");
        char text[POSITION_TEXT_SIZE];

        (void)state;
        position_print_distance(&transactions, 1, text);
        assert_string_equal(text, "1 transaction");
        position_print_distance(&transactions, UINT64_MAX, text);
        assert_string_equal(text, "18446744073709551615 transactions");
        position_print_distance(&here, 300, text);
        assert_string_equal(text, "300 bytes");
        position_print(&transactions, text);
        assert_string_equal(text, "100");
}

static void position_with_its_set_is_recorded_in_the_room_that_there_is(void **state)
{
        const struct failover_position p = with(2, "0-1-100,0-2-150");
        struct failover_position back;
        uint8_t bytes[128];
        size_t n;

        (void)state;
        assert_int_equal(position_record(&here, bytes, sizeof(bytes)), POSITION_BYTES);
        assert_true(position_recall(bytes, POSITION_BYTES, &back));
        assert_int_equal(position_compare(&back, &here, NULL), POSITION_SAME);
        n = position_record(&p, bytes, sizeof(bytes));
        assert_true(position_recall(bytes, n, &back));
        assert_int_equal(position_compare(&back, &p, NULL), POSITION_SAME);
        assert_false(back.gtids.partial);
        assert_false(position_recall(bytes, n - 1, &back));
        assert_false(position_recall(bytes, POSITION_BYTES - 1, &back));
        n = position_record(&p, bytes, POSITION_BYTES + 6);
        assert_true(n <= POSITION_BYTES + 6);
        assert_true(position_recall(bytes, n, &back));
        assert_true(back.gtids.partial);
        assert_int_equal(back.lsn, 150);
}

static void loss_is_the_larger_count_if_the_masters_set_is_partial(void **state)
{
        struct failover_position master = with(2, "0-1-100"), standby = with(2, "0-1-90");

        (void)state;
        master.lsn += 50; /* in a domain that was left out */
        assert_int_equal(position_missing(&standby, &master), 10);
        master.gtids.partial = true;
        assert_int_equal(position_missing(&standby, &master), 60);
        standby.lsn += 100;
        assert_int_equal(position_missing(&standby, &master), 10);

        /* The standby may have those that it does not name. */
        standby.gtids.partial = true;
        assert_int_equal(position_missing(&standby, &master), 0);
}

static void partial_set_does_not_bridge_two_timelines(void **state)
{
        struct failover_position a = with(2, "0-1-100");
        const struct failover_position later = with(3, "0-1-100,0-2-101");

        (void)state;
        a.gtids.partial = true;
        assert_int_equal(position_compare(&a, &later, NULL), POSITION_DIVERGED);
}

static void no_set_outlives_its_position(void **state)
{
        const struct failover_position reported = with(2, "0-1-105");
        struct failover_position p = with(2, "0-1-100");
        uint8_t bytes[POSITION_BYTES];
        struct reader r = reader_of(bytes, sizeof(bytes));

        (void)state;
        assert_true(position_update(&p, &reported));
        assert_int_equal(position_missing(&p, &reported), 0);
        position_encode(&here, bytes);
        position_get(&r, &p);
        assert_false(position_counts_transactions(&p));
        assert_false(position_recall(bytes, POSITION_BYTES - 8, &p));
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(position_is_the_same_behind_or_ahead_on_one_timeline),
                cmocka_unit_test(other_timelines_have_diverged_and_the_later_one_goes_on),
                cmocka_unit_test(another_system_has_nothing_in_common),
                cmocka_unit_test(standby_lacks_what_its_master_has_more),
                cmocka_unit_test(reason_names_both_histories),
                cmocka_unit_test(report_of_a_step_completes_what_is_known),
                cmocka_unit_test(half_a_position_is_not_known),
                cmocka_unit_test(position_is_printed_as_the_database_does),
                cmocka_unit_test(bytes_of_a_position_are_for_ever),
                cmocka_unit_test(transactions_with_names_are_compared_one_by_one),
                cmocka_unit_test(each_is_behind_when_both_have_transactions_of_their_own),
                cmocka_unit_test(partial_set_decides_nothing),
                cmocka_unit_test(numbers_decide_when_one_side_names_nothing),
                cmocka_unit_test(distance_has_its_unit),
                cmocka_unit_test(position_with_its_set_is_recorded_in_the_room_that_there_is),
                cmocka_unit_test(loss_is_the_larger_count_if_the_masters_set_is_partial),
                cmocka_unit_test(partial_set_does_not_bridge_two_timelines),
                cmocka_unit_test(no_set_outlives_its_position),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
