/*
 * Who may take a free lease, and whom a candidate waits for because that node may have more. Each table spoils a sound
 * situation in one way at a time.
 */
#include "election/failover/failover-internal.h"
#include "tests/lib/failover-rig.h"

enum { FREED = 9, EPOCH = 5 };

static const struct failover_config config = { .self = 1,
                                               .members = { 1, 2, 3 },
                                               .n_members = 3,
                                               .names = { NULL, "db1", "db2", "db3" },
                                               .has_database = true,
                                               .options.automatic = true,
                                               .options.max_loss = 1000,
                                               .ttl = 3 * USEC_PER_SEC,
                                               .report_interval = USEC_PER_SEC };

/* db3 was the master. The others have frozen with all that it is known to have had. */
static struct failover_view after_the_master(void)
{
        struct failover_view v = { .now = { 100 * USEC_PER_SEC },
                                   .lease = FAILOVER_LEASE_FREE,
                                   .holder = 3,
                                   .epoch = EPOCH,
                                   .freed = FREED,
                                   .expired = true,
                                   .has_recorded = true,
                                   .recorded = primary(EPOCH, 5000).position };

        v.reports[1] = standby(NODE_NOBODY, 5000);
        v.reports[1].frozen = true;
        v.reports[1].round = FREED;
        v.reports[1].heard = v.now;
        v.reports[2] = v.reports[1];
        return v;
}

static bool second_is_eligible(const struct failover_view *v)
{
        struct failover_verdict verdicts[MEMBERS_MAX];
        unsigned n = failover_rank(&config, v, verdicts);

        while (verdicts[--n].node != 2)
                continue;
        return verdicts[n].eligible;
}

static const struct failover_order forced = { FAILOVER_ORDER_FAILOVER, .epoch = EPOCH,
                                              .target = 2 };

static void each_bar_keeps_a_node_out(void **state)
{
        const struct failover_view sound = after_the_master();

        (void)state;
        ASSERT_SPOILS(second_is_eligible, sound, v.deposed = true);
        ASSERT_SPOILS(second_is_eligible, sound, v.bystanders = node_set_of(2));
        ASSERT_SPOILS(second_is_eligible, sound, v.may_acquire_at[2] = INSTANT_FOREVER);
        ASSERT_SPOILS(second_is_eligible, sound, v.reports[2].state = FAILOVER_FENCED);
        ASSERT_SPOILS(second_is_eligible, sound, v.reports[2].role = FAILOVER_ROLE_PRIMARY);
        ASSERT_SPOILS(second_is_eligible, sound, v.reports[2].conditions = CONDITION_MAINTENANCE);
        ASSERT_SPOILS(second_is_eligible, sound, v.reports[2].position.lsn -= 1001);
        ASSERT_SPOILS(second_is_eligible, sound, v.reports[2].position.timeline--);
}

static void an_operator_overrides_some_bars_but_not_a_sick_database(void **state)
{
        struct failover_view sound = after_the_master();

        (void)state;
        sound.order = forced;
        sound.reports[2].conditions = CONDITION_MAINTENANCE | CONDITION_DIFFERS | CONDITION_AHEAD;
        sound.reports[2].healthy = false;
        sound.reports[2].position.timeline--;
        ASSERT_SPOILS(second_is_eligible, sound, v.order.target = 1);
        ASSERT_SPOILS(second_is_eligible, sound, v.order.epoch--);
        ASSERT_SPOILS(second_is_eligible, sound, v.reports[2].conditions = 0);
        ASSERT_SPOILS(second_is_eligible, sound, v.reports[2].position.system_id++);
}

static bool first_is_best(const struct failover_view *v)
{
        struct failover_verdict verdicts[MEMBERS_MAX];

        (void)failover_rank(&config, v, verdicts);
        return verdicts[0].node == 1;
}

