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
        end_step(&w, FAILOVER_STEP_ADDRESS_ADD, true, 0);
        assert_null(find(&w, FAILOVER_END_ORDER));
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

        w.view.order =
                (struct failover_order){ FAILOVER_ORDER_FAILOVER, OLD_EPOCH, 1, 5, false, false };
        look(&w);
        assert_null(find(&w, FAILOVER_FENCING_RECORD));
        w.view.order =
                (struct failover_order){ FAILOVER_ORDER_FAILOVER, EPOCH, 1, 6, false, false };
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

        w.view.order =
                (struct failover_order){ FAILOVER_ORDER_FAILOVER, EPOCH, 1, 6, false, false };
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
        w.view.order =
                (struct failover_order){ FAILOVER_ORDER_FAILOVER, EPOCH, 1, 6, false, false };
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

static const struct fencing_policy waiting = { FENCING_UNVERIFIED, true, .devices = 1 << OLD };

/* Time passes until the core wants to look again, which must be soon. */
static void wake(struct world *w)
{
        assert_in_range(instant_until(failover_deadline(w->f), w->view.now), 1, TTL);
        w->view.now = failover_deadline(w->f);
        look(w);
}

static void lost_writes_and_failed_attempts_are_repeated_after_a_pause(void **state)
{
        struct world w;

        (void)state;
        begin(&w, waiting, FENCING_END_NONE);
        acquire(&w);
        for (unsigned i = 0; i < 2; i++) {
                look(&w);
                assert_null(find(&w, FAILOVER_FENCING_RECORD));
                wake(&w);
                commit(&w);
                end_step(&w, FAILOVER_STEP_POWER_OFF, false, 0);
                wake(&w);
        }
        failover_free(w.f);
}

static void the_others_and_the_history_learn_of_each_attempt(void **state)
{
        (void)state;
        for (unsigned ok = 0; ok <= 1; ok++) {
                const struct failover_effect *result;
                struct world w;

                begin(&w, waiting, FENCING_END_NONE);
                acquire(&w);
                commit(&w);
                assert_non_null(find(&w, FAILOVER_REPORT));
                assert_string_not_equal(failover_waits(w.f), "");
                w.view.now = instant_after(w.view.now, USEC_PER_SEC);
                end_step(&w, FAILOVER_STEP_POWER_OFF, ok, 0);
                result = find(&w, FAILOVER_FENCING_RESULT);
                assert_true(result->ok == ok && result->peer == OLD &&
                            result->took == USEC_PER_SEC);
                assert_true(ok || find(&w, FAILOVER_REPORT));
                failover_free(w.f);
        }
}

/* Rule F6: a script's failover may have raced with the automatic one, and says nothing about the device. */
static void a_failover_cuts_no_first_attempt_short(void **state)
{
        struct world w;

        (void)state;
        begin(&w, waiting, FENCING_END_NONE);
        acquire(&w);
        commit(&w);
        w.view.order =
                (struct failover_order){ FAILOVER_ORDER_FAILOVER, EPOCH, 1, 6, false, false };
        look(&w);
        assert_int_equal(w.effects.n, 0);
        failover_free(w.f);
}

static void only_the_command_that_chose_this_node_fails_with_an_attempt_and_only_once(void **state)
{
        static const struct failover_order orders[] = {
                { FAILOVER_ORDER_FAILOVER, OLD_EPOCH, 1, 6, false, false },
                { FAILOVER_ORDER_FAILOVER, EPOCH, 1, 6, false, false },
                { FAILOVER_ORDER_NONE, 0, 0, 0, false, false },
        };

        (void)state;
        for (size_t i = 0; i < sizeof(orders) / sizeof(orders[0]); i++) {
                struct world w;

                begin(&w, waiting, FENCING_END_NONE);
                w.view.order = orders[i];
                acquire(&w);
                commit(&w);
                end_step(&w, FAILOVER_STEP_POWER_OFF, false, 0);
                assert_int_equal(find(&w, FAILOVER_END_ORDER) != NULL, i == 0);
                assert_true(i != 0 || !find(&w, FAILOVER_END_ORDER)->ok);
                pass(&w, TTL);
                assert_null(find(&w, FAILOVER_FENCING_RESULT));
                commit(&w);
                if (!promotes(&w))
                        end_step(&w, FAILOVER_STEP_POWER_OFF, false, 0);
                assert_null(find(&w, FAILOVER_END_ORDER));
                failover_free(w.f);
        }
}

