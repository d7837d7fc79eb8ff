/*
 * A master that is kept without a quorum, and the key that spares its lease: rules K1 to K5 of
 * docs/design/kept-masters.md.
 */
#include "tests/unit/node/lease-bench.h"

static void order(struct bench *b, enum node_order_type type)
{
        assert_int_equal(bench_answer(b, bench_order(b, LEADER, type, NODE_NOBODY))->effect.outcome,
                         NODE_OK);
}

static bool hold_lasts(struct bench *b)
{
        return b->machines[MASTER].held[0] &&
               lease_lasts(b->machines[MASTER].holds[0].close_by, b->now);
}

static void keep(struct bench *b)
{
        order(b, NODE_ORDER_KEEP_MASTER);
        bench_wait(b, 3 * BENCH_RENEW);
        assert_true(hold_lasts(b));
}

static struct bench *start_kept(void **state)
{
        struct bench *b = start_cluster(state, (struct bench_setup){ .has_database = true });

        keep(b);
        return b;
}

static bool is_spared(struct bench *b)
{
        return key_at(b, LEADER, SERVICE_KEY_KEPT) != NULL;
}

/* Rule K3. */
static void key_goes_one_ttl_after_the_ordinary_hold_is_confirmed_in_each_pause(void **state)
{
        struct bench *b = start_cluster(state, (struct bench_setup){ 0 });
        struct writes writes;

        for (unsigned i = 0; i < 2; i++) {
                keep(b);
                order(b, NODE_ORDER_RESUME);
                assert_false(hold_lasts(b));
                assert_false(bench_view(b, STANDBY).reports[MASTER].is_kept);
                bench_wait(b, BENCH_TTL - 1);
                assert_true(is_spared(b));
                bench_wait(b, 2 * BENCH_RENEW);
                assert_false(is_spared(b));
        }
        bench_wait(b, BENCH_TTL);
        writes = writes_of(b, LEADER, SERVICE_KEY_KEPT);
        assert_true(writes.n == 4 && writes.n_blind == 0);
}

/* Rule K3. The hands are slow, and confirm a hold from before the resume only afterwards. */
static void late_confirmation_of_an_older_hold_does_not_free_the_key(void **state)
{
        for (unsigned is_lasting = 0; is_lasting <= 1; is_lasting++) {
                struct bench *b = start_cluster(state, (struct bench_setup){ 0 });
                struct instant older = b->machines[MASTER].holds[0].close_by;

                keep(b);
                if (is_lasting)
                        older = b->machines[MASTER].holds[0].close_by;
                b->machines[MASTER].mute_hands = true;
                order(b, NODE_ORDER_RESUME);
                acknowledge(b, older, false);
                bench_wait(b, 2 * BENCH_TTL);
                assert_true(is_spared(b));
        }
}

/* Rule K3. */
static void confirmation_that_a_lasting_hold_has_overtaken_does_not_free_the_key(void **state)
{
        struct bench *b = start_cluster(state, (struct bench_setup){ 0 });
        struct instant older = b->machines[MASTER].holds[0].close_by;

        keep(b);
        b->machines[MASTER].mute_hands = true;
        acknowledge(b, older, false);
        assert_false(service_pause_keeps(node_of(b, MASTER)->services, service_of(b, MASTER)));
        order(b, NODE_ORDER_RESUME);
        bench_wait(b, 2 * BENCH_TTL);
        assert_true(is_spared(b));
}

/* Rule K3. */
static void new_process_leaves_the_key_while_the_adopted_hold_may_last(void **state)
{
        struct bench *b = start_kept(state);

        bench_stop(b, MASTER);
        order(b, NODE_ORDER_RESUME);
        b->machines[MASTER].mute_hands = true;
        bench_run(b, MASTER, true);
        bench_wait(b, 3 * BENCH_TTL);
        assert_true(hold_lasts(b) && is_spared(b));
}

/* Rule K2. It has not heard the member that is down, but the first process has. */
static void new_process_writes_the_key_again_in_its_own_name(void **state)
{
        struct bench *b = start_kept(state);
        struct writes writes;

        bench_stop(b, STANDBY);
        restart(b, MASTER);
        say_status(b, MASTER);
        bench_wait(b, BENCH_TTL);
        writes = writes_of(b, LEADER, SERVICE_KEY_KEPT);
        assert_true(writes.n == 2 && writes.n_blind == 0);
        assert_true(hold_lasts(b));
}

