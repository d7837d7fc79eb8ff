/*
 * What a member keeps of the direct renewals that it confirms: their stamps, and the master's
 * position, by which a loss is judged.
 */
#include "election/base/words.h"
#include "tests/unit/node/lease-bench.h"

static struct store_renewal newest_at(struct bench *b, node_id id)
{
        return node_of(b, id)->promises.list[0].renewal;
}

static bool is_well_formed(struct bench *b, enum node_extension extension,
                           const struct store_renewal *renewal)
{
        struct buffer m = { 0 };

        put_extension(&m, extension);
        node_promise_put(&m, renewal);
        return deliver(b, MASTER, STANDBY, &m);
}

/* Otherwise the relays among the members would keep a dead master in office. */
static void renewal_that_comes_again_promises_no_more_time(void **state)
{
        struct bench *b = start_cluster(state, (struct bench_setup){ 0 });
        struct store_renewal again = newest_at(b, STANDBY);
        struct instant noted = bench_lease(b, STANDBY)->noted;

        bench_stop(b, MASTER);
        bench_wait(b, BENCH_RENEW);
        assert_true(is_well_formed(b, NODE_EXTENSION_RENEW, &again));
        assert_int_equal(count_sent(b, STANDBY, NODE_EXTENSION_CONFIRM), 1);
        assert_int_equal(bench_lease(b, STANDBY)->noted.usec, noted.usec);
}

/* Rule D8. The next master has another clock, which may be far behind. */
static void stamps_and_refusals_of_one_epoch_do_not_count_in_the_next(void **state)
{
        struct bench *b = start_cluster(state, (struct bench_setup){ 0 });
        struct node *n = node_of(b, STANDBY);
        struct store_renewal next = newest_at(b, STANDBY);
        struct store_expiry e = { .name = next.service, .epoch = next.epoch };

        node_promise_withhold(n, &e);
        e.epoch = next.epoch = n->index_applied + 1;
        next.sequence = 1;
        assert_int_equal(node_promise_stamp(n, &e), 0);
        assert_true(is_well_formed(b, NODE_EXTENSION_RELAY, &next));
        assert_int_equal(node_promise_stamp(n, &e), 1);
}

static void members_stop_comparing_stamps_when_the_lease_is_free(void **state)
{
        struct bench *b = start_cluster(state, (struct bench_setup){ 0 });

        (void)bench_order(b, LEADER, NODE_ORDER_PAUSE, NODE_NOBODY);
        bench_stop(b, MASTER);
        bench_wait(b, BENCH_TTL + BENCH_RENEW);
        bench_forget(b);
        bench_wait(b, BENCH_TTL);
        assert_int_equal(count_sent(b, STANDBY, NODE_EXTENSION_RELAY), 0);
}

static void full_table_gives_up_only_a_promise_whose_lease_is_over(void **state)
{
        struct bench *b = start_cluster(state, (struct bench_setup){ 0 });
        struct node *n = node_of(b, STANDBY);
        struct store_renewal other = { .epoch = n->index_applied + 1, .sequence = 1 };
        struct failover_position position;
        uint64_t epoch = bench_lease(b, STANDBY)->epoch;

        other.n_position = position_record(&(struct failover_position){ 7, 1, 1, { 0 } },
                                           other.position, STORE_POSITION_MAX);
        for (unsigned i = 1; i <= SERVICES_MAX; i++) {
                words_print(other.service, sizeof(other.service), "other%u", i);
                assert_int_equal(node_promise_make(n, &other), i < SERVICES_MAX);
        }
        /* Another entry takes the place of those grants. */
        (void)bench_write(b, LEADER, &(struct store_key_command){ .path = "/k" });
        other.epoch = n->index_applied + 1;
        other.n_position = 0;
        assert_true(node_promise_make(n, &other));
        assert_false(node_promise_position(n, other.service, &position));
        assert_int_not_equal(
                node_promise_stamp(n, &(struct store_expiry){ .name = "service0", .epoch = epoch }),
                0);
}

static void malformed_renewal_is_not_confirmed(void **state)
{
        struct bench *b = start_cluster(state, (struct bench_setup){ 0 });
        const uint8_t too_long[STORE_POSITION_MAX + 1] = { 0 };
        struct buffer m = { 0 };

        assert_false(is_well_formed(b, NODE_EXTENSION_RENEW,
                                    &(struct store_renewal){ "service0", .epoch = 0 }));
        assert_false(is_well_formed(b, NODE_EXTENSION_RENEW,
                                    &(struct store_renewal){ "no/name", .epoch = UINT32_MAX }));
        put_extension(&m, NODE_EXTENSION_RENEW);
        buffer_put_string(&m, "service0");
        buffer_put_u64(&m, UINT32_MAX);
        buffer_put_u64(&m, 1);
        buffer_put_blob(&m, too_long, sizeof(too_long));
        assert_false(deliver(b, MASTER, STANDBY, &m));
}