static void a_failover_is_not_called_done_if_the_lease_ends_first(void **state)
{
        struct world w;

        (void)state;
        begin(&w, waiting, FENCING_END_NONE);
        acquire(&w);
        commit(&w);
        w.view.order =
                (struct failover_order){ FAILOVER_ORDER_FAILOVER, EPOCH, 1, 6, false, false };
        w.view.lease = FAILOVER_LEASE_EARLIER;
        look(&w);
        assert_null(find(&w, FAILOVER_END_ORDER));
        failover_free(w.f);
}

static void a_drain_ends_the_wait_for_a_failing_device_but_not_the_first_attempt(void **state)
{
        struct world w;

        (void)state;
        begin(&w, waiting, FENCING_END_NONE);
        acquire(&w);
        w.view.drain = FAILOVER_DRAIN_MOVE;
        w.view.drain_until = INSTANT_FOREVER;
        commit(&w);
        end_step(&w, FAILOVER_STEP_POWER_OFF, false, 0);
        assert_int_equal(failover_state(w.f), FAILOVER_DEMOTING);
        failover_free(w.f);
}

static void a_failing_device_delays_no_successor_of_a_verified_release(void **state)
{
        struct world w;

        (void)state;
        begin(&w, (struct fencing_policy){ FENCING_ALWAYS, true, .devices = node_set_of(OLD) },
              FENCING_END_RELEASED);
        acquire(&w);
        commit(&w);
        end_step(&w, FAILOVER_STEP_POWER_OFF, false, 0);
        commit(&w);
        assert_true(promotes(&w));
        failover_free(w.f);
}

static void an_old_master_is_waited_for_only_if_its_release_could_spare_it(void **state)
{
        static const struct {
                enum fencing_when when;
                enum failover_state state;
                bool is_awaited;
        } cases[] = {
                { FENCING_UNVERIFIED, FAILOVER_DEMOTING, true },
                { FENCING_UNVERIFIED, FAILOVER_FENCED, false },
                { FENCING_ALWAYS, FAILOVER_DEMOTING, false },
        };

        (void)state;
        for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
                struct world w;

                begin(&w, (struct fencing_policy){ cases[i].when, .devices = node_set_of(OLD) },
                      FENCING_END_NONE);
                w.view.reports[OLD] = (struct failover_report){ .known = true,
                                                                .heard = w.view.now,
                                                                .state = cases[i].state };
                acquire(&w);
                assert_int_equal(!find(&w, FAILOVER_FENCING_RECORD), cases[i].is_awaited);
                while (!find(&w, FAILOVER_FENCING_RECORD)) /* it has fallen silent */
                        wake(&w);
                failover_free(w.f);
        }
}

/* Rule F2. The record names node 3 in the end, and only the log shows how a mastership has ended. */
static bool powers_off_after(enum failover_lease_state lease, node_id holder, node_id named,
                             node_id reserved_for)
{
        struct world w;
        bool ret;

        begin(&w, (struct fencing_policy){ FENCING_ALWAYS, .devices = node_set_of(3) },
              FENCING_END_NONE);
        w.view.expired = false;
        w.view.lease = lease;
        w.view.holder = holder;
        w.view.fencing.node = named;
        w.view.reserved_for = reserved_for;
        look(&w);
        w.view.lease = FAILOVER_LEASE_FREE;
        w.view.expired = true;
        w.view.fencing.node = 3;
        acquire(&w);
        commit(&w);
        ret = find_step(&w, FAILOVER_STEP_POWER_OFF) != NULL;
        failover_free(w.f);
        return ret;
}

