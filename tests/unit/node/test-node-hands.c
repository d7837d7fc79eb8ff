/* What a node makes of the word of its hands, which may come late or not at all, and of a reload. */
#include "tests/unit/node/lone-node.h"

static void close_epoch(struct node *n, uint64_t epoch)
{
        feed(n, (struct node_event){ .type = NODE_HANDS_CLOSED, .epoch = epoch, .ok = true });
}

/* The status from before a step would make the node undo it, or mislead the others. */
static void result_of_a_step_counts_before_the_status_shows_it(void **state)
{
        struct node *n = catch_up(boot(begin(state)));

        assert_true(ACCEPTS(n, NODE_ORDER_BOOTSTRAP));
        finish(n, FAILOVER_STEP_BOOTSTRAP, true);
        n->status.state = FAILOVER_DATABASE_STARTING;
        tell_status(n);
        finish(n, FAILOVER_STEP_PROMOTE, true);
        finish(n, FAILOVER_STEP_ADDRESS_ADD, true);
        assert_int_equal(n->report.state, FAILOVER_MASTER);
        assert_int_equal(n->report.database, FAILOVER_DATABASE_RUNNING);
        assert_int_equal(n->report.role, FAILOVER_ROLE_PRIMARY);
        assert_true(n->report.writable && !n->report.streaming);

        n->silent = node_set_of(2);
        grant(n, DB, 2, 0);
        settle(n);
        finish(n, FAILOVER_STEP_ADDRESS_REMOVE, true);
        finish(n, FAILOVER_STEP_DEMOTE, true);
        assert_int_equal(n->report.state, FAILOVER_STANDBY);
        assert_int_equal(n->report.database, FAILOVER_DATABASE_DOWN);
        assert_false(n->report.writable);
}

static void late_end_of_an_earlier_step_does_not_prove_a_shutdown(void **state)
{
        struct node *n = as_master(begin(state));

        assert_true(ACCEPTS(n, NODE_ORDER_RESTART));
        finish(n, FAILOVER_STEP_CHECKPOINT, true);
        assert_true(runs(n, FAILOVER_STEP_DEMOTE));
        feed(n, (struct node_event){ .type = NODE_HANDS_DONE,
                                     .id = n->runs[FAILOVER_STEP_DEMOTE].id - 1,
                                     .ok = true });
        assert_true(view(n)->reports[1].writable);
}

/* The master takes the end of a shutdown for the position that its successor must have. */
static void shutdown_that_names_no_position_hands_nothing_over(void **state)
{
        struct node *n = as_master(begin(state));

        assert_true(ACCEPTS(n, NODE_ORDER_SWITCHOVER, .target = 2));
        finish(n, FAILOVER_STEP_CHECKPOINT, true);
        n->status.position = (struct failover_position){ 0 };
        finish(n, FAILOVER_STEP_ADDRESS_REMOVE, true);
        finish(n, FAILOVER_STEP_DEMOTE, true);
        hear_others(n);
        assert_int_equal(n->leases[DB].state, STORE_LEASE_HELD);
        assert_int_equal(n->report.state, FAILOVER_RESTARTING);
}

static void target_of_a_switchover_tells_each_new_position_at_once(void **state)
{
        struct node *n = as_standby(begin(state));

        n->others[2].state = FAILOVER_SWITCHING;
        n->others[2].closed = true;
        hear_others(n);
        n->status.position.lsn = 6000;
        finish(n, FAILOVER_STEP_POSITION, true);
        assert_int_equal(n->report.position.lsn, 6000);
}

static void master_believes_that_it_is_closed_only_of_this_epoch_or_a_later_one(void **state)
{
        for (uint64_t epoch = 0; epoch <= 2; epoch++) {
                struct node *n = as_master(begin(state));

                close_epoch(n, epoch);
                assert_int_equal(shown(n).holds, epoch == 0);
        }
}

/* Rule L10: nothing else would keep the new process from renewing it. */
static void adopted_lease_ends_when_the_hands_close_it(void **state)
{
        struct node *n = boot(begin(state));
        struct instant end = instant_after(n->now, TTL);

        grant(n, DB, 1, 0);
        service_lease_adopt(n->services, &(struct node_adopted){ DB, 1, 9, end, end });
        close_epoch(n, 1);
        pass(n, USEC_PER_SEC);
        assert_false(shown(n).holds);
        assert_int_equal(n->n_renewals, 0);
}

