/* What a holder renews, records and sends to its hands, when its state is not the ordinary one. */
#include "tests/unit/node/lease-bench.h"

static struct bench *start_database(void **state)
{
        return start_cluster(state, (struct bench_setup){ .has_database = true });
}

static bool names_position(struct scene *x)
{
        struct store_renewal renewal;

        service_lease_renewal(x->n, 0, &renewal);
        return renewal.n_position > 0;
}

/* Standbys are judged by it. During an upgrade, it may be of the other version (rule U7). */
static void renewal_names_only_a_known_position_of_the_database_that_the_others_follow(void **state)
{
        struct scene x;

        scene_init(&x, start_database(state), MASTER);
        ASSERT_IF(0, names_position(&x));
        ASSERT_IF(x.s->status.position.lsn = 0, !names_position(&x));
        ASSERT_IF(x.s->status.facts.upgrade = 1, !names_position(&x));
        ASSERT_IF(x.s->view.follows = true, !names_position(&x));
        ASSERT_IF((x.s->view.follows = true, x.s->status.role = FAILOVER_ROLE_STANDBY),
                  names_position(&x));
}

static bool logs_final_position(struct scene *x)
{
        size_t before = x->node->n_proposals;

        x->s->status.position.lsn++;
        service_lease_release(x->n, 0, NODE_NOBODY);
        return x->node->n_proposals == before + 2; /* with the release */
}

static void release_records_the_last_position_only_if_it_continues_the_logged_one(void **state)
{
        struct scene x;

        scene_init(&x, start_database(state), MASTER);
        ASSERT_IF(0, logs_final_position(&x));
        ASSERT_IF(x.s->status.facts.upgrade = 1, !logs_final_position(&x));
        ASSERT_IF(x.s->config.failover.has_database = false, !logs_final_position(&x));
        ASSERT_IF(x.l->n_position = 0, !logs_final_position(&x));
}

static bool logs_next_renewal(struct scene *x)
{
        size_t before = x->node->renewals.entry.n;

        x->s->holder.renew_at = x->n->now;
        service_lease_renew(x->n);
        return x->node->renewals.entry.n > before;
}

/* Rules L10 and U9, with etcd. */
static void renewal_is_logged_while_the_log_has_an_outdated_process_or_position(void **state)
{
        enum { NOTHING, PROCESS, POSITION, CASES };

        for (unsigned c = 0; c < CASES; c++) {
                struct bench *b = start_cluster_with_etcd(state,
                                                          (struct bench_setup){ .n_nodes = 2 });
                struct scene x;

                scene_init(&x, b, MASTER);
                x.node->renewals.services[0].logged_at = b->now;
                x.s->holder.old_incarnation = c == PROCESS;
                x.s->is_position_outdated = c == POSITION;

                assert_int_equal(logs_next_renewal(&x), c != NOTHING);
        }
}

static bool sends_hold_again(struct scene *x)
{
        x->s->holder.suspend_until = INSTANT_NEVER;
        service_lease_allow_suspension(x->n, 0);
        return x->s->holder.suspend_until.usec != INSTANT_NEVER.usec;
}

/* Rules L10 and S2. The executor refuses a hold that is longer than the TTL. */
static void hold_is_sent_again_only_if_it_is_valid_and_this_process_has_given_it(void **state)
{
        struct scene x;

        scene_init(&x, start_cluster(state, (struct bench_setup){ .suspend_timeout = BENCH_TTL }),
                   MASTER);
        ASSERT_IF(0, sends_hold_again(&x));
        ASSERT_IF(x.s->holder.over = true, !sends_hold_again(&x));
        ASSERT_IF(x.s->holder.old_incarnation = 7, !sends_hold_again(&x));
        ASSERT_IF(x.n->now = x.s->holder.demote_at, !sends_hold_again(&x));
        ASSERT_IF(x.s->holder.close_by.usec += BENCH_TTL, !sends_hold_again(&x));
}

static bool is_of_other_boot(struct scene *x)
{
        x->l->incarnation += boot_incarnation(1, 0);
        return service_lease_is_of_other_boot(x->n, x->l);
}

/* Rule L13. An earlier version names no boot. */
static void lease_is_of_another_boot_unless_it_is_free_or_was_adopted(void **state)
{
        struct scene x;

        scene_init(&x, start_cluster(state, (struct bench_setup){ 0 }), MASTER);
        ASSERT_IF(0, !is_of_other_boot(&x));
        ASSERT_IF(x.s->holder.epoch = 0, is_of_other_boot(&x));
        ASSERT_IF((x.s->holder.epoch = 0, x.l->state = STORE_LEASE_FREE), !is_of_other_boot(&x));
}

