/* Whether a service could fail over. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "election/failover/failover.h"

#define LAST_RESORT "no standby is ready, but b would take over as a last resort; "

/* Addresses only, on a and b, with a witness; a is the master. */
struct world {
        struct failover_config config;
        struct failover_view view;
        struct failover_voters voters;
};

static const struct world whole = {
        .config = { .members = { 1, 2 },
                    .n_members = 2,
                    .names = { NULL, "a", "b" },
                    .options.automatic = true,
                    .report_interval = USEC_PER_SEC },
        .view = { .lease = FAILOVER_LEASE_THEIRS,
                  .holder = 1,
                  .reports = { [1] = { .known = true }, [2] = { .known = true } } },
        .voters = { .is_up = { false, true, true, true }, .quorum = 2 },
};

static void assert_readiness(const struct world *w, node_id successor, const char *reason)
{
        struct failover_prospect p;

        failover_foresee(&w->config, &w->view, &w->voters, &p);
        assert_string_equal(p.reason, reason);
        assert_int_equal(p.successor, successor);
}

static void the_master_is_not_its_own_successor(void **state)
{
        struct world w = whole;

        (void)state;
        assert_readiness(&w, 2, "b would take over");
        w.config.n_members = 1;
        assert_readiness(&w, NODE_NOBODY, "the service has no other node");
}

static void a_standby_without_etcd_does_not_count_on_itself(void **state)
{
        struct world w = whole;

        (void)state;
        w.config.self = 2;
        w.view.may_acquire_at[2] = INSTANT_FOREVER;
        assert_readiness(&w, NODE_NOBODY,
                         "no standby is ready; b: it cannot write to etcd, or only too slowly");
}

static void each_obstacle_is_named(void **state)
{
        struct world w = whole;

        (void)state;
        w.view.reports[2].database = FAILOVER_DATABASE_DOWN;
        assert_readiness(&w, NODE_NOBODY, "no standby is ready; b: fit, but unhealthy");
        w = whole;
        w.view.reports[2].elastic.state = FAILOVER_ELASTIC_UNKNOWN;
        assert_readiness(&w, NODE_NOBODY,
                         LAST_RESORT "b: fit, but it would not get the elastic IPs");
        w.view.reports[2].elastic = (struct failover_elastic){ .state = FAILOVER_ELASTIC_NOT_HELD,
                                                               .is_stuck = true,
                                                               .reason = "it is at eni-1" };
        assert_readiness(&w, NODE_NOBODY,
                         LAST_RESORT "b: fit, but it would not get the elastic IPs: "
                                     "the move failed when it was master");
        w.view.reports[2].elastic = (struct failover_elastic){ .state = FAILOVER_ELASTIC_NOT_HELD,
                                                               .obstacle = "refused" };
        assert_readiness(&w, NODE_NOBODY,
                         LAST_RESORT "b: fit, but it would not get the elastic IPs: refused");
        w = whole;
        w.view.reports[2].conditions = CONDITION_PROMOTION_WOULD_FAIL;
        w.view.reports[2].checks = (struct failover_checks){ .problem = "hook x cannot run" };
        assert_readiness(&w, NODE_NOBODY, "no standby is ready; b: hook x cannot run");
        w = whole;
        w.voters.is_up[3] = false;
        assert_readiness(&w, NODE_NOBODY,
                         "no quorum without a: 2 votes are needed, and 1 would be left");
        w.config.options.automatic = false;
        assert_readiness(&w, NODE_NOBODY, "the service is in manual mode");
        w.view.paused = true;
        assert_readiness(&w, NODE_NOBODY, "the service is paused");
        w.view.lease = FAILOVER_LEASE_FREE;
        assert_readiness(&w, NODE_NOBODY, "the service has no master");
}

static void a_red_standby_is_named_if_it_is_the_last_resort(void **state)
{
        struct world w = whole;

        (void)state;
        w.view.reports[2].checks = (struct failover_checks){ .color = FAILOVER_RED,
                                                             .problem = "red" };
        assert_readiness(&w, NODE_NOBODY, "no standby is ready; b: red");
        w.config.options.last_resort = true;
        assert_readiness(&w, NODE_NOBODY, LAST_RESORT "b: red");
}

