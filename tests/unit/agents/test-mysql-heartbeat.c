/* When a standby's silence means that its link is dead. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "actions/mysql/base/base.h"

struct look {
        unsigned second, count, place;
        enum heartbeat_verdict verdict;
};

#define EXPECT(period, ...)                                                                        \
        expect(period, (const struct look[]){ __VA_ARGS__ },                                       \
               sizeof((const struct look[]){ __VA_ARGS__ }) / sizeof(struct look))

static void expect(unsigned period_seconds, const struct look *looks, size_t n)
{
        struct heartbeat h = { 0 };

        for (const struct look *l = looks; l < looks + n; l++) {
                const struct heartbeat_sample sample = { .count = l->count,
                                                         .place = l->place,
                                                         .period = period_seconds * USEC_PER_SEC };
                const struct instant now = { l->second * USEC_PER_SEC };

                if (heartbeat_judge(&h, &sample, now) != l->verdict)
                        fail_msg("another verdict at second %u", l->second);
        }
}

static void first_sample_proves_nothing(void **state)
{
        (void)state;
        EXPECT(1, { 100, 7, 4, HEARTBEAT_AWAITED }, { 105, 7, 4, HEARTBEAT_LOST });
}

static void silence_counts_from_the_last_change(void **state)
{
        (void)state;
        EXPECT(1, { 100, 7, 4, HEARTBEAT_AWAITED }, { 101, 8, 4, HEARTBEAT_HEARD },
               { 105, 8, 4, HEARTBEAT_AWAITED }, { 106, 8, 4, HEARTBEAT_LOST },
               { 200, 9, 4, HEARTBEAT_HEARD });
}

static void busy_master_needs_no_heartbeats(void **state)
{
        (void)state;
        EXPECT(1, { 100, 7, 4, HEARTBEAT_AWAITED }, { 110, 7, 900, HEARTBEAT_HEARD },
               { 120, 7, 300, HEARTBEAT_HEARD });
}

static void long_period_delays_the_verdict(void **state)
{
        (void)state;
        EXPECT(30, { 100, 7, 4, HEARTBEAT_AWAITED }, { 105, 7, 4, HEARTBEAT_RARE },
               { 133, 7, 4, HEARTBEAT_RARE }, { 134, 7, 4, HEARTBEAT_LOST });
}

static void silence_without_heartbeats_says_nothing(void **state)
{
        (void)state;
        EXPECT(0, { 100, 0, 4, HEARTBEAT_AWAITED }, { 9000, 0, 4, HEARTBEAT_RARE });
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(first_sample_proves_nothing),
                cmocka_unit_test(silence_counts_from_the_last_change),
                cmocka_unit_test(busy_master_needs_no_heartbeats),
                cmocka_unit_test(long_period_delays_the_verdict),
                cmocka_unit_test(silence_without_heartbeats_says_nothing),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
