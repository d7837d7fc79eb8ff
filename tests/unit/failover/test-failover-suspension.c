/* When a master is suspended, when it continues, and when it gives up. */
#include <string.h>

#include "election/failover/failover-internal.h"
#include "tests/lib/failover-rig.h"

#define TIMEOUT (30 * USEC_PER_SEC)

enum { EPOCH = 20 };

static const struct failover_effect *find(const struct world *w, enum failover_effect_type type)
{
        for (size_t i = 0; i < w->effects.n; i++)
                if (w->effects.list[i].type == type)
                        return &w->effects.list[i];
        return NULL;
}

static void pass(struct world *w, usec_t length)
{
        w->view.now = instant_after(w->view.now, length);
        look(w);
}

static void hold(struct world *w, uint64_t epoch, uint64_t resumes)
{
        struct failover_view *v = &w->view;

        v->lease = FAILOVER_LEASE_OURS;
        v->holder = 1;
        v->epoch = epoch;
        v->demote_at = instant_after(v->now, 2 * USEC_PER_SEC);
        v->valid_until = instant_after(v->demote_at, USEC_PER_SEC / 2);
        v->tenure = (struct failover_tenure){ .epoch = epoch,
                                              .resumes = resumes,
                                              .suspend_until = instant_after(v->demote_at, TIMEOUT),
                                              .hands_answer = true };
}

static int make_master(void **state)
{
        const struct failover_config c = { .self = 1,
                                           .members = { 1, 2 },
                                           .n_members = 2,
                                           .has_database = true,
                                           .has_address = true,
                                           .options.automatic = true,
                                           .ttl = 3 * USEC_PER_SEC,
                                           .report_interval = 300 * USEC_PER_MSEC,
                                           .options.suspend_timeout = TIMEOUT };
        struct world *w = test_calloc(1, sizeof(*w));

        w->view.now = (struct instant){ USEC_PER_SEC };
        w->view.reports[1] = primary(EPOCH, 5000);
        w->f = failover_new(&c, w->view.now);
        hold(w, EPOCH, 0);
        look(w);
        assert_false(failover_may_suspend(w->f));
        end_step(w, FAILOVER_STEP_PROMOTE, true, 0);
        end_step(w, FAILOVER_STEP_ADDRESS_ADD, true, 0);
        assert_true(failover_may_suspend(w->f));
        *state = w;
        return 0;
}

static int free_world(void **state)
{
        struct world *w = *state;

        failover_free(w->f);
        test_free(w);
        return 0;
}

static struct world *suspend(struct world *w)
{
        pass(w, 2 * USEC_PER_SEC);
        assert_int_equal(failover_state(w->f), FAILOVER_SUSPENDED);
        assert_null(find(w, FAILOVER_RUN));
        assert_true(failover_wants_lease(w->f) && !failover_is_closed(w->f));
        w->view.lease = FAILOVER_LEASE_EARLIER;
        return w;
}

static void assert_continues(struct world *w)
{
        look(w);
        assert_int_equal(failover_state(w->f), FAILOVER_MASTER);
        assert_true(find(w, FAILOVER_SUSPENSION)->ok);
        assert_null(find(w, FAILOVER_RUN));
        assert_null(find(w, FAILOVER_HISTORY));
}

static void assert_gives_up(struct world *w)
{
        look(w);
        assert_int_equal(failover_state(w->f), FAILOVER_DEMOTING);
        assert_false(find(w, FAILOVER_SUSPENSION)->ok);
        assert_null(find(w, FAILOVER_CAMPAIGN));
}

static void renewal_ends_the_suspension_without_a_step(void **state)
{
        struct world *w = suspend(*state);

        pass(w, 5 * USEC_PER_SEC);
        hold(w, EPOCH, 0);
        assert_continues(w);
        assert_int_equal(find(w, FAILOVER_SUSPENSION)->took, 5 * USEC_PER_SEC);
        assert_null(strstr(find(w, FAILOVER_SUSPENSION)->text, "stalled"));
}

static void suspension_includes_the_time_for_which_the_process_stalled(void **state)
{
        struct world *w = *state;

        pass(w, 8 * USEC_PER_SEC);
        assert_int_equal(failover_state(w->f), FAILOVER_SUSPENDED);
        hold(w, EPOCH, 0);
        assert_continues(w);
        assert_int_equal(find(w, FAILOVER_SUSPENSION)->took, 6 * USEC_PER_SEC);
        assert_non_null(strstr(find(w, FAILOVER_SUSPENSION)->text, "may have reset connections"));
}

static void stall_until_just_before_the_end_of_the_lease_is_reported(void **state)
{
        struct world *w = *state;

        pass(w, instant_until(w->view.valid_until, w->view.now) - 50 * USEC_PER_MSEC);
        hold(w, EPOCH, 0);
        assert_continues(w);
        assert_non_null(strstr(find(w, FAILOVER_SUSPENSION)->text, "may have reset connections"));
}

