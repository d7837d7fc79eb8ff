/* When a database counts as one that accepts writes without the lease, and whether it has the service's data. */
#include "tests/lib/failover-rig.h"

#define INTERVAL (USEC_PER_SEC / 2)

enum { EPOCH = 7, MASTER = 2, ODD = 3, NEVER = 20 };

static const struct failover_config config = { .report_interval = INTERVAL };

/* Somebody has promoted the standby on node ODD. */
static struct failover_view two_primaries(void)
{
        struct failover_view v = { .lease = FAILOVER_LEASE_THEIRS,
                                   .holder = MASTER,
                                   .epoch = EPOCH };

        v.reports[MASTER] = v.reports[ODD] = primary(EPOCH, 5000);
        v.reports[ODD].state = FAILOVER_STANDBY;
        return v;
}

/* Up to NEVER. */
static unsigned reports_until_alarm(const struct failover_config *c, struct failover_view v,
                                    usec_t gap)
{
        struct failover_intruder i = { 0 };
        unsigned n = 1;

        for (; n < NEVER && !failover_intruder_look(&i, c, &v, ODD, false); n++)
                v.reports[ODD].heard.usec += gap;
        return n;
}

static bool raises_alarm(const struct failover_view *v)
{
        return reports_until_alarm(&config, *v, INTERVAL) < NEVER;
}

static void only_a_running_primary_without_the_lease_raises_the_alarm(void **state)
{
        struct failover_view sound = two_primaries();

        (void)state;
        ASSERT_SPOILS(raises_alarm, sound, v.holder = ODD);
        ASSERT_SPOILS(raises_alarm, sound, v.lease = FAILOVER_LEASE_UNUSED);
        ASSERT_SPOILS(raises_alarm, sound, v.reports[ODD].known = false);
        ASSERT_SPOILS(raises_alarm, sound, v.reports[ODD].epoch++);
        ASSERT_SPOILS(raises_alarm, sound, v.reports[ODD].state = FAILOVER_DEMOTING);
        ASSERT_SPOILS(raises_alarm, sound, v.reports[ODD].state = FAILOVER_RELEASING);
        ASSERT_SPOILS(raises_alarm, sound, v.reports[ODD].database = FAILOVER_DATABASE_STOPPING);
        ASSERT_SPOILS(raises_alarm, sound, v.reports[ODD].role = FAILOVER_ROLE_STANDBY);
}

static bool knows_at_once(const struct failover_view *v)
{
        struct failover_intruder i = { 0 };

        return failover_intruder_look(&i, &config, v, ODD, true);
}

static void a_node_knows_it_of_its_own_database_at_once_even_without_a_master(void **state)
{
        struct failover_view sound = two_primaries();

        (void)state;
        sound.lease = FAILOVER_LEASE_FREE;
        sound.reports[ODD].state = FAILOVER_CANDIDATE;
        ASSERT_SPOILS(knows_at_once, sound, v.lease = FAILOVER_LEASE_OURS);
        ASSERT_SPOILS(knows_at_once, sound, v.reports[ODD].state = FAILOVER_DEMOTING);
}

static void whoever_was_the_master_has_to_say_it_for_longer(void **state)
{
        const struct failover_config slow = { .report_interval = 2 * USEC_PER_SEC };
        struct failover_view v = two_primaries();

        (void)state;
        assert_int_equal(reports_until_alarm(&slow, v, slow.report_interval), 2);
        assert_int_equal(reports_until_alarm(&config, v, 10 * INTERVAL), 2);
        v.reports[ODD].state = FAILOVER_MASTER;
        assert_int_equal(reports_until_alarm(&slow, v, slow.report_interval), 3);
        assert_int_equal(reports_until_alarm(&config, v, INTERVAL), 3);
        v.lease = FAILOVER_LEASE_FREE;
        v.holder = ODD;
        assert_int_equal(reports_until_alarm(&config, v, INTERVAL), 5);
}

static void the_time_with_two_primaries_counts_from_the_first_report(void **state)
{
        struct failover_view v = two_primaries();
        struct failover_intruder i = { 0 };
        const struct instant first = v.reports[ODD].heard;

        (void)state;
        v.reports[ODD].state = FAILOVER_MASTER;
        for (unsigned n = 0; n < 6; n++) {
                (void)failover_intruder_look(&i, &config, &v, ODD, false);
                v.reports[ODD].heard.usec += i.certain ? 10 * INTERVAL : INTERVAL;
        }
        assert_int_equal(i.since.usec, first.usec);
}

static void a_database_is_unrelated_only_if_the_services_own_is_known_to_be_another(void **state)
{
        static const struct {
                uint64_t own, reported, recorded;
                bool has_recorded, is_unrelated;
        } cases[] = {
                { 7, 7, 0, false, false }, { 8, 7, 0, false, true },  { 0, 7, 0, false, true },
                { 7, 0, 7, true, false },  { 8, 0, 7, true, true },   { 8, 7, 8, true, false },
                { 8, 0, 7, false, false }, { 0, 0, 0, false, false },
        };

        (void)state;
        for (size_t k = 0; k < sizeof(cases) / sizeof(cases[0]); k++) {
                struct failover_view v = two_primaries();
                struct failover_intruder i = { 0 };

                v.reports[ODD].position.system_id = cases[k].own;
                v.reports[MASTER].position.system_id = cases[k].reported;
                v.recorded.system_id = cases[k].recorded;
                v.has_recorded = cases[k].has_recorded;
                assert_true(failover_intruder_look(&i, &config, &v, ODD, true));
                assert_false(failover_intruder_look(&i, &config, &v, ODD, true));
                assert_int_equal(i.is_unrelated, cases[k].is_unrelated);
        }
}

static void the_alarm_can_get_worse_but_ends_only_when_the_database_closes(void **state)
{
        struct failover_view v = two_primaries();
        struct failover_intruder i = { 0 };

        (void)state;
        v.reports[ODD].position.system_id = 0;
        assert_true(failover_intruder_look(&i, &config, &v, ODD, true));
        v.reports[ODD].position.system_id = 7;
        assert_true(failover_intruder_look(&i, &config, &v, ODD, true));
        v.reports[ODD].position.system_id = 0;
        assert_false(failover_intruder_look(&i, &config, &v, ODD, true));
        assert_true(i.certain && !i.is_unrelated);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(only_a_running_primary_without_the_lease_raises_the_alarm),
                cmocka_unit_test(a_node_knows_it_of_its_own_database_at_once_even_without_a_master),
                cmocka_unit_test(whoever_was_the_master_has_to_say_it_for_longer),
                cmocka_unit_test(the_time_with_two_primaries_counts_from_the_first_report),
                cmocka_unit_test(
                        a_database_is_unrelated_only_if_the_services_own_is_known_to_be_another),
                cmocka_unit_test(the_alarm_can_get_worse_but_ends_only_when_the_database_closes),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
