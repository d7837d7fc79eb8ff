/*
 * What counts as proof that a node has every acknowledged commit. Each table spoils a sound situation in one way at a
 * time, so no condition of a proof can go unnoticed.
 */
#include "election/failover/failover-internal.h"
#include "tests/lib/failover-rig.h"

enum { ONE = 1 << 1, TWO = 1 << 2, THREE = 1 << 3, FREED = 9, EPOCH = 5 };

static const struct failover_config config = { .self = 1,
                                               .members = { 1, 2, 3 },
                                               .n_members = 3,
                                               .names = { NULL, "db1", "db2", "db3" },
                                               .has_database = true,
                                               .options.sync = { .mode = SYNC_SYNC, .number = 1 },
                                               .ttl = 3 * USEC_PER_SEC,
                                               .report_interval = USEC_PER_SEC };

/* db3 is the master, and its commits wait for any one of the others. */
static struct failover_view with_master(void)
{
        struct failover_view v = { .now = { 100 * USEC_PER_SEC },
                                   .lease = FAILOVER_LEASE_THEIRS,
                                   .holder = 3,
                                   .epoch = EPOCH,
                                   .has_recorded = true,
                                   .recorded = primary(EPOCH, 500).position,
                                   .sync = {
                                           .order = { .id = 1, .standbys = ONE | TWO, .number = 1 },
                                           .epoch = EPOCH,
                                           .master = 3,
                                           .members = ONE | TWO | THREE,
                                           .copies = 1 } };

        v.reports[1] = v.reports[2] = standby(3, 500);
        v.reports[3] = primary(EPOCH, 500);
        v.reports[1].heard = v.reports[2].heard = v.reports[3].heard = v.now;
        return v;
}

static void lose_master(struct failover_view *v)
{
        v->lease = FAILOVER_LEASE_FREE;
        v->freed = FREED;
        v->reports[3] = (struct failover_report){ 0 };
        for (node_id id = 1; id <= 2; id++) {
                v->reports[id].streaming = false;
                v->reports[id].frozen = true;
                v->reports[id].round = FREED;
        }
}

static bool is_admitted(const struct failover_view *v)
{
        char why_not[FAILOVER_REASON_SIZE];

        return quorum_admits(&config, v, 1, why_not);
}

static void a_member_vouches_only_with_a_fresh_and_final_position_in_the_same_database(void **state)
{
        struct failover_view sound = with_master();

        (void)state;
        lose_master(&sound);
        ASSERT_SPOILS(is_admitted, sound, v.reports[2].heard.usec = 1);
        ASSERT_SPOILS(is_admitted, sound, v.reports[2].database = FAILOVER_DATABASE_HUNG);
        ASSERT_SPOILS(is_admitted, sound, v.reports[2].position.lsn = 0);
        ASSERT_SPOILS(is_admitted, sound, v.reports[2].position.system_id++);
        ASSERT_SPOILS(is_admitted, sound, v.reports[2].position.lsn++);
        ASSERT_SPOILS(is_admitted, sound, v.reports[2].frozen = false);
        ASSERT_SPOILS(is_admitted, sound, v.reports[2].round--);
}

static void no_forecast_counts_on_the_master_that_would_be_lost(void **state)
{
        struct failover_view sound = with_master();

        (void)state;
        ASSERT_SPOILS(is_admitted, sound, v.sync.copies = 0);
        /* The record is still that of the master before. */
        sound.sync.master = 2;
        sound.sync.copies = 2;
        ASSERT_SPOILS(is_admitted, sound, v.sync.copies = 1);
}

static void a_restarted_member_is_suspect_if_either_node_has_less_than_was_recorded(void **state)
{
        struct failover_view sound = with_master();

        (void)state;
        lose_master(&sound);
        sound.reports[2].conditions = CONDITION_UNCONFIRMED;
        ASSERT_SPOILS(is_admitted, sound, v.reports[2].position.lsn--);
        sound.reports[2].position.timeline++;
        ASSERT_SPOILS(is_admitted, sound, v.recorded.lsn++);
}

static void an_outsider_is_admitted_only_ahead_of_a_member_in_the_same_history(void **state)
{
        struct failover_view sound = with_master();

        (void)state;
        lose_master(&sound);
        sound.sync.members = TWO | THREE;
        sound.reports[1].position.lsn++;
        sound.reports[1].followed = EPOCH;
        ASSERT_SPOILS(is_admitted, sound, v.reports[1].position.lsn--);
        ASSERT_SPOILS(is_admitted, sound, v.reports[1].followed--);
        ASSERT_SPOILS(is_admitted, sound, v.reports[1].n_errant = 1);
        ASSERT_SPOILS(is_admitted, sound, v.lease = FAILOVER_LEASE_THEIRS);

        /* The last master is back, with as much as this node. */
        sound.reports[3] = sound.reports[1];
        ASSERT_SPOILS(is_admitted, sound, v.sync.copies = 0);
        ASSERT_SPOILS(is_admitted, sound, v.reports[2].frozen = false);
        ASSERT_SPOILS(is_admitted, sound, v.sync.members = THREE);
}

static bool is_confirmed(struct world *w)
{
        bool has_followed;

        look(w);
        has_followed = failover_followed(w->f) != 0;
        if (failover_sync_conditions(w->f) & CONDITION_UNCONFIRMED) {
                assert_false(has_followed);
                return false;
        }
        return true;
}

static bool confirms_a_new_process(const struct failover_view *v)
{
        struct world w = { .f = failover_new(&config, v->now), .view = *v };
        bool ret = is_confirmed(&w);

        if (ret)
                assert_int_equal(failover_followed(w.f), EPOCH);
        failover_free(w.f);
        return ret;
}

