/* Two voters and their tiebreaker, by the rules T1 to T8. The test plays etcd. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "election/base/memory.h"
#include "tests/lib/node-rig.h"

#define TICK (10 * USEC_PER_MSEC)

struct pair {
        struct bench b;
        struct tiebreak_value key;
        bool is_cut_off[3]; /* from etcd, by id */
        unsigned n_writes;
        node_id master, standby; /* at the start */
};

static void serve(struct pair *p, node_id id)
{
        const struct node *n = p->b.machines[id].node;
        struct tiebreak_answer answer = { .outcome = TIEBREAK_READ, .found = p->key };
        const struct tiebreak_request *r;

        if (!n || !n->tiebreak.is_asking)
                return;
        r = &n->tiebreak.request;
        if (p->is_cut_off[id]) {
                answer.outcome = TIEBREAK_FAILED;
        } else if (r->next.exists && tiebreak_value_equal(&r->expected, &p->key)) {
                answer.outcome = TIEBREAK_WRITTEN;
                p->key = r->next;
                p->n_writes++;
        }
        bench_feed(&p->b, id,
                   (struct node_event){ .type = NODE_TIEBREAK_ANSWERED, .tiebreak = &answer });
}

static bool holds(struct pair *p, node_id id)
{
        return p->b.machines[id].node && bench_view(&p->b, id).holds;
}

static void pass(struct pair *p, usec_t length)
{
        for (usec_t passed = 0; passed < length; passed += TICK) {
                bench_forget(&p->b);
                bench_wait(&p->b, TICK);
                serve(p, 1);
                serve(p, 2);
                assert_false(holds(p, 1) && holds(p, 2));
        }
}

static enum tiebreak_state state_of(const struct pair *p)
{
        return tiebreak_record_parse(&p->key).state;
}

static bool is_alone(const struct pair *p, node_id id)
{
        return raft_is_alone(node_raft(p->b.machines[id].node));
}

static void restart(struct pair *p, node_id id, bool adopts)
{
        bench_stop(&p->b, id);
        bench_run(&p->b, id, adopts);
}

static int start(void **state)
{
        struct pair *p = must_alloc(1, sizeof(*p));

        *state = p;
        bench_start(&p->b, &(struct bench_setup){ .n_nodes = 2, .has_disks = true });
        p->b.config.has_tiebreaker = true;
        restart(p, 1, false);
        restart(p, 2, false);
        bench_meet(&p->b);
        pass(p, 3 * BENCH_TTL);
        p->master = holds(p, 1) ? 1 : 2;
        p->standby = holds(p, 1) ? 2 : 1;
        assert_true(holds(p, p->master));
        assert_int_equal(state_of(p), TIEBREAK_FREE);
        return 0;
}

static int end(void **state)
{
        struct pair *p = *state;

        bench_done(&p->b);
        free(p);
        return 0;
}

static void pair_at_rest_writes_nothing_and_needs_no_etcd(void **state)
{
        struct pair *p = *state;
        unsigned n_writes = p->n_writes;

        pass(p, 2 * BENCH_TTL);
        assert_int_equal(p->n_writes, n_writes);
        assert_true(node_tiebreak_view(p->b.machines[1].node).is_ready[2]);
        p->is_cut_off[1] = p->is_cut_off[2] = true;
        pass(p, 2 * BENCH_TTL);
        assert_true(holds(p, p->master));
        assert_false(node_tiebreak_view(p->b.machines[1].node).is_ready[2]);
}

static void standby_takes_over_soon_after_the_ttl(void **state)
{
        struct pair *p = *state;

        bench_stop(&p->b, p->master);
        pass(p, BENCH_TTL);
        assert_false(holds(p, p->standby));
        pass(p, 300 * USEC_PER_MSEC);
        assert_true(holds(p, p->standby));
}

static void master_wins_a_partition_and_frees_the_record_afterwards(void **state)
{
        struct pair *p = *state;
        uint64_t epoch = bench_view(&p->b, p->master).epoch;

        bench_isolate(&p->b, p->standby, true);
        pass(p, 3 * BENCH_TTL);
        assert_true(holds(p, p->master) && is_alone(p, p->master));
        bench_isolate(&p->b, p->standby, false);
        pass(p, BENCH_TTL / 3);
        assert_int_equal(state_of(p), TIEBREAK_FREE);
        assert_false(is_alone(p, p->master));
        assert_int_equal(bench_view(&p->b, p->master).epoch, epoch);
}

static void restart_of_a_master_that_is_alone_keeps_its_lease(void **state)
{
        struct pair *p = *state;
        uint64_t epoch = bench_view(&p->b, p->master).epoch;

        bench_stop(&p->b, p->standby);
        pass(p, BENCH_TTL);
        restart(p, p->master, true);
        pass(p, 2 * BENCH_TTL);
        assert_true(holds(p, p->master));
        assert_int_equal(bench_view(&p->b, p->master).epoch, epoch);
}

static void standby_that_saw_the_record_taken_believes_no_restore(void **state)
{
        struct pair *p = *state;
        struct tiebreak_value snapshot = p->key;

        bench_isolate(&p->b, p->standby, true);
        pass(p, BENCH_TTL);
        bench_stop(&p->b, p->master);
        p->key = snapshot;
        pass(p, 3 * BENCH_TTL);
        assert_false(is_alone(p, p->standby));
}

static void standby_that_has_seen_no_record_does_not_make_one(void **state)
{
        struct pair *p = *state;

        bench_stop(&p->b, p->master);
        p->key.exists = false;
        restart(p, p->standby, false);
        pass(p, 3 * BENCH_TTL);
        assert_false(p->key.exists);
}

