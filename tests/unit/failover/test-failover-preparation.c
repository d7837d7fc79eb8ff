/* A planned hand-over does its slow work while this node is a master like any other. */
#include <string.h>

#include "tests/lib/failover-pair.h"

static const struct failover_order order = { FAILOVER_ORDER_SWITCHOVER, 20, 2, 100, false, false };

static void make_watched_master(struct world *w)
{
        struct failover_config c = config();

        c.watches_progress = true;
        c.options.suspend_timeout = 30 * USEC_PER_SEC;
        make_master_with(w, c);
}

/* Returns the id of the checkpoint. */
static uint64_t prepare(struct world *w)
{
        make_watched_master(w);
        w->view.order = order;
        look(w);
        assert_int_equal(failover_state(w->f), FAILOVER_MASTER);
        assert_true(failover_carries_order(w->f));
        return find_step(w, FAILOVER_STEP_CHECKPOINT)->id;
}

static void happen(struct world *w, struct failover_event event)
{
        failover_step(w->f, &event, &w->view, &w->effects);
}

static void assert_called_off(const struct world *w, uint64_t step, const char *text)
{
        const struct failover_effect *end = find(w, FAILOVER_END_ORDER);

        assert_false(failover_is_preparing(w->f));
        assert_int_equal(find(w, FAILOVER_CANCEL)->id, step);
        assert_true(end && strstr(end->text, text) && end->order.id == order.id);
}

static void it_has_no_time_limit_while_the_agent_watches_it(void **state)
{
        struct world w;
        uint64_t step = prepare(&w);

        (void)state;
        pass(&w, 3600 * USEC_PER_SEC);
        assert_true(failover_is_preparing(w.f));
        happen(&w, (struct failover_event){ .type = FAILOVER_EVENT_STEP_DONE, .id = step });
        assert_int_equal(failover_state(w.f), FAILOVER_SWITCHING);
        failover_free(w.f);
}

static void a_custom_agent_gets_a_minute(void **state)
{
        struct world w;
        uint64_t step;

        (void)state;
        make_master(&w);
        w.view.order = order;
        look(&w);
        step = find_step(&w, FAILOVER_STEP_CHECKPOINT)->id;
        pass(&w, 60 * USEC_PER_SEC);
        assert_called_off(&w, step,
                          "undone: the checkpoint or the wait for the target took too long");
        failover_free(w.f);
}

static void a_withdrawn_order_ends_it(void **state)
{
        struct world w;
        uint64_t step = prepare(&w);

        (void)state;
        w.view.order = (struct failover_order){ 0 };
        look(&w);
        assert_called_off(&w, step, "undone: the operator has cancelled it");
        happen(&w, (struct failover_event){ .type = FAILOVER_EVENT_STEP_DONE, .id = step });
        assert_int_equal(failover_state(w.f), FAILOVER_MASTER);
        failover_free(w.f);
}

static void a_late_lease_suspends_the_master_as_at_any_other_time(void **state)
{
        struct world w;
        uint64_t step = prepare(&w);

        (void)state;
        w.view.tenure = (struct failover_tenure){ .epoch = 20, .suspend_until = INSTANT_FOREVER };
        w.view.now = w.view.demote_at;
        look(&w);
        assert_int_equal(failover_state(w.f), FAILOVER_SUSPENDED);
        assert_called_off(&w, step, "undone: cannot renew the lease");
        failover_free(w.f);
}

static void a_crash_is_answered_at_once(void **state)
{
        struct world w;
        uint64_t step = prepare(&w);

        (void)state;
        let_logs_follow(&w.view);
        w.view.reports[1].database = FAILOVER_DATABASE_CRASHED;
        look(&w);
        assert_int_equal(failover_state(w.f), FAILOVER_DEMOTING);
        assert_called_off(&w, step, "failed: the database failed");
        failover_free(w.f);
}

static void lost_health_cuts_it_short(void **state)
{
        struct failover_config c = config();
        struct world w;

        (void)state;
        c.watches_progress = c.options.health_failover = true;
        make_master_with(&w, c);
        w.view.order = order;
        look(&w);
        w.view.reports[1].unhealthy = true;
        pass(&w, USEC_PER_SEC);
        assert_int_equal(failover_state(w.f), FAILOVER_MASTER);
        pass(&w, 10 * USEC_PER_SEC);
        assert_non_null(find_step(&w, FAILOVER_STEP_ADDRESS_REMOVE));
        assert_true(failover_carries_order(w.f));
        failover_free(w.f);
}