static void only_a_serving_master_that_was_heard_since_the_start_confirms_a_database(void **state)
{
        const struct failover_view sound = with_master();

        (void)state;
        ASSERT_SPOILS(confirms_a_new_process, sound, v.lease = FAILOVER_LEASE_FREE);
        ASSERT_SPOILS(confirms_a_new_process, sound, v.reports[3].writable = false);
        ASSERT_SPOILS(confirms_a_new_process, sound, v.reports[3].heard.usec--);
        ASSERT_SPOILS(confirms_a_new_process, sound, v.reports[3].position.lsn = 0);
        ASSERT_SPOILS(confirms_a_new_process, sound, v.reports[3].position.lsn++);
        ASSERT_SPOILS(confirms_a_new_process, sound, v.reports[1].streaming = false);
        ASSERT_SPOILS(confirms_a_new_process, sound, v.reports[1].upstream = 2);
}

static void the_second_restart_needs_a_new_proof_and_a_hang_needs_none(void **state)
{
        struct world w = { .view = with_master() };
        struct failover_report *own = &w.view.reports[1], *master = &w.view.reports[3];

        (void)state;
        w.f = failover_new(&config, w.view.now);
        for (unsigned i = 0; i < 2; i++) {
                own->database = FAILOVER_DATABASE_DOWN;
                assert_false(is_confirmed(&w));
                own->database = FAILOVER_DATABASE_RUNNING;
                w.view.now.usec += 10;
                assert_false(is_confirmed(&w)); /* the master's report is from before the start */
                master->heard.usec = w.view.now.usec + 5;
                master->position.lsn += 100;
                w.view.now.usec += 10;
                assert_false(is_confirmed(&w));
                own->position.lsn += 100;
                assert_true(is_confirmed(&w));
        }
        own->database = FAILOVER_DATABASE_HUNG;
        assert_true(is_confirmed(&w));
        failover_free(w.f);
}

/* The standby was confirmed, has then been as in @v, and has come back with the same position. */
static bool outlasts_a_restart(const struct failover_view *v)
{
        struct world w = { .f = failover_new(&config, v->now), .view = with_master() };
        bool ret;

        assert_true(is_confirmed(&w));
        w.view = *v;
        look(&w);
        w.view = with_master();
        lose_master(&w.view);
        w.view.reports[1].database = FAILOVER_DATABASE_DOWN;
        look(&w);
        w.view.reports[1].database = FAILOVER_DATABASE_RUNNING;
        w.view.reports[1].position = v->reports[1].position;
        ret = is_confirmed(&w);
        failover_free(w.f);
        return ret;
}

static void a_proof_outlasts_a_restart_only_if_nothing_could_be_acknowledged(void **state)
{
        struct failover_view sound = with_master();

        (void)state;
        lose_master(&sound);
        ASSERT_SPOILS(outlasts_a_restart, sound, v.reports[1].frozen = false);
        ASSERT_SPOILS(outlasts_a_restart, sound, v.reports[1].streaming = true);
        ASSERT_SPOILS(outlasts_a_restart, sound, v.reports[1].position.lsn = 0);
}

/* It may have acknowledged commits as the master, and have been restored to where it was frozen. */
static void a_promotion_ends_the_proof_of_a_frozen_standby(void **state)
{
        struct world w = { .view = with_master() };
        struct failover_view vacant = w.view;

        (void)state;
        w.f = failover_new(&config, w.view.now);
        assert_true(is_confirmed(&w));
        lose_master(&vacant);
        w.view = vacant;
        assert_true(is_confirmed(&w));
        w.view.lease = FAILOVER_LEASE_OURS;
        w.view.demote_at = INSTANT_FOREVER;
        w.view.sync.epoch = w.view.epoch;
        look(&w);
        assert_int_equal(failover_state(w.f), FAILOVER_PROMOTING);
        w.view.reports[1].database = FAILOVER_DATABASE_DOWN;
        look(&w);
        w.view = vacant;
        assert_false(is_confirmed(&w));
        failover_free(w.f);
}

static void an_upgrade_that_has_kept_the_data_vouches_for_one_start(void **state)
{
        struct world w = { .view = with_master() };

        (void)state;
        w.f = failover_new(&config, w.view.now);
        w.f->upgrade.is_intact = true;
        w.f->upgrade.settles_by = INSTANT_FOREVER;
        lose_master(&w.view);
        w.view.reports[1].frozen = false;
        for (unsigned i = 0; i < 2; i++) {
                w.view.reports[1].database = FAILOVER_DATABASE_DOWN;
                look(&w);
                w.view.reports[1].database = FAILOVER_DATABASE_RUNNING;
                assert_int_equal(is_confirmed(&w), i == 0);
        }
        failover_free(w.f);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(
                        a_member_vouches_only_with_a_fresh_and_final_position_in_the_same_database),
                cmocka_unit_test(no_forecast_counts_on_the_master_that_would_be_lost),
                cmocka_unit_test(
                        a_restarted_member_is_suspect_if_either_node_has_less_than_was_recorded),
                cmocka_unit_test(
                        an_outsider_is_admitted_only_ahead_of_a_member_in_the_same_history),
                cmocka_unit_test(
                        only_a_serving_master_that_was_heard_since_the_start_confirms_a_database),
                cmocka_unit_test(the_second_restart_needs_a_new_proof_and_a_hang_needs_none),
                cmocka_unit_test(a_proof_outlasts_a_restart_only_if_nothing_could_be_acknowledged),
                cmocka_unit_test(a_promotion_ends_the_proof_of_a_frozen_standby),
                cmocka_unit_test(an_upgrade_that_has_kept_the_data_vouches_for_one_start),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
