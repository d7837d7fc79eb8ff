/* Which node may have the address for readers. */
#include "election/failover/readers.h"
#include "tests/lib/failover-rig.h"

enum { EPOCH = 10, BYTES_PER_SECOND = 1000 };

static const struct failover_config config = { .self = 1 };

struct example {
        struct readers readers;
        struct failover_view view;
};

static void setup(struct example *e)
{
        *e = (struct example){ .view = { .now = { 100 * USEC_PER_SEC },
                                         .lease = FAILOVER_LEASE_THEIRS,
                                         .holder = 2,
                                         .epoch = EPOCH } };
        e->view.reports[1] = standby(2, 1);
}

/* The master writes on for @seconds. The standby receives all, and applies it @late seconds later. */
static enum readers_fitness run(struct example *e, unsigned seconds, unsigned late)
{
        enum readers_fitness fitness = READERS_UNFIT;
        char why[FAILOVER_REASON_SIZE];

        for (unsigned i = 0; i < seconds; i++) {
                uint64_t second = e->view.now.usec / USEC_PER_SEC + 1;

                e->view.now.usec = second * USEC_PER_SEC;
                e->view.reports[2] = primary(EPOCH, second * BYTES_PER_SECOND);
                e->view.reports[2].heard = e->view.now;
                e->view.reports[1].position = e->view.reports[2].position;
                fitness = readers_look(
                        &e->readers,
                        &(struct readers_question){ .config = &config,
                                                    .view = &e->view,
                                                    .applied = (second - late) * BYTES_PER_SECOND,
                                                    .max_lag = 10 * USEC_PER_SEC },
                        why);
        }
        return fitness;
}

static void what_counts_is_the_age_of_what_is_applied(void **state)
{
        struct example e;

        (void)state;
        setup(&e);
        assert_int_equal(run(&e, 3, 8), READERS_UNFIT);
        assert_int_equal(run(&e, 30, 8), READERS_PREFERRED);
        assert_int_equal(run(&e, 3, 11), READERS_UNFIT);
        assert_int_equal(run(&e, 90, 60), READERS_UNFIT);
        assert_int_equal(run(&e, 1, 0), READERS_PREFERRED);
}

static void a_standby_that_does_not_follow_grows_old_whatever_its_position(void **state)
{
        struct example e;

        (void)state;
        setup(&e);
        assert_int_equal(run(&e, 1, 0), READERS_PREFERRED);
        e.view.reports[1].streaming = false;
        assert_int_equal(run(&e, 10, 0), READERS_PREFERRED);
        assert_int_equal(run(&e, 1, 0), READERS_UNFIT);
}

static void a_diverged_standby_is_unfit_at_once(void **state)
{
        struct example e;
        struct failover_report *own = &e.view.reports[1];

        (void)state;
        setup(&e);
        own->conditions = CONDITION_DIFFERS; /* the master may be the wrong one */
        assert_int_equal(run(&e, 1, 0), READERS_PREFERRED);
        own->facts.needs_rewind = true;
        assert_int_equal(run(&e, 1, 0), READERS_UNFIT);
        own->facts.needs_rewind = false;
        own->n_errant = 1;
        assert_int_equal(run(&e, 1, 0), READERS_UNFIT);
        own->n_errant = 0;
        own->conditions = CONDITION_AHEAD;
        assert_int_equal(run(&e, 1, 0), READERS_UNFIT);
        e.view.lease = FAILOVER_LEASE_OURS; /* an operator has chosen these data */
        assert_false(readers_would_be_misled(&e.view, 1));
}

static void only_a_primary_with_the_lease_is_the_fallback(void **state)
{
        struct example e;

        (void)state;
        setup(&e);
        e.view.reports[1] = primary(EPOCH, 1);
        assert_int_equal(run(&e, 1, 0), READERS_UNFIT);
        e.view.lease = FAILOVER_LEASE_OURS;
        assert_int_equal(run(&e, 1, 0), READERS_FALLBACK);
}