static void a_handover_in_the_log_spares_only_the_node_that_made_it(void **state)
{
        (void)state;
        assert_false(powers_off_after(FAILOVER_LEASE_FREE, 3, 3, 1));
        assert_true(powers_off_after(FAILOVER_LEASE_FREE, 3, 3, NODE_NOBODY));
        assert_true(powers_off_after(FAILOVER_LEASE_THEIRS, 3, 3, 1));
        assert_true(powers_off_after(FAILOVER_LEASE_FREE, OLD, OLD, 1));
}

/* Rule F4: its author has lost the lease, so the named node does not wait for it (F5). */
static void another_successors_announcement_is_none_of_ours(void **state)
{
        struct world w;

        (void)state;
        begin(&w, waiting, FENCING_END_NONE);
        acquire(&w);
        w.view.fencing.successor_epoch = EPOCH - 1;
        w.view.fencing.turn = ++w.view.fencing.version;
        look(&w);
        assert_null(find(&w, FAILOVER_RUN));
        commit(&w);
        assert_non_null(find_step(&w, FAILOVER_STEP_POWER_OFF));
        failover_free(w.f);
}

/* Until then it holds back the named node's own attempts (F5). */
static void an_announcement_is_withdrawn_when_fencing_has_been_turned_off(void **state)
{
        struct world w;

        (void)state;
        begin(&w, (struct fencing_policy){ FENCING_OFF, .devices = node_set_of(OLD) },
              FENCING_END_NONE);
        w.view.fencing.successor_epoch = EPOCH;
        acquire(&w);
        commit(&w);
        assert_true(promotes(&w));
        assert_int_equal(w.view.fencing.successor_epoch, 0);
        failover_free(w.f);
}

static void without_a_device_a_promotion_waits_for_no_record(void **state)
{
        struct world w;

        (void)state;
        begin(&w, (struct fencing_policy){ .when = FENCING_ALWAYS }, FENCING_END_NONE);
        acquire(&w);
        assert_true(promotes(&w));
        failover_free(w.f);
}

/* Rule F1 has one exception. The record already names this node for this epoch. */
static void only_a_master_that_has_never_stopped_continues_without_etcd(void **state)
{
        enum { SOUND, HAS_CAMPAIGNED, HAS_ETCD, HAS_NO_ADDRESS, CASES };

        (void)state;
        for (unsigned i = SOUND; i < CASES; i++) {
                struct world w;

                begin(&w, waiting, FENCING_END_RELEASED);
                if (i == HAS_CAMPAIGNED)
                        look(&w);
                w.view.lease = FAILOVER_LEASE_OURS;
                w.view.holder = w.view.fencing.node = 1;
                w.view.epoch = w.view.fencing.epoch = EPOCH;
                w.view.fencing.end = FENCING_END_NONE;
                w.view.demote_at = INSTANT_FOREVER;
                w.view.may_acquire_at[1] = i == HAS_ETCD ? INSTANT_NEVER : INSTANT_FOREVER;
                w.view.has_addresses = i != HAS_NO_ADDRESS;
                look(&w);
                assert_int_equal(promotes(&w), i == SOUND);
                failover_free(w.f);
        }
}

/* Rule L13: the record may be about a copy of this machine, which still serves. */
static void a_release_is_not_recorded_while_another_boot_has_the_lease(void **state)
{
        struct world w;

        (void)state;
        begin(&w, waiting, FENCING_END_NONE);
        w.view.holder = w.view.fencing.node = 1;
        w.view.lease = FAILOVER_LEASE_EARLIER;
        w.view.is_of_other_boot = true;
        look(&w);
        end_step(&w, FAILOVER_STEP_ADDRESS_REMOVE, true, 0);
        assert_null(find(&w, FAILOVER_FENCING_RECORD));
        w.view.lease = FAILOVER_LEASE_FREE;
        w.view.is_of_other_boot = false;
        look(&w);
        assert_int_equal(find(&w, FAILOVER_FENCING_RECORD)->fencing.end, FENCING_END_RELEASED);
        failover_free(w.f);
}