static void each_flaw_costs_the_first_place(void **state)
{
        struct failover_view sound = after_the_master();

        (void)state;
        ASSERT_SPOILS(first_is_best, sound,
                      v.reports[1].conditions = CONDITION_PROMOTION_WOULD_FAIL);
        ASSERT_SPOILS(first_is_best, sound,
                      v.reports[1].proofs[PROOF_PROMOTION].state = PROOF_FAILED);
        ASSERT_SPOILS(first_is_best, sound, v.reports[1].proofs[PROOF_REPLAY].state = PROOF_FAILED);
        ASSERT_SPOILS(first_is_best, sound,
                      v.reports[1].proofs[PROOF_SETTINGS].state = PROOF_FAILED);

        /* Only a forecast takes standbys for equal that were both up to date a moment ago. */
        sound.reports[1].streaming = sound.reports[2].streaming = true;
        sound.reports[2].position.lsn++;
        sound.moments_ago = sound.recorded;
        sound.is_forecast = true;
        ASSERT_SPOILS(first_is_best, sound, v.is_forecast = false);
        ASSERT_SPOILS(first_is_best, sound, v.moments_ago.lsn = 0);
        ASSERT_SPOILS(first_is_best, sound, v.reports[1].streaming = false);
}

/* Whether a new process campaigns at once in @v. With @has_started, it had to start its database for that. */
static bool campaigns_after(const struct failover_view *before, const struct failover_view *v,
                            bool has_started)
{
        struct world w = { .f = failover_new(&config, v->now), .view = *before };
        bool ret;

        look(&w);
        w.f->candidacy.started_round = has_started ? FREED : 0;
        w.view = *v;
        look(&w);
        ret = failover_state(w.f) == FAILOVER_CAMPAIGNING;
        failover_free(w.f);
        return ret;
}

static struct failover_view with_master(bool is_heard)
{
        struct failover_view v = after_the_master();

        v.lease = FAILOVER_LEASE_THEIRS;
        v.reports[1] = standby(3, 5000);
        v.reports[3] = primary(EPOCH, 5000);
        v.reports[3].heard.usec = is_heard ? v.now.usec : 1;
        return v;
}

static bool campaigns(const struct failover_view *v)
{
        const struct failover_view before = with_master(true);

        return campaigns_after(&before, v, false);
}

static bool campaigns_after_a_start(const struct failover_view *v)
{
        const struct failover_view before = with_master(true);

        return campaigns_after(&before, v, true);
}

static bool waits_after_a_start(const struct failover_view *v)
{
        return !campaigns_after_a_start(v);
}

static bool waits_after_an_outage(const struct failover_view *v)
{
        const struct failover_view before = with_master(false);

        return !campaigns_after(&before, v, false);
}

static void the_best_candidate_awaits_the_final_position_of_each_rival(void **state)
{
        struct failover_view sound = after_the_master();

        (void)state;
        ASSERT_SPOILS(campaigns, sound, v.reports[2].frozen = false);
        ASSERT_SPOILS(campaigns, sound, v.reports[2].round--);
        ASSERT_SPOILS(campaigns, sound, v.reserved_for = 2);
        sound.paused = true;
        sound.order = forced;
        sound.order.target = 1;
        ASSERT_SPOILS(campaigns, sound, v.order.epoch--);
        ASSERT_SPOILS(campaigns, sound, v.order.type = FAILOVER_ORDER_SWITCHOVER);
        ASSERT_SPOILS(campaigns, sound, v.order.target = 2);
}

static void after_a_power_failure_databases_that_are_coming_up_are_waited_for(void **state)
{
        struct failover_view sound = after_the_master();

        (void)state;
        for (enum failover_database_state d = FAILOVER_DATABASE_UNKNOWN;
             d <= FAILOVER_DATABASE_FOREIGN; d++) {
                sound.reports[2].database = d;
                assert_int_equal(waits_after_a_start(&sound),
                                 d == FAILOVER_DATABASE_UNKNOWN || d == FAILOVER_DATABASE_DOWN ||
                                         d == FAILOVER_DATABASE_CRASHED ||
                                         d == FAILOVER_DATABASE_STARTING);
                assert_true(campaigns(&sound));
        }
        sound.reports[2].database = FAILOVER_DATABASE_STARTING;
        ASSERT_SPOILS(waits_after_a_start, sound, v.reports[2].heard.usec = 1);

        /* The last master need not wait, unless it has come back with less. */
        sound.holder = 1;
        ASSERT_SPOILS(campaigns_after_a_start, sound, v.recorded.lsn++);
        ASSERT_SPOILS(campaigns_after_a_start, sound, v.has_recorded = false);
}