/* Rules T2 and E7. */
static void tenure_counts_as_held_until_it_is_given_up_and_as_spent_only_afterwards(void **state)
{
        struct scene x;

        scene_init(&x, start_cluster(state, (struct bench_setup){ 0 }), MASTER);
        ASSERT_IF(x.n->now = x.s->holder.valid_until, /* it may be suspended */
                  service_lease_holds_any(x.n) && !service_lease_is_spent(x.n, 0));
        ASSERT_IF(x.s->holder.over = true, !service_lease_holds_any(x.n));
}

static bool raises_alarm(struct scene *x)
{
        size_t before = x->node->n_effects;

        service_lease_event(x->n, &(struct service_lease_event){ .result = SERVICE_LEASE_EXPIRED,
                                                                 .service = x->l->service,
                                                                 .epoch = x->l->epoch });
        return x->node->effects[before].note.type == NODE_NOTE_EXPIRY_EARLY;
}

static void only_the_expiry_of_a_valid_lease_shows_a_wrong_clock(void **state)
{
        struct scene x;

        scene_init(&x, start_cluster(state, (struct bench_setup){ 0 }), MASTER);
        ASSERT_IF(0, raises_alarm(&x));
        ASSERT_IF(x.s->holder.over = true, !raises_alarm(&x));
        ASSERT_IF(x.n->now = x.s->holder.valid_until, !raises_alarm(&x));
}

static bool outlives_refusal(struct scene *x, uint64_t request)
{
        service_lease_event(x->n, &(struct service_lease_event){ .result = SERVICE_LEASE_REFUSED,
                                                                 .service = x->l->service,
                                                                 .epoch = x->l->epoch,
                                                                 .request = request });
        return !x->s->holder.over;
}

/* Rules L3 and L10. */
static void adopted_lease_is_lost_if_a_renewal_under_the_right_name_is_refused(void **state)
{
        struct bench *b = start_cluster(state, (struct bench_setup){ 0 });
        struct node_holder *h = bench_holder(b, MASTER);
        struct scene x;

        h->old_incarnation = bench_lease(b, MASTER)->incarnation;
        h->stamps[1] = (struct node_stamp){ 1, b->now };
        scene_init(&x, b, MASTER);
        ASSERT_IF(0, !outlives_refusal(&x, 1));
        /* That one was sent under an outdated name. */
        ASSERT_IF(0, outlives_refusal(&x, 1 + NODE_STAMPS_MAX) && !outlives_refusal(&x, 1));
        ASSERT_IF(x.l->incarnation++,
                  outlives_refusal(&x, 1) && instant_reached(h->renew_at, x.n->now));
}

/* The hands may still have a hold that the log of a new process lacks, as after a restore. */
static void adopted_lease_that_the_log_has_never_seen_is_given_up(void **state)
{
        struct bench *b = bench_of(state);
        struct bench_machine *m = &b->machines[MASTER];

        bench_start(b, &(struct bench_setup){ .has_database = true });
        m->held[0] = true;
        m->holds[0] = (struct node_adopted){ .epoch = 1,
                                             .incarnation = m->incarnation,
                                             .demote_at = instant_after(b->now, BENCH_TTL / 2),
                                             .close_by = instant_after(b->now, BENCH_TTL) };
        restart(b, MASTER);
        bench_wait(b, BENCH_TTL / 3);
        assert_true(node_is_current(node_of(b, MASTER)));
        assert_false(bench_view(b, MASTER).holds);
}

static void new_tenure_keeps_nothing_that_the_hands_owed_or_proved_in_the_last(void **state)
{
        struct bench *b = start_cluster(state, (struct bench_setup){ .n_candidates = 1 });
        uint64_t epoch = bench_lease(b, MASTER)->epoch;

        b->machines[MASTER].no_acks = true;
        for (unsigned i = 0; bench_lease(b, MASTER)->epoch == epoch; i++) {
                assert_true(i < 1000);
                bench_wait(b, BENCH_HEARTBEAT);
        }
        assert_true(
                service_lease_hands_answer(node_of(b, MASTER)->services, service_of(b, MASTER)));
        assert_false(bench_holder(b, MASTER)->is_released);
}

