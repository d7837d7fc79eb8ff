/*
 * When a suspended master gets its lease back, and how long the others wait for it: rules S3 and S6
 * of docs/design/gate.md, and D9 of renewals.md.
 */
#include "tests/unit/node/lease-bench.h"

#define TICK (10 * USEC_PER_MSEC)
#define OUTAGE (BENCH_TTL + BENCH_RENEW)
#define RECONNECTION (2 * USEC_PER_SEC)

static const struct bench_setup suspending = { .suspend_timeout = 60 * USEC_PER_SEC };

/* The master's hands say of each hold that they can suspend the service. */
static void pass(struct etcd_bench *e, usec_t length)
{
        e->b.machines[MASTER].no_acks = true;
        for (usec_t t = 0; t < length; t += TICK) {
                etcd_bench_wait(e, TICK);
                if (bench_holder(&e->b, MASTER)->hands_asked.usec != INSTANT_NEVER.usec)
                        acknowledge(&e->b, e->b.machines[MASTER].holds[0].close_by, true);
        }
}

/* Only the operator moves the service from now on. */
static void arm(struct etcd_bench *e)
{
        e->b.services[0].failover.options.automatic = false;
        reload(&e->b, STANDBY);
        pass(e, 2 * BENCH_RENEW);
}

static struct bench *start(void **state)
{
        struct bench *b = start_cluster(state, suspending);

        arm(*state);
        return b;
}

static enum failover_state masters_state(struct bench *b)
{
        return bench_view(b, MASTER).state;
}

static void suspend_in_outage(struct etcd_bench *e)
{
        cut_all(&e->b, true);
        pass(e, OUTAGE);
        assert_int_equal(masters_state(&e->b), FAILOVER_SUSPENDED);
}

static bool resumes_with(struct etcd_bench *e, node_id member)
{
        e->b.drop_proposals = true;
        mend(&e->b, MASTER, member);
        pass(e, RECONNECTION);
        e->b.drop_proposals = false;
        return bench_view(&e->b, MASTER).holds;
}

static void check_event(const struct history_event *event, void *userdata)
{
        struct bench *b = userdata;

        assert_string_equal(event->kind, "suspended");
        assert_in_range(event->wall + event->took, b->now.usec - RECONNECTION, b->now.usec);
}

/* Rule D9. The expiry of a key says nothing about a service. */
static void master_resumes_without_the_log_if_nobody_has_agreed_to_its_expiry(void **state)
{
        const struct store_key_command key = { .path = "/k", .has_ttl = true, .ttl = TICK };

        for (node_id member = STANDBY; member <= (node_id)LEADER; member++) {
                struct bench *b = start(state);

                bench_isolate(b, MASTER, true);
                (void)bench_write(b, LEADER, &key);
                pass(*state, BENCH_RENEW);
                stall_disks(b, true);
                suspend_in_outage(*state);
                assert_true(resumes_with(*state, member));
                assert_true(node_history_is_pending(node_of(b, MASTER)));
                node_history_visit_unwritten(node_of(b, MASTER), check_event, b);
        }
}

static bool drops_questions(struct bench *b, node_id from, node_id to, const uint8_t *bytes,
                            size_t n)
{
        (void)b, (void)from, (void)to, (void)n;
        return bytes[0] == NODE_MESSAGE_ATTEST;
}

/* Rule D9. No expiry is in that member's log, but one may be on its way. */
static void member_that_has_asked_for_an_expiry_or_agreed_to_it_revives_nothing(void **state)
{
        for (node_id member = STANDBY; member <= (node_id)LEADER; member++) {
                struct bench *b = start(state);

                b->catches = member == LEADER ? drops_questions : drops_entries;
                bench_isolate(b, MASTER, true);
                pass(*state, OUTAGE);
                stall_disks(b, true);
                cut_all(b, true);
                assert_true(confirms(b, member, bench_holder(b, MASTER)->epoch));
                assert_false(resumes_with(*state, member));
        }
}

/* Rule D9: it cannot know what its earlier process has agreed to. */
static void restarted_member_revives_nothing_until_the_lease_was_valid_again(void **state)
{
        struct bench *b = start(state);

        suspend_in_outage(*state);
        restart(b, STANDBY);
        stall_disks(b, true);
        assert_false(resumes_with(*state, STANDBY));
        stall_disks(b, false);
        cut_all(b, false);
        pass(*state, RECONNECTION);
        assert_int_equal(masters_state(b), FAILOVER_MASTER);
        stall_disks(b, true);
        suspend_in_outage(*state);
        assert_true(resumes_with(*state, STANDBY));
}

/* An earlier version sends none. */
static void confirmation_without_a_tally_revives_nothing(void **state)
{
        struct bench *b = start(state);

        assert_true(confirm(b, STANDBY, b->now));
        suspend_in_outage(*state);
        assert_true(confirm(b, STANDBY, b->now));
        assert_int_equal(masters_state(b), FAILOVER_SUSPENDED);
}

