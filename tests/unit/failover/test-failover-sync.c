/* Synchronous replication: who is admitted by a record, and the moments in which a master changes it. */
#include <string.h>

#include "tests/lib/failover-rig.h"

enum { ONE = 1 << 1, TWO = 1 << 2, THREE = 1 << 3, FREED = 9 };

static const struct failover_config config = { .self = 1,
                                               .members = { 1, 2, 3 },
                                               .n_members = 3,
                                               .names = { NULL, "db1", "db2", "db3" },
                                               .has_database = true,
                                               .options.automatic = true,
                                               .options.sync = { .mode = SYNC_SYNC, .number = 1 },
                                               .ttl = 3 * USEC_PER_SEC,
                                               .report_interval = USEC_PER_SEC };

/* db3 was the master, and waited for any one of the others. */
static struct failover_view after_the_master(void)
{
        struct failover_view v = { .now = { USEC_PER_SEC },
                                   .lease = FAILOVER_LEASE_FREE,
                                   .holder = 3,
                                   .epoch = 5,
                                   .freed = FREED,
                                   .has_recorded = true,
                                   .recorded = primary(5, 9000).position,
                                   .sync = {
                                           .order = { .id = 1, .standbys = ONE | TWO, .number = 1 },
                                           .epoch = 5,
                                           .master = 3,
                                           .members = ONE | TWO | THREE,
                                           .copies = 1,
                                           .floor = 100 } };

        v.reports[1] = standby(NODE_NOBODY, 500);
        v.reports[1].frozen = true;
        v.reports[1].round = FREED;
        v.reports[2] = v.reports[1];
        return v;
}

static struct failover_verdict best(const struct failover_view *v)
{
        struct failover_verdict verdicts[MEMBERS_MAX];

        assert_int_equal(failover_rank(&config, v, verdicts), 3);
        return verdicts[0];
}

/* Looks, and lets the store take what is written. Returns whether there was something. */
static bool writes(struct world *w)
{
        look(w);
        for (size_t i = 0; i < w->effects.n; i++) {
                if (w->effects.list[i].type != FAILOVER_RECORD)
                        continue;
                assert_int_equal(w->effects.list[i].record.order.id, w->view.sync.order.id);
                w->view.sync = w->effects.list[i].record;
                w->view.sync.order.id++;
                return true;
        }
        return false;
}

static void answer(struct world *w)
{
        w->view.sync_answer =
                (struct sync_answer){ .id = w->view.sync.order.id, .number = 1, .lsn = 600 };
}

static void win_the_lease(struct world *w, const struct failover_config *c, bool is_in_turn)
{
        *w = (struct world){ .view = after_the_master() };
        w->view.recorded = w->view.reports[1].position;
        w->f = failover_new(c, w->view.now);
        look(w);
        assert_int_equal(failover_state(w->f), FAILOVER_CAMPAIGNING);
        w->view.lease = FAILOVER_LEASE_OURS;
        w->view.holder = 1;
        w->view.epoch = 10;
        w->view.demote_at = w->view.valid_until = INSTANT_FOREVER;
        w->view.is_in_turn = is_in_turn;
}

static void what_was_never_acknowledged_is_no_loss(void **state)
{
        struct failover_view v = after_the_master();

        (void)state;
        assert_true(best(&v).eligible);
        v.sync = (struct sync_record){ 0 };
        assert_false(best(&v).eligible);
}

static void no_standby_succeeds_an_adopted_master_that_dies_at_its_grant(void **state)
{
        const struct failover_event adopt = { .type = FAILOVER_EVENT_BOOTSTRAP,
                                              .bootstrap = FAILOVER_BOOTSTRAP_ADOPT };
        struct world w = { .view = { .now = { USEC_PER_SEC }, .lease = FAILOVER_LEASE_UNUSED } };
        struct failover_view later = after_the_master();

        (void)state;
        w.view.reports[1] = primary(0, 500);
        w.f = failover_new(&config, w.view.now);
        failover_step(w.f, &adopt, &w.view, &w.effects);
        end_step(&w, FAILOVER_STEP_BOOTSTRAP, true, 500);
        assert_int_equal(failover_state(w.f), FAILOVER_STANDBY);
        w.view.now.usec += USEC_PER_SEC; /* the first write is lost */
        assert_true(writes(&w));
        assert_false(writes(&w));
        assert_int_equal(failover_state(w.f), FAILOVER_CAMPAIGNING);

        later.holder = 1;
        later.recorded = later.reports[2].position;
        later.reports[1].database = FAILOVER_DATABASE_DOWN;
        later.sync = (struct sync_record){ 0 };
        assert_true(best(&later).eligible);
        later.sync = w.view.sync;
        assert_false(best(&later).eligible);
        failover_free(w.f);
}

