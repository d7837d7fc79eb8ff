/* A master that announces a restart of failoverd gets more time, and still never shares its lease. */
#include <inttypes.h>

#include "election/base/words.h"
#include "tests/unit/node/lease-bench.h"

static void start(struct bench *b)
{
        bench_start(b, &(struct bench_setup){ 0 });
        bench_lead(b, 3);
        bench_master(b, 1);
        bench_wait(b, BENCH_TTL);
}

static void announce_with(struct bench *b, struct instant stamp)
{
        char path[SERVICE_KEY_PATH_SIZE], value[SERVICE_KEY_VALUE_SIZE];

        service_key_path(SERVICE_KEY_RESTARTING,
                         service_member_name(b->machines[1].node->services, 1), path);
        words_print(value, sizeof(value), "%" PRIu64, stamp.usec);
        (void)bench_write(
                b, 1,
                &(struct store_key_command){
                        .action = STORE_SET, .path = path, .value = value, .system = true });
        bench_wait(b, BENCH_HEARTBEAT);
}

static void announce(struct bench *b)
{
        announce_with(b, bench_clock(b, 1));
}

static void stop_with_respite(struct bench *b)
{
        announce(b);
        assert_true(bench_view(b, 1).is_restart_secured);
        assert_true(bench_view(b, 1).restart_margin > LEASE_RESPITE);
        assert_true(bench_view(b, 3).has_respite && !bench_view(b, 3).is_kept);
        bench_stop(b, 1);
}

static void assert_replaced_just_after(struct bench *b, struct instant close_by)
{
        bench_wait(b, instant_until(close_by, bench_clock(b, 1)));
        assert_int_equal(bench_lease(b, 3)->state, STORE_LEASE_HELD);
        assert_int_equal(bench_lease(b, 3)->holder, 1);
        bench_wait(b, USEC_PER_SEC);
        assert_int_equal(bench_lease(b, 3)->holder, 2);
}

static void slow_restarts_move_nothing_and_the_ttl_applies_again_afterwards(void **state)
{
        struct bench b;
        uint64_t epoch;

        (void)state;
        start(&b);
        epoch = bench_lease(&b, 3)->epoch;
        for (unsigned terms = 5; terms > 0; terms--) {
                stop_with_respite(&b);
                bench_wait(&b, terms * BENCH_TTL);
                bench_run(&b, 1, true);
                bench_wait(&b, BENCH_TTL / 2);
                assert_true(bench_view(&b, 1).holds && bench_lease(&b, 3)->epoch == epoch);
                bench_forget(&b);
        }
        bench_wait(&b, BENCH_TTL);
        assert_false(bench_view(&b, 3).has_respite);
        assert_true(instant_until(b.machines[1].holds[0].close_by, b.now) < BENCH_TTL);
        bench_stop(&b, 1);
        assert_replaced_just_after(&b, b.machines[1].holds[0].close_by);
        bench_done(&b);
}

static void master_that_does_not_return_is_replaced_when_its_hold_has_ended(void **state)
{
        struct bench b;

        (void)state;
        start(&b);
        stop_with_respite(&b);
        /* By so much the kernel can be late in removing a virtual IP. */
        assert_replaced_just_after(
                &b, instant_after(b.machines[1].holds[0].close_by, LEASE_RESPITE / 8));
        bench_done(&b);
}

static void lease_is_spared_until_the_hands_confirm_the_shorter_hold(void **state)
{
        struct instant close_by;
        struct bench b;

        (void)state;
        start(&b);
        stop_with_respite(&b);
        close_by = b.machines[1].holds[0].close_by;
        b.machines[1].no_acks = true;
        bench_run(&b, 1, true);
        bench_wait(&b, USEC_PER_SEC);
        b.machines[1].mute_hands = true;
        assert_replaced_just_after(&b, close_by);
        bench_done(&b);
}

static void master_without_the_log_gets_no_more_time(void **state)
{
        struct bench b;

        (void)state;
        start(&b);
        bench_isolate(&b, 1, true);
        announce(&b);
        assert_false(bench_view(&b, 1).is_restart_secured);
        assert_int_equal(bench_view(&b, 1).restart_margin,
                         b.services[0].chain.demote - BENCH_RENEW);
        bench_done(&b);
}

