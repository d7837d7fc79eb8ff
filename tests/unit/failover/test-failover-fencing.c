/* Whom a successor powers off, and when its promotion goes on. The simulator checks the races. */
#include "tests/lib/failover-rig.h"

enum { OLD_EPOCH = 10, EPOCH = 20, OLD = 2 };

#define TTL (3 * USEC_PER_SEC)

static const struct failover_effect *find(const struct world *w, enum failover_effect_type type)
{
        for (size_t i = 0; i < w->effects.n; i++)
                if (w->effects.list[i].type == type)
                        return &w->effects.list[i];
        return NULL;
}

static void commit(struct world *w)
{
        struct fencing_record *r = &w->view.fencing;

        assert_non_null(find(w, FAILOVER_FENCING_RECORD));
        *r = find(w, FAILOVER_FENCING_RECORD)->fencing;
        r->version++;
        if (r->successor_epoch != 0 && r->turn == 0)
                r->turn = r->version;
        look(w);
}

static void pass(struct world *w, usec_t length)
{
        w->view.now = instant_after(w->view.now, length);
        look(w);
}

/* The lease of the old master is free, and the record says @end of it. */
static void begin(struct world *w, struct fencing_policy policy, enum fencing_end end)
{
        const struct failover_config c = { .self = 1,
                                           .members = { 1, OLD },
                                           .n_members = 2,
                                           .has_address = true,
                                           .options.automatic = true,
                                           .ttl = TTL,
                                           .report_interval = TTL / 10,
                                           .options.fencing = policy };

        w->effects = (struct failover_effects){ 0 };
        w->view = (struct failover_view){
                .now = { 100 * USEC_PER_SEC },
                .lease = FAILOVER_LEASE_FREE,
                .holder = OLD,
                .epoch = OLD_EPOCH,
                .expired = true,
                .fencing = { .version = 1, .epoch = OLD_EPOCH, .node = OLD, .end = end },
        };
        w->view.reports[1].known = true;
        w->f = failover_new(&c, w->view.now);
}

static void acquire(struct world *w)
{
        look(w);
        w->view.lease = FAILOVER_LEASE_OURS;
        w->view.holder = 1;
        w->view.epoch = EPOCH;
        w->view.demote_at = INSTANT_FOREVER;
        look(w);
        assert_int_equal(failover_state(w->f), FAILOVER_PROMOTING);
}

static bool promotes(const struct world *w)
{
        return find_step(w, FAILOVER_STEP_ADDRESS_ADD) != NULL;
}

static void the_policy_says_who_is_powered_off(void **state)
{
        static const struct {
                enum fencing_when when;
                node_id device;
                enum fencing_end end;
                bool is_released; /* in the log */
                bool is_powered_off;
        } cases[] = {
                { FENCING_UNVERIFIED, OLD, FENCING_END_NONE, false, true },
                { FENCING_UNVERIFIED, OLD, FENCING_END_NONE, true, false },
                { FENCING_UNVERIFIED, OLD, FENCING_END_RELEASED, false, false },
                { FENCING_UNVERIFIED, 1, FENCING_END_NONE, false, false },
                { FENCING_ALWAYS, OLD, FENCING_END_RELEASED, true, true },
                { FENCING_ALWAYS, OLD, FENCING_END_HANDED_OVER, true, false },
        };

        (void)state;
        for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
                struct world w;

                begin(&w,
                      (struct fencing_policy){ cases[i].when,
                                               .devices = node_set_of(cases[i].device) },
                      cases[i].end);
                w.view.expired = !cases[i].is_released;
                acquire(&w);
                assert_null(find(&w, FAILOVER_RUN));
                commit(&w);
                assert_int_equal(promotes(&w), !cases[i].is_powered_off);
                if (cases[i].is_powered_off) {
                        assert_int_equal(find_step(&w, FAILOVER_STEP_POWER_OFF)->peer, OLD);
                        end_step(&w, FAILOVER_STEP_POWER_OFF, true, 0);
                        assert_false(promotes(&w));
                        commit(&w);
                        assert_true(promotes(&w));
                }
                assert_int_equal(w.view.fencing.node, 1);
                failover_free(w.f);
        }
}

