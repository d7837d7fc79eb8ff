/* A database accepts writes without a lease: rules R1 to R5 of docs/design/kept-masters.md. */
#include <stdlib.h>

#include "election/base/memory.h"
#include "tests/unit/node/lease-bench.h"

static enum node_outcome order(struct bench *b, node_id node, struct node_order what)
{
        bench_forget(b);
        bench_feed(
                b, node,
                (struct node_event){ .type = NODE_ORDER, .request = ++b->request, .order = what });
        bench_wait(b, BENCH_TTL);
        return bench_answer(b, b->request)->effect.outcome;
}

static const struct node_order bootstrap = { .type = NODE_ORDER_BOOTSTRAP };
static const struct node_order keep = { .type = NODE_ORDER_KEEP_ALONE };
static const struct node_order removal = { .type = NODE_ORDER_REMOVE };
static const struct node_order bootstrap_vouched = { .type = NODE_ORDER_BOOTSTRAP,
                                                     .master_is_off = true };

static int start(void **state)
{
        struct bench *b = must_alloc(1, sizeof(*b));

        *state = b;
        bench_start(b, &(struct bench_setup){ .has_database = true });
        bench_lead(b, 3);
        report_standby(b, 1);
        report_standby(b, 2);
        assert_int_equal(order(b, 1, bootstrap), NODE_OK);
        return 0;
}

static int stop(void **state)
{
        bench_done(*state);
        free(*state);
        return 0;
}

static void only_a_kept_master_removes_its_service(void **state)
{
        assert_int_equal(order(*state, 1, removal), NODE_REFUSED);
        assert_int_equal(order(*state, 1, keep), NODE_OK);
        assert_int_equal(order(*state, 2, removal), NODE_REFUSED);
        assert_int_equal(order(*state, 1, removal), NODE_OK);
}

static void removal_needs_a_report_from_each_node_of_the_service(void **state)
{
        assert_int_equal(order(*state, 1, keep), NODE_OK);
        bench_stop(*state, 2);
        bench_stop(*state, 1);
        bench_run(*state, 1, true);
        bench_feed(*state, 1, (struct node_event){ .type = NODE_HANDS_STATUS });
        bench_wait(*state, BENCH_TTL);
        assert_int_equal(order(*state, 1, removal), NODE_REFUSED);
}

/* The database of node 1 goes on without failoverd. */
static void remove_and_leave(struct bench *b)
{
        assert_int_equal(order(b, 1, keep), NODE_OK);
        assert_int_equal(order(b, 1, removal), NODE_OK);
        bench_stop(b, 1);
        bench_wait(b, 3 * BENCH_TTL);
}

static void nobody_takes_the_free_lease_of_a_removed_service(void **state)
{
        struct bench *b = *state;

        remove_and_leave(b);
        assert_true(b->machines[1].status.writable && !b->machines[2].status.writable);
        assert_int_equal(bench_lease(b, 2)->state, STORE_LEASE_FREE);
}

static void node_that_streams_is_never_bootstrapped(void **state)
{
        remove_and_leave(*state);
        assert_int_equal(order(*state, 2, bootstrap_vouched), NODE_REFUSED);
}

static void standby_is_bootstrapped_only_if_the_master_is_said_to_be_off(void **state)
{
        remove_and_leave(*state);
        report_standby(*state, 2);
        assert_int_equal(order(*state, 2, bootstrap), NODE_REFUSED);
        assert_int_equal(order(*state, 2, bootstrap_vouched), NODE_OK);
}

static bool may_remove(struct scene *x)
{
        return !service_removal_objection(x->n, &removal);
}

