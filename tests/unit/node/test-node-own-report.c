/* What a node tells the others about itself, who rank it by that, and how soon it does so. */
#include "tests/unit/node/lone-node.h"

#define NEVER (CONDITION_NEVER_PROMOTED | CONDITION_NEVER_SYNCHRONOUS)

/* After @change to the status "d" of a standby, a report goes out at once if and only if @is_news. */
#define ASSERT_NEWS(is_news, change)                                                               \
        do {                                                                                       \
                struct node *n = as_newcomer(begin(state));                                        \
                struct node_database_status *d = &n->status;                                       \
                                                                                                   \
                n->n_reports = 0;                                                                  \
                (change);                                                                          \
                tell_status(n);                                                                    \
                assert_int_equal(n->n_reports, is_news);                                           \
        } while (0)

static void change_that_others_decide_by_is_reported_at_once(void **state)
{
        ASSERT_NEWS(false, d->position.lsn++);
        ASSERT_NEWS(true, d->state = FAILOVER_DATABASE_HUNG);
        ASSERT_NEWS(true, d->role = FAILOVER_ROLE_PRIMARY);
        ASSERT_NEWS(true, d->writable = true);
        ASSERT_NEWS(true, d->streaming = false);
        ASSERT_NEWS(true, d->frozen = true);
        ASSERT_NEWS(true, d->disk = FAILOVER_DISK_REFUSES);
        ASSERT_NEWS(true, d->upstream = 3);
        ASSERT_NEWS(true, d->sync.id++);
        ASSERT_NEWS(true, d->position.timeline++);
        ASSERT_NEWS(true, d->proofs[PROOF_REPLAY].state = PROOF_FAILED);
}

static void node_that_cannot_have_the_addresses_says_so_at_once(void **state)
{
        struct node_event problem = { .type = NODE_HANDS_ADDRESSES, .text = "no interface" };
        struct failover_elastic elastic = { .state = FAILOVER_ELASTIC_UNKNOWN };
        struct node *n = as_standby(begin(state));

        feed(n, problem);
        assert_int_equal(n->report.conditions, CONDITION_ADDRESS);
        assert_true(n->report.drained); /* which earlier versions understand */
        n->n_reports = 0;
        feed(n, problem);
        assert_int_equal(n->n_reports, 0);

        feed(n, (struct node_event){ .type = NODE_HANDS_ADDRESSES, .elastic = &elastic });
        assert_int_equal(n->report.elastic.state, elastic.state);
        assert_int_equal(n->report.conditions, CONDITION_ADDRESS);
        feed(n, (struct node_event){ .type = NODE_HANDS_ADDRESSES });
        assert_int_equal(n->report.conditions, 0);
}

static unsigned conditions_soon(struct node *n)
{
        pass(n, 4 * TICK);
        return n->report.conditions;
}

static void node_that_must_not_be_promoted_says_why(void **state)
{
        struct node *n = begin(state);

        n->configs[DB].needs_watchdog = true;
        assert_int_equal(conditions_soon(as_standby(n)), CONDITION_NO_WATCHDOG | CONDITION_BARRED);
        n->status.streaming = false; /* nobody should wait for that to pass */
        assert_false(conditions_soon(n) & CONDITION_REJOINING);
        n->status.streaming = true;
        service_set_watchdog(n->services, true, "");
        assert_int_equal(conditions_soon(n), 0);
        n->status.facts.delay = USEC_PER_SEC;
        assert_int_equal(conditions_soon(n), NEVER);
}

/* A member that has just booted reports before it has read the store. */
static void maintenance_counts_whether_or_not_its_node_knows_of_it(void **state)
{
        const unsigned conditions = CONDITION_MAINTENANCE | CONDITION_NEVER_PROMOTED;
        struct node *n = as_master(begin(state));

        put_quietly(n, SERVICE_KEY_MAINTENANCE, "n2", "1");
        settle(n);
        hear_others(n);
        assert_int_equal(view(n)->reports[2].conditions, conditions);
        assert_int_equal(n->report.conditions, 0);
        put_quietly(n, SERVICE_KEY_MAINTENANCE, "n1", "1");
        settle(n);
        assert_int_equal(n->report.conditions, conditions);
}