static void respite_puts_no_end_to_a_kept_master(void **state)
{
        struct bench b;

        (void)state;
        start(&b);
        announce(&b);
        (void)bench_order(&b, 3, NODE_ORDER_KEEP_MASTER, NODE_NOBODY);
        bench_wait(&b, BENCH_TTL);
        announce(&b);
        assert_true(lease_lasts(b.machines[1].holds[0].close_by, b.now));
        b.machines[1].no_acks = b.machines[1].mute_hands = true;
        (void)bench_order(&b, 3, NODE_ORDER_RESUME, NODE_NOBODY);
        announce(&b);
        bench_stop(&b, 1);
        bench_wait(&b, 2 * LEASE_RESPITE);
        assert_true(bench_view(&b, 3).is_kept && bench_lease(&b, 3)->holder == 1);
        bench_done(&b);
}

static bool drops_proposals_after_the_key(struct bench *b, node_id from, node_id to,
                                          const uint8_t *bytes, size_t n)
{
        (void)to, (void)n;
        return from == 1 && bytes[0] == NODE_MESSAGE_PROPOSE &&
               b->machines[1].node->services->services[0].pause.epoch_own != 0;
}

/* Until then, an expiry that a leader has proposed before it knew the key could still take effect. */
static void assert_hold_grows_only_after_a_logged_renewal(struct bench *b)
{
        bench_wait(b, 3 * BENCH_RENEW);
        assert_true(service_pause_spares(b->machines[1].node->services, b->services[0].name,
                                         bench_lease(b, 1)->epoch));
        assert_true(instant_until(b->machines[1].holds[0].close_by, b->now) < BENCH_TTL);
        b->catches = NULL;
        bench_wait(b, 3 * BENCH_RENEW);
        assert_true(instant_until(b->machines[1].holds[0].close_by, b->now) > BENCH_TTL);
}

/* Rule K2. */
static void lasting_hold_needs_a_renewal_behind_its_key(void **state)
{
        struct bench b;

        (void)state;
        start(&b);
        b.catches = drops_proposals_after_the_key;
        (void)bench_order(&b, 3, NODE_ORDER_KEEP_MASTER, NODE_NOBODY);
        assert_hold_grows_only_after_a_logged_renewal(&b);
        bench_done(&b);
}

/* Rule K7. */
static void respite_needs_a_renewal_behind_its_key(void **state)
{
        struct bench b;

        (void)state;
        start(&b);
        b.catches = drops_proposals_after_the_key;
        announce(&b);
        assert_hold_grows_only_after_a_logged_renewal(&b);
        bench_done(&b);
}

static void request_of_an_earlier_boot_does_not_come_due(void **state)
{
        struct bench b;

        (void)state;
        start(&b);
        announce_with(&b, instant_after(bench_clock(&b, 1), BENCH_TTL));
        bench_wait(&b, 2 * BENCH_TTL);
        assert_false(bench_view(&b, 3).has_respite);
        stop_with_respite(&b);
        bench_done(&b);
}

/* Restarts the master with the local state that it has asked to write, while member 3 is down. */
static void restart_without_a_member(struct bench *b, bool keeps_local_state)
{
        char memo[BENCH_TEXT_SIZE];

        start(b);
        bench_lead(b, 2);
        bench_feed(b, 1, (struct node_event){ .type = NODE_MEMO_STORED, .ok = true });
        words_print(memo, sizeof(memo), "%s",
                    (const char *)b->machines[1].node->memo.written.bytes);
        bench_stop(b, 3);
        bench_stop(b, 1);
        b->config.memo = keeps_local_state ? memo : NULL;
        bench_run(b, 1, true);
        b->config.memo = NULL;
        bench_wait(b, BENCH_TTL);
        assert_true(bench_view(b, 1).holds);
        announce(b);
}

static void member_that_is_down_is_remembered_to_spare_the_lease(void **state)
{
        struct bench b;

        (void)state;
        restart_without_a_member(&b, true);
        assert_true(bench_view(&b, 1).is_restart_secured);
        bench_done(&b);
}