/* Rule R1. */
static void each_obstacle_alone_prevents_a_removal(void **state)
{
        struct scene x;

        assert_true(would_accept(*state, MASTER, removal)); /* it would be kept first */
        assert_int_equal(order(*state, MASTER, keep), NODE_OK);
        scene_init(&x, *state, MASTER);
        ASSERT_IF(0, may_remove(&x));
        ASSERT_IF(x.n->current = false, !may_remove(&x));
        ASSERT_IF(x.s->view.reports[STANDBY].can_leave = false, !may_remove(&x));
        ASSERT_IF(x.s->view.follows = true, !may_remove(&x));
        ASSERT_IF(x.s->view.order.type = FAILOVER_ORDER_SWITCHOVER, !may_remove(&x));
        ASSERT_IF(x.s->view.reports[MASTER].is_kept = false, !may_remove(&x));
        ASSERT_IF(x.s->failover = service_of(*state, STANDBY)->failover, !may_remove(&x));
}

static void remove_service(struct bench *b)
{
        assert_int_equal(order(b, MASTER, keep), NODE_OK);
        assert_int_equal(order(b, MASTER, removal), NODE_OK);
}

/* Rule R4. */
static void no_word_of_the_operator_makes_a_second_primary(void **state)
{
        struct bench *b = *state;

        remove_service(b);
        report_standby(b, STANDBY);
        bench_wait(b, BENCH_TTL);
        assert_false(would_accept(b, STANDBY, bootstrap_vouched));
        b->machines[MASTER].status.state = FAILOVER_DATABASE_DOWN;
        say_status(b, MASTER);
        assert_true(would_accept(b, STANDBY, bootstrap_vouched));
}

static const struct node_order adoption = { .type = NODE_ORDER_BOOTSTRAP,
                                            .bootstrap = FAILOVER_BOOTSTRAP_ADOPT };

/* Rules R2 to R4. The hands refuse a step whose id they have had. */
static void last_master_brings_the_service_back_as_often_as_it_is_removed(void **state)
{
        struct bench *b = *state;
        struct writes writes;

        for (unsigned i = 0; i < 2; i++) {
                uint64_t last_step = service_of(b, MASTER)->step_started_id;

                remove_service(b);
                bench_wait(b, BENCH_TTL);
                assert_int_equal(bench_view(b, LEADER).last_master, MASTER);
                assert_null(key_at(b, LEADER, SERVICE_KEY_KEPT));
                say_status(b, MASTER);
                assert_int_equal(order(b, MASTER, adoption), NODE_OK);
                for (const struct bench_seen *s = b->seen; s < b->seen + b->n_seen; s++)
                        if (s->node == MASTER && s->effect.type == NODE_RUN)
                                assert_true(s->effect.run.id > last_step);
                assert_true(bench_view(b, MASTER).holds && !bench_view(b, LEADER).is_removed);
        }
        writes = writes_of(b, LEADER, SERVICE_KEY_REMOVED);
        assert_true(writes.n == 4 && writes.n_blind == 0);
}

static void confirm_hold(struct service_node *n)
{
        service_removal_end(n, &n->services[0]);
}

static bool stays_removed(struct scene *x)
{
        service_removal_look(x->n, 0);
        return x->s->removal.is_removed;
}

/* Rules R3 and R4. */
static void only_a_grant_whose_hold_is_confirmed_ends_the_removal(void **state)
{
        struct scene x;

        remove_service(*state);
        scene_init(&x, *state, MASTER);
        ASSERT_IF(0, !scene_writes(&x, confirm_hold));
        ASSERT_IF(x.s->holder.epoch = x.l->epoch, scene_writes(&x, confirm_hold));
        ASSERT_IF((x.s->holder.epoch = x.l->epoch, x.s->holder.over = true),
                  !scene_writes(&x, confirm_hold));
        ASSERT_IF(x.s->removal.last_epoch = x.l->epoch, stays_removed(&x));
        ASSERT_IF(x.s->removal.last_epoch = x.l->epoch - 1, !stays_removed(&x));
        /* That node may have promoted its database, so nobody is known to be the last master. */
        ASSERT_IF(x.l->holder = STANDBY, stays_removed(&x) && x.s->removal.master == NODE_NOBODY);
}