static void a_master_that_returns_from_an_outage_is_waited_for_if_it_is_sound(void **state)
{
        struct failover_view sound = after_the_master();

        (void)state;
        sound.expired = false;
        ASSERT_SPOILS(waits_after_an_outage, sound, v.expired = true);
        sound.reports[3] = sound.reports[1];
        sound.reports[3].database = FAILOVER_DATABASE_DOWN;
        assert_true(campaigns(&sound));
        ASSERT_SPOILS(waits_after_an_outage, sound, v.follows = true);
        ASSERT_SPOILS(waits_after_an_outage, sound, v.sync.copies = 1);
        ASSERT_SPOILS(waits_after_an_outage, sound, v.reports[3].state = FAILOVER_FENCED);
        ASSERT_SPOILS(waits_after_an_outage, sound, v.reports[3].drained = true);
        ASSERT_SPOILS(waits_after_an_outage, sound, v.reports[3].conditions = CONDITION_BARRED);
        ASSERT_SPOILS(waits_after_an_outage, sound,
                      v.reports[3].yielded = FAILOVER_CAUSE_UNHEALTHY);
        ASSERT_SPOILS(waits_after_an_outage, sound, v.reports[3].database = FAILOVER_DATABASE_HUNG);
}

static bool waits(const struct failover_view *v)
{
        return !campaigns(v);
}

static void a_master_with_more_data_is_waited_for_unless_it_was_seen_to_fail(void **state)
{
        struct failover_view sound = after_the_master();

        (void)state;
        sound.recorded.lsn++;
        assert_true(campaigns(&sound));
        assert_true(waits_after_a_start(&sound));

        /* It was stopped in good order. */
        sound.reports[3] = primary(EPOCH, 5001);
        sound.reports[3].drained = sound.reports[3].facts.clean = true;
        ASSERT_SPOILS(waits, sound, v.reports[3].drained = false);
        ASSERT_SPOILS(waits, sound, v.reports[3].facts.clean = false);
        ASSERT_SPOILS(waits, sound, v.reports[3].database = FAILOVER_DATABASE_ABSENT);

        /* It is back, but a crash has cost it more than this node lacks. */
        sound.reports[3].frozen = true;
        sound.reports[3].round = FREED;
        sound.reports[3].position.lsn = 4999;
        ASSERT_SPOILS(campaigns, sound, v.reports[3].frozen = false);
        ASSERT_SPOILS(campaigns, sound, v.reports[3].round--);
        ASSERT_SPOILS(campaigns, sound, v.reports[3].position.lsn = 5001);
}

static void a_red_node_may_only_take_back_what_its_successor_cannot_serve(void **state)
{
        struct failover_view sound = with_master(true);

        (void)state;
        sound.reports[2].checks.color = FAILOVER_RED;
        sound.reports[3].reach.returns_to = 2;
        ASSERT_SPOILS(second_is_eligible, sound, v.reports[3].reach.returns_to = NODE_NOBODY);

        sound.reports[3].reach.returns_to = NODE_NOBODY;
        sound.reports[3].elastic.is_stuck = true;
        sound.reports[2].yielded = FAILOVER_CAUSE_CHECK;
        sound.reports[2].elastic = (struct failover_elastic){ FAILOVER_ELASTIC_NOT_HELD,
                                                              .is_proved = true };
        ASSERT_SPOILS(second_is_eligible, sound, v.lease = FAILOVER_LEASE_FREE);
        ASSERT_SPOILS(second_is_eligible, sound, v.reports[3].elastic.is_stuck = false);
        ASSERT_SPOILS(second_is_eligible, sound, v.reports[2].elastic.is_stuck = true);
}