static void only_a_final_position_vouches(void **state)
{
        struct failover_view v = after_the_master();
        struct failover_verdict verdict;

        (void)state;
        v.reports[1].round = FREED - 1;
        v.reports[2].frozen = false;
        verdict = best(&v);
        assert_false(verdict.eligible);
        assert_string_equal(verdict.reason, "acknowledged commits may be only on db2 and db3");
}

static void data_from_a_backup_need_an_operator(void **state)
{
        struct failover_view v = after_the_master();

        (void)state;
        v.sync.floor = 501;
        assert_false(best(&v).eligible);
        v.order =
                (struct failover_order){ .type = FAILOVER_ORDER_FAILOVER, .epoch = 5, .target = 2 };
        assert_true(best(&v).eligible);
        assert_int_equal(best(&v).node, 2);
}

static void a_restarted_standby_with_less_than_the_master_needs_an_operator(void **state)
{
        struct failover_view v = after_the_master();

        (void)state;
        v.reports[2].conditions = CONDITION_UNCONFIRMED; /* it may have had the only other copy */
        assert_false(best(&v).eligible);
        v.recorded = v.reports[1].position;
        assert_true(best(&v).eligible);

        /* A crash can cost the master what it had reported. */
        v = after_the_master();
        v.reports[1].conditions = CONDITION_UNCONFIRMED;
        v.reports[2] = v.reports[3] = v.reports[1];
        assert_true(best(&v).eligible);
}

/* Commits were acknowledged after the last recorded position, perhaps by db2 alone. */
static void an_older_copy_does_not_vouch_for_a_standby_that_seems_complete(void **state)
{
        struct failover_view v = after_the_master();

        (void)state;
        v.recorded = v.reports[1].position;
        v.reports[2].position.lsn--;
        assert_true(best(&v).eligible);
        v.reports[2].conditions = CONDITION_UNCONFIRMED;
        assert_false(best(&v).eligible);
}

static void assert_foreseen(const struct failover_view *v, const struct failover_voters *voters,
                            const char *reason)
{
        struct failover_prospect p;

        failover_foresee(&config, v, voters, &p);
        assert_string_equal(p.reason, reason);
        assert_int_equal(p.successor != NODE_NOBODY, strstr(reason, "would take over") != NULL);
}

#define NEEDS_DB2 "db1 needs db2 to show that it has all commits: "

static void no_failover_is_foreseen_that_needs_a_standby_out_of_reach(void **state)
{
        const struct failover_voters whole = { 0 }, cut_off = { .obstacles[2] = "no path" },
                                     apart = { .unheard = { [1] = TWO, [2] = ONE } };
        struct failover_view v = after_the_master();

        (void)state;
        v.lease = FAILOVER_LEASE_THEIRS;
        assert_foreseen(&v, &whole, "db1 would take over");
        assert_foreseen(&v, &cut_off, NEEDS_DB2 "no path");
        assert_foreseen(&v, &apart, NEEDS_DB2 "the link between them does not work; repair it");
        v.may_acquire_at[2] = INSTANT_FOREVER;
        assert_foreseen(&v, &whole, NEEDS_DB2 "that node cannot write to etcd, or only too slowly");
        v.sync.copies = 2;
        assert_foreseen(&v, &cut_off, "db1 would take over");
}

/* db3 has waited for db1 only, and db2 has received more. */
static struct failover_view with_the_other_one_ahead(void)
{
        struct failover_view v = after_the_master();

        v.sync.members = ONE | THREE;
        v.sync.order.standbys = ONE;
        v.reports[2].position.lsn++;
        v.reports[2].followed = v.sync.epoch;
        return v;
}

static void a_standby_that_is_ahead_of_the_synchronous_one_wins(void **state)
{
        struct failover_view v = with_the_other_one_ahead();

        (void)state;
        assert_true(best(&v).eligible);
        assert_int_equal(best(&v).node, 2);

        v.reports[1].frozen = false; /* it may still receive what was acknowledged */
        assert_int_equal(best(&v).node, 1);

        v = with_the_other_one_ahead();
        v.reports[2].followed = 0; /* restored from anywhere */
        assert_int_equal(best(&v).node, 1);

        v = with_the_other_one_ahead();
        v.reports[2].position.lsn--;
        v.reports[2].priority = 100;
        assert_int_equal(best(&v).node, 1);

        v = with_the_other_one_ahead();
        v.reports[1].database = FAILOVER_DATABASE_CRASHED;
        assert_false(best(&v).eligible);
}