/* Rule D9. It either hears no answers, or only those of members that have restarted. */
static void master_that_cannot_be_revived_does_not_hold_the_expiry_back(void **state)
{
        for (unsigned is_deaf = 0; is_deaf <= 1; is_deaf++) {
                struct bench *b = start(state);

                suspend_in_outage(*state);
                b->drop_proposals = true;
                bench_stall(b, MASTER, true); /* so that it does not lead */
                for (node_id id = STANDBY; id <= (node_id)LEADER; id++) {
                        if (!is_deaf)
                                restart(b, id);
                        b->cut[MASTER][id] = false;
                        b->cut[id][MASTER] = is_deaf;
                }
                pass(*state, RECONNECTION);
                mend(b, STANDBY, LEADER);
                pass(*state, 2 * BENCH_TTL);
                assert_int_equal(bench_lease(b, LEADER)->state, STORE_LEASE_FREE);
        }
}

/* Rule E5: another node may have been master in the part of the log that etcd has lost. */
static void lease_that_ran_out_before_a_repair_of_etcd_is_not_revived(void **state)
{
        struct bench_setup setup = suspending;

        setup.n_nodes = 2;
        for (unsigned is_repaired = 0; is_repaired <= 1; is_repaired++) {
                struct bench *b = start_cluster_with_etcd(state, setup);

                etcd_bench_fail(*state);
                arm(*state);
                suspend_in_outage(*state);
                if (is_repaired)
                        node_of(b, MASTER)->etcd.repaired_at = b->now;
                assert_int_equal(resumes_with(*state, STANDBY), !is_repaired);
        }
}

/* Rule S3. */
static void master_continues_under_the_very_next_epoch(void **state)
{
        struct bench *b = start(state);
        uint64_t epoch = bench_holder(b, MASTER)->epoch;

        bench_isolate(b, MASTER, true);
        pass(*state, OUTAGE);
        assert_int_equal(bench_lease(b, LEADER)->state, STORE_LEASE_FREE);
        bench_forget(b);
        bench_isolate(b, MASTER, false);
        pass(*state, RECONNECTION);
        assert_int_equal(masters_state(b), FAILOVER_MASTER);
        assert_int_equal(bench_last(b, MASTER, NODE_HOLD)->effect.hold.resumes, epoch);
        assert_int_equal(bench_count(b, MASTER, NODE_RUN), 0);
}

static void grant(struct scene *x, uint64_t request)
{
        service_lease_event(x->n, &(struct service_lease_event){ .result = SERVICE_LEASE_GRANTED,
                                                                 .service = x->l->service,
                                                                 .epoch = ++x->l->epoch,
                                                                 .request = request });
}

static bool next_grant_continues(struct scene *x)
{
        grant(x, 1);
        assert_false(x->s->holder.hands_suspend); /* they have not seen the new hold yet */
        return x->s->holder.resumes != 0;
}

/* Rule S3. A snapshot may hide such a grant. */
static void suspension_does_not_continue_if_another_grant_may_have_come_between(void **state)
{
        struct bench *b = start(state);
        struct scene x;

        suspend_in_outage(*state);
        service_of(b, MASTER)->has_campaigned = true;
        scene_init(&x, b, MASTER);
        ASSERT_IF(0, next_grant_continues(&x));
        ASSERT_IF(grant(&x, 0), !next_grant_continues(&x));
        ASSERT_IF(service_store_replaced(x.n), !next_grant_continues(&x));
}

static bool outlasts_validity(struct scene *x)
{
        return service_suspend_end(x->s).usec > x->s->holder.valid_until.usec;
}

/* Rule L12. */
static void epoch_outlasts_its_validity_only_if_hands_and_file_allow_a_suspension(void **state)
{
        struct bench *b = start(state);
        struct scene x;

        scene_init(&x, b, MASTER);
        ASSERT_IF(0, outlasts_validity(&x));
        ASSERT_IF(x.s->holder.hands_suspend = false, !outlasts_validity(&x));
        b->services[0].failover.options.suspend_timeout = 0;
        ASSERT_IF(service_configure(x.n, b->services), !outlasts_validity(&x));
}

static void report_gate(struct bench *b)
{
        bench_feed(b, MASTER, (struct node_event){ .type = NODE_HANDS_GATE, .gate = GATE_ON });
        bench_wait(b, 2 * BENCH_RENEW);
}

static bool lease_stands(struct bench *b)
{
        return bench_lease(b, LEADER)->state == STORE_LEASE_HELD &&
               bench_lease(b, LEADER)->holder == MASTER;
}

/* All others are back, and the master's connections take a little longer. */
static bool master_is_awaited(struct etcd_bench *e)
{
        cut_all(&e->b, false);
        bench_isolate(&e->b, MASTER, true);
        pass(e, RECONNECTION);
        return lease_stands(&e->b);
}

