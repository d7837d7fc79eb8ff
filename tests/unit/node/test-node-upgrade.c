/* The record of a major upgrade in the store: what members do about it, whatever their version. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "tests/lib/node-rig.h"

#define KEY STORE_SYSTEM_DIRECTORY "/upgrade/service0"

/* As 1.2 writes it. */
#define COMMITTED "2 committed 9 1 17 18 1 4 7 3 6000 0 0 0 2 6 4 8 1 9000 15,17,18; "

static void set_status(struct bench *b, node_id node, struct node_database_status status)
{
        b->machines[node].status = status;
        bench_feed(b, node, (struct node_event){ .type = NODE_HANDS_STATUS, .status = &status });
}

/* Node 1 is the master, and node 2 is silent. */
static void start(struct bench *b)
{
        bench_start(b, &(struct bench_setup){ .has_database = true });
        bench_lead(b, 1);
        bench_stop(b, 2);
        service_member_forget(b->machines[1].node->services, 2);
        b->machines[1].node->services->services[0].config.failover.is_replaceable = true;
        set_status(b, 1,
                   (struct node_database_status){
                           .state = FAILOVER_DATABASE_RUNNING,
                           .role = FAILOVER_ROLE_STANDBY,
                           .healthy = true,
                           .facts = { .upgrades = true, .database_version = 18 },
                           .position = { .system_id = 7, .timeline = 3, .lsn = 5000 } });
        (void)bench_order(b, 1, NODE_ORDER_BOOTSTRAP, NODE_NOBODY);
        bench_master(b, 1);
        bench_wait(b, BENCH_TTL);
        b->machines[1].endless = FAILOVER_STEP_UPGRADE;
}

static void order_upgrade(struct bench *b)
{
        bench_feed(b, 1,
                   (struct node_event){ .type = NODE_ORDER,
                                        .request = ++b->request,
                                        .order = { .type = NODE_ORDER_UPGRADE, .version = 19 } });
        assert_int_equal(bench_view(b, 3).upgrade.stage, UPGRADE_ORDERED);
}

static bool keeps_out(struct bench *b, bool upgrades)
{
        struct service_node *n = b->machines[1].node->services;

        service_reported(n, 2, 0,
                         &(struct failover_report){ .known = true,
                                                    .database = FAILOVER_DATABASE_RUNNING,
                                                    .facts.upgrades = upgrades });
        return service_keeps_out(n, 2);
}

static void record_reads_as_it_was_written(void **state)
{
        char value[SERVICE_KEY_VALUE_SIZE];
        struct upgrade_record r;

        (void)state;
        assert_true(service_upgrade_parse(COMMITTED, &r));
        assert_int_equal(r.stage, UPGRADE_COMMITTED);
        assert_int_equal(r.last.lsn, 6000);
        assert_int_equal(r.lineage.origin.system_id, 8);
        assert_int_equal(upgrade_in_force(&r), 18);
        service_upgrade_print(&r, value);
        assert_string_equal(value, COMMITTED);

        assert_true(service_upgrade_parse(
                "1 undone 9 1 15 18 0 0 0 0 0 1 5 6 0 0 0 0 0 0 15 later fields; a; b", &r));
        assert_string_equal(r.text, "a; b");
        assert_false(service_upgrade_parse("1 new 9 1 15 18 0 0 0 0 0 1 5 6 0 0 0 0 0 0 15; ", &r));
        assert_false(service_upgrade_parse("1 done 9 1 15 18 0 0 0 0 0 1 5 6 0 0 0 0 0 0 ; ", &r));
}

static void count(const char *value, void *n)
{
        assert_non_null(strstr(value, "was undone: the operator has cancelled it"));
        ++*(unsigned *)n;
}

static void other_orders_are_refused_until_a_witness_cancels_it(void **state)
{
        static const enum node_order_type refused[] = {
                NODE_ORDER_SWITCHOVER, NODE_ORDER_FAILOVER, NODE_ORDER_PAUSE,
                NODE_ORDER_KEEP_ALONE, NODE_ORDER_RESTART,  NODE_ORDER_CLONE,
                NODE_ORDER_BOOTSTRAP,  NODE_ORDER_REMOVE,   NODE_ORDER_UPGRADE,
        };
        unsigned n_events = 0;
        struct bench b;

        (void)state;
        start(&b);
        order_upgrade(&b);
        for (size_t i = 0; i < sizeof(refused) / sizeof(refused[0]); i++)
                assert_non_null(strstr(bench_answer(&b, bench_order(&b, 1, refused[i], 2))->text,
                                       "upgrade is in progress"));
        (void)bench_order(&b, 3, NODE_ORDER_CANCEL, NODE_NOBODY);
        bench_wait(&b, 2 * BENCH_REQUEST);
        assert_int_equal(bench_view(&b, 1).upgrade.stage, UPGRADE_UNDONE);
        assert_int_equal(bench_view(&b, 1).state, FAILOVER_MASTER);
        backend_visit(b.machines[1].node, STORE_SYSTEM_DIRECTORY "/events/service0/upgrade", count,
                      &n_events);
        assert_int_equal(n_events, 1);
        bench_done(&b);
}

static void earlier_version_that_returns_gets_no_quorum_while_it_is_open(void **state)
{
        struct bench b;

        (void)state;
        start(&b);
        order_upgrade(&b);
        assert_false(keeps_out(&b, true));
        assert_true(keeps_out(&b, false));
        bench_wait(&b, BENCH_RENEW);
        assert_int_equal(bench_view(&b, 1).upgrade.stage, UPGRADE_UNDONE);
        assert_false(keeps_out(&b, false));
        bench_done(&b);
}

static void earlier_version_gets_no_quorum_until_the_lease_has_the_new_position(void **state)
{
        struct failover_position logged;
        struct bench b;

        (void)state;
        start(&b);
        set_status(&b, 1, (struct node_database_status){ .facts.upgrades = true });
        assert_true(service_upgrade_parse(COMMITTED,
                                          &b.machines[1].node->services->services[0].view.upgrade));
        assert_true(keeps_out(&b, false));
        (void)bench_write(
                &b, 1,
                &(struct store_key_command){ .path = KEY, .value = COMMITTED, .system = true });
        bench_wait(&b, BENCH_RENEW);
        assert_true(position_recall(bench_lease(&b, 3)->position, bench_lease(&b, 3)->n_position,
                                    &logged));
        assert_int_equal(logged.system_id, 8);
        assert_false(keeps_out(&b, false));
        bench_done(&b);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(record_reads_as_it_was_written),
                cmocka_unit_test(other_orders_are_refused_until_a_witness_cancels_it),
                cmocka_unit_test(earlier_version_that_returns_gets_no_quorum_while_it_is_open),
                cmocka_unit_test(
                        earlier_version_gets_no_quorum_until_the_lease_has_the_new_position),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
