/* The hand-overs that nobody has asked for. Each one costs clients their connections, so much forbids them. */
#include <string.h>

#include "election/base/words.h"
#include "tests/unit/failover/failover-trio.h"

static void outranked(struct trio *t)
{
        a_master(t);
        t->config.options.failback = true;
        t->config.options.failback_delay = 20 * SEC;
        t->db2->priority = 1;
}

static void outdated(struct trio *t)
{
        a_master(t);
        t->config.options.upgrade_restart = true;
        t->own->facts.outdated = true;
}

static void unaddressed(struct trio *t)
{
        a_master(t);
        t->view.unaddressed = true;
}

static void unhealthy(struct trio *t)
{
        a_master(t);
        t->config.options.health_failover = true;
        t->own->unhealthy = true;
}

static void red(struct trio *t)
{
        a_master(t);
        t->config.options.health_failover = true;
        t->own->checks.color = FAILOVER_RED;
}

static const struct reason {
        void (*arises)(struct trio *t);
        usec_t timeout;
        enum failover_cause fault;
} reasons[] = {
        { outranked, 20 * SEC, FAILOVER_CAUSE_NONE },
        { outdated, 5 * SEC, FAILOVER_CAUSE_NONE },
        { unaddressed, 2 * SEC, FAILOVER_CAUSE_ADDRESS },
        { unhealthy, 10 * SEC, FAILOVER_CAUSE_UNHEALTHY },
        { red, 0, FAILOVER_CAUSE_CHECK },
};

enum { REASONS = sizeof(reasons) / sizeof(reasons[0]) };

static void each_reason_moves_the_service_when_it_has_lasted(void **state)
{
        struct trio *t = *state;

        for (const struct reason *r = reasons; r < reasons + REASONS; r++) {
                assert_int_equal(idle_time(WITH(r->arises, AS_IT_IS)), r->timeout);
                assert_int_equal(heir(t), 2);
                assert_int_equal(failover_yielded(t->f), r->fault);
        }
}

static void none_does_in_a_pause_or_in_manual_mode_or_without_a_target(void **state)
{
        struct trio *t = *state;

        for (const struct reason *r = reasons; r < reasons + REASONS; r++) {
                assert_int_equal(idle_time(WITH(r->arises, t->view.paused = true)), NEVER);
                assert_int_equal(idle_time(WITH(r->arises, t->config.options.automatic = false)),
                                 NEVER);
                assert_int_equal(
                        idle_time(WITH(r->arises, t->db2->drained = t->db3->drained = true)),
                        NEVER);
        }
}

static void none_does_if_its_option_is_off(void **state)
{
        struct trio *t = *state;

        assert_int_equal(idle_time(WITH(outranked, t->config.options.failback = false)), NEVER);
        assert_int_equal(idle_time(WITH(outdated, t->config.options.upgrade_restart = false)),
                         NEVER);
        assert_int_equal(idle_time(WITH(unhealthy, t->config.options.health_failover = false)),
                         NEVER);
        assert_int_equal(idle_time(WITH(red, t->config.options.health_failover = false)), NEVER);
}

/* Up to the last moment at which clients are served. */
static struct trio *go_to_before_demote(struct trio *t)
{
        set_hook(t, FAILOVER_STEP_BEFORE_DEMOTE, SEC);
        (void)idle_time(t);
        return run_until(t, FAILOVER_STEP_BEFORE_DEMOTE);
}

static void an_operator_can_call_off_what_no_fault_asks_for(void **state)
{
        struct trio *t = *state;

        for (const struct reason *r = reasons; r < reasons + REASONS; r++) {
                bool gives_in = r->fault == FAILOVER_CAUSE_NONE;

                assert_int_equal(heir(WITH(r->arises, go_to_before_demote(reload(t)),
                                           t->view.paused = true)),
                                 gives_in ? 1 : 2);
                assert_int_equal(
                        heir(WITH(r->arises, go_to_before_demote(reload(t)), switch_to(t, 3))),
                        gives_in ? 3 : 2);
                assert_int_equal(heir(WITH(r->arises, go_to_before_demote(reload(t)),
                                           tell(t, FAILOVER_EVENT_CANCEL))),
                                 gives_in ? 1 : 2);
        }
}