static void a_standby_that_does_not_sync_vouches_for_nothing_after_a_restart(void **state)
{
        struct failover_view v = after_the_master();

        (void)state;
        v.recorded = v.reports[1].position;
        v.reports[1].facts.forgetful = v.reports[2].facts.forgetful = true;
        assert_true(best(&v).eligible);
        v.reports[2].conditions = CONDITION_UNCONFIRMED;
        assert_false(best(&v).eligible);
        v.reports[1].conditions = CONDITION_UNCONFIRMED;
        assert_non_null(strstr(best(&v).reason, "sync_relay_log = false"));
        v.reports[3] = v.reports[2]; /* the last master is back */
        assert_true(best(&v).eligible);
}

static void a_database_is_confirmed_when_it_has_reached_its_master(void **state)
{
        struct world w = { .view = after_the_master() };
        struct failover_report *own = &w.view.reports[1], *master = &w.view.reports[3];

        (void)state;
        w.f = failover_new(&config, w.view.now);
        w.view.lease = FAILOVER_LEASE_THEIRS;
        *own = standby(3, 500);
        *master = primary(5, 9000);
        master->state = FAILOVER_MASTER;
        master->heard = w.view.now;
        look(&w);
        assert_int_equal(failover_sync_conditions(w.f), CONDITION_UNCONFIRMED);
        master->position.lsn = 20000;
        own->position.lsn = 9000;
        look(&w);
        assert_int_equal(failover_sync_conditions(w.f), 0);
        own->database = FAILOVER_DATABASE_DOWN;
        look(&w);
        assert_int_equal(failover_sync_conditions(w.f), CONDITION_UNCONFIRMED);
        failover_free(w.f);
}

static bool is_confirmed_after_restart(struct world *w, uint64_t lsn)
{
        w->view.reports[1].database = FAILOVER_DATABASE_DOWN;
        look(w);
        w->view.reports[1].database = FAILOVER_DATABASE_RUNNING;
        w->view.reports[1].position.lsn = lsn;
        look(w);
        return failover_sync_conditions(w->f) == 0;
}

static void a_frozen_standby_is_confirmed_if_it_restarts_with_all_that_it_had(void **state)
{
        struct world w = { .view = after_the_master() };

        (void)state;
        w.f = failover_new(&config, w.view.now);
        look(&w);
        assert_false(is_confirmed_after_restart(&w, 500)); /* it never was */

        w.view.lease = FAILOVER_LEASE_THEIRS;
        w.view.reports[1] = standby(3, 500);
        w.view.reports[3] = primary(5, 500);
        w.view.reports[3].state = FAILOVER_MASTER;
        w.view.reports[3].heard = w.view.now;
        look(&w);
        w.view = after_the_master();
        look(&w);
        assert_false(is_confirmed_after_restart(&w, 499));
        assert_true(is_confirmed_after_restart(&w, 500));

        /* Under a master it may have acknowledged more. */
        w.view.lease = FAILOVER_LEASE_THEIRS;
        w.view.reports[1].database = FAILOVER_DATABASE_DOWN;
        look(&w);
        w.view.lease = FAILOVER_LEASE_FREE;
        assert_false(is_confirmed_after_restart(&w, 500));
        failover_free(w.f);
}

static void foreign_acknowledgements_count_before_they_are_recorded(void **state)
{
        struct failover_view v = after_the_master();

        (void)state;
        v.reports[3].conditions = CONDITION_FOREIGN_ACKS;
        assert_false(best(&v).eligible);
}

static void a_flaw_counts_after_the_data_and_before_the_priority(void **state)
{
        struct failover_view v = after_the_master();
        struct failover_verdict verdicts[MEMBERS_MAX];

        (void)state;
        v.reports[1].priority++;
        v.reports[1].proofs[PROOF_REPLAY].state = PROOF_DELAYED;
        assert_int_equal(failover_why_not(&config, &v, verdicts), 3);
        assert_int_equal(verdicts[0].node, 2);
        assert_string_equal(verdicts[1].reason, "fit, but it has much left to apply");
        v.reports[1].position.lsn++;
        assert_int_equal(best(&v).node, 1);
        v.reports[1].conditions = CONDITION_DIFFERS;
        assert_false(best(&v).eligible);
}

static void the_site_of_the_master_wins_among_equals(void **state)
{
        struct failover_view v = after_the_master();

        (void)state;
        memcpy(v.reports[2].site, "east", sizeof("east"));
        memcpy(v.reports[3].site, "east", sizeof("east"));
        assert_int_equal(best(&v).node, 2);
        v.reports[1].priority++;
        assert_int_equal(best(&v).node, 1);
}