/* Rule K2. The deletion may take effect at any time. */
static void master_does_not_rely_on_a_key_that_it_has_asked_to_delete(void **state)
{
        struct bench *b = start_kept(state);

        order(b, NODE_ORDER_RESUME);
        b->drop_proposals = true;
        bench_wait(b, BENCH_TTL + BENCH_RENEW);
        order(b, NODE_ORDER_KEEP_MASTER);
        bench_wait(b, BENCH_TTL);
        assert_true(is_spared(b) && !hold_lasts(b));
        b->drop_proposals = false;
        bench_wait(b, BENCH_TTL);
        assert_true(is_spared(b) && hold_lasts(b));
}

static bool extends(struct scene *x)
{
        return service_pause_extends(x->n, x->s);
}

/* Rule K2. With etcd, another candidate could lose the key in a restore. */
static void each_condition_of_a_lasting_hold_is_needed(void **state)
{
        struct bench *b = start_cluster_with_etcd(state, (struct bench_setup){ .n_nodes = 2 });
        struct scene x;

        (void)bench_order(b, MASTER, NODE_ORDER_KEEP_MASTER, NODE_NOBODY);
        etcd_bench_wait(*state, BENCH_TTL);
        scene_init(&x, b, MASTER);
        ASSERT_IF(0, extends(&x) && !service_pause_needs_entry(x.n, x.s));
        ASSERT_IF(x.s->pause.epoch_own = 0, !extends(&x));
        ASSERT_IF((x.s->pause.is_withdrawn = true, service_keys_changed(x.n)),
                  !extends(&x) && x.s->pause.is_withdrawn);
        ASSERT_IF(x.s->holder.over = true, !extends(&x));
        ASSERT_IF(x.s->holder.old_incarnation = 7, !extends(&x));
        ASSERT_IF(x.l->state = STORE_LEASE_FREE, !extends(&x));
        ASSERT_IF(x.l->holder = STANDBY, !extends(&x));
        ASSERT_IF(x.l->epoch++, !extends(&x));
        ASSERT_IF(x.node->presences[STANDBY].version_shared = 0, !extends(&x));
}

/* Rules K4 and K5. */
static void master_gives_up_its_lasting_hold_when_it_sees_the_key_go(void **state)
{
        struct bench *b = start_kept(state);

        b->drop_proposals = true;
        set_key(b, LEADER, SERVICE_KEY_KEPT, NULL);
        bench_wait(b, BENCH_HEARTBEAT);
        assert_false(hold_lasts(b));
}

/* Rule K5. It will never read the store again. */
static void deposed_node_ends_a_lasting_hold_before_it_has_caught_up(void **state)
{
        struct bench *b = start_kept(state);

        bench_isolate(b, MASTER, true);
        restart(b, MASTER);
        assert_true(hold_lasts(b));
        node_depose(node_of(b, MASTER), STANDBY);
        bench_feed(b, MASTER, (struct node_event){ .type = NODE_TIMEOUT });
        assert_false(b->machines[MASTER].held[0]);
        assert_true(service_lease_is_spent(node_of(b, MASTER)->services, 0));
}

/* Rule K3. The pause has ended, and the ordinary hold was confirmed long ago. */
static void only_the_holders_node_deletes_the_key_and_only_by_a_current_store(void **state)
{
        struct bench *b = start_cluster_with_etcd(state, (struct bench_setup){ .n_nodes = 2 });
        struct scene x;

        (void)bench_order(b, MASTER, NODE_ORDER_KEEP_MASTER, NODE_NOBODY);
        etcd_bench_wait(*state, BENCH_TTL);
        service_of(b, MASTER)->pause.is_ordered = service_of(b, MASTER)->pause.hands_rely = false;
        scene_init(&x, b, MASTER);
        ASSERT_IF(x.l->holder = STANDBY, !scene_writes(&x, service_pause_look));
        ASSERT_IF(x.n->current = false, !scene_writes(&x, service_pause_look));
        ASSERT_IF(x.node->etcd.state = NODE_ETCD_UNREACHABLE,
                  !scene_writes(&x, service_pause_look));
        ASSERT_IF(x.s->holder.epoch = 0, !scene_writes(&x, service_pause_look)); /* a reboot */
        ASSERT_IF((x.s->holder.epoch = 0, x.l->state = STORE_LEASE_FREE),
                  scene_writes(&x, service_pause_look));
        ASSERT_IF((x.s->holder.epoch = 0, x.l->epoch++), scene_writes(&x, service_pause_look));
        ASSERT_IF(0, scene_writes(&x, service_pause_look) && !scene_writes(&x, service_pause_look));
}