static void a_stall_is_not_reported_as_a_frozen_server(void **state)
{
        struct world *w = *state;

        pass(w, 8 * USEC_PER_SEC);
        w->view.lease = FAILOVER_LEASE_THEIRS;
        w->view.holder = 2;
        w->view.epoch = EPOCH + 1;
        assert_gives_up(w);
        assert_non_null(strstr(find(w, FAILOVER_SUSPENSION)->text, "may have kept writing"));
        assert_null(strstr(find(w, FAILOVER_SUSPENSION)->text, "was suspended"));
}

static void hands_that_cannot_suspend_mean_a_shutdown(void **state)
{
        struct world *w = *state;

        w->view.tenure.suspend_until = INSTANT_NEVER;
        pass(w, 2 * USEC_PER_SEC);
        assert_int_equal(failover_state(w->f), FAILOVER_DEMOTING);
}

static void lease_that_is_taken_early_means_a_shutdown(void **state)
{
        struct world *w = *state;

        w->view.lease = FAILOVER_LEASE_FREE;
        look(w);
        assert_int_equal(failover_state(w->f), FAILOVER_DEMOTING);
}

static void free_lease_is_requested_even_in_a_pause_but_not_without_hands(void **state)
{
        struct world *w = suspend(*state);

        w->view.lease = FAILOVER_LEASE_FREE;
        w->view.paused = true;
        look(w);
        assert_non_null(find(w, FAILOVER_CAMPAIGN));
        w->view.tenure.hands_answer = false;
        pass(w, USEC_PER_SEC);
        assert_null(find(w, FAILOVER_CAMPAIGN));
        hold(w, EPOCH + 5, EPOCH);
        assert_continues(w);
}

static void new_epoch_keeps_the_record_of_synchronous_replication(void **state)
{
        struct world *w = suspend(*state);
        const struct sync_record *next;

        w->view.sync = (struct sync_record){ .epoch = EPOCH,
                                             .master = 1,
                                             .members = node_set_of(1) | node_set_of(2),
                                             .copies = 1,
                                             .floor = 4000,
                                             .order = { .id = 3, .number = 1 } };
        hold(w, EPOCH + 5, EPOCH);
        assert_continues(w);
        next = &find(w, FAILOVER_RECORD)->record;
        assert_int_equal(next->epoch, EPOCH + 5);
        assert_true(next->copies == 1 && next->floor == 4000 && node_set_has(next->members, 2));
}

static void grant_that_may_follow_another_master_ends_it(void **state)
{
        struct world *w = suspend(*state);

        hold(w, EPOCH + 5, 0);
        assert_gives_up(w);
}

static void another_masters_epoch_ends_it_even_when_that_is_over(void **state)
{
        struct world *w = suspend(*state);

        w->view.lease = FAILOVER_LEASE_FREE;
        w->view.holder = 2;
        w->view.epoch = EPOCH + 5;
        assert_gives_up(w);
}

static void operators_choice_ends_it(void **state)
{
        struct world *w = suspend(*state);

        w->view.lease = FAILOVER_LEASE_FREE;
        w->view.order =
                (struct failover_order){ FAILOVER_ORDER_FAILOVER, EPOCH, 2, 1, false, false };
        assert_gives_up(w);
}

static void stop_of_failoverd_ends_it(void **state)
{
        struct world *w = suspend(*state);

        w->view.drain = FAILOVER_DRAIN_STOP;
        assert_gives_up(w);
}

static void timeout_ends_it(void **state)
{
        struct world *w = suspend(*state);

        pass(w, TIMEOUT - 1);
        assert_int_equal(failover_state(w->f), FAILOVER_SUSPENDED);
        w->view.now = failover_deadline(w->f);
        assert_gives_up(w);
}

static void promotion_of_a_standby_cluster_ends_it(void **state)
{
        struct world *w = suspend(*state);

        w->view.deposed = true;
        assert_gives_up(w);
}

static void next_epoch_that_comes_too_late_ends_it(void **state)
{
        struct world *w = suspend(*state);

        hold(w, EPOCH + 5, EPOCH);
        w->view.demote_at = w->view.now;
        assert_gives_up(w);
}

/* Rule S3. */
static void lease_that_names_a_later_epoch_means_a_shutdown(void **state)
{
        struct world *w = *state;

        w->view.lease = FAILOVER_LEASE_FREE;
        w->view.holder = 2;
        w->view.epoch = EPOCH + 5;
        pass(w, 2 * USEC_PER_SEC);
        assert_int_equal(failover_state(w->f), FAILOVER_DEMOTING);
        assert_null(find(w, FAILOVER_CAMPAIGN));
}

static void failover_ends_it_only_for_another_node_and_a_free_lease(void **state)
{
        struct world *w = suspend(*state);

        w->view.order =
                (struct failover_order){ FAILOVER_ORDER_FAILOVER, EPOCH, 2, 1, false, false };
        look(w);
        assert_true(failover_may_suspend(w->f));
        w->view.lease = FAILOVER_LEASE_FREE;
        w->view.order.target = 1;
        look(w);
        assert_non_null(find(w, FAILOVER_CAMPAIGN));
}