static void a_drain_and_a_restart_can_be_cancelled_but_no_stop(void **state)
{
        const struct failover_event cancel = { .type = FAILOVER_EVENT_CANCEL };
        struct world w;

        (void)state;
        make_watched_master(&w);
        drain(&w, FAILOVER_DRAIN_MOVE);
        happen(&w, cancel);
        assert_false(failover_is_preparing(w.f));
        assert_non_null(strstr(failover_stays(w.f), "cancelled"));

        w.view.drain = FAILOVER_DRAIN_NONE;
        happen(&w, (struct failover_event){ .type = FAILOVER_EVENT_RESTART });
        happen(&w, cancel);
        assert_non_null(find(&w, FAILOVER_CANCEL));
        assert_string_equal(find(&w, FAILOVER_RESTARTED)->text,
                            "nothing was shut down: the operator has cancelled it");

        drain(&w, FAILOVER_DRAIN_STOP);
        happen(&w, cancel);
        assert_true(failover_is_preparing(w.f));
        failover_free(w.f);
}

static void a_shutdown_is_undone_only_when_it_stands_still(void **state)
{
        struct world w;

        (void)state;
        (void)prepare(&w);
        end_step(&w, FAILOVER_STEP_CHECKPOINT, true, 0);
        end_step(&w, FAILOVER_STEP_ADDRESS_REMOVE, true, 0);
        assert_true(instant_until(find_step(&w, FAILOVER_STEP_DEMOTE)->deadline, w.view.now) >
                    3600 * USEC_PER_SEC);
        w.view.reports[1].facts.working = true;
        for (int i = 0; i < 100; i++)
                pass(&w, 10 * USEC_PER_SEC);
        assert_int_equal(failover_state(w.f), FAILOVER_SWITCHING);
        w.view.reports[1].facts.working = false;
        pass(&w, 10 * USEC_PER_SEC);
        assert_int_equal(failover_state(w.f), FAILOVER_RESTARTING);
        failover_free(w.f);
}

static void a_server_that_dies_during_its_shutdown_is_started_again_at_once(void **state)
{
        const struct failover_effect *end;
        struct world w;

        (void)state;
        (void)prepare(&w);
        end_step(&w, FAILOVER_STEP_CHECKPOINT, true, 0);
        end_step(&w, FAILOVER_STEP_ADDRESS_REMOVE, true, 0);
        end_step(&w, FAILOVER_STEP_DEMOTE, true, 0);
        assert_int_equal(failover_state(w.f), FAILOVER_RESTARTING);
        end = find(&w, FAILOVER_END_ORDER);
        assert_true(end && strstr(end->text, "it has crashed"));
        failover_free(w.f);
}

/* failoverd was restarted during the preparation, and finds the order again. */
static void an_order_waits_for_the_first_report_of_its_target(void **state)
{
        struct world w;

        (void)state;
        make_watched_master(&w);
        w.view.reports[2].known = false;
        w.view.order = order;
        look(&w);
        assert_null(find(&w, FAILOVER_END_ORDER));
        w.view.reports[2].known = true;
        pass(&w, 100 * USEC_PER_MSEC);
        assert_true(failover_is_preparing(w.f));
        failover_free(w.f);
}

static void an_order_waits_for_a_report_that_is_newer_than_a_burst_of_writes(void **state)
{
        struct world w;

        (void)state;
        make_watched_master(&w);
        w.view.reports[1].position.lsn += UINT64_C(32) << 20;
        w.view.order = order;
        look(&w);
        assert_false(failover_is_preparing(w.f));
        assert_null(find(&w, FAILOVER_END_ORDER));
        w.view.reports[2].position = w.view.reports[1].position;
        pass(&w, 100 * USEC_PER_MSEC);
        assert_true(failover_is_preparing(w.f));
        failover_free(w.f);
}

static void make_hooked_master(struct world *w)
{
        struct failover_config c = config();

        c.watches_progress = true;
        c.options.hook_limits[FAILOVER_STEP_BEFORE_DEMOTE] = 30 * USEC_PER_SEC;
        c.options.hook_limits[FAILOVER_STEP_BEFORE_RESTART] = 30 * USEC_PER_SEC;
        make_master_with(w, c);
}

/* Ends the checkpoint and @hook, and then the last look with @error. */
static void fail_last_look(struct world *w, enum failover_step hook, const char *error)
{
        const struct failover_effect *e = find_step(w, FAILOVER_STEP_CHECKPOINT);

        assert_int_equal(e->mode, FAILOVER_MODE_FAST);
        end_step(w, FAILOVER_STEP_CHECKPOINT, true, 0);
        end_step(w, hook, true, 0);
        e = find_step(w, FAILOVER_STEP_CHECKPOINT);
        assert_true(e && e->mode == FAILOVER_MODE_IMMEDIATE);
        happen(w, (struct failover_event){
                          .type = FAILOVER_EVENT_STEP_FAILED, .id = e->id, .text = error });
}

