/* Who answers 200 for which role. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "daemon/api/monitoring/health.h"

enum { SELF = 1, OTHER = 2 };

/* A node with a database, its service, and what it knows. */
struct fixture {
        struct conf conf;
        struct conf_service service;
        struct conf_database database;
        struct conf_member members[2];
        struct node_service_view view;
        struct health_question q;
        char reason[HEALTH_REASON_SIZE];
};

static void be_master(struct fixture *f)
{
        f->view.state = FAILOVER_MASTER;
        f->view.lease = FAILOVER_LEASE_OURS;
        f->view.holder = SELF;
        f->view.holds = true;
        f->view.reports[SELF].role = FAILOVER_ROLE_PRIMARY;
        f->view.reports[SELF].writable = true;
}

static void be_standby(struct fixture *f)
{
        f->view.state = FAILOVER_STANDBY;
        f->view.lease = FAILOVER_LEASE_THEIRS;
        f->view.holder = OTHER;
        f->view.reports[SELF].role = FAILOVER_ROLE_STANDBY;
        f->view.reports[SELF].streaming = true;
}

static int setup(void **state)
{
        static char here[] = "here", there[] = "there";
        static struct fixture f;

        f = (struct fixture){
                .conf = { .self = SELF, .cluster = { .n_members = 2 } },
                .service = { .members = { SELF, OTHER },
                             .n_members = 2,
                             .max_loss = 1000,
                             .max_lost_transactions = 10 },
                .members = { { .id = SELF, .name = here }, { .id = OTHER, .name = there } },
                .q = { .has_leader = true, .is_current = true },
        };
        f.service.database = &f.database;
        f.conf.cluster.members[0] = &f.members[0];
        f.conf.cluster.members[1] = &f.members[1];
        f.view.reports[SELF] = (struct failover_report){ .known = true,
                                                         .database = FAILOVER_DATABASE_RUNNING,
                                                         .healthy = true };
        f.q.view = &f.view;
        f.q.conf = &f.conf;
        f.q.service = &f.service;
        *state = &f;
        return 0;
}

static void a_master_with_a_valid_lease_is_primary(void **state)
{
        struct fixture *f = *state;

        be_master(f);
        assert_true(health_is_primary(&f->q, f->reason));
        assert_true(health_is_read_only(&f->q, f->reason));
        assert_true(health_is_ready(&f->q, f->reason));
        assert_false(health_is_replica(&f->q, f->reason));
}

static void a_master_whose_lease_ran_out_is_not_primary(void **state)
{
        struct fixture *f = *state;

        be_master(f);
        f->view.holds = false;
        assert_false(health_is_primary(&f->q, f->reason));
        assert_string_equal(f->reason, "the lease of this node has expired");
        assert_false(health_is_read_only(&f->q, f->reason));
        assert_false(health_is_ready(&f->q, f->reason));
}

static void only_the_state_of_master_is_primary(void **state)
{
        struct fixture *f = *state;

        be_master(f);
        for (unsigned s = 0; s < FAILOVER_STATES; s++) {
                f->view.state = s;
                assert_int_equal(health_is_primary(&f->q, f->reason), s == FAILOVER_MASTER);
        }
}

static void a_database_that_cannot_write_is_not_primary(void **state)
{
        struct fixture *f = *state;

        be_master(f);
        f->view.reports[SELF].writable = false;
        assert_false(health_is_primary(&f->q, f->reason));
        assert_string_equal(f->reason, "the database is not writable");
        f->view.reports[SELF].writable = true;
        f->view.reports[SELF].disk = FAILOVER_DISK_HANGS;
        (void)strcpy(f->view.reports[SELF].reason, "the disk hangs");
        assert_false(health_is_primary(&f->q, f->reason));
        assert_string_equal(f->reason, "the database accepts no writes: the disk hangs");
        f->service.database = NULL;
        assert_true(health_is_primary(&f->q, f->reason));
}

static void a_master_that_its_clients_do_not_reach_is_not_primary(void **state)
{
        struct fixture *f = *state;

        be_master(f);
        f->service.n_vips = 1;
        (void)strcpy(f->view.reports[SELF].reason, "address 10.0.0.100: eth0 is down");
        assert_false(health_is_primary(&f->q, f->reason));
        assert_string_equal(f->reason,
                            "clients cannot reach this node: address 10.0.0.100: eth0 is down");
        f->view.addresses = true;
        assert_true(health_is_primary(&f->q, f->reason));
}

static void a_standby_names_who_holds_the_lease(void **state)
{
        struct fixture *f = *state;

        be_standby(f);
        assert_false(health_is_primary(&f->q, f->reason));
        assert_string_equal(f->reason, "there holds the lease");
        assert_true(health_is_replica(&f->q, f->reason));
        assert_true(health_is_read_only(&f->q, f->reason));
}