static void the_last_master_wins_among_equals_unless_it_failed(void **state)
{
        struct failover_view v = after_the_master();

        (void)state;
        v.reports[3] = v.reports[1];
        assert_int_equal(best(&v).node, 3);
        v.reports[2].priority++;
        assert_int_equal(best(&v).node, 2);
        v.reports[2].priority--;
        v.reports[3].yielded = FAILOVER_CAUSE_UNHEALTHY;
        assert_int_equal(best(&v).node, 1);
}

static void a_lease_out_of_turn_is_given_back(void **state)
{
        struct world w;

        (void)state;
        win_the_lease(&w, &config, false);
        assert_false(writes(&w));
        assert_int_equal(failover_state(w.f), FAILOVER_DEMOTING);
        failover_free(w.f);
}

static void promote_and_choose_the_second(struct world *w, const struct failover_config *c)
{
        win_the_lease(w, c, true);
        assert_true(writes(w));
        assert_null(find_step(w, FAILOVER_STEP_PROMOTE));
        assert_true(sync_is_blocked(&w->view.sync));
        look(w);
        w->view.reports[1] = primary(10, 600);
        end_step(w, FAILOVER_STEP_PROMOTE, true, 600);
        w->view.reports[2] = standby(1, 500);
        w->view.reports[2].epoch = 10;
        assert_false(writes(w));
        answer(w);
        assert_true(writes(w));
}

static void a_name_in_another_case_can_acknowledge_too(void **state)
{
        struct failover_config c = config;
        struct world w;

        (void)state;
        c.names[3] = "DB2";
        promote_and_choose_the_second(&w, &c);
        assert_int_equal(w.view.sync.order.standbys, TWO);
        assert_int_equal(w.view.sync.members, ONE | TWO | THREE);
        failover_free(w.f);
}

static void the_store_comes_first_and_only_a_live_database_goes_on_alone(void **state)
{
        struct world w;

        (void)state;
        promote_and_choose_the_second(&w, &config);
        assert_int_equal(w.view.sync.members, ONE | TWO);
        assert_int_equal(w.view.sync.floor, 600);

        answer(&w);
        w.view.now = instant_after(w.view.now, config.ttl);
        assert_true(writes(&w));
        assert_false(writes(&w));
        assert_int_equal(w.view.sync.copies, 1);
        answer(&w);
        assert_true(writes(&w));
        assert_int_equal(w.view.sync.members, ONE);
        assert_int_equal(w.view.sync.order.number, 0);
        failover_free(w.f);
}

/* The master has written more, and db2 is still connected but has received none of it. */
static bool writes_after(struct world *w, usec_t length)
{
        w->view.now = instant_after(w->view.now, length);
        w->view.reports[1].position.lsn = 700;
        w->view.reports[1].heard = w->view.reports[2].heard = w->view.now;
        return writes(w);
}

static void a_switchover_does_not_keep_commits_waiting_for_its_target(void **state)
{
        struct world w;

        (void)state;
        promote_and_choose_the_second(&w, &config);
        answer(&w);
        w.view.order = (struct failover_order){
                FAILOVER_ORDER_SWITCHOVER, w.view.epoch, 2, 100, false, false
        };
        assert_false(writes_after(&w, 0));
        assert_true(failover_is_preparing(w.f));
        assert_true(writes_after(&w, config.ttl));
        failover_free(w.f);
}

static void a_restarted_master_does_not_wait_for_a_standby_that_must_replay_first(void **state)
{
        struct world w;

        (void)state;
        promote_and_choose_the_second(&w, &config);
        answer(&w);
        w.view.reports[1].database = FAILOVER_DATABASE_STARTING;
        w.view.reports[2].streaming = false;
        look(&w);
        w.view.reports[1].database = FAILOVER_DATABASE_RUNNING;
        assert_false(writes_after(&w, 0));
        assert_false(writes_after(&w, config.ttl / 3));
        w.view.reports[2].facts.replay_left = config.ttl;
        assert_false(writes_after(&w, 0));
        assert_true(writes_after(&w, config.ttl / 3));
        failover_free(w.f);
}

