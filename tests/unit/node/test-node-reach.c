/* The members test each other's databases. Node 1 is the first master, and the last node a witness. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "tests/lib/node-rig.h"

#define SETTLED (35 * USEC_PER_SEC) /* the first tests no longer count towards the rate */
#define NOTICED (70 * USEC_PER_SEC)
#define ENDED (60 * USEC_PER_SEC)

enum { OWN = 1, FIRST_ADDRESS = 2, SECOND_ADDRESS = 4, ALL = 7, ANYBODY = 0, WITNESS = 3 };

struct cluster {
        struct bench b;
        unsigned closed[BENCH_NODES_MAX + 1][BENCH_NODES_MAX + 1]; /* by tester and node */
        uint64_t epoch; /* at the last count */
        unsigned n_changes;
        unsigned n_syns[BENCH_NODES_MAX + 1][BENCH_NODES_MAX + 1]; /* likewise by tester and node */
};

static bool is_open(struct bench *b, node_id from, const struct node_syn_probe *probe, unsigned way)
{
        struct cluster *c = b->catcher;
        bool is_address = way >= REACH_WAY_ADDRESS;
        node_id to = way == REACH_WAY_MASTER || is_address ? probe->master : (node_id)way;
        unsigned door = is_address ? (unsigned)FIRST_ADDRESS << (way - REACH_WAY_ADDRESS) : OWN;

        c->n_syns[from][to]++;
        return b->machines[to].node && !((c->closed[from][to] | c->closed[ANYBODY][to]) & door);
}

/* Counts the changes of master meanwhile. */
static void pass(struct cluster *c, usec_t length)
{
        for (usec_t t = 0; t < length; t += BENCH_HEARTBEAT) {
                uint64_t epoch;

                bench_wait(&c->b, BENCH_HEARTBEAT);
                epoch = bench_lease(&c->b, 3)->epoch;
                c->n_changes += epoch != c->epoch;
                c->epoch = epoch;
        }
}

static void start_with(struct cluster *c, unsigned n_databases)
{
        struct bench *b = &c->b;

        bench_start(b, &(struct bench_setup){ .n_nodes = n_databases + 1,
                                              .n_candidates = n_databases,
                                              .has_database = true,
                                              .n_tested_addresses = 2 });
        b->is_open = is_open;
        b->catcher = c;
        bench_lead(b, 2);
        for (unsigned id = 1; id <= n_databases; id++) {
                b->machines[id].status = (struct node_database_status){
                        .state = FAILOVER_DATABASE_RUNNING,
                        .role = FAILOVER_ROLE_STANDBY,
                        .healthy = true,
                        .position = { .system_id = 7, .timeline = 1, .lsn = 5000 },
                };
                bench_feed(b, (node_id)id, (struct node_event){ .type = NODE_HANDS_STATUS });
        }
        (void)bench_order(b, 1, NODE_ORDER_BOOTSTRAP, NODE_NOBODY);
        bench_master(b, 1);
        pass(c, SETTLED);
        c->n_changes = 0;
}

static void start(struct cluster *c)
{
        start_with(c, 2);
}

static const char *result(struct cluster *c)
{
        const struct store *store = node_store(c->b.machines[2].node);
        char path[SERVICE_KEY_PATH_SIZE];
        const struct store_node *node;

        service_key_path(SERVICE_KEY_RESULT, "service0", path);
        return store_get(store, path, &node) == STORE_OK ? store_node_view(node).value : "";
}

static void give(struct cluster *c, struct node_order order)
{
        bench_feed(&c->b, 1,
                   (struct node_event){
                           .type = NODE_ORDER, .request = ++c->b.request, .order = order });
}

static void switch_over(struct cluster *c)
{
        give(c, (struct node_order){ .type = NODE_ORDER_SWITCHOVER });
        pass(c, ENDED);
}

static void assert_end(struct cluster *c, node_id master, unsigned n_changes, const char *text)
{
        assert_int_equal(bench_view(&c->b, master).state, FAILOVER_MASTER);
        assert_int_equal(c->n_changes, n_changes);
        if (!strstr(result(c), text))
                fail_msg("the result is \"%s\"", result(c));
        bench_done(&c->b);
}