static void a_pause_does_not_call_off_a_failback_when_failoverd_stops(void **state)
{
        struct trio *t = *state;

        go_to_before_demote(WITH(outranked, AS_IT_IS));
        begin_drain(t, FAILOVER_DRAIN_STOP, 100 * SEC);
        t->view.paused = true;
        assert_int_equal(heir(t), 2);
}

static void order_major_upgrade(struct trio *t)
{
        t->view.upgrade = (struct upgrade_record){
                .version = 1, .id = 1, .stage = UPGRADE_ORDERED, .master = 2, .epoch = t->view.epoch
        };
}

static bool ever_hands_over(struct trio *t)
{
        return failover_is_preparing(let_pass(t, 30 * SEC)->f);
}

static void what_can_wait_does_so_while_other_work_is_under_way(void **state)
{
        struct trio *t = *state;

        assert_true(ever_hands_over(WITH(outranked, AS_IT_IS)));
        assert_false(ever_hands_over(WITH(outranked, tell(t, FAILOVER_EVENT_RESTART))));
        assert_false(ever_hands_over(WITH(outranked, order_major_upgrade(t))));
        assert_false(ever_hands_over(WITH(outdated, order_major_upgrade(t))));
        assert_false(ever_hands_over(
                WITH(outdated, t->db2->facts.outdated = t->db3->facts.outdated = true)));

        /* A failback that becomes due must not cut the preparation of a switchover short. */
        assert_true(failover_is_preparing(let_pass(WITH(outranked, switch_to(t, 3)), 30 * SEC)->f));
        assert_int_equal(heir(t), 3);
}

static void any_doubt_about_the_preferred_node_forbids_a_failback(void **state)
{
        struct trio *t = *state;

        assert_int_equal(idle_time(WITH(outranked, t->db2->n_errant = 1)), NEVER);
        assert_int_equal(
                idle_time(WITH(outranked, t->db2->conditions = CONDITION_PROMOTION_WOULD_FAIL)),
                NEVER);
        assert_int_equal(idle_time(WITH(outranked, t->db2->state = FAILOVER_DEMOTING)), NEVER);
        assert_int_equal(idle_time(WITH(outranked, t->db2->elastic.state = FAILOVER_ELASTIC_UNKNOWN,
                                        t->own->elastic.state = FAILOVER_ELASTIC_NOT_HELD)),
                         NEVER);
}

static void a_failback_goes_to_the_highest_priority_and_into_the_history(void **state)
{
        struct trio *t = *state;

        (void)idle_time(WITH(outranked, t->db3->priority = 2));
        run_until(t, FAILOVER_STEP_DEMOTE);
        assert_non_null(t->last[FAILOVER_MOVED].history_kind);
        assert_int_equal(heir(t), 3);
        assert_null(t->last[FAILOVER_MOVED].history_kind);

        (void)idle_time(WITH(outranked, t->db2->priority = 2, t->db3->priority = 1));
        assert_int_equal(heir(t), 2);
}

/* Node 2 has been the master, and this node follows it again. */
static void get_service_back(struct trio *t)
{
        free_lease(t, 1);
        win_lease(t);
        complete_promotion(t);
}

static void failed_back(struct trio *t)
{
        outranked(t);
        (void)idle_time(reload(t));
        assert_int_equal(heir(t), 2);
        give_way_to(t, 2);
}

static usec_t wait_for_next_failback(struct trio *t, usec_t after)
{
        get_service_back(let_pass(t, after));
        t->db2->priority = 1;
        return idle_time(t);
}

