/* A switchover of a service with elastic addresses: to whom it may go, and when it ends. */
#include <string.h>

#include "election/failover/failover-internal.h"
#include "tests/lib/failover-rig.h"

#define BUDGET (120 * USEC_PER_SEC)

static struct failover_elastic *elastic(struct world *w, node_id node)
{
        return &w->view.reports[node].elastic;
}

static void promote(struct world *w, uint64_t epoch)
{
        w->view.lease = FAILOVER_LEASE_OURS;
        w->view.holder = 1;
        w->view.epoch = epoch;
        look(w);
        end_step(w, FAILOVER_STEP_ADDRESS_ADD, true, 0);
        assert_int_equal(failover_state(w->f), FAILOVER_MASTER);
}

/* Node a has just become the master in epoch 5, by @order or without one. */
static void begin(struct world *w, enum failover_order_type order)
{
        const struct failover_config config = { .self = 1,
                                                .members = { 1, 2 },
                                                .n_members = 2,
                                                .names = { NULL, "a", "b" },
                                                .has_address = true,
                                                .options.automatic = true,
                                                .options.health_failover = true,
                                                .ttl = 10 * USEC_PER_SEC,
                                                .report_interval = 3600 * USEC_PER_SEC,
                                                .elastic_budget = BUDGET };

        *w = (struct world){
                .view = { .now = { USEC_PER_SEC },
                          .valid_until = INSTANT_FOREVER,
                          .demote_at = INSTANT_FOREVER,
                          .order = { .type = order, .epoch = 4, .target = 1, .id = 9 } }
        };
        for (node_id node = 1; node <= 2; node++)
                w->view.reports[node] =
                        (struct failover_report){ .known = true,
                                                  .heard = w->view.now,
                                                  .elastic.state = FAILOVER_ELASTIC_NOT_HELD };
        w->f = failover_new(&config, w->view.now);
        promote(w, 5);
}

/* How the last step has ended the order; "" if it has not. */
static const char *result(const struct world *w)
{
        for (size_t i = 0; i < w->effects.n; i++)
                if (w->effects.list[i].type == FAILOVER_END_ORDER)
                        return w->effects.list[i].text;
        return "";
}

static void assert_look(struct world *w, enum failover_state state, const char *text)
{
        look(w);
        assert_string_equal(result(w), text);
        assert_int_equal(failover_state(w->f), state);
}

static void refuse(struct world *w)
{
        *elastic(w, 1) = (struct failover_elastic){ .state = FAILOVER_ELASTIC_NOT_HELD,
                                                    .is_stuck = true,
                                                    .reason = "refused",
                                                    .epoch = 5 };
}

static void it_is_done_when_the_address_is_held_under_this_lease(void **state)
{
        struct world w;

        (void)state;
        begin(&w, FAILOVER_ORDER_SWITCHOVER);
        assert_string_equal(result(&w), "");
        elastic(&w, 1)->state = FAILOVER_ELASTIC_HELD;
        assert_look(&w, FAILOVER_MASTER, "");
        elastic(&w, 1)->epoch = 5;
        assert_look(&w, FAILOVER_MASTER, "done");
        assert_look(&w, FAILOVER_MASTER, "");
        failover_free(w.f);
}

static void a_forced_failover_does_not_wait(void **state)
{
        struct world w;

        (void)state;
        begin(&w, FAILOVER_ORDER_FAILOVER);
        assert_string_equal(result(&w), "done");
        failover_free(w.f);
}

static void a_refusal_hands_back_at_once_even_in_a_pause(void **state)
{
        struct world w;

        (void)state;
        begin(&w, FAILOVER_ORDER_SWITCHOVER);
        w.view.paused = true;
        elastic(&w, 1)->is_stuck = true; /* from an earlier lease */
        assert_look(&w, FAILOVER_MASTER, "");
        refuse(&w);
        assert_look(&w, FAILOVER_SWITCHING, "");
        failover_free(w.f);
}

static void the_old_master_rejoins_in_a_pause_only_to_take_the_service_back(void **state)
{
        const struct failover_config config = { .self = 1,
                                                .members = { 1, 2 },
                                                .n_members = 2,
                                                .names = { NULL, "a", "b" },
                                                .has_database = true,
                                                .ttl = 10 * USEC_PER_SEC,
                                                .report_interval = USEC_PER_SEC };
        struct world w = {
                .view = { .now = { USEC_PER_SEC },
                          .lease = FAILOVER_LEASE_THEIRS,
                          .holder = 2,
                          .epoch = 5,
                          .paused = true,
                          .order = { .type = FAILOVER_ORDER_SWITCHOVER, .epoch = 4, .id = 9 },
                          .reports = { [1] = standby(NODE_NOBODY, 100), [2] = primary(5, 100) } }
        };

        (void)state;
        w.view.reports[1].database = FAILOVER_DATABASE_DOWN;
        w.f = failover_new(&config, w.view.now);
        elastic(&w, 2)->is_stuck = true;
        look(&w);
        assert_null(find_step(&w, FAILOVER_STEP_REJOIN)); /* it is any other standby */
        w.f->handover.last_epoch = 4;
        elastic(&w, 2)->is_stuck = false;
        look(&w);
        assert_null(find_step(&w, FAILOVER_STEP_REJOIN));
        elastic(&w, 2)->is_stuck = true;
        look(&w);
        assert_non_null(find_step(&w, FAILOVER_STEP_REJOIN));
        failover_free(w.f);
}