static void fail_once(struct world *w, bool waits)
{
        begin(w, (struct fencing_policy){ FENCING_UNVERIFIED, waits, .devices = node_set_of(OLD) },
              FENCING_END_NONE);
        acquire(w);
        commit(w);
        end_step(w, FAILOVER_STEP_POWER_OFF, false, 0);
        assert_false(find(w, FAILOVER_FENCING_RESULT)->ok);
}

static void a_failed_device_leaves_it_to_the_lease(void **state)
{
        struct world w;

        (void)state;
        fail_once(&w, false);
        commit(&w);
        assert_true(promotes(&w));
        failover_free(w.f);
}

static void a_successor_that_waits_tries_again_until_the_operator_decides(void **state)
{
        struct world w;

        (void)state;
        fail_once(&w, true);
        assert_null(find(&w, FAILOVER_FENCING_RECORD));
        pass(&w, TTL);
        assert_null(find(&w, FAILOVER_RUN));
        commit(&w);
        assert_int_equal(w.view.fencing.n_failures, 1);
        end_step(&w, FAILOVER_STEP_POWER_OFF, false, 0);

        w.view.order = (struct failover_order){ FAILOVER_ORDER_FAILOVER, OLD_EPOCH, 1, 5, false };
        look(&w);
        assert_null(find(&w, FAILOVER_FENCING_RECORD));
        w.view.order = (struct failover_order){ FAILOVER_ORDER_FAILOVER, EPOCH, 1, 6, false };
        look(&w);
        commit(&w);
        end_step(&w, FAILOVER_STEP_ADDRESS_ADD, true, 0);
        assert_int_equal(failover_state(w.f), FAILOVER_MASTER);
        assert_true(find(&w, FAILOVER_END_ORDER)->ok);
        failover_free(w.f);
}

static void the_operator_ends_a_retry_that_is_running(void **state)
{
        struct world w;

        (void)state;
        fail_once(&w, true);
        pass(&w, TTL);
        commit(&w);
        assert_non_null(find_step(&w, FAILOVER_STEP_POWER_OFF));

        w.view.order = (struct failover_order){ FAILOVER_ORDER_FAILOVER, EPOCH, 1, 6, false };
        look(&w);
        assert_non_null(find(&w, FAILOVER_CANCEL));
        commit(&w);
        assert_true(promotes(&w));
        failover_free(w.f);
}

static void a_failover_during_the_first_attempt_waits_for_it_and_succeeds(void **state)
{
        struct world w;

        (void)state;
        begin(&w, (struct fencing_policy){ FENCING_UNVERIFIED, true, .devices = node_set_of(OLD) },
              FENCING_END_NONE);
        acquire(&w);
        commit(&w);
        w.view.order = (struct failover_order){ FAILOVER_ORDER_FAILOVER, EPOCH, 1, 6, false };
        end_step(&w, FAILOVER_STEP_POWER_OFF, true, 0);
        commit(&w);
        end_step(&w, FAILOVER_STEP_ADDRESS_ADD, true, 0);
        assert_true(find(&w, FAILOVER_END_ORDER)->ok);
        failover_free(w.f);
}

static void an_old_master_that_reports_gets_a_ttl_to_verify_its_release(void **state)
{
        struct world w;

        (void)state;
        begin(&w, (struct fencing_policy){ FENCING_UNVERIFIED, .devices = node_set_of(OLD) },
              FENCING_END_NONE);
        w.view.reports[OLD] = (struct failover_report){ .known = true,
                                                        .heard = w.view.now,
                                                        .state = FAILOVER_DEMOTING };
        acquire(&w);
        assert_null(find(&w, FAILOVER_FENCING_RECORD));
        w.view.reports[OLD].heard = instant_after(w.view.now, TTL);
        pass(&w, TTL);
        commit(&w);
        assert_non_null(find_step(&w, FAILOVER_STEP_POWER_OFF));

        w.view.lease = FAILOVER_LEASE_EARLIER;
        look(&w);
        assert_non_null(find(&w, FAILOVER_CANCEL));
        failover_free(w.f);
}

static void a_new_process_releases_before_it_records_that(void **state)
{
        struct world w;

        (void)state;
        begin(&w, (struct fencing_policy){ FENCING_UNVERIFIED, .devices = node_set_of(OLD) },
              FENCING_END_NONE);
        w.view.fencing.node = 1;
        w.view.lease = FAILOVER_LEASE_THEIRS;
        look(&w);
        assert_int_equal(failover_state(w.f), FAILOVER_DEMOTING);
        assert_null(find(&w, FAILOVER_FENCING_RECORD));
        end_step(&w, FAILOVER_STEP_ADDRESS_REMOVE, true, 0);
        commit(&w);
        assert_int_equal(w.view.fencing.end, FENCING_END_RELEASED);
        assert_int_equal(failover_state(w.f), FAILOVER_STANDBY);
        failover_free(w.f);
}

