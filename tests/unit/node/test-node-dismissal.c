/* Who may tell a member that the cluster has gone on without it, and who believes that. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "tests/lib/etcd-rig.h"

enum { STRANGER = 9 };

static const struct node_standing far_ahead = { UINT64_MAX, UINT64_MAX };

/* Node 1 leads, and is master. */
static struct bench *start(void **state)
{
        struct bench *b = &((struct etcd_bench *)*state)->b;

        bench_start(b, &(struct bench_setup){ .has_disks = true });
        bench_lead(b, 1);
        bench_meet(b);
        bench_master(b, 1);
        bench_wait(b, BENCH_TTL);
        return b;
}

static void change(struct bench *b, enum node_change_type type, node_id id)
{
        struct node_change c = {
                .type = type, .name = "n?", .peer = bench_endpoint(id), .api = bench_endpoint(id)
        };

        c.name[1] = (char)('0' + id);
        (void)bench_change(b, 1, &c);
        bench_wait(b, BENCH_HEARTBEAT);
}

static bool dismisses(const struct bench *b, node_id node, node_id caller)
{
        struct node_standing standing;

        return node_dismisses(b->machines[node].node, caller, &standing);
}

static bool believes(const struct bench *b, node_id node, node_id by)
{
        return node_is_superseded(b->machines[node].node, by, far_ahead);
}

static void dismiss(struct bench *b, node_id node, node_id by)
{
        bench_feed(
                b, node,
                (struct node_event){ .type = NODE_DISMISSED, .from = by, .standing = far_ahead });
}

/* Until then, the next leader may undo the removal. */
static void member_is_dismissed_only_when_its_removal_is_committed(void **state)
{
        struct bench *b = start(state);
        struct node_standing standing;

        bench_stop(b, 3);
        bench_stall(b, 2, true);
        change(b, NODE_CHANGE_REMOVE, 3);
        assert_false(node_is_member(b->machines[1].node, 3));
        assert_false(dismisses(b, 1, 3));
        bench_stall(b, 2, false);
        assert_true(node_dismisses(b->machines[1].node, 3, &standing));
        assert_false(dismisses(b, 1, 2));

        bench_isolate(b, 3, true);
        bench_run(b, 3, false);
        assert_true(node_is_superseded(b->machines[3].node, 1, standing));
}

static void member_that_is_out_itself_dismisses_nobody(void **state)
{
        struct bench *b = start(state);

        assert_true(dismisses(b, 2, STRANGER) && dismisses(b, 3, STRANGER));
        change(b, NODE_CHANGE_REMOVE, 3);
        bench_wait(b, BENCH_TTL);
        assert_false(node_is_member(b->machines[3].node, 3));
        assert_false(dismisses(b, 3, STRANGER));
        assert_false(believes(b, 3, 1));
        dismiss(b, 2, 1);
        assert_false(dismisses(b, 2, STRANGER));
}

/* It may be a new cluster at the addresses of the old one. */
static void founding_list_dismisses_nobody(void **state)
{
        struct bench *b = &((struct etcd_bench *)*state)->b;

        bench_start(b, &(struct bench_setup){ 0 });
        assert_false(dismisses(b, 1, STRANGER));
        assert_true(believes(b, 1, 2));
        assert_false(believes(b, 1, 1));
}

/* Logs in etcd can fork, so their terms prove nothing. Rule E12 stands in. */
static void nobody_is_dismissed_with_etcd(void **state)
{
        struct bench *b = start(state);

        for (node_id id = 1; id <= 3; id++)
                etcd_bench_restart(*state, id);
        etcd_bench_wait(*state, BENCH_TTL);
        assert_true(node_is_current(b->machines[1].node));
        assert_false(dismisses(b, 1, STRANGER));
        assert_false(believes(b, 1, 2));
}

/* A list may name an earlier member with the same id, whose removal is old news. */
static void member_believes_its_removal_only_if_the_list_names_its_own_disk(void **state)
{
        struct bench *b = start(state);

        change(b, NODE_CHANGE_ADD, 4);
        bench_join(b, 4);
        bench_wait(b, BENCH_TTL);
        assert_true(node_is_member(b->machines[4].node, 4));
        assert_false(believes(b, 4, 1));
        bench_meet(b);
        bench_wait(b, BENCH_TTL);
        assert_true(believes(b, 4, 1));

        bench_stop(b, 4);
        b->machines[4].disk++;
        bench_run(b, 4, false);
        assert_false(believes(b, 4, 1));
}

static void dismissal_is_noted_once_and_says_whether_a_master_was_stopped(void **state)
{
        struct bench *b = start(state);

        for (node_id id = 2; id >= 1; id--) {
                const struct node_note *note = &b->seen[0].effect.note;

                bench_forget(b);
                dismiss(b, id, 3);
                dismiss(b, id, 3 - id);
                assert_int_equal(node_deposed_by(b->machines[id].node), 3);
                assert_int_equal(bench_count_notes(b, id, NODE_NOTE_DEPOSED), 1);
                assert_int_equal(note->type, NODE_NOTE_DEPOSED);
                assert_int_equal(note->member, 3);
                assert_int_equal(note->ok, id != 1);
        }
}

static void deposed_master_writes_that_down_at_once_and_adopts_no_lease_after_a_restart(
        void **state)
{
        struct etcd_bench *e = *state;
        struct bench *b = start(state);

        etcd_bench_wait(e, BENCH_TTL);
        bench_forget(b);
        b->machines[1].mute_hands = true; /* they keep the hold */
        dismiss(b, 1, 2);
        assert_int_equal(bench_count(b, 1, NODE_MEMO), 1);
        etcd_bench_wait(e, BENCH_HEARTBEAT);
        bench_stop(b, 1);
        b->config.memo = e->members[1].memo;
        b->machines[1].held[0] = true;
        bench_run(b, 1, true);
        assert_int_equal(node_deposed_by(b->machines[1].node), 2);
        assert_false(service_lease_holds_any(b->machines[1].node->services));
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, etcd_bench_setup, etcd_bench_teardown)

int main(void)
{
        const struct CMUnitTest tests[] = {
                TEST(member_is_dismissed_only_when_its_removal_is_committed),
                TEST(member_that_is_out_itself_dismisses_nobody),
                TEST(founding_list_dismisses_nobody),
                TEST(nobody_is_dismissed_with_etcd),
                TEST(member_believes_its_removal_only_if_the_list_names_its_own_disk),
                TEST(dismissal_is_noted_once_and_says_whether_a_master_was_stopped),
                TEST(deposed_master_writes_that_down_at_once_and_adopts_no_lease_after_a_restart),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
