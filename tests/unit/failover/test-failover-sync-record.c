/* What a master writes into the record of synchronous replication, from its claim to its last commit. */
#include "tests/unit/failover/sync-cluster.h"

static void a_new_master_acknowledges_nothing_with_fewer_copies_than_were_promised(void **state)
{
        /* clang-format off */
        static const struct {
                struct sync_policy policy;
                unsigned copies;
                node_set members;
                struct sync_order order;
        } cases[] = {
                { SYNC(2, CHOSEN),   1, ONE | FOUR, { .number = 1 } },
                { STRICT(2, CHOSEN), 1, ONE | FOUR, { .number = 2 } },
                { SYNC(1, NAMELESS), 1, ONE | ALL,  { .number = 1, .standbys = ALL } },
                { SYNC(1, NAMELESS), 0, ONE | FOUR, { .number = 0 } },
        };
        /* clang-format on */

        (void)state;
        for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
                struct cluster c;
                const struct sync_record *r = &c.w.view.sync;

                prepare(&c, cases[i].policy);
                c.w.view.sync.copies = cases[i].copies;
                c.w.view.reserved_for = 1; /* so that no promise is needed */
                claim(&c);
                assert_int_equal(r->order.number, cases[i].order.number);
                assert_int_equal(r->order.standbys, cases[i].order.standbys);
                assert_int_equal(r->members, cases[i].members);
                assert_int_equal(r->copies, cases[i].copies);
                assert_int_equal(r->floor, FLOOR);
                failover_free(c.w.f);
        }
}

/* Otherwise none of its standbys could ever take over from it. */
static void a_forced_failover_lowers_the_floor_to_what_the_new_master_has(void **state)
{
        struct cluster c;

        (void)state;
        prepare(&c, (struct sync_policy)SYNC(1, CHOSEN));
        c.w.view.sync.floor = START + 1;
        c.w.view.order = (struct failover_order){ FAILOVER_ORDER_FAILOVER, OLD_EPOCH, .target = 1 };
        claim(&c);
        assert_int_equal(c.w.view.sync.floor, START);
        failover_free(c.w.f);
}

static void a_nomination_promises_nothing_that_the_first_master_would_inherit(void **state)
{
        struct cluster c;

        (void)state;
        prepare(&c, (struct sync_policy)SYNC(1, CHOSEN));
        c.w.view.sync = (struct sync_record){ .order.id = 1, .master = 2, .members = TWO };
        c.w.f = failover_new(&c.config, c.w.view.now);
        grant(&c);
        assert_true(store(&c));
        assert_int_equal(c.w.view.sync.members, ONE);
        failover_free(c.w.f);
}

static void a_service_without_a_database_has_no_record(void **state)
{
        struct cluster c;

        (void)state;
        prepare(&c, (struct sync_policy)STRICT(1, CHOSEN));
        c.config.has_database = false;
        c.w.view.sync.members = FOUR; /* from when it had one */
        c.w.f = failover_new(&c.config, c.w.view.now);
        look(&c.w);
        assert_int_equal(failover_state(c.w.f), FAILOVER_CAMPAIGNING);
        grant(&c);
        assert_null(asked(&c));
        assert_int_equal(failover_state(c.w.f), FAILOVER_MASTER);
        failover_free(c.w.f);
}

static void a_lost_write_is_repeated_after_a_pause(void **state)
{
        struct cluster c;

        (void)state;
        prepare(&c, (struct sync_policy)SYNC(1, CHOSEN));
        c.w.f = failover_new(&c.config, c.w.view.now);
        c.w.view.is_in_turn = true;
        grant(&c);
        for (unsigned i = 0; i < 2; i++) {
                assert_non_null(asked(&c));
                look(&c.w);
                assert_null(asked(&c));
                assert_in_range(instant_until(failover_deadline(c.w.f), c.w.view.now), 1, TTL / 4);
                c.w.view.now = failover_deadline(c.w.f);
                look(&c.w);
        }
        failover_free(c.w.f);
}

static void the_record_follows_each_reload(void **state)
{
        static const struct sync_policy policies[] = { SYNC(1, ANY),    SYNC(2, ANY),
                                                       SYNC(1, ANY),    STRICT(3, CHOSEN),
                                                       SYNC(1, CHOSEN), STRICT(2, ANY) };
        struct cluster c;

        (void)state;
        prepare(&c, (struct sync_policy){ .mode = SYNC_ASYNC });
        c.w.view.sync = (struct sync_record){ 0 };
        claim(&c);
        open_database(&c);
        assert_false(sync_exists(&c.w.view.sync));
        for (size_t i = 0; i < sizeof(policies) / sizeof(policies[0]); i++) {
                reload(&c, policies[i]);
                assert_int_equal(c.w.view.sync.order.number, policies[i].number);
                assert_int_equal(c.w.view.sync.copies, policies[i].number);
        }
        failover_free(c.w.f);
}