/* It may run a version that would expire the lease. */
static void member_that_was_never_heard_prevents_a_respite(void **state)
{
        struct bench b;

        (void)state;
        restart_without_a_member(&b, false);
        assert_false(bench_view(&b, 1).is_restart_secured);
        bench_done(&b);
}

/* The master has just announced its restart, and has not acted on that yet. */
static void scene_with_request(struct scene *x, struct bench *b)
{
        node_of(b, MASTER)->services->respite_asked = node_of(b, MASTER)->now;
        scene_init(x, b, MASTER);
}

static void only_a_serving_master_with_a_fresh_request_asks_for_a_respite(void **state)
{
        struct bench *b = start_cluster(state, (struct bench_setup){ 0 });
        struct scene x;

        bench_wait(b, BENCH_TTL);
        scene_with_request(&x, b);
        ASSERT_IF(0, scene_writes(&x, service_pause_look) && !scene_writes(&x, service_pause_look));
        ASSERT_IF(x.n->respite_asked.usec -= 5 * USEC_PER_SEC,
                  !scene_writes(&x, service_pause_look));
        ASSERT_IF(x.s->holder.over = true, !scene_writes(&x, service_pause_look));
        ASSERT_IF(x.s->holder.old_incarnation = 7, !scene_writes(&x, service_pause_look));
        ASSERT_IF(x.s->holder.close_by.usec += LEASE_LASTING,
                  !scene_writes(&x, service_pause_look));
}

/* It needs its engine to serve, so its successor should not wait. */
static void holder_that_is_still_promoting_gets_no_respite(void **state)
{
        struct bench *b = bench_of(state);

        bench_start(b, &(struct bench_setup){ 0 });
        b->machines[MASTER].endless = FAILOVER_STEP_ADDRESS_ADD;
        bench_wait(b, BENCH_TTL / 2);
        announce(b);
        assert_int_equal(bench_view(b, MASTER).state, FAILOVER_PROMOTING);
        assert_null(key_at(b, MASTER, SERVICE_KEY_KEPT));
}

/* Rule K6: the TTL of the first key would end before the second hold. */
static void each_request_gets_a_key_and_a_hold_of_its_own(void **state)
{
        struct bench *b = start_cluster(state, (struct bench_setup){ 0 });
        struct writes writes;

        announce(b);
        bench_wait(b, 2 * BENCH_TTL);
        assert_false(bench_view(b, MASTER).is_restart_secured); /* the request is old by now */
        node_of(b, MASTER)->services->respite_asked = b->now;
        assert_false(bench_view(b, MASTER).is_restart_secured);
        b->machines[MASTER].no_acks = true;
        announce(b);
        assert_false(bench_view(b, MASTER).is_restart_secured);
        acknowledge(b, b->machines[MASTER].holds[0].close_by, false);
        assert_true(bench_view(b, MASTER).is_restart_secured);
        writes = writes_of(b, LEADER, SERVICE_KEY_KEPT);
        assert_true(writes.n == 2 && writes.n_blind == 0);
}

static bool takes_respite(struct scene *x)
{
        x->s->respite = (struct node_respite){ 0 };
        service_respite_look(x->n, 0);
        return x->s->respite.close_by.usec != INSTANT_NEVER.usec;
}

/* Rule K7. */
static void respite_needs_the_conditions_of_a_lasting_hold(void **state)
{
        struct bench *b = start_cluster_with_etcd(state, (struct bench_setup){ .n_nodes = 2 });
        struct scene x;

        announce(b);
        etcd_bench_wait(*state, 2 * BENCH_RENEW);
        scene_init(&x, b, MASTER);
        ASSERT_IF(0, takes_respite(&x));
        ASSERT_IF(x.s->pause.epoch_own = 0, !takes_respite(&x));
        ASSERT_IF(x.s->pause.is_withdrawn = true, !takes_respite(&x));
        ASSERT_IF(x.s->pause.is_ordered = true, !takes_respite(&x));
        ASSERT_IF(x.n->current = false, !takes_respite(&x));
        ASSERT_IF(x.node->presences[STANDBY].version_shared = 0, !takes_respite(&x));
}

static bool is_replaced_by(struct scene *x, usec_t age)
{
        return service_respite_ends(x->n, 0, instant_before(x->n->now, age));
}