static void a_standby_gets_time_to_retransmit_after_a_suspension(void **state)
{
        struct failover_config c = config;
        struct world w;

        (void)state;
        c.options.suspend_timeout = 30 * USEC_PER_SEC;
        promote_and_choose_the_second(&w, &c);
        answer(&w);
        w.view.demote_at = w.view.now;
        w.view.tenure = (struct failover_tenure){ .epoch = w.view.epoch,
                                                  .suspend_until = INSTANT_FOREVER,
                                                  .hands_answer = true };
        look(&w);
        assert_int_equal(failover_state(w.f), FAILOVER_SUSPENDED);
        w.view.demote_at = INSTANT_FOREVER;
        assert_false(writes_after(&w, 10 * USEC_PER_SEC));
        assert_int_equal(failover_state(w.f), FAILOVER_MASTER);

        assert_false(writes_after(&w, 9 * USEC_PER_SEC));
        assert_true(writes_after(&w, c.ttl));
        failover_free(w.f);
}

static void a_never_promoted_standby_needs_an_operator_or_was_the_master(void **state)
{
        struct failover_view v = after_the_master();

        (void)state;
        v.sync = (struct sync_record){ 0 };
        v.has_recorded = false;
        v.reports[2].position.lsn++;
        assert_int_equal(best(&v).node, 2);
        v.reports[2].conditions = CONDITION_NEVER_PROMOTED;
        assert_int_equal(best(&v).node, 1);
        v.holder = 2;
        assert_int_equal(best(&v).node, 2);
        v.holder = 3;
        v.order =
                (struct failover_order){ .type = FAILOVER_ORDER_FAILOVER, .epoch = 5, .target = 2 };
        assert_int_equal(best(&v).node, 2);
        assert_true(best(&v).eligible);
}

/* Whom commits wait for in the end, if both standbys keep up and report these conditions. */
static node_set chosen(struct sync_policy policy, const unsigned conditions[static 2])
{
        struct failover_config c = config;
        struct world w;

        c.options.sync = policy;
        win_the_lease(&w, &c, true);
        assert_true(writes(&w));
        look(&w);
        w.view.reports[1] = primary(10, 600);
        end_step(&w, FAILOVER_STEP_PROMOTE, true, 600);
        for (unsigned i = 0; i < 2; i++) {
                w.view.reports[2 + i] = standby(1, 600);
                w.view.reports[2 + i].epoch = 10;
                w.view.reports[2 + i].conditions = conditions[i];
        }
        for (unsigned i = 0; i < 5; i++) {
                answer(&w);
                (void)writes(&w);
        }
        failover_free(w.f);
        return w.view.sync.order.standbys;
}

static void commits_wait_for_no_excluded_standby_and_last_for_a_never_promoted_one(void **state)
{
        enum { NO_SYNC = CONDITION_NEVER_SYNCHRONOUS, NO_MASTER = CONDITION_NEVER_PROMOTED };
        static const struct {
                struct sync_policy policy;
                unsigned conditions[2];
                node_set wanted;
        } examples[] = {
                { { .mode = SYNC_SYNC, .number = 1 }, { 0, 0 }, TWO },
                { { .mode = SYNC_SYNC, .number = 1 }, { NO_SYNC, 0 }, THREE },
                { { .mode = SYNC_SYNC, .number = 1 }, { NO_MASTER, 0 }, THREE },
                { { .mode = SYNC_SYNC, .number = 1 }, { CONDITION_NO_WATCHDOG, 0 }, THREE },
                { { .mode = SYNC_SYNC, .number = 1 }, { NO_SYNC, NO_MASTER }, THREE },
                { { .mode = SYNC_SYNC, .number = 1 }, { NO_SYNC, NO_SYNC }, 0 },
                { { .mode = SYNC_SYNC, .number = 1, .any = true }, { NO_MASTER, 0 }, THREE },
                { { .mode = SYNC_SYNC, .number = 2, .any = true }, { NO_MASTER, 0 }, TWO | THREE },
                { { .mode = SYNC_SYNC, .number = 1, .is_nameless = true }, { NO_SYNC, 0 }, THREE },
                { { .mode = SYNC_STRICT, .number = 2 }, { NO_SYNC, 0 }, THREE },
                { { .mode = SYNC_SYNC, .number = 1 }, { CONDITION_LEAVING, 0 }, THREE },
                { { .mode = SYNC_SYNC, .number = 1 }, { CONDITION_LEAVING, NO_SYNC }, 0 },
                { { .mode = SYNC_STRICT, .number = 1 }, { CONDITION_LEAVING, 0 }, THREE },
        };

        (void)state;
        for (size_t i = 0; i < sizeof(examples) / sizeof(examples[0]); i++)
                assert_int_equal(chosen(examples[i].policy, examples[i].conditions),
                                 examples[i].wanted);
}

