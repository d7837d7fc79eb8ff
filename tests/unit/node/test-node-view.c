/* What the status says of a service where this member's copy of the store is not enough. */
#include "tests/unit/node/lease-bench.h"

enum { OTHER = 4 };

static void hear(struct scene *x, node_id from, enum failover_state state, uint64_t epochs_later)
{
        service_note_claim(
                x->s, from,
                &(struct failover_report){ .state = state, .epoch = x->l->epoch + epochs_later });
}

static struct node_service_view view_of(const struct scene *x)
{
        struct node_service_view v;

        service_view(x->n, 0, x->n->now, &v);
        return v;
}

static bool names(const struct scene *x, node_id informant, node_id successor)
{
        struct node_service_view v = view_of(x);

        return v.informant == informant && v.successor == successor &&
               v.is_master_unknown == (informant != NODE_NOBODY);
}

static void member_without_the_store_believes_the_report_with_the_latest_epoch(void **state)
{
        struct bench *b = start_cluster(state, (struct bench_setup){ 0 });
        struct scene x;

        bench_isolate(b, LEADER, true);
        bench_wait(b, BENCH_TTL / 2);
        scene_init(&x, b, LEADER);
        ASSERT_IF(hear(&x, STANDBY, FAILOVER_MASTER, 0), names(&x, NODE_NOBODY, NODE_NOBODY));
        ASSERT_IF(hear(&x, MASTER, FAILOVER_MASTER, 1), names(&x, NODE_NOBODY, NODE_NOBODY));
        ASSERT_IF(hear(&x, STANDBY, FAILOVER_STANDBY, 1), names(&x, STANDBY, NODE_NOBODY));
        ASSERT_IF(hear(&x, STANDBY, FAILOVER_SUSPENDED, 1), names(&x, STANDBY, STANDBY));
        ASSERT_IF(hear(&x, STANDBY, FAILOVER_RELEASING, 1), names(&x, STANDBY, STANDBY));

        hear(&x, OTHER, FAILOVER_STANDBY, 2);
        hear(&x, STANDBY, FAILOVER_MASTER, 2);
        hear(&x, OTHER, FAILOVER_STANDBY, 2);
        hear(&x, OTHER, FAILOVER_MASTER, 1);
        assert_true(names(&x, STANDBY, STANDBY));
}

/* The grant is about to arrive. */
static void member_with_the_store_needs_no_informant(void **state)
{
        struct scene x;

        scene_init(&x, start_cluster(state, (struct bench_setup){ 0 }), LEADER);
        ASSERT_IF(hear(&x, STANDBY, FAILOVER_MASTER, 1), names(&x, NODE_NOBODY, NODE_NOBODY));
}

static void position_is_stale_for_a_member_that_is_cut_off(void **state)
{
        struct bench *b = start_cluster(state, (struct bench_setup){ 0 });

        assert_false(bench_view(b, STANDBY).is_position_stale);
        bench_isolate(b, STANDBY, true);
        bench_wait(b, 2 * BENCH_TTL);
        assert_true(bench_view(b, STANDBY).is_position_stale);
        assert_false(bench_view(b, MASTER).is_position_stale);
        assert_false(bench_view(b, LEADER).is_position_stale);
        bench_isolate(b, STANDBY, false);
        bench_wait(b, BENCH_TTL);
        assert_false(bench_view(b, STANDBY).is_position_stale);
}

/* Its database may be back as a standby, which would compare its position with itself. */
static void only_the_old_master_loses_track_when_it_is_cut_off(void **state)
{
        struct bench *b = start_cluster(state, (struct bench_setup){ 0 });

        bench_isolate(b, MASTER, true);
        for (usec_t t = 0; t < 3 * BENCH_TTL; t += BENCH_HEARTBEAT) {
                bench_wait(b, BENCH_HEARTBEAT);
                assert_false(bench_view(b, LEADER).is_position_stale);
        }
        assert_true(bench_view(b, MASTER).is_position_stale);
}

/* The engine may have stood still since its last step. */
static void node_is_called_master_only_by_the_clock_of_the_question(void **state)
{
        struct bench *b = start_cluster(state, (struct bench_setup){ 0 });
        struct node_service_view v = bench_view(b, MASTER);

        assert_true(v.holds && v.restart_margin > 0);
        assert_true(v.since.usec > node_of(b, MASTER)->started.usec);
        node_service_view(node_of(b, MASTER), 0, v.valid_until, &v);
        assert_false(v.holds || v.restart_margin > 0);
}