static void request_for_the_lease_is_repeated_after_a_pause(void **state)
{
        struct world *w = suspend(*state);

        w->view.lease = FAILOVER_LEASE_FREE;
        look(w);
        look(w);
        assert_null(find(w, FAILOVER_CAMPAIGN));
        w->view.now = failover_deadline(w->f);
        look(w);
        assert_int_equal(failover_state(w->f), FAILOVER_SUSPENDED);
        assert_non_null(find(w, FAILOVER_CAMPAIGN));
}

/* Nobody else would answer it. */
static void new_epoch_refuses_only_an_order_for_the_old_one(void **state)
{
        static const struct failover_order orders[] = {
                { FAILOVER_ORDER_NONE, 0, 0, 0, false, false },
                { FAILOVER_ORDER_SWITCHOVER, EPOCH + 2, 2, 1, false, false },
                { FAILOVER_ORDER_SWITCHOVER, EPOCH + 2, 2, 1, false, false },
        };
        struct world *w = *state;

        for (unsigned i = 0; i < 3; i++) {
                (void)suspend(w);
                w->view.order = orders[i];
                hold(w, EPOCH + i + 1, EPOCH + i);
                assert_continues(w);
                assert_int_equal(find(w, FAILOVER_END_ORDER) != NULL, i == 2);
        }
        assert_false(find(w, FAILOVER_END_ORDER)->ok);
}

/* A restore of etcd can bring such a record back. */
static void only_the_record_of_the_suspended_master_is_carried_over(void **state)
{
        struct world *w = *state;

        for (node_id master = 1; master <= 2; master++) {
                (void)suspend(w);
                w->view.sync = (struct sync_record){ .epoch = EPOCH - 1,
                                                     .master = master,
                                                     .members = node_set_of(1) | node_set_of(2),
                                                     .copies = 1,
                                                     .order = { .id = master, .number = 1 } };
                hold(w, master == 1 ? EPOCH : EPOCH + 5, EPOCH);
                assert_continues(w);
                assert_int_equal(find(w, FAILOVER_RECORD)->record.copies, 0);
        }
}

static void running_step_is_cancelled(void **state)
{
        struct world *w = *state;

        w->f->addresses.retry_at = w->view.now;
        look(w);
        assert_non_null(find_step(w, FAILOVER_STEP_ADDRESS_ADD));
        assert_non_null(find(suspend(w), FAILOVER_CANCEL));
}

/* The same failure of the network has caused both. */
static void time_without_addresses_counts_anew_afterwards(void **state)
{
        struct world *w = *state;

        pass(w, USEC_PER_SEC);
        w->view.unaddressed = true;
        w->view.reports[2] = standby(1, 5000);
        w->view.reports[2].heard = w->view.now;
        look(w);
        w->view.reports[2].heard = instant_after(w->view.now, 2 * USEC_PER_SEC);
        (void)suspend(w);
        hold(w, EPOCH, 0);
        assert_continues(w);
}

static void switchover_that_has_made_this_master_is_not_refused_afterwards(void **state)
{
        struct world *w = suspend(*state);

        w->view.order =
                (struct failover_order){ FAILOVER_ORDER_SWITCHOVER, EPOCH - 1, 1, 1, false, false };
        w->f->orders.has_arrived = true;
        hold(w, EPOCH + 5, EPOCH);
        assert_continues(w);
        assert_true(find(w, FAILOVER_END_ORDER)->ok);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, make_master, free_world)

int main(void)
{
        const struct CMUnitTest tests[] = {
                TEST(renewal_ends_the_suspension_without_a_step),
                TEST(suspension_includes_the_time_for_which_the_process_stalled),
                TEST(stall_until_just_before_the_end_of_the_lease_is_reported),
                TEST(a_stall_is_not_reported_as_a_frozen_server),
                TEST(hands_that_cannot_suspend_mean_a_shutdown),
                TEST(lease_that_is_taken_early_means_a_shutdown),
                TEST(free_lease_is_requested_even_in_a_pause_but_not_without_hands),
                TEST(new_epoch_keeps_the_record_of_synchronous_replication),
                TEST(grant_that_may_follow_another_master_ends_it),
                TEST(another_masters_epoch_ends_it_even_when_that_is_over),
                TEST(operators_choice_ends_it),
                TEST(stop_of_failoverd_ends_it),
                TEST(timeout_ends_it),
                TEST(promotion_of_a_standby_cluster_ends_it),
                TEST(next_epoch_that_comes_too_late_ends_it),
                TEST(lease_that_names_a_later_epoch_means_a_shutdown),
                TEST(failover_ends_it_only_for_another_node_and_a_free_lease),
                TEST(request_for_the_lease_is_repeated_after_a_pause),
                TEST(new_epoch_refuses_only_an_order_for_the_old_one),
                TEST(only_the_record_of_the_suspended_master_is_carried_over),
                TEST(running_step_is_cancelled),
                TEST(time_without_addresses_counts_anew_afterwards),
                TEST(switchover_that_has_made_this_master_is_not_refused_afterwards),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