/* As after a restore of etcd. Commits may have been acknowledged under other orders since. */
static void a_record_of_an_earlier_mastership_is_not_believed(void **state)
{
        struct cluster c;

        (void)state;
        serve_with_one(&c);
        c.w.view.sync.epoch = OLD_EPOCH;
        look(&c.w);
        assert_true(store(&c));
        assert_int_equal(c.w.view.sync.epoch, EPOCH);
        assert_int_equal(c.w.view.sync.copies, 0);
        failover_free(c.w.f);
}

static void commits_need_not_wait_for_the_end_of_the_promotion(void **state)
{
        struct cluster c;

        (void)state;
        prepare(&c, (struct sync_policy)SYNC(1, CHOSEN));
        c.config.has_address = true;
        claim(&c);
        open_database(&c);
        assert_int_equal(failover_state(c.w.f), FAILOVER_PROMOTING);
        assert_int_equal(c.w.view.sync.order.standbys, TWO);
        failover_free(c.w.f);
}

static void a_master_that_has_just_been_promoted_needs_no_answer_to_go_on_alone(void **state)
{
        struct cluster c;

        (void)state;
        prepare(&c, (struct sync_policy)SYNC(1, CHOSEN));
        c.traits[0] = c.traits[1] = c.traits[2] = SILENT;
        c.is_agent_mute = true;
        claim(&c);
        open_database(&c);
        assert_int_equal(c.w.view.sync.order.number, 0);
        failover_free(c.w.f);
}

/* Its standbys fall away for that very reason, and one of them is to take over. */
static void a_failing_master_keeps_its_promise(void **state)
{
        (void)state;
        for (unsigned fault = 0; fault < 3; fault++) {
                struct cluster c;

                serve_with_one(&c);
                c.traits[0] = SILENT;
                c.w.view.paused = true; /* so that it stays the master */
                c.is_agent_mute = fault == 0;
                c.w.view.reports[1].writable = fault != 1;
                c.w.view.reports[1].disk = fault == 2 ? FAILOVER_DISK_REFUSES : FAILOVER_DISK_WELL;
                run(&c, 2 * TTL);
                assert_int_equal(c.w.view.sync.copies, 1);
                failover_free(c.w.f);
        }
}

static void the_second_loss_of_the_standby_needs_a_new_answer(void **state)
{
        struct cluster c;

        (void)state;
        serve_with_one(&c);
        for (unsigned i = 0; i < 2; i++) {
                c.is_agent_mute = true;
                c.traits[0] = APART;
                run(&c, TTL);
                assert_int_equal(c.w.view.sync.copies, 1);
                c.is_agent_mute = false;
                c.traits[0] = 0;
                run(&c, TICK);
        }
        failover_free(c.w.f);
}

static void a_master_that_commits_alone_writes_nothing_and_blames_no_unknown_client(void **state)
{
        struct cluster c;
        uint64_t version;

        (void)state;
        serve(&c, (struct sync_policy)SYNC(1, CHOSEN), (const unsigned[]){ DOWN, DOWN, DOWN });
        version = c.w.view.sync.order.id;
        run(&c, 40 * USEC_PER_SEC);
        assert_int_equal(c.w.view.sync.order.id, version);
        assert_int_equal(failover_sync_conditions(c.w.f), 0);
        failover_free(c.w.f);
}

static void an_unknown_client_counts_from_the_first_answer_to_the_next_masters_record(void **state)
{
        struct cluster c;

        (void)state;
        prepare(&c, (struct sync_policy)SYNC(1, CHOSEN));
        c.is_agent_mute = true;
        claim(&c);
        open_database(&c);
        assert_int_equal(failover_sync_conditions(c.w.f), 0);
        c.w.view.sync_answer = (struct sync_answer){ c.w.view.sync.order.id, .lsn = START };
        settle(&c);
        assert_int_equal(c.w.view.sync.order.standbys, TWO);
        assert_int_equal(c.w.view.sync.copies, 0);
        c.w.view.lease = FAILOVER_LEASE_THEIRS;
        c.w.view.holder = 2;
        c.w.view.epoch++;
        look(&c.w);
        assert_int_equal(failover_sync_conditions(c.w.f), CONDITION_FOREIGN_ACKS);
        c.w.view.sync.epoch++;
        look(&c.w);
        assert_int_equal(failover_sync_conditions(c.w.f), 0);
        failover_free(c.w.f);
}