static void each_failback_that_does_not_last_makes_the_next_one_wait_longer(void **state)
{
        struct trio *t = *state;

        assert_int_equal(wait_for_next_failback(WITH(failed_back, AS_IT_IS), 59 * SEC), 30 * SEC);
        give_way_to(run_all(t), 2);
        assert_int_equal(wait_for_next_failback(t, 59 * SEC), 40 * SEC);
        give_way_to(run_all(t), 2);
        assert_int_equal(wait_for_next_failback(t, 60 * SEC), 20 * SEC);

        /* To hold the lease for a minute is not enough. */
        assert_int_equal(wait_for_next_failback(
                                 WITH(failed_back, t->db2->state = FAILOVER_PROMOTING), 60 * SEC),
                         30 * SEC);
        assert_int_equal(wait_for_next_failback(
                                 WITH(failed_back, t->db2->checks.color = FAILOVER_RED), 60 * SEC),
                         30 * SEC);
        assert_int_equal(
                wait_for_next_failback(WITH(failed_back, t->view.lease = FAILOVER_LEASE_FREE,
                                            t->view.paused = true, let_pass(t, 60 * SEC),
                                            t->view.paused = false),
                                       0),
                30 * SEC);
}

/* The target is lost for a moment, before anything is shut down. */
static void hand_over_in_vain(struct trio *t)
{
        node_id target = step_of(go_to_before_demote(t), FAILOVER_STEP_BEFORE_DEMOTE)->peer;

        t->view.may_acquire_at[target] = INSTANT_FOREVER;
        assert_state(see(t), FAILOVER_MASTER);
        t->view.may_acquire_at[target] = INSTANT_NEVER;
        assert_int_equal(failover_yielded(t->f), FAILOVER_CAUSE_NONE);
}

static void addresses_that_have_come_back_get_a_full_and_short_wait_next_time(void **state)
{
        struct trio *t = *state;

        hand_over_in_vain(WITH(unaddressed, AS_IT_IS));
        let_pass(t, 3 * SEC);
        t->view.unaddressed = false;
        let_pass(t, 3 * SEC);
        t->view.unaddressed = true;
        assert_int_equal(idle_time(t), 2 * SEC);
}

/* When the whole network comes back, so do the addresses. */
static void the_wait_for_the_addresses_begins_when_another_node_is_heard(void **state)
{
        struct trio *t = *state;

        let_pass(WITH(unaddressed, lose_both(t)), 30 * SEC);
        t->view.now = instant_after(t->view.now, SEC);
        see(t);
        t->silent = 0;
        assert_int_equal(idle_time(t), 2 * SEC);
}

static void refused_by_the_cloud(struct trio *t)
{
        a_master(t);
        t->own->elastic = (struct failover_elastic){ .state = FAILOVER_ELASTIC_NOT_HELD,
                                                     .is_stuck = true,
                                                     .epoch = t->view.epoch };
        t->db2->elastic.state = t->db3->elastic.state = FAILOVER_ELASTIC_NOT_HELD;
}

static void a_refusal_of_the_cloud_is_acted_on_at_once_but_only_once(void **state)
{
        struct trio *t = *state;

        hand_over_in_vain(WITH(refused_by_the_cloud, AS_IT_IS));
        assert_int_equal(idle_time(t), 4 * SEC);
}

static void left_for_a_red_check(struct trio *t)
{
        red(t);
        lose(t, 3);
        assert_int_equal(heir(reload(t)), 2);
        free_lease(t, 2);
        grant(t, 2);
        line_up(t);
        t->db2->checks.color = FAILOVER_RED;
}

/* The check is red as soon as this node is the master again. */
static usec_t wait_of_next_red_master(struct trio *t)
{
        free_lease(see(t), 1);
        win_lease(t);
        line_up(t);
        t->own->checks.color = FAILOVER_RED;
        run_until(t, FAILOVER_STEP_ADDRESS_ADD);
        finish(t, FAILOVER_STEP_ADDRESS_ADD);
        return failover_state(t->f) == FAILOVER_MASTER ? idle_time(t) : 0;
}