static void reachable_target_costs_no_time(void **state)
{
        struct cluster c = { 0 };

        (void)state;
        start(&c);
        give(&c, (struct node_order){ .type = NODE_ORDER_SWITCHOVER });
        pass(&c, BENCH_RENEW + BENCH_HEARTBEAT); /* for the target's next report */
        assert_end(&c, 2, 1, "ok done");
}

static void target_that_is_known_to_be_closed_is_refused(void **state)
{
        struct cluster c = { 0 };

        (void)state;
        start(&c);
        c.closed[ANYBODY][2] = ALL;
        pass(&c, NOTICED);
        switch_over(&c);
        assert_end(&c, 1, 0, "cannot reach the database on n2");
}

static void target_is_tested_again_before_the_shutdown(void **state)
{
        struct cluster c = { 0 };

        (void)state;
        start(&c);
        c.closed[WITNESS][2] = ALL;
        switch_over(&c);
        assert_end(&c, 1, 0, "cannot reach its database");
}

static void port_that_has_just_been_opened_is_accepted(void **state)
{
        struct cluster c = { 0 };

        (void)state;
        start(&c);
        c.closed[ANYBODY][2] = ALL;
        pass(&c, NOTICED);
        c.closed[ANYBODY][2] = 0;
        switch_over(&c);
        assert_end(&c, 2, 1, "ok done");
}

static void witness_behind_a_firewall_changes_nothing(void **state)
{
        (void)state;
        for (unsigned is_early = 0; is_early <= 1; is_early++) {
                struct cluster c = { 0 };

                c.closed[WITNESS][1] = c.closed[WITNESS][2] = is_early ? ALL : 0;
                start(&c);
                c.closed[WITNESS][1] = c.closed[WITNESS][2] = ALL;
                pass(&c, NOTICED);
                assert_int_equal(bench_view(&c.b, 1).reach.master, REACH_PASSED);
                switch_over(&c);
                assert_end(&c, 2, 1, "ok done");
        }
}

/* The old master has used up its tries, and the witness fails at the new master's own address. */
static void witness_that_was_just_locked_out_does_not_judge_alone(void **state)
{
        struct cluster c = { 0 };

        (void)state;
        start(&c);
        c.closed[WITNESS][1] = c.closed[WITNESS][2] = ALL;
        for (unsigned i = 0; i < 3; i++) {
                give(&c, (struct node_order){ .type = NODE_ORDER_SWITCHOVER });
                for (unsigned second = 0; second < 10; second++) {
                        pass(&c, USEC_PER_SEC);
                        assert_int_not_equal(bench_view(&c.b, 1).reach.master, REACH_FAILED);
                }
        }
        assert_end(&c, 2, 3, "ok done");
}

static void failure_of_the_master_counts_only_if_nobody_else_gets_through(void **state)
{
        (void)state;
        for (unsigned is_alone = 0; is_alone <= 1; is_alone++) {
                struct cluster c = { 0 };

                c.closed[WITNESS][1] = c.closed[WITNESS][2] = is_alone ? ALL : 0;
                c.closed[1][2] = OWN;
                start(&c);
                switch_over(&c);
                assert_end(&c, is_alone ? 1 : 2, !is_alone, is_alone ? "refused: n1" : "ok done");
        }
}

/* The database listens on the nodes' own addresses, and a pooler has the virtual IPs. */
static void address_that_nobody_has_ever_reached_is_not_judged(void **state)
{
        struct cluster c = { 0 };

        (void)state;
        c.closed[ANYBODY][1] = c.closed[ANYBODY][2] = FIRST_ADDRESS | SECOND_ADDRESS;
        start(&c);
        switch_over(&c);
        assert_end(&c, 2, 1, "ok done");
}

static void service_goes_back_if_one_of_its_addresses_is_closed(void **state)
{
        struct cluster c = { 0 };

        (void)state;
        start(&c);
        c.closed[ANYBODY][2] = SECOND_ADDRESS;
        switch_over(&c);
        assert_end(&c, 1, 2, "failed undone: n3 cannot reach n2 at ");
}

