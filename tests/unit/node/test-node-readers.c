/* Where the address of a service with reads_from goes; see docs/operate/clients.md. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "tests/lib/node-rig.h"

#define TICK (200 * USEC_PER_MSEC)
#define MAX_LAG (2 * USEC_PER_SEC)
#define SETTLED (4 * MAX_LAG)

enum { DATABASE, READS, MASTER = 1, STANDBY = 2 };

/* The master writes, and the standby receives all of it. */
static void run(struct bench *b, usec_t length, bool replays)
{
        struct node_database_status *standby = &b->machines[STANDBY].status;

        for (usec_t t = 0; t < length; t += TICK) {
                standby->position.lsn = ++b->machines[MASTER].status.position.lsn;
                if (replays && standby->replayed != 0)
                        standby->replayed = standby->position.lsn;
                for (node_id id = MASTER; id <= (node_id)STANDBY; id++)
                        bench_feed(b, id, (struct node_event){ .type = NODE_HANDS_STATUS });
                bench_wait(b, TICK);
        }
}

static struct node_service_view reads_view(const struct bench *b)
{
        struct node_service_view view;

        node_service_view(b->machines[MASTER].node, READS, b->now, &view);
        return view;
}

static enum failover_color color_of_standby(const struct bench *b)
{
        return reads_view(b).reports[STANDBY].checks.color;
}

static void restart(struct bench *b, node_id node)
{
        bench_stop(b, node);
        bench_run(b, node, true);
}

static void start(struct bench *b, uint64_t replayed)
{
        struct node_service_config *reads = &b->services[READS];

        bench_start(b, &(struct bench_setup){ .n_services = 2, .has_database = true });
        reads->failover.has_database = false;
        reads->failover.options.failback = true;
        reads->failover.options.failback_delay = USEC_PER_SEC;
        reads->reads = (struct node_reads){ .service = DATABASE, .max_lag = MAX_LAG };
        for (node_id id = 1; id <= 3; id++) {
                b->machines[id].status = (struct node_database_status){
                        .state = FAILOVER_DATABASE_RUNNING,
                        .role = FAILOVER_ROLE_STANDBY,
                        .healthy = true,
                        .position = { .system_id = 7, .timeline = 1, .lsn = 5000 },
                        .replayed = replayed,
                };
                restart(b, id);
        }
        bench_lead(b, 3);
        (void)bench_order(b, MASTER, NODE_ORDER_BOOTSTRAP, NODE_NOBODY);
        run(b, SETTLED, true);
        assert_int_equal(reads_view(b).holder, STANDBY);
}

static void the_address_goes_to_the_master_while_the_standby_lags(void **state)
{
        struct bench b;

        (void)state;
        start(&b, 5000);
        run(&b, MAX_LAG / 2, false);
        assert_int_equal(reads_view(&b).holder, STANDBY);
        run(&b, SETTLED, false);
        assert_int_equal(reads_view(&b).holder, MASTER);
        assert_int_equal(color_of_standby(&b), FAILOVER_RED);
        assert_int_equal(reads_view(&b).reports[STANDBY].priority, 0);
        run(&b, 2 * SETTLED, true); /* the last failback has not lasted, so this one waits longer */
        assert_int_equal(reads_view(&b).holder, STANDBY);
        bench_done(&b);
}

static void a_new_process_keeps_the_address_while_it_measures_the_lag_and_no_longer(void **state)
{
        static const enum failover_database_state states[] = { FAILOVER_DATABASE_UNKNOWN,
                                                               FAILOVER_DATABASE_STARTING,
                                                               FAILOVER_DATABASE_RUNNING };
        struct bench b;

        (void)state;
        start(&b, 5000);
        b.machines[STANDBY].status.replayed = 1;
        restart(&b, STANDBY);
        for (size_t i = 0; i < sizeof(states) / sizeof(states[0]); i++) {
                b.machines[STANDBY].status.state = states[i];
                run(&b, 2 * TICK, false);
                assert_int_equal(color_of_standby(&b), FAILOVER_UNDECIDED);
        }
        run(&b, SETTLED, false);
        assert_int_equal(reads_view(&b).holder, MASTER);

        /* One that does not have the address gets no such credit. */
        restart(&b, STANDBY);
        run(&b, 2 * TICK, false);
        assert_int_equal(color_of_standby(&b), FAILOVER_RED);
        bench_done(&b);
}

static void a_fault_counts_at_once_when_the_lag_is_known(void **state)
{
        struct bench b;

        (void)state;
        start(&b, 0); /* such an agent reports only one position */
        restart(&b, STANDBY);
        run(&b, MAX_LAG / 2, true);
        assert_int_equal(reads_view(&b).holder, STANDBY);
        assert_int_equal(color_of_standby(&b), FAILOVER_GREEN);
        b.machines[STANDBY].status.healthy = false;
        bench_feed(&b, STANDBY, (struct node_event){ .type = NODE_HANDS_STATUS });
        assert_int_equal(color_of_standby(&b), FAILOVER_RED);
        bench_done(&b);
}

static void a_standby_that_is_too_late_on_purpose_gives_the_address_up_and_is_no_fault(void **state)
{
        struct bench b;

        (void)state;
        start(&b, 5000);
        b.machines[STANDBY].status.facts.delay = MAX_LAG;
        run(&b, SETTLED, false);
        assert_int_equal(reads_view(&b).holder, MASTER);
        assert_int_equal(color_of_standby(&b), FAILOVER_UNCHECKED);
        b.machines[STANDBY].status.facts.delay = MAX_LAG / 2; /* this does not explain its lag */
        run(&b, MAX_LAG, false);
        assert_int_equal(color_of_standby(&b), FAILOVER_RED);
        bench_done(&b);
}

static void a_reload_does_not_cost_the_standby_its_precedence(void **state)
{
        struct bench b;

        (void)state;
        start(&b, 5000);
        for (node_id id = MASTER; id <= (node_id)STANDBY; id++) {
                b.services[READS].reads.priority = id == MASTER ? 100 : 1;
                b.services[READS].failover.options.priority = b.services[READS].reads.priority;
                bench_feed(&b, id,
                           (struct node_event){ .type = NODE_CONFIGURED, .config = &b.config });
        }
        run(&b, SETTLED, true);
        assert_int_equal(reads_view(&b).holder, STANDBY);
        bench_done(&b);
}

static void a_delay_excludes_no_standby_that_has_caught_up(void **state)
{
        struct bench b;

        (void)state;
        start(&b, 5000);
        b.machines[STANDBY].status.facts.delay = MAX_LAG;
        run(&b, SETTLED, false);
        run(&b, SETTLED / 2, true); /* as while the master is idle */
        assert_int_equal(color_of_standby(&b), FAILOVER_GREEN);
        bench_done(&b);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(the_address_goes_to_the_master_while_the_standby_lags),
                cmocka_unit_test(
                        a_new_process_keeps_the_address_while_it_measures_the_lag_and_no_longer),
                cmocka_unit_test(a_fault_counts_at_once_when_the_lag_is_known),
                cmocka_unit_test(
                        a_standby_that_is_too_late_on_purpose_gives_the_address_up_and_is_no_fault),
                cmocka_unit_test(a_reload_does_not_cost_the_standby_its_precedence),
                cmocka_unit_test(a_delay_excludes_no_standby_that_has_caught_up),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