static void a_red_check_moves_the_service_at_once_unless_it_is_red_everywhere(void **state)
{
        struct trio *t = *state;

        assert_int_equal(wait_of_next_red_master(WITH(left_for_a_red_check, AS_IT_IS)), 10 * SEC);
        assert_int_equal(wait_of_next_red_master(WITH(left_for_a_red_check, t->silent = 0)), 0);
        assert_int_equal(heir(t), 3);
        assert_int_equal(wait_of_next_red_master(
                                 WITH(left_for_a_red_check, t->db2->checks.color = FAILOVER_GREEN,
                                      t->db2->elastic.state = FAILOVER_ELASTIC_HELD)),
                         0);
}

static void a_green_node_that_has_not_taken_over_counts_as_tried(void **state)
{
        struct trio *t = *state;

        hand_over_in_vain(WITH(red, lose(t, 3)));
        assert_int_equal(idle_time(t), 10 * SEC);
}

static void a_master_that_the_cloud_refuses_does_not_look_for_a_reason_to_stay(void **state)
{
        struct trio *t = *state;

        WITH(refused_by_the_cloud, t->config.watches_progress = true,
             set_hook(t, FAILOVER_STEP_BEFORE_DEMOTE, SEC));
        assert_int_equal(current_step(finish(see(t), FAILOVER_STEP_BEFORE_DEMOTE)),
                         FAILOVER_STEP_ADDRESS_REMOVE);
}

static const char *reason_for_leaving(struct trio *t)
{
        words_print(t->own->reason, FAILOVER_REASON_SIZE, "no carrier");
        words_print(t->own->elastic.reason, FAILOVER_REASON_SIZE, "no permission");
        (void)idle_time(t);
        return t->last[FAILOVER_MOVED].text;
}

static void the_reason_of_the_address_that_has_failed_is_passed_on(void **state)
{
        struct trio *t = *state;

        assert_non_null(strstr(reason_for_leaving(WITH(unaddressed, AS_IT_IS)), "no carrier"));
        assert_non_null(
                strstr(reason_for_leaving(WITH(refused_by_the_cloud, AS_IT_IS)), "no permission"));
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                TRIO_TEST(each_reason_moves_the_service_when_it_has_lasted),
                TRIO_TEST(none_does_in_a_pause_or_in_manual_mode_or_without_a_target),
                TRIO_TEST(none_does_if_its_option_is_off),
                TRIO_TEST(an_operator_can_call_off_what_no_fault_asks_for),
                TRIO_TEST(a_pause_does_not_call_off_a_failback_when_failoverd_stops),
                TRIO_TEST(what_can_wait_does_so_while_other_work_is_under_way),
                TRIO_TEST(any_doubt_about_the_preferred_node_forbids_a_failback),
                TRIO_TEST(a_failback_goes_to_the_highest_priority_and_into_the_history),
                TRIO_TEST(each_failback_that_does_not_last_makes_the_next_one_wait_longer),
                TRIO_TEST(addresses_that_have_come_back_get_a_full_and_short_wait_next_time),
                TRIO_TEST(the_wait_for_the_addresses_begins_when_another_node_is_heard),
                TRIO_TEST(a_refusal_of_the_cloud_is_acted_on_at_once_but_only_once),
                TRIO_TEST(a_red_check_moves_the_service_at_once_unless_it_is_red_everywhere),
                TRIO_TEST(a_green_node_that_has_not_taken_over_counts_as_tried),
                TRIO_TEST(a_master_that_the_cloud_refuses_does_not_look_for_a_reason_to_stay),
                TRIO_TEST(the_reason_of_the_address_that_has_failed_is_passed_on),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