static void service_goes_back_only_once(void **state)
{
        struct cluster c = { 0 };

        (void)state;
        start(&c);
        c.closed[ANYBODY][2] = FIRST_ADDRESS;
        give(&c, (struct node_order){ .type = NODE_ORDER_SWITCHOVER });
        bench_master(&c.b, 2);
        c.closed[ANYBODY][1] = FIRST_ADDRESS;
        pass(&c, ENDED);
        assert_int_equal(bench_view(&c.b, 2).reach.master, REACH_FAILED);
        assert_end(&c, 1, 2, "failed undone");
}

static void members_that_disagree_move_nothing(void **state)
{
        struct cluster c = { 0 };

        (void)state;
        start(&c);
        c.closed[WITNESS][2] = FIRST_ADDRESS;
        switch_over(&c);
        assert_int_equal(bench_view(&c.b, 1).reach.master, REACH_DISPUTED);
        assert_end(&c, 2, 1, "ok done");
}

static void address_that_is_late_only_delays_the_answer(void **state)
{
        struct cluster c = { 0 };

        (void)state;
        start(&c);
        c.closed[ANYBODY][2] = FIRST_ADDRESS;
        give(&c, (struct node_order){ .type = NODE_ORDER_SWITCHOVER });
        pass(&c, 3 * USEC_PER_SEC);
        assert_string_equal(result(&c), "");
        c.closed[ANYBODY][2] = 0;
        pass(&c, ENDED);
        assert_end(&c, 2, 1, "ok done");
}

static void elastic_ip_has_its_budget(void **state)
{
        struct failover_elastic held = { .state = FAILOVER_ELASTIC_HELD };
        struct cluster c = { 0 };

        (void)state;
        start(&c);
        c.b.services[0].failover.elastic_budget = 30 * USEC_PER_SEC;
        bench_stop(&c.b, 2);
        bench_run(&c.b, 2, false);
        bench_feed(&c.b, 2, (struct node_event){ .type = NODE_HANDS_STATUS });
        pass(&c, NOTICED);
        c.closed[ANYBODY][2] = FIRST_ADDRESS;
        give(&c, (struct node_order){ .type = NODE_ORDER_SWITCHOVER });
        bench_master(&c.b, 2);
        held.epoch = bench_view(&c.b, 2).epoch;
        bench_feed(&c.b, 2, (struct node_event){ .type = NODE_HANDS_ADDRESSES, .elastic = &held });
        pass(&c, 25 * USEC_PER_SEC);
        assert_int_equal(bench_view(&c.b, 2).state, FAILOVER_MASTER);
        pass(&c, ENDED);
        assert_end(&c, 1, 2, "failed undone");
}

static void forced_switchover_is_neither_refused_nor_taken_back(void **state)
{
        struct cluster c = { 0 };

        (void)state;
        start(&c);
        c.closed[ANYBODY][2] = ALL;
        pass(&c, NOTICED);
        give(&c, (struct node_order){ .type = NODE_ORDER_SWITCHOVER, .is_forced = true });
        pass(&c, ENDED);
        assert_end(&c, 2, 1, "ok done: but n3 cannot reach n2");
}

static void service_stays_if_the_old_master_does_not_follow(void **state)
{
        struct cluster c = { 0 };

        (void)state;
        start(&c);
        c.closed[ANYBODY][2] = FIRST_ADDRESS;
        c.b.machines[1].endless = FAILOVER_STEP_REJOIN;
        switch_over(&c);
        assert_end(&c, 2, 1, "there is no way back");
}

static void drained_node_gets_the_service_back(void **state)
{
        struct cluster c = { 0 };

        (void)state;
        start(&c);
        c.closed[ANYBODY][2] = FIRST_ADDRESS;
        give(&c, (struct node_order){
                         .type = NODE_ORDER_DRAIN, .drain = FAILOVER_DRAIN_MOVE, .length = ENDED });
        pass(&c, ENDED);
        assert_non_null(strstr(bench_view(&c.b, 1).stays, "has come back"));
        assert_end(&c, 1, 2, "");
}

static void set_priority(struct cluster *c, node_id node, uint32_t priority)
{
        c->b.services[0].failover.options.failback = true;
        c->b.services[0].failover.options.priority = priority;
        bench_feed(&c->b, node,
                   (struct node_event){ .type = NODE_CONFIGURED, .config = &c->b.config });
}