/* The master is alone and then cut off from etcd, and a restore hides that from the standby. */
static void fork_the_log(struct pair *p)
{
        struct tiebreak_value snapshot = p->key;

        bench_stop(&p->b, p->standby);
        pass(p, 2 * BENCH_TTL);
        bench_isolate(&p->b, p->master, true);
        bench_run(&p->b, p->standby, false);
        p->is_cut_off[p->standby] = true;
        pass(p, 2 * BENCH_TTL);
        p->is_cut_off[p->standby] = false;
        p->is_cut_off[p->master] = true;
        p->key = snapshot;
        pass(p, 2 * BENCH_TTL);
        assert_true(holds(p, p->standby));
}

static void new_master_wins_when_forked_logs_meet(void **state)
{
        struct pair *p = *state;
        uint64_t epoch;

        fork_the_log(p);
        epoch = bench_view(&p->b, p->standby).epoch;
        restart(p, p->master, false);
        p->is_cut_off[p->master] = false;
        bench_isolate(&p->b, p->master, false);
        pass(p, 2 * BENCH_TTL);
        assert_true(holds(p, p->standby));
        assert_int_equal(bench_view(&p->b, p->master).epoch, epoch);
        assert_int_equal(store_checksum(node_store(p->b.machines[1].node)),
                         store_checksum(node_store(p->b.machines[2].node)));
        assert_int_equal(state_of(p), TIEBREAK_FREE);
}

static void adopted_lease_gives_no_vote_before_the_record_is_read(void **state)
{
        struct raft_message same = { .type = RAFT_VOTE }, later = same;
        struct pair *p = *state;
        const struct node *n;

        bench_stop(&p->b, p->standby);
        pass(p, BENCH_TTL);
        p->is_cut_off[p->master] = true;
        restart(p, p->master, true);
        n = p->b.machines[p->master].node;
        same.log_term = raft_term(node_raft(n));
        later.log_term = same.log_term + 1;
        assert_true(node_tiebreak_withholds_vote(n, &later));
        assert_false(node_tiebreak_withholds_vote(n, &same));
        pass(p, BENCH_TTL);
        assert_false(node_tiebreak_withholds_vote(n, &later));
}

static void voters_change_only_with_the_record(void **state)
{
        struct pair *p = *state;
        node_id leader = raft_leader(node_raft(p->b.machines[1].node));
        struct node_change change = { .type = NODE_CHANGE_ADD,
                                      .name = "n3",
                                      .kind = MEMBER_WITNESS,
                                      .peer = bench_endpoint(3),
                                      .api = bench_endpoint(3) };
        const struct raft *raft = node_raft(p->b.machines[leader].node);

        p->is_cut_off[1] = p->is_cut_off[2] = true;
        (void)bench_change(&p->b, leader, &change);
        bench_join(&p->b, 3);
        bench_meet(&p->b);
        pass(p, BENCH_TTL);
        assert_int_equal(raft_members(raft)->n_voters, 2);
        p->is_cut_off[1] = p->is_cut_off[2] = false;
        pass(p, BENCH_TTL);
        assert_int_equal(raft_members(raft)->n_voters, 3);
        assert_int_equal(state_of(p), TIEBREAK_TAKEN);
        assert_false(is_alone(p, leader));
}

static void only_a_printed_record_is_read(void **state)
{
        static const char *const foreign[] = {
                "",
                "format=2 state=free owner=0 signers=6 index=1 term=1 version=1 writer=1",
                "format=1 state=open owner=0 signers=6 index=1 term=1 version=1 writer=1",
                "format=1 state=free owner=0 signers=6 index=-1 term=1 version=1 writer=1",
                "format=1 state=free owner=0 signers=6 index=1 term=1 version=1 writer=1 more",
        };
        struct tiebreak_value v = {
                true, "format=1 state=taken owner=2 signers=6 index=7 term=3 version=9 writer=ab"
        };
        struct tiebreak_record r = tiebreak_record_parse(&v);

        (void)state;
        assert_true(r.state == TIEBREAK_TAKEN && r.owner == 2 && r.signers == 6 && r.index == 7 &&
                    r.term == 3 && r.version == 9 && r.writer == 0xab);
        for (size_t i = 0; i < sizeof(foreign) / sizeof(foreign[0]); i++) {
                memcpy(v.text, foreign[i], strlen(foreign[i]) + 1);
                assert_int_equal(tiebreak_record_parse(&v).state, TIEBREAK_UNKNOWN);
        }
}

#define PAIR_TEST(name) cmocka_unit_test_setup_teardown(name, start, end)

int main(void)
{
        const struct CMUnitTest tests[] = {
                PAIR_TEST(pair_at_rest_writes_nothing_and_needs_no_etcd),
                PAIR_TEST(standby_takes_over_soon_after_the_ttl),
                PAIR_TEST(master_wins_a_partition_and_frees_the_record_afterwards),
                PAIR_TEST(restart_of_a_master_that_is_alone_keeps_its_lease),
                PAIR_TEST(standby_that_saw_the_record_taken_believes_no_restore),
                PAIR_TEST(standby_that_has_seen_no_record_does_not_make_one),
                PAIR_TEST(new_master_wins_when_forked_logs_meet),
                PAIR_TEST(adopted_lease_gives_no_vote_before_the_record_is_read),
                PAIR_TEST(voters_change_only_with_the_record),
                cmocka_unit_test(only_a_printed_record_is_read),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