static void standby_is_rejoining_until_it_is_known_to_fail(void **state)
{
        struct node *n = as_standby(begin(state));

        n->status.healthy = false;
        assert_int_equal(conditions_soon(n), CONDITION_REJOINING);
        words_print(n->status.reason, FAILOVER_REASON_SIZE, "a check fails");
        assert_int_equal(conditions_soon(n), 0);
        n->status.facts.unsure = true;
        assert_int_equal(conditions_soon(n), CONDITION_REJOINING);
        n->status.facts.unsure = n->status.streaming = false;
        assert_int_equal(conditions_soon(n), CONDITION_REJOINING);
        for (unsigned i = 0; i < 2; i++) {
                finish(n, FAILOVER_STEP_REJOIN, false);
                pass(n, 5 * USEC_PER_SEC);
        }
        assert_int_equal(conditions_soon(n), CONDITION_REJOIN_FAILS);
}

static void restore_counts_only_in_a_pause_of_a_service_that_has_had_a_master(void **state)
{
        struct node *n = as_standby(begin(state));

        n->status.facts.restoring = true;
        assert_int_equal(conditions_soon(n), 0);
        put(n, SERVICE_KEY_PAUSED, "1");
        assert_int_equal(conditions_soon(n), CONDITION_RESTORING);

        n = catch_up(boot(begin(state)));
        put(n, SERVICE_KEY_PAUSED, "1");
        assert_true(ACCEPTS(n, NODE_ORDER_BOOTSTRAP));
        assert_int_equal(conditions_soon(n), 0);
}

static bool is_unhealthy(void **state, bool has_database, struct node_database_status status)
{
        struct node *n = begin(state);

        n->configs[DB].failover.has_database = has_database;
        n->status = status;
        return boot(n)->report.unhealthy;
}

/* A failed disk and a stopped server have rules of their own, which a hand-over for health would overtake. */
static void health_is_judged_only_where_no_other_rule_applies(void **state)
{
        struct node_database_status d = { .state = FAILOVER_DATABASE_RUNNING };

        assert_true(is_unhealthy(state, true, d));
        d.disk = FAILOVER_DISK_REFUSES;
        assert_false(is_unhealthy(state, true, d));
        d = (struct node_database_status){ .state = FAILOVER_DATABASE_DOWN };
        assert_false(is_unhealthy(state, true, d));
        assert_true(is_unhealthy(state, false, d));
}

static void evidence_ages_while_the_hands_are_silent(void **state)
{
        struct node *n = as_standby(begin(state));

        n->status.proofs[PROOF_REPLAY] = (struct proof){ .state = PROOF_PASSED, .age = TICK };
        n->status.facts.since_commit = TICK;
        tell_status(n);
        move_clock(n, USEC_PER_SEC);
        settle(n);
        assert_int_equal(n->report.proofs[PROOF_REPLAY].state, PROOF_PASSED);
        assert_int_equal(n->report.proofs[PROOF_REPLAY].age, USEC_PER_SEC + TICK);
        assert_int_equal(n->report.facts.since_commit, USEC_PER_SEC + TICK);
}

/* Node 2 has gone, and node 1 has stopped receiving. Its checks keep it from the lease. */
static struct node *as_frozen_candidate(struct node *n)
{
        const struct failover_findings red = { .as_standby.color = FAILOVER_RED };

        pass(n, USEC_PER_SEC);
        n->silent = node_set_of(2);
        feed(n, (struct node_event){ .type = NODE_CHECKED, .findings = &red });
        release(n, DB, NODE_NOBODY);
        settle(n);
        n->status.streaming = false;
        finish(n, FAILOVER_STEP_FREEZE, true);
        assert_int_equal(n->report.state, FAILOVER_CANDIDATE);
        return n;
}

static void position_is_called_final_only_while_nothing_can_be_added_to_it(void **state)
{
        struct node *n = as_frozen_candidate(as_standby(begin(state)));

        assert_true(n->report.frozen);
        assert_int_equal(n->report.upstream, NODE_NOBODY);
        n->status.facts.has_more = true; /* which matters only where no commit may be lost */
        pass(n, 3 * TICK);
        assert_true(n->report.frozen);
        put(n, SERVICE_KEY_SYNC, "1 2 6 1 0 2 1 0");
        pass(n, 3 * TICK);
        assert_false(n->report.frozen);

        n = as_frozen_candidate(as_standby(begin(state)));
        n->status.streaming = true;
        service_take(n->services,
                     &(struct node_event){ .type = NODE_HANDS_STATUS, .status = &n->status });
        assert_false(n->report.frozen); /* even before the core has seen it */
}