static bool may_keep(struct scene *x, enum node_order_type type)
{
        return !service_pause_objection(x->n, &(struct node_order){ .type = type });
}

static void only_a_master_that_is_known_to_understand_it_can_be_kept(void **state)
{
        struct scene x;

        scene_init(&x, start_cluster(state, (struct bench_setup){ 0 }), LEADER);
        ASSERT_IF(0, may_keep(&x, NODE_ORDER_KEEP_ALONE));
        ASSERT_IF(x.n->current = false, !may_keep(&x, NODE_ORDER_KEEP_MASTER));
        ASSERT_IF(x.l->state = STORE_LEASE_FREE, !may_keep(&x, NODE_ORDER_KEEP_MASTER));
        ASSERT_IF(x.s->view.reports[MASTER].can_leave = false,
                  may_keep(&x, NODE_ORDER_KEEP_MASTER) && !may_keep(&x, NODE_ORDER_KEEP_ALONE));
}

static bool doubts(struct scene *x)
{
        return service_pause_doubts_death(x->n, x->s) != NULL;
}

/* Rule K4. */
static void word_that_a_kept_master_is_off_is_doubted_while_a_standby_streams_from_it(void **state)
{
        struct scene x;

        scene_init(&x, start_kept(state), LEADER);
        ASSERT_IF(0, doubts(&x));
        ASSERT_IF(x.s->view.reports[STANDBY].upstream = LEADER, !doubts(&x));
        ASSERT_IF(x.s->view.reports[STANDBY].known = false, !doubts(&x));
        ASSERT_IF(x.s->view.lease = FAILOVER_LEASE_FREE, !doubts(&x));
        ASSERT_IF(x.s->view.epoch++, !doubts(&x));
}

static void strict_replication_stops_waiting_only_if_the_operator_asks_for_that(void **state)
{
        static const struct {
                enum sync_mode mode;
                enum node_order_type order;
                unsigned n_awaited;
        } cases[] = {
                { SYNC_SYNC, NODE_ORDER_PAUSE, 1 },
                { SYNC_SYNC, NODE_ORDER_KEEP_MASTER, 0 },
                { SYNC_STRICT, NODE_ORDER_KEEP_MASTER, 1 },
                { SYNC_STRICT, NODE_ORDER_KEEP_ALONE, 0 },
        };
        struct etcd_bench *e = *state;

        for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
                start_over(e);
                etcd_bench_start(e, 2, cases[i].mode);
                (void)bench_order(&e->b, MASTER, cases[i].order, NODE_NOBODY);
                etcd_bench_wait(e, BENCH_TTL);
                assert_int_equal(e->b.machines[MASTER].status.sync.number, cases[i].n_awaited);
                assert_int_equal(hold_lasts(&e->b), cases[i].order != NODE_ORDER_PAUSE);
                assert_false(bench_view(&e->b, STANDBY).is_keep_pending);
        }
}

/* The operator would then stop the standby, and commits would hang. */
static void keeping_is_pending_while_commits_may_still_wait_for_a_standby(void **state)
{
        struct failover_report *master;
        struct scene x;

        scene_init(&x, start_kept(state), LEADER);
        master = &x.s->view.reports[MASTER];
        ASSERT_IF(0, !service_pause_is_pending(x.s));
        ASSERT_IF(x.s->view.sync.order.number = 1, service_pause_is_pending(x.s));
        ASSERT_IF(master->sync_id++, service_pause_is_pending(x.s));
        /* Neither a database that is down nor an earlier version would ever confirm it. */
        ASSERT_IF((master->sync_id++, master->writable = false), !service_pause_is_pending(x.s));
        ASSERT_IF((master->sync_id++, master->can_leave = false), !service_pause_is_pending(x.s));
}

static void lasting_hold_shows_the_master_before_the_store_can_be_read(void **state)
{
        struct bench *b = start_kept(state);
        uint64_t epoch = bench_lease(b, MASTER)->epoch;
        struct node_service_view v;

        bench_isolate(b, MASTER, true);
        restart(b, MASTER);
        v = bench_view(b, MASTER);
        assert_true(v.holds && v.lasts && v.paused && v.is_kept && !v.is_keep_pending);
        assert_true(v.holder == MASTER && v.epoch == epoch && v.state == FAILOVER_MASTER);
        /* Whoever repeats this must ask again within a TTL. */
        assert_true(instant_until(v.valid_until, b->now) <= BENCH_TTL);
        assert_true(lease_lasts(bench_holder(b, MASTER)->hands_close_by, b->now));
}