static void free_lease_is_neither_kept_nor_in_a_respite(void **state)
{
        struct bench *b = start_cluster(state, (struct bench_setup){ 0 });
        struct scene x;

        (void)bench_order(b, LEADER, NODE_ORDER_KEEP_MASTER, NODE_NOBODY);
        bench_wait(b, BENCH_TTL);
        scene_init(&x, b, MASTER);
        ASSERT_IF(0, view_of(&x).is_kept && !view_of(&x).has_respite);
        ASSERT_IF(x.s->holder.over = true, !view_of(&x).lasts);
        x.s->pause.stamp = b->now;
        ASSERT_IF(x.s->view.lease = FAILOVER_LEASE_FREE,
                  !view_of(&x).is_kept && !view_of(&x).has_respite);
}

static void status_tells_what_is_unusual_about_the_databases(void **state)
{
        struct scene x;

        scene_init(&x, start_cluster(state, (struct bench_setup){ .has_database = true }), STANDBY);
        ASSERT_IF(0, !view_of(&x).has_diverged && view_of(&x).unapplied == 0);
        ASSERT_IF(x.s->status.replayed = x.s->status.position.lsn - 7, view_of(&x).unapplied == 7);
        ASSERT_IF(x.s->status.replayed = x.s->status.position.lsn + 7, view_of(&x).unapplied == 0);
        ASSERT_IF(x.s->view.reports[STANDBY].n_errant = 1, view_of(&x).has_diverged);
        ASSERT_IF((x.s->view.reports[STANDBY].n_errant = 1, x.s->removal.is_removed = true),
                  !view_of(&x).has_diverged);
        ASSERT_IF(x.s->view.has_recorded = false, view_of(&x).recorded.lsn == 0);

        ASSERT_IF(x.s->view.upgrade = failover_order_upgrade(&x.s->view, 99, false),
                  view_of(&x).may_cancel);

        x.s->intruders[OTHER].certain = true;
        assert_true(view_of(&x).intruders[OTHER]);
        x.s->intruders[OTHER].is_unrelated = true;
        assert_false(view_of(&x).intruders[OTHER]);
}

static void status_shows_an_ordered_clone_and_that_it_can_be_cancelled(void **state)
{
        struct bench *b = start_cluster(state, (struct bench_setup){ .has_database = true });

        b->services[0].failover.watches_progress = true;
        restart(b, STANDBY);
        say_status(b, STANDBY);
        bench_wait(b, BENCH_TTL);
        assert_false(bench_view(b, STANDBY).may_cancel);
        b->machines[STANDBY].endless = FAILOVER_STEP_CLONE;
        (void)bench_order(b, STANDBY, NODE_ORDER_CLONE, NODE_NOBODY);
        assert_int_equal(bench_view(b, STANDBY).work, FAILOVER_STEP_CLONE);
        assert_true(bench_view(b, STANDBY).may_cancel);
}

static bool is_eligible(struct bench *b, node_id judge, struct instant now)
{
        struct failover_verdict verdicts[MEMBERS_MAX];

        assert_int_equal(node_why_not(node_of(b, judge), 0, now, verdicts), 2);
        return verdicts[0].node == STANDBY && verdicts[0].eligible;
}

static void forecast_trusts_no_old_report_but_that_of_the_node_itself(void **state)
{
        struct bench *b = start_cluster(state, (struct bench_setup){ 0 });
        struct scene x;

        assert_true(is_eligible(b, LEADER, b->now));
        assert_false(is_eligible(b, LEADER, instant_after(b->now, 2 * BENCH_TTL)));
        scene_init(&x, b, STANDBY);
        x.n->now = instant_after(b->now, BENCH_TTL);
        assert_null(service_recent_report(x.n, x.s, MASTER));
        assert_non_null(service_recent_report(x.n, x.s, STANDBY));
}

/* A witness has no report of its own. */
static void only_a_node_of_the_service_judges_as_itself(void **state)
{
        struct bench *b = start_cluster(state, (struct bench_setup){ 0 });

        assert_int_equal(service_judge(node_of(b, STANDBY)->services, 0).self, STANDBY);
        assert_int_equal(service_judge(node_of(b, LEADER)->services, 0).self, NODE_NOBODY);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                BENCH_TEST(member_without_the_store_believes_the_report_with_the_latest_epoch),
                BENCH_TEST(member_with_the_store_needs_no_informant),
                BENCH_TEST(position_is_stale_for_a_member_that_is_cut_off),
                BENCH_TEST(only_the_old_master_loses_track_when_it_is_cut_off),
                BENCH_TEST(node_is_called_master_only_by_the_clock_of_the_question),
                BENCH_TEST(free_lease_is_neither_kept_nor_in_a_respite),
                BENCH_TEST(status_tells_what_is_unusual_about_the_databases),
                BENCH_TEST(status_shows_an_ordered_clone_and_that_it_can_be_cancelled),
                BENCH_TEST(forecast_trusts_no_old_report_but_that_of_the_node_itself),
                BENCH_TEST(only_a_node_of_the_service_judges_as_itself),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