static void candidate_says_which_master_it_has_caught_up_with(void **state)
{
        struct node *n = as_standby(begin(state));

        put(n, SERVICE_KEY_SYNC, "1 2 6 1 0 2 1 0");
        assert_int_equal(as_frozen_candidate(n)->report.followed, 1);
}

static void old_word_that_the_database_is_writable_alarms_nobody(void **state)
{
        for (unsigned is_candidate = 0; is_candidate <= 1; is_candidate++) {
                struct node *n = as_standby(begin(state));

                if (is_candidate)
                        as_frozen_candidate(n);
                n->status.writable = n->hands_stall = true;
                tell_status(n);
                assert_true(n->report.writable);
                pass(n, 2 * USEC_PER_SEC + 3 * TICK);
                assert_false(n->report.writable);
        }
}

static void new_process_reports_and_closes_under_the_epoch_that_its_hands_hold(void **state)
{
        struct node *n = as_newcomer(begin(state));
        struct instant end = instant_after(n->now, TTL);

        service_lease_adopt(n->services, &(struct node_adopted){ DB, 5, 9, end, end });
        pass(n, 3 * TICK);
        assert_int_equal(n->report.epoch, 5);
        n->status = status_of(primary(5, 5000));
        assert_true(runs(catch_up(n), FAILOVER_STEP_DEMOTE));
        assert_int_equal(n->last[NODE_RUN].epoch, 5);
}

static void address_for_readers_is_red_where_the_database_is_down(void **state)
{
        struct node *n = begin(state);
        const struct failover_report *own;

        n->n_services = 2;
        n->status = (struct node_database_status){ .state = FAILOVER_DATABASE_DOWN };
        own = &as_standby(n)->services->services[WEB].view.reports[1];
        assert_int_equal(own->checks.color, FAILOVER_UNCHECKED);
        n->configs[WEB].reads = (struct node_reads){ .service = DB, .max_lag = USEC_PER_SEC };
        service_configure(n->services, n->configs);
        settle(n);
        assert_int_equal(own->checks.color, FAILOVER_RED);
}

/* A report can share the packet of a renewal, but is not sent more often for that. */
static void report_goes_out_early_only_if_it_is_almost_due(void **state)
{
        struct node *n = begin(state);

        n->configs[DB].failover.report_interval = 5 * TICK;
        boot(n)->n_reports = 0;
        service_report_early(n->services, DB, TICK);
        assert_int_equal(n->n_reports, 0);
        pass(n, 2 * TICK);
        service_report_early(n->services, DB, TICK);
        pass(n, 5 * TICK);
        assert_int_equal(n->n_reports, 1);
        pass(n, TICK);
        assert_int_equal(n->n_reports, 2);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(change_that_others_decide_by_is_reported_at_once),
                cmocka_unit_test(node_that_cannot_have_the_addresses_says_so_at_once),
                cmocka_unit_test(node_that_must_not_be_promoted_says_why),
                cmocka_unit_test(maintenance_counts_whether_or_not_its_node_knows_of_it),
                cmocka_unit_test(standby_is_rejoining_until_it_is_known_to_fail),
                cmocka_unit_test(restore_counts_only_in_a_pause_of_a_service_that_has_had_a_master),
                cmocka_unit_test(health_is_judged_only_where_no_other_rule_applies),
                cmocka_unit_test(evidence_ages_while_the_hands_are_silent),
                cmocka_unit_test(position_is_called_final_only_while_nothing_can_be_added_to_it),
                cmocka_unit_test(candidate_says_which_master_it_has_caught_up_with),
                cmocka_unit_test(old_word_that_the_database_is_writable_alarms_nobody),
                cmocka_unit_test(
                        new_process_reports_and_closes_under_the_epoch_that_its_hands_hold),
                cmocka_unit_test(address_for_readers_is_red_where_the_database_is_down),
                cmocka_unit_test(report_goes_out_early_only_if_it_is_almost_due),
        };

        return cmocka_run_group_tests(tests, lone_node_setup, lone_node_teardown);
}