static node_id foreseen_successor(struct bench *b)
{
        const struct failover_voters voters = { .is_up = { false, true, true, true }, .quorum = 2 };
        struct failover_prospect readiness;

        node_foresee(node_of(b, LEADER), 0, b->now, &voters, &readiness);
        return readiness.successor;
}

static void no_failover_is_promised_while_the_key_spares_the_lease(void **state)
{
        struct bench *b = start_kept(state);

        order(b, NODE_ORDER_RESUME);
        bench_wait(b, BENCH_TTL / 2);
        assert_int_equal(foreseen_successor(b), NODE_NOBODY);
        bench_wait(b, BENCH_TTL);
        assert_int_equal(foreseen_successor(b), STANDBY);
}

/* Rule K1. */
static void key_of_another_epoch_keeps_nobody(void **state)
{
        static const char *const values[] = { "1 1", "1 1 1", "nonsense" };
        struct bench *b = start_cluster(state, (struct bench_setup){ 0 });

        bench_stop(b, MASTER);
        for (size_t i = 0; i < sizeof(values) / sizeof(values[0]); i++) {
                set_key(b, LEADER, SERVICE_KEY_KEPT, values[i]);
                assert_false(bench_view(b, LEADER).is_kept || bench_view(b, LEADER).has_respite);
        }
        bench_master(b, STANDBY);
}

/* The operator would take it as leave to stop the other members. */
static void master_does_not_call_itself_kept_once_it_has_begun_to_end_that(void **state)
{
        struct scene x;

        scene_init(&x, start_kept(state), MASTER);
        ASSERT_IF(0, service_pause_keeps(x.n, x.s));
        ASSERT_IF(x.s->holder.over = true, !service_pause_keeps(x.n, x.s));
        ASSERT_IF(x.s->holder.close_by = x.n->now, !service_pause_keeps(x.n, x.s));
}

static void member_learns_of_the_pause_from_a_snapshot_too(void **state)
{
        struct scene x;

        scene_init(&x, start_kept(state), STANDBY);
        x.s->view.paused = false; /* as it was before the snapshot */
        service_store_replaced(x.n);
        service_look(x.n);
        assert_true(x.s->view.paused);
}

/* Rule K5. The entry has been applied earlier in the same step. */
static void no_lasting_hold_is_given_once_the_store_has_the_resume(void **state)
{
        struct bench *b = start_kept(state);
        struct scene x;

        order(b, NODE_ORDER_RESUME);
        scene_init(&x, b, MASTER);
        ASSERT_IF((x.s->pause.is_ordered = true, service_keys_changed(x.n)), !extends(&x));
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                BENCH_TEST(key_goes_one_ttl_after_the_ordinary_hold_is_confirmed_in_each_pause),
                BENCH_TEST(late_confirmation_of_an_older_hold_does_not_free_the_key),
                BENCH_TEST(confirmation_that_a_lasting_hold_has_overtaken_does_not_free_the_key),
                BENCH_TEST(new_process_leaves_the_key_while_the_adopted_hold_may_last),
                BENCH_TEST(new_process_writes_the_key_again_in_its_own_name),
                BENCH_TEST(master_does_not_rely_on_a_key_that_it_has_asked_to_delete),
                BENCH_TEST(each_condition_of_a_lasting_hold_is_needed),
                BENCH_TEST(master_gives_up_its_lasting_hold_when_it_sees_the_key_go),
                BENCH_TEST(deposed_node_ends_a_lasting_hold_before_it_has_caught_up),
                BENCH_TEST(only_the_holders_node_deletes_the_key_and_only_by_a_current_store),
                BENCH_TEST(only_a_master_that_is_known_to_understand_it_can_be_kept),
                BENCH_TEST(
                        word_that_a_kept_master_is_off_is_doubted_while_a_standby_streams_from_it),
                BENCH_TEST(strict_replication_stops_waiting_only_if_the_operator_asks_for_that),
                BENCH_TEST(keeping_is_pending_while_commits_may_still_wait_for_a_standby),
                BENCH_TEST(lasting_hold_shows_the_master_before_the_store_can_be_read),
                BENCH_TEST(no_failover_is_promised_while_the_key_spares_the_lease),
                BENCH_TEST(key_of_another_epoch_keeps_nobody),
                BENCH_TEST(master_does_not_call_itself_kept_once_it_has_begun_to_end_that),
                BENCH_TEST(member_learns_of_the_pause_from_a_snapshot_too),
                BENCH_TEST(no_lasting_hold_is_given_once_the_store_has_the_resume),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