static void failback_avoids_a_closed_node_and_is_not_repeated(void **state)
{
        (void)state;
        for (unsigned is_known = 0; is_known <= 1; is_known++) {
                struct cluster c = { 0 };

                c.closed[ANYBODY][2] = is_known ? ALL : FIRST_ADDRESS;
                start(&c);
                set_priority(&c, 1, 1);
                set_priority(&c, 2, 2);
                pass(&c, 2 * ENDED);
                assert_end(&c, 1, is_known ? 0 : 2, "");
        }
}

/* Returns how long the failover takes. */
static usec_t fail_over_to(struct cluster *c, node_id successor)
{
        struct instant began = c->b.now;

        bench_stop(&c->b, 1);
        bench_master(&c->b, successor);
        return instant_until(c->b.now, began);
}

static void failover_prefers_a_reachable_standby_and_is_never_later(void **state)
{
        static const struct {
                node_set closed;
                node_id successor;
        } cases[] = { { 0, 2 }, { 1 << 2, 3 }, { 1 << 2 | 1 << 3, 2 } };
        usec_t usual = 0;

        (void)state;
        for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
                struct cluster c = { 0 };
                usec_t took;

                for (node_id id = 2; id <= 3; id++)
                        c.closed[ANYBODY][id] = node_set_has(cases[i].closed, id) ? ALL : 0;
                start_with(&c, 3);
                took = fail_over_to(&c, cases[i].successor);
                usual = i == 0 ? took : usual;
                assert_true(took <= usual);
                bench_done(&c.b);
        }
}

static void unreachable_master_is_named_but_stays(void **state)
{
        struct cluster c = { 0 };

        (void)state;
        start(&c);
        c.closed[ANYBODY][1] = ALL;
        pass(&c, ENDED);
        for (node_id id = 1; id <= 3; id++)
                assert_int_equal(bench_view(&c.b, id).reach.master, REACH_FAILED);
        switch_over(&c);
        assert_end(&c, 2, 1, "ok done");
}

static void member_that_cannot_test_is_not_waited_for(void **state)
{
        struct cluster c = { 0 };

        (void)state;
        start(&c);
        c.b.machines[WITNESS].mute_hands = true;
        switch_over(&c);
        assert_end(&c, 2, 1, "ok done");
}

static void steady_member_tries_each_address_once_a_minute(void **state)
{
        struct cluster c = { 0 };

        (void)state;
        start(&c);
        pass(&c, NOTICED);
        memset(c.n_syns, 0, sizeof(c.n_syns));
        pass(&c, 300 * USEC_PER_SEC);
        assert_in_range(c.n_syns[WITNESS][1], 8, 10);
        assert_in_range(c.n_syns[2][1], 8, 10);
        assert_in_range(c.n_syns[1][2], 4, 5);
        bench_done(&c.b);
}

static void switchovers_in_a_row_stay_below_the_rate_of_ufw(void **state)
{
        struct cluster c = { 0 };

        (void)state;
        start(&c);
        memset(c.n_syns, 0, sizeof(c.n_syns));
        for (node_id i = 0; i < 6; i++) {
                bench_feed(&c.b, WITNESS,
                           (struct node_event){ .type = NODE_ORDER,
                                                .request = ++c.b.request,
                                                .order.type = NODE_ORDER_SWITCHOVER });
                pass(&c, 5 * USEC_PER_SEC);
        }
        assert_in_range(c.n_syns[WITNESS][1], 1, 5);
        assert_in_range(c.n_syns[WITNESS][2], 1, 5);
        assert_in_range(c.n_syns[1][2], 1, 2);
        assert_in_range(c.n_syns[2][1], 1, 2);
        assert_end(&c, 1, 6, "ok done");
}

static void client_connects(struct cluster *c, node_id master, usec_t age)
{
        struct node_arrivals at_both = { .ways = UINT64_C(3) << REACH_WAY_ADDRESS,
                                         .since = instant_before(c->b.now, age) };

        bench_feed(&c->b, master, (struct node_event){ .type = NODE_HANDS_ADDRESSES, .ok = true });
        bench_feed(&c->b, master,
                   (struct node_event){ .type = NODE_CLIENTS_ARRIVED, .arrivals = at_both });
        pass(c, USEC_PER_SEC);
}

static void assert_verdict(struct cluster *c, enum reach_verdict verdict)
{
        for (node_id id = 1; id <= 3; id++)
                assert_int_equal(bench_view(&c->b, id).reach.master, verdict);
}