static void who_reaches_the_cloud_is_chosen_as_foreseen(void **state)
{
        struct failover_verdict verdicts[MEMBERS_MAX];
        struct world w = whole;

        (void)state;
        w.config.members[w.config.n_members++] = 3;
        w.config.names[3] = "c";
        w.view.reports[3].known = true;
        w.view.reports[3].elastic.state = FAILOVER_ELASTIC_NOT_HELD;
        w.view.reports[2].elastic.state = FAILOVER_ELASTIC_UNKNOWN;
        assert_readiness(&w, 3, "c would take over");
        w.view.reports[1].known = false;
        assert_int_equal(failover_rank(&w.config, &w.view, verdicts), 3);
        assert_int_equal(verdicts[0].node, 3);
        assert_true(verdicts[1].eligible); /* better than no master */
}

static void a_reader_of_a_cluster_that_elects_by_itself_counts(void **state)
{
        struct world w = whole;

        (void)state;
        w.config.observes = true;
        w.view.reports[2].database = FAILOVER_DATABASE_RUNNING;
        assert_readiness(&w, NODE_NOBODY, "no standby is ready; b: its database is out of service");
        w.view.reports[2].role = FAILOVER_ROLE_STANDBY;
        w.view.reports[2].healthy = true;
        assert_readiness(&w, 2, "b would take over");
}

static node_id successor_in(const struct world *w)
{
        struct failover_prospect p;

        failover_foresee(&w->config, &w->view, &w->voters, &p);
        return p.successor;
}

static void no_failover_is_promised_to_a_reader_that_could_not_serve(void **state)
{
        enum { SOUND, SICK, DRAINED, SILENT, CLOSED, OUT_OF_SERVICE, NO_MASTER, CASES };

        (void)state;
        for (unsigned i = SOUND; i < CASES; i++) {
                struct world w = whole;

                w.config.observes = true;
                w.view.reports[2] = (struct failover_report){
                        .known = true,
                        .database = FAILOVER_DATABASE_RUNNING,
                        .role = i == OUT_OF_SERVICE ? FAILOVER_ROLE_NONE : FAILOVER_ROLE_STANDBY,
                        .healthy = i != SICK,
                        .drained = i == DRAINED,
                };
                w.view.now.usec = i == SILENT ? 10 * USEC_PER_SEC : 0;
                w.view.reach.standbys[2] = i == CLOSED ? REACH_FAILED : REACH_PASSED;
                w.view.lease = i == NO_MASTER ? FAILOVER_LEASE_UNUSED : FAILOVER_LEASE_THEIRS;
                assert_int_equal(successor_in(&w), i == SOUND ? 2 : NODE_NOBODY);
        }
}

static void the_last_master_is_a_standby_while_the_lease_is_free(void **state)
{
        struct failover_prospect p;
        struct world w = whole;

        (void)state;
        w.view.lease = FAILOVER_LEASE_FREE;
        failover_foresee(&w.config, &w.view, &w.voters, &p);
        assert_int_equal(p.n_ready, 2);
}

static void an_old_reservation_makes_no_last_resort(void **state)
{
        struct world w = whole;

        (void)state;
        w.view.reserved_for = 2;
        w.view.reports[2].checks = (struct failover_checks){ .color = FAILOVER_RED,
                                                             .problem = "red" };
        assert_readiness(&w, NODE_NOBODY, "no standby is ready; b: red");
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(the_master_is_not_its_own_successor),
                cmocka_unit_test(a_standby_without_etcd_does_not_count_on_itself),
                cmocka_unit_test(each_obstacle_is_named),
                cmocka_unit_test(a_red_standby_is_named_if_it_is_the_last_resort),
                cmocka_unit_test(who_reaches_the_cloud_is_chosen_as_foreseen),
                cmocka_unit_test(a_reader_of_a_cluster_that_elects_by_itself_counts),
                cmocka_unit_test(no_failover_is_promised_to_a_reader_that_could_not_serve),
                cmocka_unit_test(the_last_master_is_a_standby_while_the_lease_is_free),
                cmocka_unit_test(an_old_reservation_makes_no_last_resort),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