/* A start reads a removal that ended long ago. */
static void removal_is_not_acted_on_before_the_node_has_caught_up(void **state)
{
        struct scene x;

        scene_init(&x, *state, MASTER);
        ASSERT_IF((x.s->removal.is_stored = true, x.n->current = false), !stays_removed(&x));
}

/* Rule R3: it keeps the standbys from succeeding the master that is being adopted. */
static void removal_deletes_the_record_of_sync_but_no_nomination(void **state)
{
        struct bench *b = *state;
        char value[SERVICE_KEY_VALUE_SIZE];

        remove_service(b);
        for (uint64_t epoch = 0; epoch <= 1; epoch++) {
                service_sync_print(&(struct sync_record){ .epoch = epoch,
                                                          .master = MASTER,
                                                          .members = node_set_of(MASTER) },
                                   value);
                set_key(b, LEADER, SERVICE_KEY_SYNC, value);
                set_key(b, LEADER, SERVICE_KEY_PAUSED, "1");
                bench_wait(b, BENCH_TTL);
                assert_int_equal(key_at(b, LEADER, SERVICE_KEY_SYNC) != NULL, epoch == 0);
                assert_null(key_at(b, LEADER, SERVICE_KEY_PAUSED));
        }
        assert_int_equal(writes_of(b, LEADER, SERVICE_KEY_STALE).n, 0);
}

/* The master of a service without a database does not hear of its removal. */
static struct bench *remove_behind_the_masters_back(void **state)
{
        struct bench *b = start_cluster(state, (struct bench_setup){ 0 });

        bench_isolate(b, MASTER, true);
        (void)bench_order(b, LEADER, NODE_ORDER_REMOVE, NODE_NOBODY);
        return b;
}

/* Rule R5. */
static void key_that_guards_the_last_master_stays_until_its_lease_is_free(void **state)
{
        struct bench *b = remove_behind_the_masters_back(state);

        set_key(b, LEADER, SERVICE_KEY_BYSTANDERS, "1 1 0");
        set_key(b, LEADER, SERVICE_KEY_KEPT, "1 1");
        bench_wait(b, BENCH_TTL / 2);
        assert_true(key_at(b, LEADER, SERVICE_KEY_BYSTANDERS) &&
                    key_at(b, LEADER, SERVICE_KEY_KEPT));
        bench_wait(b, BENCH_TTL);
        assert_false(key_at(b, LEADER, SERVICE_KEY_BYSTANDERS) ||
                     key_at(b, LEADER, SERVICE_KEY_KEPT));

        /* Rule K8: that of a respite is left to expire. */
        set_key(b, LEADER, SERVICE_KEY_KEPT, "1 1 1");
        set_key(b, LEADER, SERVICE_KEY_PAUSED, "1");
        bench_wait(b, BENCH_TTL);
        assert_true(key_at(b, LEADER, SERVICE_KEY_KEPT) && !key_at(b, LEADER, SERVICE_KEY_PAUSED));
}

static void look_at_removal(struct service_node *n)
{
        service_removal_look(n, 0);
}

static bool deletes_record(struct scene *x)
{
        return scene_writes(x, look_at_removal);
}

/* Rule R5, so that F2 still holds after a resume. */
static void record_of_fencing_stays_until_the_release_of_its_node_is_verified(void **state)
{
        struct bench *b = remove_behind_the_masters_back(state);
        char value[SERVICE_KEY_VALUE_SIZE];
        struct scene x;

        service_fencing_print(&(struct fencing_record){ .epoch = 1, .node = MASTER }, value);
        set_key(b, LEADER, SERVICE_KEY_FENCING, value);
        service_of(b, LEADER)->removal.retry_at = INSTANT_NEVER;
        scene_init(&x, b, LEADER);
        ASSERT_IF(0, !deletes_record(&x));
        ASSERT_IF(x.s->view.fencing.end = FENCING_END_RELEASED,
                  deletes_record(&x) && !deletes_record(&x));
        ASSERT_IF(x.l->state = STORE_LEASE_FREE, deletes_record(&x));
        ASSERT_IF((x.l->state = STORE_LEASE_FREE, x.l->expired = true), !deletes_record(&x));
        ASSERT_IF((x.l->state = STORE_LEASE_FREE, x.l->holder = STANDBY), !deletes_record(&x));
}