/* Rule E7. */
static void with_etcd_a_member_confirms_only_if_it_can_know_of_no_later_grant(void **state)
{
        struct bench *b = start_cluster_with_etcd(state, (struct bench_setup){ .n_nodes = 2 });
        struct store_renewal renewal = newest_at(b, STANDBY);
        const struct node_holder lost = { .epoch = renewal.epoch +
                                                   1 }; /* from the log, by a fork */
        struct scene x;

        (void)bench_write(b, MASTER, &(struct store_key_command){ .path = "/k" });
        etcd_bench_wait(*state, BENCH_RENEW);
        scene_init(&x, b, STANDBY);
        ASSERT_IF(0, node_promise_make(x.node, &renewal));
        ASSERT_IF(x.s->holder = lost, !node_promise_make(x.node, &renewal));
        ASSERT_IF((x.s->holder = lost, x.s->holder.over = true),
                  node_promise_make(x.node, &renewal));
        x.node->index_applied--;
        assert_false(node_promise_make(x.node, &renewal));
}

static void renew_adopted(struct bench *b, uint64_t adopter, const struct store_renewal *renewal)
{
        struct buffer m = { 0 };

        put_extension(&m, NODE_EXTENSION_RENEW_ADOPTED);
        buffer_put_u64(&m, adopter);
        node_promise_put(&m, renewal);
        assert_true(deliver(b, MASTER, STANDBY, &m));
}

/* Rule E11. */
static void member_is_barred_until_the_log_names_the_newest_process_of_the_holder(void **state)
{
        struct bench *b = start_cluster_with_etcd(state, (struct bench_setup){ .n_nodes = 2 });
        struct store_renewal older = newest_at(b, STANDBY), newer = older;
        struct store_lease *l = (struct store_lease *)bench_lease(b, STANDBY);

        newer.sequence++;
        renew_adopted(b, l->incarnation + 1, &newer);
        renew_adopted(b, l->incarnation, &older);
        assert_true(node_promise_bars(node_of(b, STANDBY), l->service));
        l->incarnation++;
        assert_false(node_promise_bars(node_of(b, STANDBY), l->service));
}

/* The service has no database, so that nothing but the test changes a position. */
static void report_position(struct bench *b, node_id id, uint64_t system_id, uint64_t lsn)
{
        b->machines[id].status =
                (struct node_database_status){ .role = FAILOVER_ROLE_PRIMARY,
                                               .healthy = true,
                                               .position = { system_id, 1, lsn, { 0 } } };
        say_status(b, id);
        bench_wait(b, BENCH_RENEW);
}

static uint64_t lsn_known_at(struct bench *b, node_id id)
{
        struct failover_position known = { 0 };

        return service_lease_position(node_of(b, id)->services, bench_lease(b, id), &known)
                       ? known.lsn
                       : 0;
}

static bool hides_renewals_from_leader(struct bench *b, node_id from, node_id to,
                                       const uint8_t *bytes, size_t n)
{
        (void)b, (void)from;
        return to == LEADER && (is_of_kind(bytes, n, NODE_EXTENSION_RENEW) ||
                                is_of_kind(bytes, n, NODE_EXTENSION_RELAY));
}

static void masters_position_is_the_furthest_that_has_come_by_either_way(void **state)
{
        struct bench *b = start_cluster(state, (struct bench_setup){ 0 });

        b->drop_proposals = true;
        report_position(b, MASTER, 7, 100);
        assert_int_equal(lsn_known_at(b, LEADER), 100);
        report_position(b, MASTER, 0, 0); /* its database does not answer */
        assert_int_equal(lsn_known_at(b, LEADER), 100);
        b->drop_proposals = false;
        b->catches = hides_renewals_from_leader;
        report_position(b, MASTER, 7, 200);
        assert_int_equal(lsn_known_at(b, LEADER), 200);
        assert_int_equal(bench_view(b, LEADER).recorded.lsn, 200);
}

/* What the old master had is lost, and must not count against the successors of the new one. */
static void position_of_an_earlier_master_gives_way_to_that_of_the_next(void **state)
{
        struct bench *b = start_cluster(state, (struct bench_setup){ 0 });

        report_position(b, MASTER, 7, 900);
        report_position(b, STANDBY, 7, 500);
        b->catches = hides_renewals_from_leader;
        bench_stop(b, MASTER);
        bench_master(b, STANDBY);
        bench_wait(b, BENCH_TTL);
        assert_int_equal(lsn_known_at(b, LEADER), 500);
}

static void position_from_another_system_does_not_replace_the_logged_one(void **state)
{
        struct bench *b = start_cluster(state, (struct bench_setup){ 0 });

        report_position(b, MASTER, 7, 100);
        b->drop_proposals = true;
        report_position(b, MASTER, 8, 900);
        assert_int_equal(lsn_known_at(b, LEADER), 100);
}

static bool local_state_has_position(struct etcd_bench *e)
{
        return strstr(e->members[STANDBY].memo, "position ") != NULL;
}