static void work_that_begins_during_a_hook_calls_the_change_off(void **state)
{
        struct world w;

        (void)state;
        make_hooked_master(&w);
        w.view.order = order;
        look(&w);
        fail_last_look(&w, FAILOVER_STEP_BEFORE_DEMOTE, "refused: an ALTER runs");
        assert_int_equal(failover_state(w.f), FAILOVER_MASTER);
        assert_string_equal(find(&w, FAILOVER_END_ORDER)->text,
                            "undone: nothing was shut down: an ALTER runs");
        assert_null(find_step(&w, FAILOVER_STEP_ADDRESS_REMOVE));

        w.view.order = (struct failover_order){ 0 };
        happen(&w, (struct failover_event){ .type = FAILOVER_EVENT_RESTART });
        fail_last_look(&w, FAILOVER_STEP_BEFORE_RESTART, "refused: an ALTER runs");
        assert_string_equal(find(&w, FAILOVER_RESTARTED)->text,
                            "nothing was shut down: an ALTER runs");
        failover_free(w.f);
}

static void a_last_look_that_fails_otherwise_stops_nothing(void **state)
{
        struct world w;

        (void)state;
        make_hooked_master(&w);
        w.view.order = order;
        look(&w);
        fail_last_look(&w, FAILOVER_STEP_BEFORE_DEMOTE, "too many connections");
        assert_non_null(find_step(&w, FAILOVER_STEP_ADDRESS_REMOVE));
        failover_free(w.f);
}

static void a_forced_switchover_takes_no_last_look(void **state)
{
        struct world w;

        (void)state;
        make_hooked_master(&w);
        w.view.order = order;
        w.view.order.is_forced = true;
        look(&w);
        end_step(&w, FAILOVER_STEP_CHECKPOINT, true, 0);
        end_step(&w, FAILOVER_STEP_BEFORE_DEMOTE, true, 0);
        assert_non_null(find_step(&w, FAILOVER_STEP_ADDRESS_REMOVE));
        failover_free(w.f);
}

static void the_shutdown_of_a_restart_says_so(void **state)
{
        struct world w;

        (void)state;
        make_watched_master(&w);
        happen(&w, (struct failover_event){ .type = FAILOVER_EVENT_RESTART });
        end_step(&w, FAILOVER_STEP_CHECKPOINT, true, 0);
        assert_true(find_step(&w, FAILOVER_STEP_DEMOTE)->for_restart);
        failover_free(w.f);
}

/* Returns the id of the hook, which runs. */
static uint64_t run_before_demote(struct world *w, enum failover_drain how)
{
        struct failover_config c = config();

        c.watches_progress = true;
        c.options.hook_limits[FAILOVER_STEP_BEFORE_DEMOTE] = 10 * USEC_PER_SEC;
        c.options.hook_limits[FAILOVER_STEP_AFTER_PROMOTE] = 10 * USEC_PER_SEC;
        make_master_with(w, c);
        if (how == FAILOVER_DRAIN_NONE)
                w->view.order = order;
        drain(w, how);
        end_step(w, FAILOVER_STEP_CHECKPOINT, true, 0);
        return find_step(w, FAILOVER_STEP_BEFORE_DEMOTE)->id;
}

static void assert_stays_and_undoes_the_hook(const struct world *w)
{
        assert_int_equal(failover_state(w->f), FAILOVER_MASTER);
        assert_null(find_step(w, FAILOVER_STEP_ADDRESS_REMOVE));
        assert_non_null(find_step(w, FAILOVER_STEP_AFTER_PROMOTE));
}

static void a_withdrawn_order_ends_before_demote(void **state)
{
        struct world w;
        uint64_t hook = run_before_demote(&w, FAILOVER_DRAIN_NONE);

        (void)state;
        w.view.order = (struct failover_order){ 0 };
        look(&w);
        assert_stays_and_undoes_the_hook(&w);
        assert_called_off(&w, hook, "the operator has cancelled it");
        failover_free(w.f);
}

static void an_order_that_is_withdrawn_as_the_hook_ends_shuts_nothing_down(void **state)
{
        struct world w;
        uint64_t hook = run_before_demote(&w, FAILOVER_DRAIN_NONE);

        (void)state;
        w.view.order = (struct failover_order){ 0 };
        happen(&w, (struct failover_event){ .type = FAILOVER_EVENT_STEP_DONE, .id = hook });
        assert_stays_and_undoes_the_hook(&w);
        failover_free(w.f);
}