static void a_replica_runs_is_healthy_and_a_standby(void **state)
{
        struct fixture *f = *state;

        be_standby(f);
        f->view.reports[SELF].database = FAILOVER_DATABASE_STARTING;
        assert_false(health_is_replica(&f->q, f->reason));
        f->view.reports[SELF].database = FAILOVER_DATABASE_RUNNING;
        f->view.reports[SELF].healthy = false;
        (void)snprintf(f->view.reports[SELF].reason, FAILOVER_REASON_SIZE, "slow");
        assert_false(health_is_replica(&f->q, f->reason));
        assert_string_equal(f->reason, "the database is not healthy: slow");
        f->view.reports[SELF].healthy = true;
        f->view.reports[SELF].role = FAILOVER_ROLE_PRIMARY;
        assert_false(health_is_replica(&f->q, f->reason));
}

static void a_replica_is_one_of_sync_quorum_and_async(void **state)
{
        struct fixture *f = *state;

        be_standby(f);
        f->view.sync = (struct sync_record){ .order = { .id = 1, .number = 1 }, .copies = 1 };
        for (unsigned i = 0; i < 4; i++) {
                bool chosen = i & 1, any = i & 2;

                f->view.sync.order.standbys = node_set_of(chosen ? SELF : OTHER);
                f->service.sync_standbys.any = any;
                assert_int_equal(health_is_sync(&f->q, f->reason), chosen && !any);
                assert_int_equal(health_is_quorum(&f->q, f->reason), chosen && any);
                assert_int_equal(health_is_async(&f->q, f->reason), !chosen);
        }
}

static void a_limit_of_lag_needs_a_known_lag(void **state)
{
        struct fixture *f = *state;

        be_standby(f);
        f->q.limits_lag = true;
        f->q.lag_max = 100;
        assert_false(health_is_replica(&f->q, f->reason));
        f->q.has_lag = true;
        f->q.lag = 100;
        assert_true(health_is_replica(&f->q, f->reason));
        f->q.lag = 101;
        assert_false(health_is_replica(&f->q, f->reason));
        assert_string_equal(f->reason, "101 bytes behind the master, the limit is 100");
}

static void a_ready_standby_streams_within_the_allowed_loss(void **state)
{
        struct fixture *f = *state;

        be_standby(f);
        f->q.has_lag = true;
        f->q.lag = 1000;
        assert_true(health_is_ready(&f->q, f->reason));
        f->q.lag = 1001;
        assert_false(health_is_ready(&f->q, f->reason));
        f->q.limits_lag = true;
        f->q.lag_max = 2000;
        assert_true(health_is_ready(&f->q, f->reason));
        f->view.reports[SELF].streaming = false;
        assert_false(health_is_ready(&f->q, f->reason));
}

static void a_lag_of_transactions_has_its_own_limits(void **state)
{
        struct fixture *f = *state;
        struct form form;
        char error[GTID_ERROR_SIZE], cause[FORM_CAUSE_SIZE], number[] = "lag=11",
                                                             size[] = "lag=11kB";

        be_standby(f);
        assert_int_equal(gtid_parse("0-1-50", &f->view.reports[SELF].position.gtids, error), 0);
        f->q.has_lag = true;
        f->q.lag = 10;
        assert_true(health_is_ready(&f->q, f->reason));
        f->q.lag = 11;
        assert_false(health_is_ready(&f->q, f->reason));
        assert_string_equal(f->reason, "11 transactions behind the master, the limit is 10");
        assert_int_equal(form_parse(NULL, 0, number, &form, cause), 0);
        assert_true(health_parse(&form, &f->q, f->reason));
        assert_true(health_is_replica(&f->q, f->reason));
        assert_int_equal(form_parse(NULL, 0, size, &form, cause), 0);
        assert_true(health_parse(&form, &f->q, f->reason));
        assert_false(health_is_replica(&f->q, f->reason));
        assert_string_equal(f->reason,
                            "lag is counted in transactions for this database; give a number without a unit");
}

static void a_witness_is_up_with_a_leader_and_never_a_role(void **state)
{
        struct fixture *f = *state;

        be_master(f);
        f->service.members[0] = OTHER;
        f->service.n_members = 1;
        assert_false(health_is_primary(&f->q, f->reason));
        assert_false(health_is_replica(&f->q, f->reason));
        assert_true(health_is_up(&f->q, f->reason));
        f->q.has_leader = false;
        assert_false(health_is_up(&f->q, f->reason));
        assert_true(health_is_alive(&f->q, f->reason));
}