static bool must_release(struct scene *x)
{
        return service_lease_state(x->n, 0) == FAILOVER_LEASE_EARLIER;
}

/* Rules R5 and L13. */
static void only_the_machine_that_holds_the_lease_of_a_removed_service_releases_it(void **state)
{
        struct scene x;

        scene_init(&x, remove_behind_the_masters_back(state), STANDBY);
        ASSERT_IF(0, !must_release(&x));
        ASSERT_IF(x.l->holder = STANDBY, must_release(&x));
        ASSERT_IF((x.l->holder = STANDBY, x.l->incarnation += boot_incarnation(1, 0)),
                  !must_release(&x));
}

static void service_that_has_never_had_a_master_stays_without_one_when_it_is_removed(void **state)
{
        struct bench *b = bench_of(state);

        bench_start(b, &(struct bench_setup){ .n_candidates = 1 });
        bench_stop(b, MASTER);
        bench_wait(b, BENCH_TTL);
        set_key(b, LEADER, SERVICE_KEY_PAUSED, "1");
        set_key(b, LEADER, SERVICE_KEY_REMOVED, "1 7");
        bench_run(b, MASTER, false);
        bench_wait(b, 2 * BENCH_TTL);
        assert_true(bench_view(b, MASTER).is_removed && !bench_lease(b, MASTER));
        assert_null(key_at(b, LEADER, SERVICE_KEY_PAUSED));
}

static void key_that_cannot_be_read_removes_the_service_and_names_no_master(void **state)
{
        static const char *const values[] = { "nonsense", "99 0" };

        for (size_t i = 0; i < sizeof(values) / sizeof(values[0]); i++) {
                struct bench *b = start_cluster(state, (struct bench_setup){ 0 });

                set_key(b, LEADER, SERVICE_KEY_REMOVED, "1 1"); /* a removal that has ended */
                assert_false(bench_view(b, LEADER).is_removed);
                set_key(b, LEADER, SERVICE_KEY_REMOVED, values[i]);
                assert_true(bench_view(b, LEADER).is_removed);
                assert_int_equal(bench_view(b, LEADER).last_master, NODE_NOBODY);
        }
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, start, stop)

int main(void)
{
        const struct CMUnitTest tests[] = {
                TEST(only_a_kept_master_removes_its_service),
                TEST(removal_needs_a_report_from_each_node_of_the_service),
                TEST(nobody_takes_the_free_lease_of_a_removed_service),
                TEST(node_that_streams_is_never_bootstrapped),
                TEST(standby_is_bootstrapped_only_if_the_master_is_said_to_be_off),
                TEST(each_obstacle_alone_prevents_a_removal),
                TEST(no_word_of_the_operator_makes_a_second_primary),
                TEST(last_master_brings_the_service_back_as_often_as_it_is_removed),
                TEST(only_a_grant_whose_hold_is_confirmed_ends_the_removal),
                TEST(removal_is_not_acted_on_before_the_node_has_caught_up),
                TEST(removal_deletes_the_record_of_sync_but_no_nomination),
                BENCH_TEST(key_that_guards_the_last_master_stays_until_its_lease_is_free),
                BENCH_TEST(record_of_fencing_stays_until_the_release_of_its_node_is_verified),
                BENCH_TEST(only_the_machine_that_holds_the_lease_of_a_removed_service_releases_it),
                BENCH_TEST(
                        service_that_has_never_had_a_master_stays_without_one_when_it_is_removed),
                BENCH_TEST(key_that_cannot_be_read_removes_the_service_and_names_no_master),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