/* Rule K7. */
static void adopted_respite_ends_only_for_a_master_whose_renewal_is_confirmed_promptly(void **state)
{
        struct bench *b = start_cluster(state, (struct bench_setup){ 0 });
        struct node_service *s;
        struct scene x;

        announce(b);
        s = service_of(b, MASTER);
        s->respite = (struct node_respite){ .close_by = s->holder.close_by, .is_adopted = true };
        scene_init(&x, b, MASTER);
        ASSERT_IF(0, is_replaced_by(&x, 0) && !is_replaced_by(&x, BENCH_TTL / 2));
        ASSERT_IF(s->holder.old_incarnation = 7, !is_replaced_by(&x, 0));
        ASSERT_IF(s->holder.close_by.usec--, !is_replaced_by(&x, 0));
        ASSERT_IF(s->pause.stamp = INSTANT_NEVER, !is_replaced_by(&x, 0));
}

static bool needs_key_after(struct scene *x, struct instant confirmed)
{
        x->s->holder.hands_close_by = confirmed;
        service_respite_acknowledged(x->s);
        x->n->now = instant_before(x->s->holder.close_by, 1);
        return service_respite_needs_key(x->n, x->s);
}

/* Rule K8. An executor of an earlier version does not say which hold it confirms. */
static void key_is_needed_until_a_hold_that_came_after_the_respite_is_confirmed(void **state)
{
        struct bench *b = start_cluster(state, (struct bench_setup){ 0 });
        struct instant shorter = b->machines[MASTER].holds[0].close_by;
        struct scene x;

        announce(b);
        scene_init(&x, b, MASTER);
        ASSERT_IF(0, needs_key_after(&x, shorter)); /* that one came before */
        ASSERT_IF(x.s->respite.is_adopted = true, !needs_key_after(&x, shorter));
        ASSERT_IF(x.s->respite.is_adopted = true, needs_key_after(&x, INSTANT_NEVER));
        ASSERT_IF(x.s->respite.is_adopted = true,
                  needs_key_after(&x, x.s->respite.close_by) && x.s->respite.is_adopted);
}

/* The executor would otherwise accept a hold that is too long by mistake. */
static void only_the_hold_of_a_respite_says_that_it_is_one(void **state)
{
        struct bench *b = start_cluster(state, (struct bench_setup){ 0 });

        bench_wait(b, BENCH_RENEW);
        assert_false(bench_last(b, MASTER, NODE_HOLD)->effect.hold.is_respite);
        announce(b);
        assert_true(bench_last(b, MASTER, NODE_HOLD)->effect.hold.is_respite);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(slow_restarts_move_nothing_and_the_ttl_applies_again_afterwards),
                cmocka_unit_test(master_that_does_not_return_is_replaced_when_its_hold_has_ended),
                cmocka_unit_test(lease_is_spared_until_the_hands_confirm_the_shorter_hold),
                cmocka_unit_test(master_without_the_log_gets_no_more_time),
                cmocka_unit_test(respite_puts_no_end_to_a_kept_master),
                cmocka_unit_test(lasting_hold_needs_a_renewal_behind_its_key),
                cmocka_unit_test(respite_needs_a_renewal_behind_its_key),
                cmocka_unit_test(request_of_an_earlier_boot_does_not_come_due),
                cmocka_unit_test(member_that_is_down_is_remembered_to_spare_the_lease),
                cmocka_unit_test(member_that_was_never_heard_prevents_a_respite),
                BENCH_TEST(only_a_serving_master_with_a_fresh_request_asks_for_a_respite),
                BENCH_TEST(holder_that_is_still_promoting_gets_no_respite),
                BENCH_TEST(each_request_gets_a_key_and_a_hold_of_its_own),
                BENCH_TEST(respite_needs_the_conditions_of_a_lasting_hold),
                BENCH_TEST(
                        adopted_respite_ends_only_for_a_master_whose_renewal_is_confirmed_promptly),
                BENCH_TEST(key_is_needed_until_a_hold_that_came_after_the_respite_is_confirmed),
                BENCH_TEST(only_the_hold_of_a_respite_says_that_it_is_one),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