static void confirmation_of_another_epoch_does_not_show_that_the_hands_live(void **state)
{
        struct node *n = as_master(begin(state));

        n->hands_stall = true;
        for (usec_t t = 0; t < 2 * TTL; t += TICK) {
                feed(n, (struct node_event){ .type = NODE_HANDS_ACK, .epoch = 7 });
                pass(n, TICK);
        }
        assert_false(shown(n).holds);
}

static struct node *as_late_master(void **state, bool hands_suspend)
{
        struct node *n = begin(state);

        n->configs[DB].failover.options.suspend_timeout = 60 * USEC_PER_SEC;
        n->hands_suspend = hands_suspend;
        as_master(n)->loses_renewals = true;
        pass(n, TTL);
        return n;
}

static void count_suspensions(const struct history_event *event, void *count)
{
        *(unsigned *)count += strcmp(event->kind, "suspended") == 0;
}

static unsigned unwritten_suspensions(const struct node *n)
{
        unsigned count = 0;

        service_history_visit_unwritten(n->services, count_suspensions, &count);
        return count;
}

static void master_is_suspended_only_by_hands_that_can_and_the_history_hears_of_it(void **state)
{
        struct node *n = as_late_master(state, false);

        assert_int_equal(n->report.state, FAILOVER_DEMOTING);
        n = as_late_master(state, true);
        assert_int_equal(n->report.state, FAILOVER_SUSPENDED);
        assert_false(n->report.writable);
        /* By this the core tells whether clients may have written beyond the lease. */
        assert_int_equal(view(n)->valid_until.usec, n->last[NODE_HOLD].hold.valid_until.usec);
        assert_int_equal(unwritten_suspensions(n), 1); /* in case failoverd ends now */
        n->loses_renewals = false;
        pass(n, USEC_PER_SEC);
        assert_int_equal(n->report.state, FAILOVER_MASTER);
        assert_int_equal(count_events(n, "suspended"), 1);
        assert_int_equal(unwritten_suspensions(n), 0);
}

static void master_hands_over_for_its_addresses_only_if_clients_lack_them(void **state)
{
        for (unsigned has_them = 0; has_them <= 1; has_them++) {
                struct node *n = as_master(begin(state));

                feed(n, (struct node_event){
                                .type = NODE_HANDS_ADDRESSES, .ok = has_them, .text = "no link" });
                assert_int_equal(view(n)->has_addresses, has_them);
                pass(n, 3 * USEC_PER_SEC);
                assert_int_equal(n->report.state, has_them ? FAILOVER_MASTER : FAILOVER_SWITCHING);
        }
}

static void master_keeps_a_failed_database_while_the_store_may_have_failed_too(void **state)
{
        struct node *n = as_master(begin(state));

        n->is_doubted = true;
        n->status.disk = FAILOVER_DISK_REFUSES;
        pass(n, TICK);
        assert_int_equal(n->report.state, FAILOVER_MASTER);
        n->is_doubted = false;
        n->without_store = node_set_of(2);
        pass(n, TICK);
        assert_int_equal(n->report.state, FAILOVER_MASTER);
        n->without_store = 0;
        pass(n, TICK);
        assert_int_equal(n->report.state, FAILOVER_DEMOTING);
}

/* --- Databases that accept writes without the lease */

static bool is_accused_after(struct node *n, node_id id, usec_t length)
{
        pass(n, length);
        return shown(n).intruders[id];
}

static void other_node_is_accused_only_by_one_that_knows_the_holder(void **state)
{
        struct node *n = as_newcomer(begin(state));

        n->others[3] = current(primary(1, 5000));
        assert_false(is_accused_after(n, 3, 2 * USEC_PER_SEC));
        assert_false(is_accused_after(catch_up(n), 3, 5 * TICK));
        n->store = SERVICE_STORE_LAGGING;
        assert_false(is_accused_after(n, 3, TICK));
        n->store = SERVICE_STORE_REACHABLE; /* the suspicion begins anew */
        assert_false(is_accused_after(n, 3, 8 * TICK));
        assert_true(is_accused_after(n, 3, 5 * TICK));

        service_member_forget(n->services, 3); /* another machine gets that id */
        assert_false(shown(n).intruders[3] || shown(n).reports[3].known);
}