static void before_demote_of_a_drain_can_be_cancelled_but_not_that_of_a_stop(void **state)
{
        struct world w;

        (void)state;
        (void)run_before_demote(&w, FAILOVER_DRAIN_MOVE);
        happen(&w, (struct failover_event){ .type = FAILOVER_EVENT_CANCEL });
        assert_stays_and_undoes_the_hook(&w);
        assert_non_null(strstr(failover_stays(w.f), "cancelled"));
        failover_free(w.f);

        (void)run_before_demote(&w, FAILOVER_DRAIN_STOP);
        happen(&w, (struct failover_event){ .type = FAILOVER_EVENT_CANCEL });
        assert_int_equal(failover_state(w.f), FAILOVER_SWITCHING);
        failover_free(w.f);
}

static void a_stop_ends_the_wait_for_the_work_of_clients(void **state)
{
        struct world w;
        uint64_t step = prepare(&w);

        (void)state;
        assert_false(find_step(&w, FAILOVER_STEP_CHECKPOINT)->for_stop);
        w.view.drain_is_patient = true;
        drain(&w, FAILOVER_DRAIN_STOP);
        assert_int_equal(find(&w, FAILOVER_CANCEL)->id, step);
        assert_true(find_step(&w, FAILOVER_STEP_CHECKPOINT)->for_stop);
        look(&w);
        assert_null(find_step(&w, FAILOVER_STEP_CHECKPOINT));
        failover_free(w.f);
}

static void a_forced_switchover_still_waits_until_its_target_has_everything(void **state)
{
        struct world w;

        (void)state;
        make_watched_master(&w);
        w.view.order = order;
        w.view.order.is_forced = true;
        look(&w);
        assert_true(find_step(&w, FAILOVER_STEP_CHECKPOINT)->is_forced);
        end_step(&w, FAILOVER_STEP_CHECKPOINT, true, 0);
        end_step(&w, FAILOVER_STEP_ADDRESS_REMOVE, true, 0);
        end_step(&w, FAILOVER_STEP_DEMOTE, true, 6000);
        pass(&w, USEC_PER_SEC);
        assert_int_equal(failover_state(w.f), FAILOVER_SWITCHING);
        w.view.reports[2].position.lsn = 6000;
        look(&w);
        assert_int_equal(failover_state(w.f), FAILOVER_RELEASING);
        failover_free(w.f);
}

/* The machine has lost its power, so this process knows nothing of the switchover. */
static void a_master_that_is_back_after_a_reboot_has_not_been_switched_over(void **state)
{
        struct world w;

        (void)state;
        setup(&w);
        w.view.reports[1] = w.view.reports[2] = standby(NODE_NOBODY, 5000);
        w.view.order =
                (struct failover_order){ FAILOVER_ORDER_SWITCHOVER, 10, 0, 100, false, false };
        w.view.order_from = 1;
        have_lease(&w);
        look(&w);
        end_step(&w, FAILOVER_STEP_PROMOTE, true, 0);
        w.view.reports[1] = primary(20, 5000);
        end_step(&w, FAILOVER_STEP_ADDRESS_ADD, true, 0);
        assert_string_equal(find(&w, FAILOVER_END_ORDER)->text,
                            "undone: the target did not take over, and db1 is the master again");
        failover_free(w.f);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(it_has_no_time_limit_while_the_agent_watches_it),
                cmocka_unit_test(a_custom_agent_gets_a_minute),
                cmocka_unit_test(a_withdrawn_order_ends_it),
                cmocka_unit_test(a_late_lease_suspends_the_master_as_at_any_other_time),
                cmocka_unit_test(a_crash_is_answered_at_once),
                cmocka_unit_test(lost_health_cuts_it_short),
                cmocka_unit_test(a_drain_and_a_restart_can_be_cancelled_but_no_stop),
                cmocka_unit_test(a_shutdown_is_undone_only_when_it_stands_still),
                cmocka_unit_test(a_server_that_dies_during_its_shutdown_is_started_again_at_once),
                cmocka_unit_test(an_order_waits_for_the_first_report_of_its_target),
                cmocka_unit_test(an_order_waits_for_a_report_that_is_newer_than_a_burst_of_writes),
                cmocka_unit_test(work_that_begins_during_a_hook_calls_the_change_off),
                cmocka_unit_test(a_last_look_that_fails_otherwise_stops_nothing),
                cmocka_unit_test(a_forced_switchover_takes_no_last_look),
                cmocka_unit_test(the_shutdown_of_a_restart_says_so),
                cmocka_unit_test(a_withdrawn_order_ends_before_demote),
                cmocka_unit_test(an_order_that_is_withdrawn_as_the_hook_ends_shuts_nothing_down),
                cmocka_unit_test(before_demote_of_a_drain_can_be_cancelled_but_not_that_of_a_stop),
                cmocka_unit_test(a_stop_ends_the_wait_for_the_work_of_clients),
                cmocka_unit_test(a_forced_switchover_still_waits_until_its_target_has_everything),
                cmocka_unit_test(a_master_that_is_back_after_a_reboot_has_not_been_switched_over),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
