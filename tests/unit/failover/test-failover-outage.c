/* An outage lasts from the last known commit to the first one behind the change. */
#include <string.h>

#include "tests/lib/failover-pair.h"

static void the_master_counts_from_before_it_noticed_the_hang(void **state)
{
        struct world w;

        (void)state;
        make_master(&w);
        pass(&w, 10 * USEC_PER_SEC);
        assert_int_equal(failover_outage(w.f, &w.view), 0);
        w.view.reports[1].database = FAILOVER_DATABASE_HUNG;
        w.view.reports[1].facts.since_commit = 3 * USEC_PER_SEC;
        pass(&w, USEC_PER_MSEC);
        assert_int_equal(failover_state(w.f), FAILOVER_DEMOTING);
        w.view.reports[1].facts.since_commit = 0; /* the server is gone */
        pass(&w, USEC_PER_SEC);
        assert_int_equal(failover_outage(w.f, &w.view), 4 * USEC_PER_SEC);
        failover_free(w.f);
}

/* db2 has reported @outage, and a second later this node has been promoted for a switchover. */
static void take_over(struct world *w, usec_t outage)
{
        setup(w);
        w->view.now.usec = 100 * USEC_PER_SEC;
        w->view.lease = FAILOVER_LEASE_THEIRS;
        w->view.holder = 2;
        w->view.reports[1] = standby(2, 5000);
        w->view.reports[2] = primary(10, 5000);
        w->view.reports[2].outage = outage;
        w->view.order =
                (struct failover_order){ FAILOVER_ORDER_SWITCHOVER, 10, 1, 100, false, false };
        pass(w, 0);
        w->view.lease = FAILOVER_LEASE_FREE;
        w->view.reserved_for = 1;
        look(w);
        w->view.now = instant_after(w->view.now, USEC_PER_SEC);
        have_lease(w);
        look(w);
        end_step(w, FAILOVER_STEP_PROMOTE, true, 0);
        w->view.reports[1] = primary(20, 5000);
        w->view.reports[1].facts.awaits_commit = true;
        end_step(w, FAILOVER_STEP_ADDRESS_ADD, true, 0);
        assert_non_null(find(w, FAILOVER_HISTORY));
        assert_null(find(w, FAILOVER_SERVED));
        assert_null(find(w, FAILOVER_END_ORDER));
}

static void the_next_master_ends_it_at_its_first_commit(void **state)
{
        struct world w;

        (void)state;
        for (usec_t before = 0; before <= 4 * USEC_PER_SEC; before += 4 * USEC_PER_SEC) {
                take_over(&w, before);
                w.view.reports[1].facts.awaits_commit = false;
                pass(&w, 2 * USEC_PER_SEC);
                assert_true(find(&w, FAILOVER_SERVED)->ok);
                assert_int_equal(find(&w, FAILOVER_SERVED)->took, before + 3 * USEC_PER_SEC);
                failover_free(w.f);
        }
}

static void the_operator_is_told_the_outage(void **state)
{
        struct world w;

        (void)state;
        take_over(&w, 0);
        w.view.reports[1].facts.awaits_commit = false;
        pass(&w, 2 * USEC_PER_SEC);
        assert_string_equal(find(&w, FAILOVER_END_ORDER)->text,
                            "done: the database was unavailable to clients for 3.000 s");
        failover_free(w.f);
}

static void the_operator_is_answered_although_commits_wait(void **state)
{
        struct world w;

        (void)state;
        take_over(&w, 0);
        pass(&w, 10 * USEC_PER_SEC);
        assert_true(find(&w, FAILOVER_END_ORDER)->ok);
        assert_non_null(strstr(find(&w, FAILOVER_END_ORDER)->text, "no test commit"));
        assert_null(find(&w, FAILOVER_SERVED));
        failover_free(w.f);
}

static void a_master_that_never_commits_passes_the_outage_on(void **state)
{
        struct world w;

        (void)state;
        take_over(&w, 0);
        w.view.reports[1].database = FAILOVER_DATABASE_CRASHED;
        pass(&w, 2 * USEC_PER_SEC);
        assert_false(find(&w, FAILOVER_SERVED)->ok);
        assert_int_equal(failover_outage(w.f, &w.view), 3 * USEC_PER_SEC);
        failover_free(w.f);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(the_master_counts_from_before_it_noticed_the_hang),
                cmocka_unit_test(the_next_master_ends_it_at_its_first_commit),
                cmocka_unit_test(the_operator_is_told_the_outage),
                cmocka_unit_test(the_operator_is_answered_although_commits_wait),
                cmocka_unit_test(a_master_that_never_commits_passes_the_outage_on),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
