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

static void lease_gets_the_new_position_at_once(void **state)
{
        struct failover_position logged;
        struct bench b;

        (void)state;
        start(&b);
        set_status(&b, 1, (struct node_database_status){ .facts.upgrades = true });
        assert_true(service_upgrade_parse(COMMITTED,
                                          &b.machines[1].node->services->services[0].view.upgrade));
        (void)bench_write(
                &b, 1,
                &(struct store_key_command){ .path = KEY, .value = COMMITTED, .system = true });
        bench_wait(&b, BENCH_RENEW);
        assert_true(position_recall(bench_lease(&b, 3)->position, bench_lease(&b, 3)->n_position,
                                    &logged));
        assert_int_equal(logged.system_id, 8);
        bench_done(&b);
}

static const struct failover_report of_1_1 = {
        .known = true,
        .healthy = true,
        .database = FAILOVER_DATABASE_RUNNING,
        .position = { .system_id = 7, .timeline = 3, .lsn = 5000 },
};

static bool is_heard_after(struct bench *b, struct failover_report report)
{
        const uint8_t nonsense[] = { NODE_MESSAGE_RAFT };
        size_t before = bench_count_notes(b, 1, NODE_NOTE_BAD_MESSAGE);

        service_reported(b->machines[1].node->services, 2, 0, &report);
        bench_message(b, 2, 1, nonsense, sizeof(nonsense));
        return bench_count_notes(b, 1, NODE_NOTE_BAD_MESSAGE) > before;
}

static void version_1_1_is_refused_but_no_member_that_may_run_1_2(void **state)
{
        struct failover_report of_1_2 = of_1_1, without_database = { .known = true };
        struct failover_config *c;
        struct bench b;

        (void)state;
        start(&b);
        c = &b.machines[1].node->services->services[0].config.failover;
        c->options.tests_reach = of_1_2.reach.is_tested = true;
        assert_true(is_heard_after(&b, of_1_2));
        assert_true(is_heard_after(&b, without_database));
        assert_false(is_heard_after(&b, of_1_1));
        assert_false(bench_view(&b, 1).reports[2].healthy);
        assert_non_null(strstr(bench_view(&b, 1).reports[2].reason, "to 1.2 first"));
        assert_true(is_heard_after(&b, of_1_2));
        c->is_replaceable = c->watches_progress = false; /* a custom agent */
        assert_true(is_heard_after(&b, of_1_1));
        bench_done(&b);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(record_reads_as_it_was_written),
                cmocka_unit_test(version_1_1_is_refused_but_no_member_that_may_run_1_2),
                cmocka_unit_test(other_orders_are_refused_until_a_witness_cancels_it),
                cmocka_unit_test(lease_gets_the_new_position_at_once),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