static void address_that_closes_to_the_members_is_not_known_until_a_client_connects(void **state)
{
        struct cluster c = { 0 };

        (void)state;
        start(&c);
        client_connects(&c, 1, 0);
        c.closed[ANYBODY][1] = c.closed[ANYBODY][2] = FIRST_ADDRESS;
        pass(&c, NOTICED);
        assert_verdict(&c, REACH_UNKNOWN);
        client_connects(&c, 1, NOTICED);
        assert_verdict(&c, REACH_UNKNOWN);
        client_connects(&c, 1, 0);
        assert_verdict(&c, REACH_PASSED);
        switch_over(&c);
        assert_verdict(&c, REACH_PASSED);
        assert_end(&c, 2, 1, "ok done");
}

static void assert_gap(struct cluster *c, enum reach_gap gap)
{
        for (node_id id = 1; id <= 3; id++)
                assert_int_equal(bench_view(&c->b, id).reach.gap, gap);
}

static void master_behind_a_firewall_for_clients_is_not_known_until_one_connects(void **state)
{
        struct cluster c = { 0 };

        (void)state;
        c.closed[ANYBODY][1] = c.closed[ANYBODY][2] = FIRST_ADDRESS | SECOND_ADDRESS;
        start(&c);
        assert_gap(&c, REACH_GAP_NO_CLIENT);
        client_connects(&c, 1, 0);
        assert_gap(&c, REACH_GAP_NONE);
        switch_over(&c);
        assert_gap(&c, REACH_GAP_NO_CLIENT);
        client_connects(&c, 2, 0);
        assert_gap(&c, REACH_GAP_NONE);
        assert_end(&c, 2, 1, "ok done: but it is not known whether clients reach it, as none has");
}

static void answer_waits_a_moment_for_the_first_client(void **state)
{
        struct cluster c = { 0 };

        (void)state;
        c.closed[ANYBODY][1] = c.closed[ANYBODY][2] = FIRST_ADDRESS | SECOND_ADDRESS;
        start(&c);
        give(&c, (struct node_order){ .type = NODE_ORDER_SWITCHOVER });
        bench_master(&c.b, 2);
        pass(&c, USEC_PER_SEC);
        client_connects(&c, 2, 0);
        assert_null(strstr(result(&c), "not known"));
        assert_end(&c, 2, 1, "ok done");
}

/* The first changes use up the tries that a firewall may allow. */
static void answer_admits_that_a_test_is_put_off_and_its_failure_still_counts(void **state)
{
        (void)state;
        for (unsigned door = FIRST_ADDRESS; door <= SECOND_ADDRESS; door <<= 1) {
                struct cluster c = { 0 };

                start(&c);
                for (node_id i = 0; i < 4; i++) {
                        c.closed[ANYBODY][1] = i == 3 ? door : 0;
                        give(&c, (struct node_order){ .type = NODE_ORDER_SWITCHOVER });
                        pass(&c, 3 * USEC_PER_SEC);
                }
                assert_non_null(strstr(result(&c), "as its test is still to come"));
                pass(&c, ENDED);
                assert_end(&c, 2, 5, "");
        }
}

static void address_that_has_just_closed_on_both_nodes_does_not_undo_a_switchover(void **state)
{
        struct cluster c = { 0 };

        (void)state;
        start(&c);
        c.closed[ANYBODY][1] = c.closed[ANYBODY][2] = FIRST_ADDRESS;
        switch_over(&c);
        assert_verdict(&c, REACH_UNKNOWN);
        assert_end(&c, 2, 1, "ok done: but it is not known whether clients reach it");
}

static void new_master_that_a_client_reaches_stays_whatever_the_members_find(void **state)
{
        struct cluster c = { 0 };

        (void)state;
        start(&c);
        c.closed[ANYBODY][2] = FIRST_ADDRESS | SECOND_ADDRESS;
        give(&c, (struct node_order){ .type = NODE_ORDER_SWITCHOVER });
        bench_master(&c.b, 2);
        client_connects(&c, 2, 0);
        pass(&c, NOTICED);
        assert_verdict(&c, REACH_PASSED);
        assert_end(&c, 2, 1, "ok done");
}