/* Rule U5 of docs/design/upgrade.md. */
static void before_an_upgrade_commits_the_record_rests_on_the_standbys_that_have_linked(
        void **state)
{
        /* clang-format off */
        static const struct {
                struct sync_policy policy;
                unsigned traits[3];
                node_set linked, standbys, members;
                uint64_t floor;
        } cases[] = {
                { SYNC(1, CHOSEN),   { 0 },                ALL,          TWO,          TWO,          START + 1 },
                { SYNC(1, CHOSEN),   { 0 },                ALL,          TWO,          TWO,          START - 1 },
                { SYNC(1, CHOSEN),   { 0 },                THREE | FOUR, THREE,        THREE,        START },
                { SYNC(1, ANY),      { 0 },                THREE | FOUR, THREE | FOUR, THREE | FOUR, START },
                { SYNC(1, SPANS),    { WEST, 0, WEST },    THREE | FOUR, FOUR,         FOUR,         START },
                { SYNC(1, NAMELESS), { 0 },                FOUR,         FOUR,         ALL,          START },
                { STRICT(2, CHOSEN), { 0, APART, SILENT }, TWO | THREE,  TWO | THREE,  TWO | THREE,  START },
        };
        /* clang-format on */

        (void)state;
        for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
                struct cluster c;
                struct sync_record *r = &c.w.view.sync;

                serve(&c, cases[i].policy, cases[i].traits);
                if (!sync_rests_on(c.w.f, &c.w.view, cases[i].linked, cases[i].floor)) {
                        *r = c.w.f->effects[c.w.f->n_effects - 1].record;
                        assert_true(
                                sync_rests_on(c.w.f, &c.w.view, cases[i].linked, cases[i].floor));
                }
                assert_int_equal(r->order.standbys, cases[i].standbys);
                assert_int_equal(r->members, ONE | cases[i].members);
                assert_true(r->floor <= cases[i].floor && r->floor <= START);

                /* A member that is on its way out of the record has not linked either. */
                r->members = NODE_SET_ALL;
                assert_false(sync_rests_on(c.w.f, &c.w.view, cases[i].linked, cases[i].floor));
                *r = (struct sync_record){ 0 };
                assert_true(sync_rests_on(c.w.f, &c.w.view, 0, cases[i].floor));
                failover_free(c.w.f);
        }
}

/* Rule F3 is for a node without the lease. This one only waits for the store. */
static void fencing_does_not_shut_down_a_holder_whose_claim_is_on_its_way(void **state)
{
        struct cluster c;

        (void)state;
        prepare(&c, (struct sync_policy)SYNC(1, CHOSEN));
        c.config.options.fencing = (struct fencing_policy){ FENCING_UNVERIFIED, .devices = ALL };
        c.w.view.fencing = (struct fencing_record){ .version = 1, .epoch = OLD_EPOCH, .node = 1 };
        c.w.view.is_in_turn = true;
        c.w.f = failover_new(&c.config, c.w.view.now);
        grant(&c);
        assert_true(store(&c));
        look(&c.w);
        assert_int_equal(failover_state(c.w.f), FAILOVER_PROMOTING);
        failover_free(c.w.f);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(
                        a_new_master_acknowledges_nothing_with_fewer_copies_than_were_promised),
                cmocka_unit_test(a_forced_failover_lowers_the_floor_to_what_the_new_master_has),
                cmocka_unit_test(a_nomination_promises_nothing_that_the_first_master_would_inherit),
                cmocka_unit_test(a_service_without_a_database_has_no_record),
                cmocka_unit_test(a_lost_write_is_repeated_after_a_pause),
                cmocka_unit_test(the_record_follows_each_reload),
                cmocka_unit_test(a_record_of_an_earlier_mastership_is_not_believed),
                cmocka_unit_test(commits_need_not_wait_for_the_end_of_the_promotion),
                cmocka_unit_test(
                        a_master_that_has_just_been_promoted_needs_no_answer_to_go_on_alone),
                cmocka_unit_test(a_failing_master_keeps_its_promise),
                cmocka_unit_test(the_second_loss_of_the_standby_needs_a_new_answer),
                cmocka_unit_test(
                        a_master_that_commits_alone_writes_nothing_and_blames_no_unknown_client),
                cmocka_unit_test(
                        an_unknown_client_counts_from_the_first_answer_to_the_next_masters_record),
                cmocka_unit_test(
                        before_an_upgrade_commits_the_record_rests_on_the_standbys_that_have_linked),
                cmocka_unit_test(fencing_does_not_shut_down_a_holder_whose_claim_is_on_its_way),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
