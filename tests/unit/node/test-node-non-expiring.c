/*
 * With etcd, a master does without the members that it has recorded as non-expiring members: rule E9 of
 * docs/design/etcd.md.
 */
#include <inttypes.h>

#include "election/base/words.h"
#include "tests/unit/node/lease-bench.h"

enum { UNLISTED = 3 };

#define ABSENCE (90 * USEC_PER_SEC)

static struct bench *start(void **state)
{
        return start_cluster_with_etcd(state, (struct bench_setup){ 0 });
}

static node_set done_without(struct bench *b)
{
        return service_non_expiring(node_of(b, MASTER)->services, 0);
}

static void master_needs_no_member_that_its_service_does_not_list(void **state)
{
        struct bench *b = start(state);
        struct writes writes = writes_of(b, MASTER, SERVICE_KEY_BYSTANDERS);

        assert_true(writes.n == 1 && writes.n_blind == 0);
        assert_int_equal(service_of(b, STANDBY)->view.bystanders, node_set_of(UNLISTED));
        bench_stop(b, UNLISTED);
        etcd_bench_fail(*state);
        assert_true(bench_view(b, MASTER).holds);
        bench_stop(b, STANDBY);
        etcd_bench_wait(*state, BENCH_TTL);
        assert_false(bench_view(b, MASTER).holds);
}

/* Its own file even makes it a candidate. */
static void non_expiring_member_expires_nothing_until_the_operator_vouches_for_the_master(
        void **state)
{
        struct etcd_bench *e = *state;
        struct bench *b = start(state);

        b->services[0].failover.members[b->services[0].failover.n_members++] = UNLISTED;
        etcd_bench_restart(e, UNLISTED);
        etcd_bench_wait(e, BENCH_TTL);
        assert_false(bench_view(b, UNLISTED).is_master_unknown);
        e->members[MASTER].link = e->members[STANDBY].link = ETCD_BENCH_DOWN;
        bench_isolate(b, UNLISTED, true);
        etcd_bench_wait(e, 2 * BENCH_TTL);
        assert_true(bench_view(b, MASTER).holds && bench_view(b, UNLISTED).is_master_unknown);
        assert_int_equal(bench_view(b, UNLISTED).lease, FAILOVER_LEASE_THEIRS);
        bench_stop(b, MASTER);
        bench_stop(b, STANDBY);
        (void)bench_order(b, UNLISTED, NODE_ORDER_MASTER_IS_OFF, NODE_NOBODY);
        etcd_bench_wait(e, BENCH_TTL);
        assert_true(bench_view(b, UNLISTED).holds);
}

static void each_process_of_the_master_writes_a_record_of_its_own(void **state)
{
        struct bench *b = start(state);
        struct writes writes;

        etcd_bench_restart(*state, MASTER);
        etcd_bench_wait(*state, BENCH_TTL);
        writes = writes_of(b, MASTER, SERVICE_KEY_BYSTANDERS);
        assert_true(writes.n == 2 && writes.n_blind == 0);
        assert_int_equal(done_without(b), node_set_of(UNLISTED));
}

/* The record has just arrived, as if the process @incarnation had written it. */
static void replace_record(struct etcd_bench *e, uint64_t incarnation)
{
        uint64_t before = service_of(&e->b, MASTER)->non_expiring.version;
        char value[SERVICE_KEY_VALUE_SIZE];

        words_print(value, sizeof(value), "%" PRIu64 " %" PRIu64 " %u",
                    bench_lease(&e->b, MASTER)->epoch, incarnation, node_set_of(UNLISTED));
        set_key(&e->b, MASTER, SERVICE_KEY_BYSTANDERS, value);
        etcd_bench_wait(e, 10 * USEC_PER_MSEC);
        assert_int_not_equal(service_of(&e->b, MASTER)->non_expiring.version, before);
}

/* An expiry that the non-expiring member has proposed before it saw the record could take effect until then. */
static void master_relies_on_its_record_only_after_a_renewal_behind_it(void **state)
{
        struct bench *b = start(state);
        uint64_t renewed;

        replace_record(*state, b->machines[MASTER].incarnation);
        assert_int_equal(done_without(b), 0);
        etcd_bench_wait(*state, BENCH_RENEW + BENCH_HEARTBEAT);
        assert_int_equal(done_without(b), node_set_of(UNLISTED));
        renewed = bench_lease(b, MASTER)->renewed;
        etcd_bench_wait(*state, BENCH_TTL);
        assert_int_equal(bench_lease(b, MASTER)->renewed, renewed); /* one is enough */
}

static void master_relies_only_on_the_newest_record_and_only_in_its_epoch(void **state)
{
        struct bench *b = start(state);
        struct scene x;

        scene_init(&x, b, MASTER);
        ASSERT_IF(0, done_without(b) != 0);
        ASSERT_IF((x.s->non_expiring.members |= node_set_of(STANDBY), service_keys_changed(x.n)),
                  !node_set_has(done_without(b), STANDBY));
        ASSERT_IF(x.s->holder.epoch++, done_without(b) == 0);
        ASSERT_IF((x.s->holder.epoch++, x.l->epoch++), done_without(b) == 0);
}

