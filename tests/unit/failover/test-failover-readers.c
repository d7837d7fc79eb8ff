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

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(what_counts_is_the_age_of_what_is_applied),
                cmocka_unit_test(a_standby_that_does_not_follow_grows_old_whatever_its_position),
                cmocka_unit_test(a_diverged_standby_is_unfit_at_once),
                cmocka_unit_test(only_a_primary_with_the_lease_is_the_fallback),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