/* The master has seen that it has everything, so the record need not list it. */
static void the_target_of_a_handover_is_exempt_only_while_the_lease_is_kept_for_it(void **state)
{
        struct failover_view sound = after_the_master();

        (void)state;
        sound.reserved_for = 2;
        sound.sync = (struct sync_record){ .order.id = 1, .master = 3, .members = node_set_of(3) };
        ASSERT_SPOILS(second_is_eligible, sound, v.reserved_for = NODE_NOBODY);
        sound.reports[2].checks.color = FAILOVER_RED;
        ASSERT_SPOILS(second_is_eligible, sound, v.lease = FAILOVER_LEASE_THEIRS);
}

static void a_site_counts_only_if_it_is_the_masters(void **state)
{
        struct failover_view sound = after_the_master();

        (void)state;
        sound.reports[1].site[0] = 'a';
        assert_true(first_is_best(&sound)); /* to have no site is not to share one */
        sound.reports[2].site[0] = 'b';
        sound.reports[1].site[0] = '\0';
        sound.reports[3].site[0] = 'c';
        ASSERT_SPOILS(first_is_best, sound, v.reports[3].site[0] = 'b');
}

/* Otherwise two candidates of different versions would each leave the turn to the other. */
static void a_closed_port_counts_only_if_all_candidates_know_of_such_tests(void **state)
{
        struct failover_view sound = after_the_master();

        (void)state;
        sound.reports[1].reach = (struct reach_report){ .is_tested = true, .is_closed = true };
        sound.reports[3] = primary(EPOCH, 5000);
        sound.reports[3].heard = sound.now;
        ASSERT_SPOILS(first_is_best, sound, v.reports[2].reach.is_tested = true);
        sound.holder = NODE_NOBODY;
        sound.reports[2].reach.is_tested = true;
        ASSERT_SPOILS(first_is_best, sound, v.reports[3].heard.usec = 1);
}

/* Nothing but the core's own deadlines wakes it. The others go on reporting. */
static usec_t time_until_campaign(struct world *w)
{
        const struct instant start = w->view.now;

        for (look(w); failover_state(w->f) != FAILOVER_CAMPAIGNING; look(w)) {
                assert_in_range(instant_until(failover_deadline(w->f), w->view.now), 1,
                                FAILOVER_RETURN_WAIT);
                w->view.now = w->view.reports[2].heard = failover_deadline(w->f);
        }
        failover_free(w->f);
        return instant_until(w->view.now, start);
}

static void a_target_gets_half_a_ttl_to_take_its_lease_and_at_least_a_second(void **state)
{
        static const usec_t ttls[] = { USEC_PER_SEC, 10 * USEC_PER_SEC };
        static const usec_t lengths[] = { USEC_PER_SEC, 5 * USEC_PER_SEC };

        (void)state;
        for (size_t i = 0; i < 2; i++) {
                struct failover_config c = config;
                struct world w = { .view = after_the_master() };

                c.ttl = ttls[i];
                w.f = failover_new(&c, w.view.now);
                w.view.reserved_for = 2;
                w.view.expired = false;
                w.f->candidacy.unheard_epoch = EPOCH; /* who hands over takes nothing along */
                assert_int_equal(time_until_campaign(&w), lengths[i] + c.report_interval);
        }
}

static void each_free_lease_has_its_own_wait_for_a_database_that_starts(void **state)
{
        struct world w = { .view = after_the_master() };

        (void)state;
        w.f = failover_new(&config, w.view.now);
        w.f->candidacy.started_round = FREED;
        w.view.reports[2].database = FAILOVER_DATABASE_STARTING;
        look(&w);

        /* A whole mastership has passed unseen. */
        w.view.now = w.view.reports[2].heard = instant_after(w.view.now, FAILOVER_COLD_WAIT);
        w.f->candidacy.started_round = w.view.reports[1].round = ++w.view.freed;
        assert_int_equal(time_until_campaign(&w), FAILOVER_COLD_WAIT);
}