static void own_database_is_accused_only_by_a_recent_status(void **state)
{
        struct node *n = begin(state);

        n->status = status_of(primary(1, 5000));
        assert_false(is_accused_after(as_newcomer(n), 1, TICK));
        n->hands_stall = true;
        pass(n, 2 * USEC_PER_SEC);
        assert_false(is_accused_after(catch_up(n), 1, TICK));
        n->hands_stall = false;
        n->store = SERVICE_STORE_LAGGING; /* a lease of its own it would know of */
        assert_true(is_accused_after(n, 1, TICK));
}

/* What the hands have seen under the lease may arrive long after it. */
static void old_master_is_accused_only_by_what_was_seen_after_its_hold(void **state)
{
        struct node *n = as_master(begin(state));

        close_epoch(n, 1);
        assert_true(is_accused_after(n, 1, TICK));

        n = begin(state);
        n->status = status_of(primary(1, 5000));
        n->status.at = n->now;
        as_newcomer(n);
        service_lease_adopt(n->services, &(struct node_adopted){ DB, 1, 9, n->now, n->now });
        assert_false(is_accused_after(catch_up(n), 1, TICK));
        n->status.at = INSTANT_NEVER; /* as it arrives */
        assert_true(is_accused_after(n, 1, TICK));
}

static void service_without_a_database_accuses_nobody(void **state)
{
        struct node *n = begin(state);

        n->configs[DB].failover.has_database = false;
        as_standby(n)->others[3] = current(primary(1, 5000));
        assert_false(is_accused_after(n, 3, TTL));
}

/* --- Members and reloads */

#define ASSERT_WAKES(input)                                                                        \
        do {                                                                                       \
                assert_false(instant_reached(service_deadline(n->services), n->now));              \
                (input);                                                                           \
                assert_true(instant_reached(service_deadline(n->services), n->now));               \
                settle(n);                                                                         \
        } while (0)
#define TAKE(...) service_take(n->services, &(struct node_event){ __VA_ARGS__ })

static void core_looks_at_each_kind_of_news_without_delay(void **state)
{
        const struct failover_findings findings = { 0 };
        const struct failover_elastic elastic = { 0 };
        struct node *n = as_standby(begin(state));

        ASSERT_WAKES(TAKE(.type = NODE_CHECKED, .findings = &findings));
        ASSERT_WAKES(TAKE(.type = NODE_HANDS_ADDRESSES, .elastic = &elastic));
        ASSERT_WAKES(service_set_watchdog(n->services, true, ""));
        ASSERT_WAKES(service_configure(n->services, n->configs));
        ASSERT_WAKES(service_members_changed(n->services, &n->members));
}

static void witness_follows_the_lease_without_any_report(void **state)
{
        struct node *n = begin(state);

        n->configs[DB].failover.members[0] = 3;
        grant(as_standby(n), DB, 3, 0);
        settle(n);
        assert_int_equal(shown(n).holder, 3);
}

/* Only replication from a member shows that the rest of the cluster is still there. */
static void upstream_outside_of_the_cluster_is_no_sign_of_another_member(void **state)
{
        struct node *n = as_standby(begin(state));

        assert_true(service_any_replicates(n->services));
        n->status.upstream = NODE_NOBODY;
        tell_status(n);
        assert_false(service_any_replicates(n->services));
}

static void node_takes_part_once_the_service_names_it(void **state)
{
        struct node *n = begin(state);

        n->configs[DB].n_holders = 2;
        words_print(n->configs[DB].holders[0], NAME_SIZE, "n2");
        words_print(n->configs[DB].holders[1], NAME_SIZE, "new");
        pass(as_standby(n), USEC_PER_SEC);
        assert_int_equal(n->n_reports, 0);
        assert_int_equal(shown(n).holder, 2);
        words_print(n->members.names[1], NAME_SIZE, "new");
        service_members_changed(n->services, &n->members);
        pass(n, TICK);
        assert_true(n->report.known);
        assert_false(ACCEPTS(n, NODE_ORDER_SWITCHOVER, .target = 3));
}