static void a_leaving_standby_stays_until_the_master_does_without_it(void **state)
{
        struct failover_config strict = config;
        struct failover_view v = after_the_master();
        struct failover *f = failover_new(&config, v.now);

        (void)state;
        v.lease = FAILOVER_LEASE_THEIRS;
        v.reports[1] = standby(3, 500);
        v.reports[3] = primary(v.epoch, 500);
        v.reports[3].sync_id = v.sync.order.id;
        assert_true(failover_is_still_awaited(f, &v));
        v.reports[2] = standby(3, 500); /* any one of the two will do */
        assert_false(failover_is_still_awaited(f, &v));

        v.sync.order = (struct sync_order){ .id = 2, .standbys = TWO, .number = 1 };
        assert_true(failover_is_still_awaited(f, &v));
        v.reports[3].sync_id = 2;
        assert_false(failover_is_still_awaited(f, &v));

        v.sync.order.standbys = ONE;
        v.reports[2].streaming = false;
        strict.options.sync.mode = SYNC_STRICT;
        failover_configure(f, &strict);
        assert_false(failover_is_still_awaited(f, &v)); /* to wait would not help */
        failover_free(f);
}

/* db1 is the only standby of db3, and has made the checkpoint of its restart. */
static void begin_restart(struct world *w, enum sync_mode mode)
{
        struct failover_config c = config;

        c.options.sync.mode = mode;
        *w = (struct world){ .view = after_the_master() };
        w->view.lease = FAILOVER_LEASE_THEIRS;
        w->view.sync.order.standbys = ONE;
        w->view.reports[1] = standby(3, 500);
        w->view.reports[2] = (struct failover_report){ 0 };
        w->view.reports[3] = primary(w->view.epoch, 500);
        w->view.reports[3].sync_id = w->view.sync.order.id;
        w->f = failover_new(&c, w->view.now);
        failover_step(w->f, &(struct failover_event){ .type = FAILOVER_EVENT_RESTART }, &w->view,
                      &w->effects);
        assert_false(failover_is_leaving(w->f)); /* the checkpoint can take long, or fail */
        end_step(w, FAILOVER_STEP_CHECKPOINT, true, 500);
        assert_true(failover_is_leaving(w->f));
}

static bool has_effect(const struct world *w, enum failover_effect_type type)
{
        for (size_t i = 0; i < w->effects.n; i++)
                if (w->effects.list[i].type == type)
                        return true;
        return false;
}

static void a_standby_restarts_when_commits_no_longer_wait_for_it(void **state)
{
        struct world w;

        (void)state;
        begin_restart(&w, SYNC_SYNC);
        assert_true(has_effect(&w, FAILOVER_REPORT));
        assert_false(has_effect(&w, FAILOVER_RUN));
        w.view.sync.order = (struct sync_order){ .id = 2 };
        look(&w);
        assert_false(has_effect(&w, FAILOVER_RUN)); /* the master's database does not know yet */
        w.view.reports[3].sync_id = 2;
        look(&w);
        end_step(&w, FAILOVER_STEP_DEMOTE, true, 500);
        assert_true(failover_is_leaving(w.f));
        end_step(&w, FAILOVER_STEP_REJOIN, true, 500);
        assert_false(failover_is_leaving(w.f));
        assert_true(has_effect(&w, FAILOVER_REPORT));
        failover_free(w.f);
}

static void a_restart_does_not_wait_in_vain(void **state)
{
        struct world w;

        (void)state;
        begin_restart(&w, SYNC_STRICT);
        end_step(&w, FAILOVER_STEP_DEMOTE, true, 500);
        failover_free(w.f);

        begin_restart(&w, SYNC_SYNC);
        w.view.now = instant_after(w.view.now, FAILOVER_RELIEVED_WITHIN);
        assert_true(instant_reached(failover_deadline(w.f), w.view.now));
        w.view.reports[3].heard = w.view.now;
        look(&w);
        assert_true(failover_is_still_awaited(w.f, &w.view));
        end_step(&w, FAILOVER_STEP_DEMOTE, true, 500);
        failover_free(w.f);
}

static void a_leaving_standby_is_not_restarted_when_the_master_is_lost(void **state)
{
        struct world w;

        (void)state;
        begin_restart(&w, SYNC_SYNC);
        w.view.doubted = true;
        look(&w);
        assert_int_equal(w.effects.list[0].type, FAILOVER_RESTARTED);
        assert_false(w.effects.list[0].ok);
        assert_non_null(strstr(w.effects.list[0].text, "nothing was shut down"));
        assert_false(failover_is_leaving(w.f));
        failover_free(w.f);
}