static enum readers_fitness fitness_in(struct readers *r, const struct failover_view *v,
                                       uint64_t applied)
{
        char why[FAILOVER_REASON_SIZE];

        return readers_look(r, &(struct readers_question){ &config, v, applied, 10 * USEC_PER_SEC },
                            why);
}

static bool is_fit(const struct failover_view *v)
{
        return fitness_in(&(struct readers){ 0 }, v, 5000) != READERS_UNFIT;
}

static struct failover_view in_step(void)
{
        struct example e;

        setup(&e);
        e.view.reports[2] = primary(EPOCH, 5000);
        e.view.reports[2].heard = e.view.now;
        return e.view;
}

static void only_the_position_of_the_serving_master_shows_that_a_standby_is_current(void **state)
{
        struct failover_view sound = in_step();

        (void)state;
        ASSERT_SPOILS(is_fit, sound, v.lease = FAILOVER_LEASE_FREE);
        ASSERT_SPOILS(is_fit, sound, v.reports[2].state = FAILOVER_PROMOTING);
        ASSERT_SPOILS(is_fit, sound, v.reports[2].position.lsn = 0);
        ASSERT_SPOILS(is_fit, sound, v.reports[1].upstream = 3);
        ASSERT_SPOILS(is_fit, sound, v.reports[1].database = FAILOVER_DATABASE_HUNG);

        sound.lease = FAILOVER_LEASE_OURS;
        sound.reports[1] = sound.reports[2];
        ASSERT_SPOILS(is_fit, sound, v.reports[1].state = FAILOVER_SUSPENDED);
        ASSERT_SPOILS(is_fit, sound, v.reports[1].database = FAILOVER_DATABASE_CRASHED);
}

static bool misleads(const struct failover_view *v)
{
        return readers_would_be_misled(v, 1);
}

static void another_database_misleads_readers_if_that_is_known(void **state)
{
        struct failover_view sound = in_step();

        (void)state;
        sound.reports[1].position.system_id++;
        ASSERT_SPOILS(misleads, sound, v.reports[1].position.system_id = 0);
        ASSERT_SPOILS(misleads, sound, v.reports[2].position.system_id = 0);
        ASSERT_SPOILS(misleads, sound, v.reports[2].state = FAILOVER_STANDBY);
        ASSERT_SPOILS(misleads, sound, v.reports[1].role = FAILOVER_ROLE_PRIMARY);
}

static void what_the_old_master_has_taken_along_is_not_awaited(void **state)
{
        struct failover_view v = in_step();
        struct readers r = { 0 };

        (void)state;
        assert_int_equal(fitness_in(&r, &v, 4000), READERS_UNFIT);
        v.epoch++;
        v.holder = v.reports[1].upstream = 3;
        v.reports[3] = primary(v.epoch, 4000);
        v.reports[3].heard = v.now;
        assert_int_equal(fitness_in(&r, &v, 4000), READERS_PREFERRED);
}

static void frequent_reports_do_not_crowd_out_what_a_standby_is_about_to_reach(void **state)
{
        enum readers_fitness fitness = READERS_UNFIT;
        struct failover_view v = in_step();
        struct readers r = { 0 };

        (void)state;
        for (unsigned i = 0; i < 300; i++) {
                v.reports[2].heard = v.now = instant_after(v.now, USEC_PER_SEC / 10);
                fitness = fitness_in(&r, &v, ++v.reports[2].position.lsn - 50);
        }
        assert_int_equal(fitness, READERS_PREFERRED);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(what_counts_is_the_age_of_what_is_applied),
                cmocka_unit_test(a_standby_that_does_not_follow_grows_old_whatever_its_position),
                cmocka_unit_test(a_diverged_standby_is_unfit_at_once),
                cmocka_unit_test(only_a_primary_with_the_lease_is_the_fallback),
                cmocka_unit_test(
                        only_the_position_of_the_serving_master_shows_that_a_standby_is_current),
                cmocka_unit_test(another_database_misleads_readers_if_that_is_known),
                cmocka_unit_test(what_the_old_master_has_taken_along_is_not_awaited),
                cmocka_unit_test(
                        frequent_reports_do_not_crowd_out_what_a_standby_is_about_to_reach),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