static void it_fails_if_no_node_can_get_the_address(void **state)
{
        struct world w;

        (void)state;
        begin(&w, FAILOVER_ORDER_SWITCHOVER);
        refuse(&w);
        strcpy(elastic(&w, 2)->obstacle, "refused");
        assert_look(&w, FAILOVER_MASTER,
                    "failed: a is the master, but lacks the elastic IP: refused");
        failover_free(w.f);
}

static void it_waits_for_the_old_master_but_not_for_ever(void **state)
{
        struct world w;

        (void)state;
        begin(&w, FAILOVER_ORDER_SWITCHOVER);
        refuse(&w);
        w.view.reports[2].drained = true;
        assert_look(&w, FAILOVER_MASTER, "");
        w.view.now = failover_deadline(w.f);
        assert_in_range(w.view.now.usec, BUDGET, 2 * BUDGET);
        assert_look(&w, FAILOVER_MASTER,
                    "failed: a is the master, but lacks the elastic IP: refused");
        failover_free(w.f);
}

static void only_a_master_that_must_go_leaves_its_address_behind(void **state)
{
        struct world w;

        (void)state;
        begin(&w, FAILOVER_ORDER_NONE);
        elastic(&w, 1)->state = FAILOVER_ELASTIC_HELD;
        strcpy(elastic(&w, 2)->obstacle, "no right");
        w.view.order =
                (struct failover_order){ .type = FAILOVER_ORDER_SWITCHOVER, .epoch = 5, .id = 10 };
        assert_look(&w, FAILOVER_MASTER, "refused: b could not move the elastic IP: no right");
        w.view.order = (struct failover_order){ 0 };
        w.view.drain = FAILOVER_DRAIN_MOVE;
        w.view.drain_id = 1;
        assert_look(&w, FAILOVER_MASTER, "");
        assert_string_equal(failover_stays(w.f), "b could not move the elastic IP: no right");
        w.view.drain = FAILOVER_DRAIN_STOP;
        w.view.drain_until = instant_after(w.view.now, BUDGET);
        assert_look(&w, FAILOVER_SWITCHING, "");
        assert_true(failover_hands_over(w.f));
        failover_free(w.f);
}

static void a_refused_master_hands_back_to_a_red_node_only_if_that_was_master(void **state)
{
        struct world w;

        (void)state;
        begin(&w, FAILOVER_ORDER_NONE);
        w.view.reports[2].checks.color = FAILOVER_RED;
        refuse(&w);
        assert_look(&w, FAILOVER_MASTER, "");
        w.view.reports[2].yielded = FAILOVER_CAUSE_CHECK;
        assert_look(&w, FAILOVER_SWITCHING, "");
        failover_free(w.f);
}

static void a_red_master_goes_only_to_a_node_that_passes_the_test(void **state)
{
        struct world w;

        (void)state;
        begin(&w, FAILOVER_ORDER_NONE);
        elastic(&w, 1)->state = FAILOVER_ELASTIC_HELD;
        w.view.reports[1].state = FAILOVER_MASTER;
        w.view.reports[1].checks.color = FAILOVER_RED;
        elastic(&w, 2)->is_stuck = true;
        strcpy(elastic(&w, 2)->obstacle, "no right");
        assert_look(&w, FAILOVER_MASTER, "");
        elastic(&w, 2)->obstacle[0] = '\0';
        assert_look(&w, FAILOVER_SWITCHING, "");
        failover_free(w.f);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(it_is_done_when_the_address_is_held_under_this_lease),
                cmocka_unit_test(a_forced_failover_does_not_wait),
                cmocka_unit_test(a_refusal_hands_back_at_once_even_in_a_pause),
                cmocka_unit_test(the_old_master_rejoins_in_a_pause_only_to_take_the_service_back),
                cmocka_unit_test(it_fails_if_no_node_can_get_the_address),
                cmocka_unit_test(it_waits_for_the_old_master_but_not_for_ever),
                cmocka_unit_test(only_a_master_that_must_go_leaves_its_address_behind),
                cmocka_unit_test(a_refused_master_hands_back_to_a_red_node_only_if_that_was_master),
                cmocka_unit_test(a_red_master_goes_only_to_a_node_that_passes_the_test),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