/* With fence = always, that keeps its machine running. */
static void a_handover_is_recorded_as_one_although_the_release_is_repeated(void **state)
{
        struct world w;

        (void)state;
        begin(&w, waiting, FENCING_END_RELEASED);
        acquire(&w);
        commit(&w);
        end_step(&w, FAILOVER_STEP_ADDRESS_ADD, true, 0);
        w.view.reports[OLD] = (struct failover_report){ .known = true, .heard = w.view.now };
        w.view.order =
                (struct failover_order){ FAILOVER_ORDER_SWITCHOVER, EPOCH, OLD, 6, false, false };
        look(&w);
        end_step(&w, FAILOVER_STEP_ADDRESS_REMOVE, true, 0);
        for (unsigned i = 0; i < 3; i++) {
                assert_non_null(find(&w, FAILOVER_RELEASE));
                assert_int_equal(find(&w, FAILOVER_FENCING_RECORD)->fencing.end,
                                 FENCING_END_HANDED_OVER);
                wake(&w);
        }
        failover_free(w.f);
}

static bool writes_record(const struct failover_view *v)
{
        struct world w;
        bool ret;

        begin(&w, waiting, FENCING_END_NONE);
        w.view = *v;
        look(&w);
        ret = find(&w, FAILOVER_FENCING_RECORD) != NULL;
        failover_free(w.f);
        return ret;
}

/* Its name would replace that of a master which may still have to be powered off (F2). */
static void a_holder_is_recorded_by_others_only_while_it_is_known_to_serve(void **state)
{
        struct failover_view sound = { .now = { USEC_PER_SEC },
                                       .lease = FAILOVER_LEASE_THEIRS,
                                       .holder = OLD,
                                       .epoch = EPOCH,
                                       .fencing = { .version = 1, .epoch = OLD_EPOCH, .node = 3 } };

        (void)state;
        sound.reports[OLD] = primary(EPOCH, 0);
        ASSERT_SPOILS(writes_record, sound, v.reports[OLD].state = FAILOVER_PROMOTING);
        ASSERT_SPOILS(writes_record, sound, v.reports[OLD].epoch = OLD_EPOCH);
        ASSERT_SPOILS(writes_record, sound, v.lease = FAILOVER_LEASE_FREE);
        ASSERT_SPOILS(writes_record, sound, v.lease = FAILOVER_LEASE_UNUSED); /* it was removed */
}

/* Node 3 got the lease next, and gave it back before it had replaced the record. */
static void a_release_in_the_log_is_remembered_past_another_nodes(void **state)
{
        struct world w;

        (void)state;
        begin(&w, waiting, FENCING_END_NONE);
        w.view.expired = false;
        look(&w);
        w.view.holder = 3;
        w.view.epoch++;
        acquire(&w);
        commit(&w);
        assert_true(promotes(&w));
        failover_free(w.f);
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
                cmocka_unit_test(lost_writes_and_failed_attempts_are_repeated_after_a_pause),
                cmocka_unit_test(the_others_and_the_history_learn_of_each_attempt),
                cmocka_unit_test(a_failover_cuts_no_first_attempt_short),
                cmocka_unit_test(
                        only_the_command_that_chose_this_node_fails_with_an_attempt_and_only_once),
                cmocka_unit_test(a_failover_is_not_called_done_if_the_lease_ends_first),
                cmocka_unit_test(
                        a_drain_ends_the_wait_for_a_failing_device_but_not_the_first_attempt),
                cmocka_unit_test(a_failing_device_delays_no_successor_of_a_verified_release),
                cmocka_unit_test(an_old_master_is_waited_for_only_if_its_release_could_spare_it),
                cmocka_unit_test(a_handover_in_the_log_spares_only_the_node_that_made_it),
                cmocka_unit_test(another_successors_announcement_is_none_of_ours),
                cmocka_unit_test(an_announcement_is_withdrawn_when_fencing_has_been_turned_off),
                cmocka_unit_test(without_a_device_a_promotion_waits_for_no_record),
                cmocka_unit_test(only_a_master_that_has_never_stopped_continues_without_etcd),
                cmocka_unit_test(a_release_is_not_recorded_while_another_boot_has_the_lease),
                cmocka_unit_test(a_handover_is_recorded_as_one_although_the_release_is_repeated),
                cmocka_unit_test(a_holder_is_recorded_by_others_only_while_it_is_known_to_serve),
                cmocka_unit_test(a_release_in_the_log_is_remembered_past_another_nodes),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