/* The new process may be of a version that knows no non-expiring members. The write may arrive unseen. */
static void master_stops_relying_on_a_record_before_it_changes_it(void **state)
{
        struct etcd_bench *e = *state;
        struct bench *b = start(state);

        e->members[MASTER].link = ETCD_BENCH_HANGS;
        bench_stop(b, UNLISTED);
        node_of(b, MASTER)->presences[UNLISTED].can_stand_by = false;
        etcd_bench_wait(e, BENCH_RENEW);
        service_keys_changed(node_of(b, MASTER)->services); /* it still reads the old record */
        assert_int_equal(done_without(b), 0);
        assert_int_equal(service_of(b, MASTER)->non_expiring.epoch_own, 0);
        e->members[MASTER].link = ETCD_BENCH_WORKS;
        etcd_bench_wait(e, BENCH_TTL);
        assert_int_equal(service_of(b, STANDBY)->non_expiring.members, 0);
        assert_int_equal(writes_of(b, MASTER, SERVICE_KEY_BYSTANDERS).n, 2);
}

static bool stands_by(struct scene *x)
{
        return service_bystanders_include_us(x->n, x->l->service);
}

static void record_binds_nobody_to_a_free_lease_or_to_its_own(void **state)
{
        struct scene x;

        scene_init(&x, start(state), UNLISTED);
        ASSERT_IF(0, stands_by(&x) && service_bystanders_recorded(x.n, x.s) != 0);
        ASSERT_IF(x.l->state = STORE_LEASE_FREE,
                  !stands_by(&x) && service_bystanders_recorded(x.n, x.s) == 0);
        ASSERT_IF(x.l->holder = UNLISTED,
                  !stands_by(&x) && service_bystanders_recorded(x.n, x.s) == 0);
        x.node->config.has_etcd = false; /* the cluster has returned to its own store */
        assert_false(stands_by(&x));
}

static void only_a_master_that_is_in_step_with_etcd_writes_the_record(void **state)
{
        struct scene x;

        service_of(start(state), MASTER)->non_expiring.epoch_own = 0;
        scene_init(&x, bench_of(state), MASTER);
        ASSERT_IF(x.n->current = false, !scene_writes(&x, service_bystanders_look));
        ASSERT_IF(x.node->etcd.state = NODE_ETCD_UNREACHABLE,
                  !scene_writes(&x, service_bystanders_look));
        ASSERT_IF(x.s->holder.over = true, !scene_writes(&x, service_bystanders_look));
        ASSERT_IF(0, scene_writes(&x, service_bystanders_look));
}

/* As if the master had last had a sign of life from the others that long ago. */
static void let_absence_pass(struct etcd_bench *e)
{
        struct node *n = node_of(&e->b, MASTER);

        n->contact.heard[STANDBY] = n->etcd.others_wrote_at = n->etcd.trusted_since =
                instant_before(e->b.now, ABSENCE);
        etcd_bench_wait(e, BENCH_TTL);
}

/* Without a database, it misses nothing. */
static void standby_with_a_database_is_a_non_expiring_member_while_it_is_long_absent(void **state)
{
        for (unsigned has_database = 0; has_database <= 1; has_database++) {
                struct bench *b = start_cluster_with_etcd(
                        state, (struct bench_setup){ .n_nodes = 2, .has_database = has_database });

                bench_stop(b, STANDBY);
                etcd_bench_wait(*state, BENCH_TTL);
                assert_int_equal(done_without(b), 0);
                let_absence_pass(*state);
                assert_int_equal(done_without(b), has_database ? node_set_of(STANDBY) : 0);
                etcd_bench_restart(*state, STANDBY);
                etcd_bench_wait(*state, BENCH_TTL);
                assert_int_equal(service_of(b, STANDBY)->non_expiring.members, 0);
                assert_int_equal(done_without(b), 0);
        }
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                BENCH_TEST(master_needs_no_member_that_its_service_does_not_list),
                BENCH_TEST(
                        non_expiring_member_expires_nothing_until_the_operator_vouches_for_the_master),
                BENCH_TEST(each_process_of_the_master_writes_a_record_of_its_own),
                BENCH_TEST(master_relies_on_its_record_only_after_a_renewal_behind_it),
                BENCH_TEST(master_relies_only_on_the_newest_record_and_only_in_its_epoch),
                BENCH_TEST(master_stops_relying_on_a_record_before_it_changes_it),
                BENCH_TEST(record_binds_nobody_to_a_free_lease_or_to_its_own),
                BENCH_TEST(only_a_master_that_is_in_step_with_etcd_writes_the_record),
                BENCH_TEST(
                        standby_with_a_database_is_a_non_expiring_member_while_it_is_long_absent),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