static void parameters_are_read_from_the_query(void **state)
{
        struct fixture *f = *state;
        char good[] = "lag=1kB&replication_state=streaming", bad[] = "replication_state=archive";
        char cause[FORM_CAUSE_SIZE];
        struct form form;

        assert_int_equal(form_parse(NULL, 0, good, &form, cause), 0);
        assert_true(health_parse(&form, &f->q, f->reason));
        assert_true(f->q.limits_lag && f->q.lag_max == 1000 && f->q.wants_streaming);
        assert_int_equal(form_parse(NULL, 0, bad, &form, cause), 0);
        assert_false(health_parse(&form, &f->q, f->reason));
}

static bool passes(struct fixture *f, health_answer *answer, const char *query)
{
        char text[100], cause[FORM_CAUSE_SIZE];
        struct health_question q = f->q;
        struct form form;

        (void)snprintf(text, sizeof(text), "%s", query);
        assert_int_equal(form_parse(NULL, 0, text, &form, cause), 0);
        assert_true(health_parse(&form, &q, f->reason));
        return health_check(answer, &q, f->reason);
}

static void tags_filter_all_but_the_leader(void **state)
{
        static const struct gossip_tag tags[] = { { "dc", "east" }, { "noloadbalance", "true" } };
        struct fixture *f = *state;

        be_standby(f);
        f->q.has_lag = true;
        assert_false(passes(f, health_is_replica, "tag_dc=east"));
        f->q.tags = tags;
        f->q.n_tags = 1;
        assert_true(passes(f, health_is_replica, "tag_dc=east&tag_rack="));
        assert_false(passes(f, health_is_replica, "tag_dc=east&tag_rack=1"));
        assert_false(passes(f, health_is_up, "tag_dc=west"));
        assert_string_equal(f->reason, "this node lacks the tag dc=west");
        f->q.n_tags = 2;
        assert_false(passes(f, health_is_read_only, ""));
        assert_false(passes(f, health_is_async, ""));
        assert_true(passes(f, health_is_ready, "tag_dc=west"));
        be_master(f);
        assert_true(passes(f, health_is_primary, "tag_dc=west"));
        assert_true(passes(f, health_is_read_only, "tag_dc=east"));
        assert_false(passes(f, health_is_read_only, "tag_dc=west"));
}

static void the_lag_is_that_of_replay(void **state)
{
        struct fixture *f = *state;

        be_standby(f);
        f->q.has_lag = true;
        f->q.lag = 600;
        f->q.unapplied = 600;
        assert_true(passes(f, health_is_replica, "lag=1200"));
        assert_false(passes(f, health_is_replica, "lag=1199"));
        assert_false(passes(f, health_is_ready, ""));
        assert_true(passes(f, health_is_ready, "mode=write"));
}

static void a_standby_that_may_be_stale_gets_no_readers(void **state)
{
        struct fixture *f = *state;

        be_standby(f);
        f->view.is_position_stale = true;
        assert_true(health_is_replica(&f->q, f->reason)); /* only the master's failoverd is silent */
        f->q.has_leader = false;
        assert_false(health_is_replica(&f->q, f->reason));
        f->view.is_kept = true;
        assert_true(health_is_replica(&f->q, f->reason));
        f->view.reports[SELF].streaming = false;
        f->q.has_leader = true;
        assert_false(health_is_replica(&f->q, f->reason));
        f->view.lease = FAILOVER_LEASE_FREE; /* nobody has anything newer to offer */
        assert_true(health_is_replica(&f->q, f->reason));
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test_setup(a_master_with_a_valid_lease_is_primary, setup),
                cmocka_unit_test_setup(a_master_whose_lease_ran_out_is_not_primary, setup),
                cmocka_unit_test_setup(only_the_state_of_master_is_primary, setup),
                cmocka_unit_test_setup(a_database_that_cannot_write_is_not_primary, setup),
                cmocka_unit_test_setup(a_master_that_its_clients_do_not_reach_is_not_primary,
                                       setup),
                cmocka_unit_test_setup(a_standby_names_who_holds_the_lease, setup),
                cmocka_unit_test_setup(a_replica_runs_is_healthy_and_a_standby, setup),
                cmocka_unit_test_setup(a_replica_is_one_of_sync_quorum_and_async, setup),
                cmocka_unit_test_setup(a_limit_of_lag_needs_a_known_lag, setup),
                cmocka_unit_test_setup(a_ready_standby_streams_within_the_allowed_loss, setup),
                cmocka_unit_test_setup(a_lag_of_transactions_has_its_own_limits, setup),
                cmocka_unit_test_setup(a_witness_is_up_with_a_leader_and_never_a_role, setup),
                cmocka_unit_test_setup(parameters_are_read_from_the_query, setup),
                cmocka_unit_test_setup(tags_filter_all_but_the_leader, setup),
                cmocka_unit_test_setup(the_lag_is_that_of_replay, setup),
                cmocka_unit_test_setup(a_standby_that_may_be_stale_gets_no_readers, setup),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