static void advance(struct etcd_bench *e, unsigned n_renewals)
{
        while (n_renewals-- > 0) {
                e->b.machines[MASTER].status.position.lsn++;
                etcd_bench_wait(e, BENCH_RENEW);
        }
}

/* max_loss needs it after a restart, but a healthy cluster must not write a local state each second. */
static void position_is_in_the_local_state_exactly_while_the_log_lacks_it(void **state)
{
        struct etcd_bench *e = *state;

        etcd_bench_start(e, 2, SYNC_SYNC);
        bench_forget(&e->b);
        for (unsigned i = 0; i < 5; i++) {
                e->members[MASTER].link = ETCD_BENCH_HANGS;
                advance(e, 1);
                e->members[MASTER].link = ETCD_BENCH_WORKS;
                advance(e, 1);
        }
        assert_int_equal(bench_count(&e->b, STANDBY, NODE_MEMO), 0);
        etcd_bench_fail(e);
        advance(e, 10);
        assert_true(local_state_has_position(e));
        e->members[MASTER].link = e->members[STANDBY].link = ETCD_BENCH_WORKS;
        etcd_bench_wait(e, 3 * BENCH_TTL);
        assert_false(local_state_has_position(e));
}

static void position_that_the_log_lacks_survives_any_number_of_restarts(void **state)
{
        struct etcd_bench *e = *state;

        etcd_bench_start(e, 2, SYNC_SYNC);
        etcd_bench_fail(e);
        advance(e, 1);
        etcd_bench_wait(e, BENCH_TTL);
        bench_isolate(&e->b, MASTER, true);
        for (unsigned i = 0; i < 2; i++) {
                etcd_bench_restart(e, STANDBY);
                etcd_bench_wait(e, BENCH_TTL);
                assert_int_equal(lsn_known_at(&e->b, STANDBY),
                                 e->b.machines[MASTER].status.position.lsn);
        }
}

static bool keeps_entries_from_4(struct bench *b, node_id from, node_id to, const uint8_t *bytes,
                                 size_t n)
{
        return to == 4 && drops_entries(b, from, to, bytes, n);
}

/* The old entries have the grant itself, and a renewal with an earlier position or none. */
static void member_that_catches_up_with_the_log_keeps_the_newer_position(void **state)
{
        for (uint64_t logged = 0; logged <= 500; logged += 500) {
                struct bench *b = start_cluster(state, (struct bench_setup){ .n_nodes = 5 });

                b->catches = keeps_entries_from_4;
                bench_stop(b, MASTER);
                bench_master(b, STANDBY);
                report_position(b, STANDBY, 7, logged);
                b->drop_proposals = true;
                report_position(b, STANDBY, 7, 900);
                bench_stop(b, STANDBY);
                b->catches = NULL;
                bench_wait(b, BENCH_TTL / 2);
                assert_int_equal(bench_lease(b, 4)->holder, STANDBY);
                assert_int_equal(lsn_known_at(b, 4), 900);
        }
}

/* A start applies the log from its beginning, through masters whose data were given up. */
static void position_from_the_local_state_is_not_outdated_by_entries_from_before_it(void **state)
{
        struct bench *b = start_cluster(state, (struct bench_setup){ 0 });
        struct failover_position position = { 7, 1, 100, { 0 } };
        struct store_renewal recalled = newest_at(b, LEADER);

        b->catches = hides_renewals_from_leader;
        bench_wait(b, BENCH_TTL);
        recalled.n_position = position_record(&position, recalled.position, STORE_POSITION_MAX);
        node_promise_recall(node_of(b, LEADER), &recalled, UINT32_MAX);
        report_position(b, MASTER, 7, 900);
        assert_true(node_promise_position(node_of(b, LEADER), recalled.service, &position));
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                BENCH_TEST(renewal_that_comes_again_promises_no_more_time),
                BENCH_TEST(stamps_and_refusals_of_one_epoch_do_not_count_in_the_next),
                BENCH_TEST(members_stop_comparing_stamps_when_the_lease_is_free),
                BENCH_TEST(full_table_gives_up_only_a_promise_whose_lease_is_over),
                BENCH_TEST(malformed_renewal_is_not_confirmed),
                BENCH_TEST(with_etcd_a_member_confirms_only_if_it_can_know_of_no_later_grant),
                BENCH_TEST(member_is_barred_until_the_log_names_the_newest_process_of_the_holder),
                BENCH_TEST(masters_position_is_the_furthest_that_has_come_by_either_way),
                BENCH_TEST(position_of_an_earlier_master_gives_way_to_that_of_the_next),
                BENCH_TEST(position_from_another_system_does_not_replace_the_logged_one),
                BENCH_TEST(position_is_in_the_local_state_exactly_while_the_log_lacks_it),
                BENCH_TEST(position_that_the_log_lacks_survives_any_number_of_restarts),
                BENCH_TEST(member_that_catches_up_with_the_log_keeps_the_newer_position),
                BENCH_TEST(position_from_the_local_state_is_not_outdated_by_entries_from_before_it),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