static void report(struct world *w, uint64_t master_lsn, uint64_t standby_lsn)
{
        w->view.reports[1] = primary(10, master_lsn);
        w->view.reports[1].position.gtids.kind = GTID_MARIADB;
        w->view.reports[1].position.gtids.partial = true; /* so that the numbers decide */
        w->view.reports[2] = standby(1, standby_lsn);
        w->view.reports[2].epoch = 10;
        w->view.reports[1].heard = w->view.reports[2].heard = w->view.now;
        do
                answer(w);
        while (writes(w));
}

static void a_returning_standby_is_not_waited_for_until_it_has_caught_up(void **state)
{
        struct world w;

        (void)state;
        promote_and_choose_the_second(&w, &config);
        w.view.now = instant_after(w.view.now, 2 * config.ttl);
        do
                answer(&w);
        while (writes(&w));
        assert_int_equal(w.view.sync.order.number, 0);

        report(&w, 9600, 700); /* beyond where the master was when it left */
        assert_int_equal(w.view.sync.order.number, 0);
        report(&w, 9700, 9000);
        assert_int_equal(w.view.sync.order.number, 0);
        report(&w, 9700, 9696); /* four transactions may be gigabytes */
        assert_int_equal(w.view.sync.order.number, 0);
        report(&w, 9900, 9700);
        assert_int_equal(w.view.sync.order.standbys, TWO);
        assert_int_equal(w.view.sync.order.number, 1);

        /* Now it stalls, and goes on reporting that it streams. */
        for (unsigned i = 0; i < 8; i++) {
                w.view.now = instant_after(w.view.now, config.ttl / 2);
                report(&w, 9900, 9700);
        }
        assert_int_equal(w.view.sync.order.number, 0);
        report(&w, 20000, 10000);
        assert_int_equal(w.view.sync.order.number, 0);
        failover_free(w.f);
}

static void the_record_lists_a_new_standby_at_once_and_drops_the_old_one_last(void **state)
{
        struct world w;

        (void)state;
        promote_and_choose_the_second(&w, &config);
        assert_int_equal(w.view.sync.master, 1);
        w.view.reports[2].conditions = CONDITION_NEVER_SYNCHRONOUS;
        w.view.reports[3] = standby(1, 600);
        w.view.reports[3].epoch = 10;
        assert_true(writes(&w));
        assert_int_equal(w.view.sync.order.standbys, THREE);
        assert_int_equal(w.view.sync.members, ONE | TWO | THREE);

        /* What db2 alone has acknowledged must first reach db3. */
        answer(&w);
        w.view.sync_answer.lsn = 0;
        assert_false(writes(&w));
        w.view.sync_answer.lsn = w.view.reports[2].position.lsn = 700;
        assert_false(writes(&w));
        w.view.reports[3].position.lsn = 700;
        w.view.reports[3].n_errant = 1;
        assert_false(writes(&w));
        w.view.reports[3].n_errant = 0;
        w.view.reports[3].epoch--;
        assert_false(writes(&w));
        w.view.reports[3].epoch++;
        w.view.reports[3].upstream = 2;
        assert_false(writes(&w));
        w.view.reports[3].upstream = 1;
        assert_true(writes(&w));
        assert_int_equal(w.view.sync.members, ONE | THREE);
        assert_int_equal(w.view.sync.floor, 700);
        failover_free(w.f);
}

static void the_floor_follows_the_master(void **state)
{
        struct world w;

        (void)state;
        promote_and_choose_the_second(&w, &config);
        answer(&w);
        w.view.sync_answer.lsn = w.view.reports[2].position.lsn = 700;
        assert_false(writes_after(&w, USEC_PER_SEC));
        assert_true(writes_after(&w, 30 * USEC_PER_SEC));
        assert_int_equal(w.view.sync.floor, 700);
        answer(&w);
        assert_false(writes_after(&w, 30 * USEC_PER_SEC));
        failover_free(w.f);
}

static void an_unknown_client_that_can_acknowledge_is_reported_and_recorded(void **state)
{
        struct world w;

        (void)state;
        promote_and_choose_the_second(&w, &config);
        for (unsigned i = 0; i < 2; i++) {
                answer(&w);
                w.view.sync_answer.number = 0;
                assert_true(writes(&w));
                assert_int_equal(w.view.sync.copies, 0);
                assert_int_equal(failover_sync_conditions(w.f), CONDITION_FOREIGN_ACKS);
                assert_true(has_effect(&w, FAILOVER_REPORT));
                answer(&w);
                w.view.reports[2].position.lsn = 600;
                assert_true(writes(&w));
                assert_int_equal(w.view.sync.copies, 1);
                assert_int_equal(failover_sync_conditions(w.f), 0);
        }
        failover_free(w.f);
}