static void lease_is_renewed_only_for_a_node_that_acts_on_it_or_may_resume_an_adopted_one(
        void **state)
{
        struct bench *b = start_cluster(state, (struct bench_setup){ 0 });
        struct failover *standing_by = service_of(b, STANDBY)->failover;
        struct scene x;

        scene_init(&x, b, MASTER);
        ASSERT_IF(x.s->failover = standing_by, !service_lease_wanted(x.s));
        ASSERT_IF((x.s->failover = standing_by, x.s->holder.old_incarnation = 7),
                  service_lease_wanted(x.s));
        /* The new process is no node of the service any more. */
        ASSERT_IF(x.s->failover = NULL, !service_lease_wanted(x.s));
}

/* However rare the renewals are, the hands may miss one. */
static void hands_count_as_dead_after_a_third_of_the_ttl_or_two_renewals(void **state)
{
        struct scene x;

        scene_init(&x, start_cluster(state, (struct bench_setup){ 0 }), MASTER);
        x.s->holder.hands_asked = instant_before(x.n->now, BENCH_TTL / 3);
        assert_false(service_lease_hands_answer(x.n, x.s));
        x.s->config.renew = BENCH_TTL / 5;
        assert_true(service_lease_hands_answer(x.n, x.s));
}

/* The master's file has a longer TTL than ours. It must not be taken for closed too early. */
static void longer_ttl_of_another_node_leaves_no_more_time_for_its_demotion(void **state)
{
        const struct node_service_config *c =
                &start_cluster(state, (struct bench_setup){ 0 })->services[0];
        struct lease_chain chain = service_lease_chain(c, 2 * BENCH_TTL);

        assert_int_equal(chain.end - chain.demote, c->chain.end - c->chain.demote);
}

/* The request may have been lost with the old leader. */
static void candidate_asks_a_new_leader_for_the_lease_at_once(void **state)
{
        struct bench *b = start_cluster(state, (struct bench_setup){ 0 });

        b->drop_proposals = true;
        bench_stop(b, MASTER);
        for (unsigned i = 0; bench_view(b, STANDBY).state != FAILOVER_CAMPAIGNING; i++) {
                assert_true(i < 1000);
                bench_wait(b, BENCH_HEARTBEAT);
        }
        b->drop_proposals = false;
        bench_feed(b, LEADER, (struct node_event){ .type = NODE_RESIGN });
        assert_true(bench_view(b, STANDBY).holds);
}

/* A master that lives may have renewed in the log without our knowledge, so its standby must go on receiving. */
static void master_is_not_taken_for_closed_right_after_an_election(void **state)
{
        struct bench *b = start_database(state);
        struct scene x;

        scene_init(&x, b, STANDBY);
        x.n->now = instant_after(b->now, BENCH_TTL);
        service_store_switched(x.n);
        service_refresh(x.n, 0);
        assert_true(instant_until(x.s->view.closed_by, x.n->now) >= BENCH_RENEW);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                BENCH_TEST(
                        renewal_names_only_a_known_position_of_the_database_that_the_others_follow),
                BENCH_TEST(release_records_the_last_position_only_if_it_continues_the_logged_one),
                BENCH_TEST(renewal_is_logged_while_the_log_has_an_outdated_process_or_position),
                BENCH_TEST(hold_is_sent_again_only_if_it_is_valid_and_this_process_has_given_it),
                BENCH_TEST(lease_is_of_another_boot_unless_it_is_free_or_was_adopted),
                BENCH_TEST(tenure_counts_as_held_until_it_is_given_up_and_as_spent_only_afterwards),
                BENCH_TEST(only_the_expiry_of_a_valid_lease_shows_a_wrong_clock),
                BENCH_TEST(adopted_lease_is_lost_if_a_renewal_under_the_right_name_is_refused),
                BENCH_TEST(adopted_lease_that_the_log_has_never_seen_is_given_up),
                BENCH_TEST(new_tenure_keeps_nothing_that_the_hands_owed_or_proved_in_the_last),
                BENCH_TEST(candidate_asks_a_new_leader_for_the_lease_at_once),
                BENCH_TEST(master_is_not_taken_for_closed_right_after_an_election),
                BENCH_TEST(
                        lease_is_renewed_only_for_a_node_that_acts_on_it_or_may_resume_an_adopted_one),
                BENCH_TEST(hands_count_as_dead_after_a_third_of_the_ttl_or_two_renewals),
                BENCH_TEST(longer_ttl_of_another_node_leaves_no_more_time_for_its_demotion),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