/* Rule S6. */
static void after_an_outage_a_master_is_awaited_if_it_has_a_gate_or_may_have_more_data(void **state)
{
        static const struct {
                bool has_gate, has_database;
                enum sync_mode mode;
                bool is_awaited;
        } cases[] = {
                { .is_awaited = false },
                { .has_gate = true, .is_awaited = true },
                { .has_database = true, .mode = SYNC_ASYNC, .is_awaited = true },
                { .has_database = true, .mode = SYNC_SYNC, .is_awaited = false },
        };

        for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
                struct bench *b = start_cluster(
                        state, (struct bench_setup){ .has_database = cases[i].has_database });

                b->services[0].failover.options.sync =
                        (struct sync_policy){ .mode = cases[i].mode, .number = 1, .any = true };
                reload(b, MASTER);
                if (cases[i].has_gate)
                        report_gate(b);
                pass(*state, BENCH_TTL);
                cut_all(b, true);
                pass(*state, OUTAGE);
                assert_int_equal(master_is_awaited(*state), cases[i].is_awaited);
        }
}

/* Rule S6. */
static void members_that_hear_only_a_minority_have_had_an_outage(void **state)
{
        struct bench *b = start_cluster(state, (struct bench_setup){ .n_nodes = 5 });

        report_gate(b);
        cut_all(b, true);
        mend(b, 2, 3);
        mend(b, 4, 5);
        pass(*state, OUTAGE);
        assert_true(master_is_awaited(*state));
}

/* Rule S6. Slow disks draw the election out, but the voters hear each other all the time. */
static void long_election_is_no_outage(void **state)
{
        struct bench *b = start_cluster(state, (struct bench_setup){ 0 });

        report_gate(b);
        bench_lead(b, MASTER);
        bench_wait(b, 2 * BENCH_TTL);
        stall_disks(b, true);
        bench_isolate(b, MASTER, true);
        pass(*state, BENCH_TTL / 2);
        assert_false(node_is_connected(node_of(b, LEADER)));
        stall_disks(b, false);
        assert_false(master_is_awaited(*state));
}

/* Rule S6. */
static void link_that_flaps_does_not_keep_a_dead_master_in_office(void **state)
{
        struct bench *b = start_cluster(state, (struct bench_setup){ 0 });

        report_gate(b);
        bench_stop(b, MASTER);
        for (unsigned i = 0; i < 4; i++) {
                cut_all(b, true);
                bench_wait(b, USEC_PER_SEC);
                cut_all(b, false);
                bench_wait(b, USEC_PER_SEC);
        }
        assert_false(lease_stands(b));
}

static bool gets_grace_again(struct scene *x)
{
        service_store_recovered(x->n, INSTANT_FOREVER);
        return x->s->grace_until.usec == INSTANT_FOREVER.usec;
}

/* Rule S6. A renewal during the grace may be an old one that had been missed. */
static void any_sign_of_life_earns_a_master_the_next_grace(void **state)
{
        struct bench *b = start_cluster(state, (struct bench_setup){ 0 });
        struct scene x;

        report_gate(b);
        cut_all(b, true);
        bench_wait(b, OUTAGE);
        mend(b, STANDBY, LEADER);
        bench_wait(b, USEC_PER_SEC);
        scene_init(&x, b, LEADER);
        ASSERT_IF(0, !gets_grace_again(&x));
        ASSERT_IF(x.l->noted = b->now, !gets_grace_again(&x));
        ASSERT_IF(x.l->noted = x.s->grace_until, gets_grace_again(&x));
        ASSERT_IF(node_outage_heard(x.node, MASTER), gets_grace_again(&x));
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                BENCH_TEST(master_resumes_without_the_log_if_nobody_has_agreed_to_its_expiry),
                BENCH_TEST(member_that_has_asked_for_an_expiry_or_agreed_to_it_revives_nothing),
                BENCH_TEST(restarted_member_revives_nothing_until_the_lease_was_valid_again),
                BENCH_TEST(confirmation_without_a_tally_revives_nothing),
                BENCH_TEST(master_that_cannot_be_revived_does_not_hold_the_expiry_back),
                BENCH_TEST(lease_that_ran_out_before_a_repair_of_etcd_is_not_revived),
                BENCH_TEST(master_continues_under_the_very_next_epoch),
                BENCH_TEST(suspension_does_not_continue_if_another_grant_may_have_come_between),
                BENCH_TEST(epoch_outlasts_its_validity_only_if_hands_and_file_allow_a_suspension),
                BENCH_TEST(
                        after_an_outage_a_master_is_awaited_if_it_has_a_gate_or_may_have_more_data),
                BENCH_TEST(members_that_hear_only_a_minority_have_had_an_outage),
                BENCH_TEST(long_election_is_no_outage),
                BENCH_TEST(link_that_flaps_does_not_keep_a_dead_master_in_office),
                BENCH_TEST(any_sign_of_life_earns_a_master_the_next_grace),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