static void the_record_is_removed_only_when_commits_no_longer_wait(void **state)
{
        struct failover_config c = config;
        struct world w;

        (void)state;
        promote_and_choose_the_second(&w, &config);
        c.options.sync.mode = SYNC_ASYNC;
        failover_configure(w.f, &c);
        while (w.view.sync.order.number > 0) {
                answer(&w);
                assert_true(writes(&w));
        }
        assert_false(writes(&w));
        answer(&w);
        assert_true(writes(&w));
        assert_int_equal(w.view.sync.members, 0);
        failover_free(w.f);
}

static void a_standby_acknowledges_only_if_the_order_names_it(void **state)
{
        struct sync_record r = after_the_master().sync;

        (void)state;
        r.order.standbys = ONE;
        assert_true(sync_relies_on(&r, 1));
        assert_false(sync_relies_on(&r, 2));
        assert_int_equal(sync_order_for(&r, 1).standbys, ONE);
        assert_false(sync_order_for(&r, 1).is_spare);
        assert_int_equal(sync_order_for(&r, 2).standbys, 0);
        assert_int_equal(sync_order_for(&r, 3).standbys, ONE);
        r.order.number = 2;
        assert_false(sync_relies_on(&r, 1));

        /* Whoever promotes a standby by hand gets a database that acknowledges nothing. */
        r = sync_alone(r);
        assert_int_equal(sync_order_for(&r, 2).standbys, TWO);
        assert_int_equal(sync_order_for(&r, 2).number, 1);
        assert_true(sync_order_for(&r, 2).is_spare);
        r.order.id = 0;
        assert_int_equal(sync_order_for(&r, 2).number, 0);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(what_was_never_acknowledged_is_no_loss),
                cmocka_unit_test(no_standby_succeeds_an_adopted_master_that_dies_at_its_grant),
                cmocka_unit_test(a_leaving_standby_stays_until_the_master_does_without_it),
                cmocka_unit_test(a_standby_restarts_when_commits_no_longer_wait_for_it),
                cmocka_unit_test(a_restart_does_not_wait_in_vain),
                cmocka_unit_test(a_leaving_standby_is_not_restarted_when_the_master_is_lost),
                cmocka_unit_test(a_switchover_does_not_keep_commits_waiting_for_its_target),
                cmocka_unit_test(
                        a_restarted_master_does_not_wait_for_a_standby_that_must_replay_first),
                cmocka_unit_test(a_standby_gets_time_to_retransmit_after_a_suspension),
                cmocka_unit_test(only_a_final_position_vouches),
                cmocka_unit_test(a_never_promoted_standby_needs_an_operator_or_was_the_master),
                cmocka_unit_test(
                        commits_wait_for_no_excluded_standby_and_last_for_a_never_promoted_one),
                cmocka_unit_test(data_from_a_backup_need_an_operator),
                cmocka_unit_test(a_restarted_standby_with_less_than_the_master_needs_an_operator),
                cmocka_unit_test(an_older_copy_does_not_vouch_for_a_standby_that_seems_complete),
                cmocka_unit_test(no_failover_is_foreseen_that_needs_a_standby_out_of_reach),
                cmocka_unit_test(a_standby_that_is_ahead_of_the_synchronous_one_wins),
                cmocka_unit_test(a_standby_that_does_not_sync_vouches_for_nothing_after_a_restart),
                cmocka_unit_test(a_database_is_confirmed_when_it_has_reached_its_master),
                cmocka_unit_test(a_frozen_standby_is_confirmed_if_it_restarts_with_all_that_it_had),
                cmocka_unit_test(foreign_acknowledgements_count_before_they_are_recorded),
                cmocka_unit_test(a_flaw_counts_after_the_data_and_before_the_priority),
                cmocka_unit_test(the_site_of_the_master_wins_among_equals),
                cmocka_unit_test(the_last_master_wins_among_equals_unless_it_failed),
                cmocka_unit_test(a_lease_out_of_turn_is_given_back),
                cmocka_unit_test(a_returning_standby_is_not_waited_for_until_it_has_caught_up),
                cmocka_unit_test(a_name_in_another_case_can_acknowledge_too),
                cmocka_unit_test(the_store_comes_first_and_only_a_live_database_goes_on_alone),
                cmocka_unit_test(the_record_lists_a_new_standby_at_once_and_drops_the_old_one_last),
                cmocka_unit_test(the_floor_follows_the_master),
                cmocka_unit_test(an_unknown_client_that_can_acknowledge_is_reported_and_recorded),
                cmocka_unit_test(the_record_is_removed_only_when_commits_no_longer_wait),
                cmocka_unit_test(a_standby_acknowledges_only_if_the_order_names_it),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