static void nobody_waits_for_itself_or_for_a_node_that_cannot_have_more(void **state)
{
        struct failover_view sound = after_the_master();

        (void)state;
        sound.holder = 1;
        sound.recorded.lsn++;
        sound.reports[2].known = sound.reports[3].known =
                true; /* otherwise it listens for them first */
        assert_true(campaigns_after_a_start(&sound));

        /* The last master is back from an outage, with no more than this node has. */
        sound = after_the_master();
        sound.reports[3] = sound.reports[1];
        sound.reports[3].healthy = false;
        sound.reports[1].priority = 1;
        ASSERT_SPOILS(waits_after_an_outage, sound, v.reports[3].healthy = true);
}

static void a_deposed_service_has_no_candidates(void **state)
{
        struct world w = { .view = after_the_master() };

        (void)state;
        w.f = failover_new(&config, w.view.now);
        w.view.deposed = true;
        look(&w);
        assert_int_equal(failover_state(w.f), FAILOVER_STANDBY);
        failover_free(w.f);
}

static void a_node_asks_for_a_free_lease_although_etcd_has_seemed_unusable(void **state)
{
        struct failover_view v = after_the_master();

        (void)state;
        v.may_acquire_at[1] = INSTANT_FOREVER;
        assert_true(campaigns(&v));
        v.may_acquire_at[2] = instant_after(v.now, USEC_PER_SEC); /* it has just reconnected */
        assert_true(second_is_eligible(&v));
}

static bool is_behind(const struct failover_view *v)
{
        return rank_is_behind_record(v, 1);
}

static void an_older_timeline_is_behind_unless_it_has_all_that_was_recorded(void **state)
{
        struct failover_view sound = after_the_master();
        char error[GTID_ERROR_SIZE];

        (void)state;
        sound.recorded.timeline++;
        ASSERT_SPOILS(is_behind, sound, v.has_recorded = false);
        assert_int_equal(gtid_parse("0-1-100", &sound.recorded.gtids, error), 0);
        ASSERT_SPOILS(is_behind, sound,
                      (void)gtid_parse("0-1-101", &v.reports[1].position.gtids, error));
}

static void the_last_master_is_preferred_only_for_its_database(void **state)
{
        struct failover_verdict verdicts[MEMBERS_MAX];
        struct failover_view v = after_the_master();
        struct failover_config c = config;

        (void)state;
        v.holder = 2;
        assert_false(first_is_best(&v));
        c.has_database = false;
        (void)failover_rank(&c, &v, verdicts);
        assert_int_equal(verdicts[0].node, 1);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(each_bar_keeps_a_node_out),
                cmocka_unit_test(an_operator_overrides_some_bars_but_not_a_sick_database),
                cmocka_unit_test(each_flaw_costs_the_first_place),
                cmocka_unit_test(the_best_candidate_awaits_the_final_position_of_each_rival),
                cmocka_unit_test(after_a_power_failure_databases_that_are_coming_up_are_waited_for),
                cmocka_unit_test(a_master_that_returns_from_an_outage_is_waited_for_if_it_is_sound),
                cmocka_unit_test(a_master_with_more_data_is_waited_for_unless_it_was_seen_to_fail),
                cmocka_unit_test(a_red_node_may_only_take_back_what_its_successor_cannot_serve),
                cmocka_unit_test(
                        the_target_of_a_handover_is_exempt_only_while_the_lease_is_kept_for_it),
                cmocka_unit_test(a_site_counts_only_if_it_is_the_masters),
                cmocka_unit_test(a_closed_port_counts_only_if_all_candidates_know_of_such_tests),
                cmocka_unit_test(a_target_gets_half_a_ttl_to_take_its_lease_and_at_least_a_second),
                cmocka_unit_test(each_free_lease_has_its_own_wait_for_a_database_that_starts),
                cmocka_unit_test(nobody_waits_for_itself_or_for_a_node_that_cannot_have_more),
                cmocka_unit_test(a_deposed_service_has_no_candidates),
                cmocka_unit_test(a_node_asks_for_a_free_lease_although_etcd_has_seemed_unusable),
                cmocka_unit_test(an_older_timeline_is_behind_unless_it_has_all_that_was_recorded),
                cmocka_unit_test(the_last_master_is_preferred_only_for_its_database),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