static void earlier_client_does_not_vouch_for_a_port_that_has_closed(void **state)
{
        struct cluster c = { 0 };

        (void)state;
        c.closed[ANYBODY][1] = FIRST_ADDRESS | SECOND_ADDRESS;
        start(&c);
        client_connects(&c, 1, 0);
        c.closed[ANYBODY][1] = ALL;
        pass(&c, NOTICED);
        assert_verdict(&c, REACH_FAILED);
        bench_done(&c.b);
}

static void old_master_judges_the_address_if_the_witness_is_kept_out(void **state)
{
        struct cluster c = { 0 };

        (void)state;
        c.closed[WITNESS][1] = c.closed[WITNESS][2] = ALL;
        start(&c);
        pass(&c, SETTLED);
        c.closed[ANYBODY][2] = FIRST_ADDRESS;
        switch_over(&c);
        assert_end(&c, 1, 2, "failed undone: n1 cannot reach n2 at ");
}

static void failover_goes_on_to_a_master_that_is_reached_but_not_in_circles(void **state)
{
        (void)state;
        for (unsigned is_any_open = 0; is_any_open <= 1; is_any_open++) {
                struct cluster c = { 0 };

                start_with(&c, 3);
                c.closed[ANYBODY][2] = FIRST_ADDRESS;
                c.closed[ANYBODY][3] = is_any_open ? 0 : FIRST_ADDRESS;
                (void)fail_over_to(&c, 2);
                pass(&c, 3 * ENDED);
                assert_int_equal(bench_view(&c.b, 3).reach.master,
                                 is_any_open ? REACH_PASSED : REACH_FAILED);
                assert_end(&c, 3, 2, "");
        }
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(reachable_target_costs_no_time),
                cmocka_unit_test(target_that_is_known_to_be_closed_is_refused),
                cmocka_unit_test(target_is_tested_again_before_the_shutdown),
                cmocka_unit_test(port_that_has_just_been_opened_is_accepted),
                cmocka_unit_test(witness_behind_a_firewall_changes_nothing),
                cmocka_unit_test(witness_that_was_just_locked_out_does_not_judge_alone),
                cmocka_unit_test(failure_of_the_master_counts_only_if_nobody_else_gets_through),
                cmocka_unit_test(address_that_nobody_has_ever_reached_is_not_judged),
                cmocka_unit_test(service_goes_back_if_one_of_its_addresses_is_closed),
                cmocka_unit_test(service_goes_back_only_once),
                cmocka_unit_test(members_that_disagree_move_nothing),
                cmocka_unit_test(address_that_is_late_only_delays_the_answer),
                cmocka_unit_test(elastic_ip_has_its_budget),
                cmocka_unit_test(forced_switchover_is_neither_refused_nor_taken_back),
                cmocka_unit_test(service_stays_if_the_old_master_does_not_follow),
                cmocka_unit_test(drained_node_gets_the_service_back),
                cmocka_unit_test(failback_avoids_a_closed_node_and_is_not_repeated),
                cmocka_unit_test(failover_prefers_a_reachable_standby_and_is_never_later),
                cmocka_unit_test(unreachable_master_is_named_but_stays),
                cmocka_unit_test(member_that_cannot_test_is_not_waited_for),
                cmocka_unit_test(steady_member_tries_each_address_once_a_minute),
                cmocka_unit_test(switchovers_in_a_row_stay_below_the_rate_of_ufw),
                cmocka_unit_test(
                        address_that_closes_to_the_members_is_not_known_until_a_client_connects),
                cmocka_unit_test(
                        address_that_has_just_closed_on_both_nodes_does_not_undo_a_switchover),
                cmocka_unit_test(
                        master_behind_a_firewall_for_clients_is_not_known_until_one_connects),
                cmocka_unit_test(answer_waits_a_moment_for_the_first_client),
                cmocka_unit_test(answer_admits_that_a_test_is_put_off_and_its_failure_still_counts),
                cmocka_unit_test(new_master_that_a_client_reaches_stays_whatever_the_members_find),
                cmocka_unit_test(earlier_client_does_not_vouch_for_a_port_that_has_closed),
                cmocka_unit_test(old_master_judges_the_address_if_the_witness_is_kept_out),
                cmocka_unit_test(failover_goes_on_to_a_master_that_is_reached_but_not_in_circles),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