static void master_can_hand_over_to_a_member_that_has_joined_since_its_start(void **state)
{
        struct node *n = begin(state);

        n->configs[DB].is_for_all = true;
        n->members.full = node_set_of(1);
        as_master(n)->members.full |= node_set_of(2);
        service_members_changed(n->services, &n->members);
        assert_true(ACCEPTS(n, NODE_ORDER_SWITCHOVER));
        assert_true(runs(n, FAILOVER_STEP_CHECKPOINT));
}

static void fence_device_that_a_reload_brings_is_used_and_its_result_recorded(void **state)
{
        struct node *n = as_standby(begin(state));

        n->configs[DB].failover.options.fencing = (struct fencing_policy){ .when = FENCING_ALWAYS,
                                                                           .timeout = TTL };
        words_print(n->configs[DB].fenceable[n->configs[DB].n_fenceable++], NAME_SIZE, "n2");
        service_configure(n->services, n->configs);
        put(n, SERVICE_KEY_FENCING, "1 2 0 0 0 0");
        n->silent = node_set_of(2);
        pass(n, TTL);
        n->leases[DB].expired = true;
        release(n, DB, NODE_NOBODY);
        n->status.streaming = false;
        finish(n, FAILOVER_STEP_FREEZE, true);
        pass(n, USEC_PER_SEC);
        finish(n, FAILOVER_STEP_POWER_OFF, true);
        assert_int_equal(count_events(n, "power_off"), 1);
}

static void removed_service_has_neither_a_holder_nor_a_position_to_match(void **state)
{
        struct node *n = as_master(begin(state));

        n->leases[DB].n_position = position_record(&n->status.position, n->leases[DB].position,
                                                   STORE_POSITION_MAX);
        pass(n, TICK);
        assert_true(view(n)->has_recorded);
        put(n, SERVICE_KEY_REMOVED, "1 0");
        assert_int_equal(shown(n).holder, NODE_NOBODY);
        assert_false(view(n)->has_recorded);
}

static void commits_wait_for_no_standby_while_the_master_is_kept_alone(void **state)
{
        struct node *n = as_master(begin(state));

        assert_true(ACCEPTS(n, NODE_ORDER_KEEP_ALONE));
        assert_true(view(n)->waives_sync);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(result_of_a_step_counts_before_the_status_shows_it),
                cmocka_unit_test(late_end_of_an_earlier_step_does_not_prove_a_shutdown),
                cmocka_unit_test(shutdown_that_names_no_position_hands_nothing_over),
                cmocka_unit_test(target_of_a_switchover_tells_each_new_position_at_once),
                cmocka_unit_test(
                        master_believes_that_it_is_closed_only_of_this_epoch_or_a_later_one),
                cmocka_unit_test(adopted_lease_ends_when_the_hands_close_it),
                cmocka_unit_test(confirmation_of_another_epoch_does_not_show_that_the_hands_live),
                cmocka_unit_test(
                        master_is_suspended_only_by_hands_that_can_and_the_history_hears_of_it),
                cmocka_unit_test(master_hands_over_for_its_addresses_only_if_clients_lack_them),
                cmocka_unit_test(
                        master_keeps_a_failed_database_while_the_store_may_have_failed_too),
                cmocka_unit_test(other_node_is_accused_only_by_one_that_knows_the_holder),
                cmocka_unit_test(own_database_is_accused_only_by_a_recent_status),
                cmocka_unit_test(old_master_is_accused_only_by_what_was_seen_after_its_hold),
                cmocka_unit_test(service_without_a_database_accuses_nobody),
                cmocka_unit_test(core_looks_at_each_kind_of_news_without_delay),
                cmocka_unit_test(witness_follows_the_lease_without_any_report),
                cmocka_unit_test(upstream_outside_of_the_cluster_is_no_sign_of_another_member),
                cmocka_unit_test(node_takes_part_once_the_service_names_it),
                cmocka_unit_test(master_can_hand_over_to_a_member_that_has_joined_since_its_start),
                cmocka_unit_test(fence_device_that_a_reload_brings_is_used_and_its_result_recorded),
                cmocka_unit_test(removed_service_has_neither_a_holder_nor_a_position_to_match),
                cmocka_unit_test(commits_wait_for_no_standby_while_the_master_is_kept_alone),
        };

        return cmocka_run_group_tests(tests, lone_node_setup, lone_node_teardown);
}
