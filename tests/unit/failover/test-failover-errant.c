/* When a standby's transactions are compared with its master's, and when a finding ends. */
#include "tests/lib/failover-pair.h"

static struct gtid_set set_of(const char *text)
{
        char error[GTID_ERROR_SIZE];
        struct gtid_set set;

        assert_int_equal(gtid_parse(text, &set, error), 0);
        return set;
}

static void follow(struct world *w, const char *own, const char *master)
{
        setup(w);
        w->view.lease = FAILOVER_LEASE_THEIRS;
        w->view.holder = 2;
        w->view.reports[1] = standby(2, 100);
        w->view.reports[1].position.gtids = set_of(own);
        w->view.reports[2] = primary(w->view.epoch, 100);
        w->view.reports[2].position.gtids = set_of(master);
}

/* So many reports of the master arrive, each late enough for a comparison. */
static uint64_t errant_after(struct world *w, unsigned n_reports)
{
        const char *text;

        while (n_reports-- > 0)
                pass(w, 5 * USEC_PER_SEC);
        return failover_errant(w->f, &text);
}

static bool finds_some(const struct failover_view *v)
{
        struct world w;
        uint64_t n;

        setup(&w);
        w.view = *v;
        n = errant_after(&w, 3);
        failover_free(w.f);
        return n > 0;
}

/* A wrong finding makes a sound standby the last choice, and has it rebuilt. */
static void only_the_whole_set_of_a_serving_master_can_blame_a_standby(void **state)
{
        struct world w;

        (void)state;
        follow(&w, "0-1-20", "0-1-18");
        failover_free(w.f);
        ASSERT_SPOILS(finds_some, w.view, v.lease = FAILOVER_LEASE_FREE);
        ASSERT_SPOILS(finds_some, w.view, v.reports[2].state = FAILOVER_PROMOTING);
        ASSERT_SPOILS(finds_some, w.view, v.reports[2].healthy = false);
        ASSERT_SPOILS(finds_some, w.view, v.reports[2].position.gtids.partial = true);
        ASSERT_SPOILS(finds_some, w.view, v.reports[2].position.gtids = (struct gtid_set){ 0 });
        ASSERT_SPOILS(finds_some, w.view, v.reports[1].role = FAILOVER_ROLE_NONE);
}

static void a_finding_ends_only_when_the_data_are_gone_or_have_become_the_masters(void **state)
{
        enum { NO_SET, WIPED, PROMOTED, CASES };

        (void)state;
        for (unsigned i = NO_SET; i < CASES; i++) {
                struct world w;
                struct failover_report *own = &w.view.reports[1];

                follow(&w, "0-1-18,0-2-20", "0-1-18");
                assert_int_equal(errant_after(&w, 3), 2);
                own->position.gtids = (struct gtid_set){ 0 };
                own->database = i == WIPED ? FAILOVER_DATABASE_ABSENT : FAILOVER_DATABASE_RUNNING;
                own->role = i == PROMOTED ? FAILOVER_ROLE_PRIMARY : FAILOVER_ROLE_STANDBY;
                assert_int_equal(errant_after(&w, 3), i == NO_SET ? 2 : 0);
                failover_free(w.f);
        }
}

static void a_set_from_before_an_interruption_is_not_compared(void **state)
{
        struct world w;

        (void)state;
        follow(&w, "0-1-20", "0-1-18");
        assert_int_equal(errant_after(&w, 2), 0);
        w.view.reports[1].role = FAILOVER_ROLE_NONE; /* it is rewound */
        look(&w);
        w.view.reports[1].role = FAILOVER_ROLE_STANDBY;
        w.view.reports[1].position.gtids = set_of("0-1-18");
        assert_int_equal(errant_after(&w, 1), 0);
        failover_free(w.f);
}

static void a_transaction_that_arrives_from_elsewhere_counts_once(void **state)
{
        static const struct {
                const char *later;
                bool was_partial; /* so that nobody knows what has arrived since */
                uint64_t n;
        } cases[] = {
                { "0-1-100,0-2-101", false, 1 },
                { "0-1-100,0-2-50", false, 1 },
                { "0-1-100,0-2-50", true, 0 },
        };

        (void)state;
        for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
                struct world w;

                follow(&w, "0-1-40", "0-1-100");
                w.view.reports[1].position.gtids.partial = cases[i].was_partial;
                look(&w);
                w.view.reports[1].position.gtids = set_of(cases[i].later);
                assert_int_equal(errant_after(&w, 4), cases[i].n);
                failover_free(w.f);
        }
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(only_the_whole_set_of_a_serving_master_can_blame_a_standby),
                cmocka_unit_test(
                        a_finding_ends_only_when_the_data_are_gone_or_have_become_the_masters),
                cmocka_unit_test(a_set_from_before_an_interruption_is_not_compared),
                cmocka_unit_test(a_transaction_that_arrives_from_elsewhere_counts_once),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