static void a_standby_records_a_master_that_does_not_know_fencing(void **state)
{
        struct world w;

        (void)state;
        begin(&w, (struct fencing_policy){ FENCING_UNVERIFIED, .devices = node_set_of(OLD) },
              FENCING_END_NONE);
        w.view.fencing = (struct fencing_record){ 0 };
        w.view.lease = FAILOVER_LEASE_THEIRS;
        w.view.reports[OLD] = primary(OLD_EPOCH, 0);
        look(&w);
        commit(&w);
        assert_int_equal(w.view.fencing.node, OLD);
        assert_null(find(&w, FAILOVER_FENCING_RECORD));
        failover_free(w.f);
}

/* Rule F5. */
static void a_node_that_is_about_to_be_powered_off_begins_no_attempt(void **state)
{
        struct world w;

        (void)state;
        begin(&w, (struct fencing_policy){ FENCING_UNVERIFIED, .devices = node_set_of(OLD) },
              FENCING_END_NONE);
        acquire(&w);
        w.view.is_fenced_first = true;
        commit(&w);
        assert_null(find(&w, FAILOVER_RUN));
        w.view.is_fenced_first = false;
        look(&w);
        assert_non_null(find_step(&w, FAILOVER_STEP_POWER_OFF));
        failover_free(w.f);
}

static void only_a_release_of_the_recorded_mastership_spares_its_node(void **state)
{
        (void)state;
        for (unsigned is_older = 0; is_older <= 1; is_older++) {
                struct world w;

                begin(&w,
                      (struct fencing_policy){ FENCING_UNVERIFIED, .devices = node_set_of(OLD) },
                      FENCING_END_NONE);
                w.view.expired = false;
                if (is_older)
                        w.view.epoch--;
                else
                        w.view.holder =
                                3; /* its promotion has failed before it powered anybody off */
                acquire(&w);
                commit(&w);
                assert_non_null(find_step(&w, FAILOVER_STEP_POWER_OFF));
                failover_free(w.f);
        }
}

/* Rule F1. */
static void a_promotion_waits_until_the_record_says_that_it_serves(void **state)
{
        static const struct fencing_record others[] = {
                { .version = 1, .epoch = EPOCH, .node = 1 }, /* from before this promotion */
                { .version = 2, .epoch = EPOCH, .node = 3 },
                { .version = 2, .epoch = OLD_EPOCH, .node = 1 },
                { .version = 2, .epoch = EPOCH, .node = 1, .end = FENCING_END_RELEASED },
        };

        (void)state;
        for (size_t i = 0; i < sizeof(others) / sizeof(others[0]); i++) {
                struct world w;

                begin(&w,
                      (struct fencing_policy){ FENCING_UNVERIFIED, .devices = node_set_of(OLD) },
                      FENCING_END_RELEASED);
                acquire(&w);
                w.view.fencing = others[i];
                pass(&w, TTL);
                assert_false(promotes(&w));
                commit(&w);
                assert_true(promotes(&w));
                failover_free(w.f);
        }
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(the_policy_says_who_is_powered_off),
                cmocka_unit_test(a_failed_device_leaves_it_to_the_lease),
                cmocka_unit_test(a_successor_that_waits_tries_again_until_the_operator_decides),
                cmocka_unit_test(the_operator_ends_a_retry_that_is_running),
                cmocka_unit_test(a_failover_during_the_first_attempt_waits_for_it_and_succeeds),
                cmocka_unit_test(an_old_master_that_reports_gets_a_ttl_to_verify_its_release),
                cmocka_unit_test(a_new_process_releases_before_it_records_that),
                cmocka_unit_test(a_standby_records_a_master_that_does_not_know_fencing),
                cmocka_unit_test(a_node_that_is_about_to_be_powered_off_begins_no_attempt),
                cmocka_unit_test(only_a_release_of_the_recorded_mastership_spares_its_node),
                cmocka_unit_test(a_promotion_waits_until_the_record_says_that_it_serves),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
