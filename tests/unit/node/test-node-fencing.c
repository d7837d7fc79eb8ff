/* The record of fencing in the store, and two nodes that want to power each other off (rule F5). */
#include "tests/unit/node/service-records.h"

/* In the name of whoever holds the lease of @service. */
static void announce(struct bench *b, const char *service, node_id victim)
{
        const struct store_lease *l = store_lease(node_store(b->machines[3].node), service);
        char value[SERVICE_KEY_VALUE_SIZE];

        service_fencing_print(
                &(struct fencing_record){ .epoch = 1, .node = victim, .successor_epoch = l->epoch },
                value);
        overwrite(b, SERVICE_KEY_FENCING, service, value);
        bench_wait(b, BENCH_RENEW);
}

static void author_of_the_later_announcement_waits(void **state)
{
        struct bench b;

        (void)state;
        bench_start(&b, &(struct bench_setup){ .n_services = 2 });
        bench_lead(&b, 3);
        bench_wait(&b, BENCH_TTL);
        (void)bench_order(&b, 1, NODE_ORDER_SWITCHOVER, 2);
        bench_master(&b, 2);
        announce(&b, "service0", 1);
        announce(&b, "service1", 2);
        assert_true(b.machines[1].node->services->services[1].view.is_fenced_first);
        assert_false(b.machines[2].node->services->services[0].view.is_fenced_first);

        /* Only for an announcement that names it, and only while its author has the lease. */
        assert_false(service_fencing_comes_second(b.machines[3].node->services,
                                                  &b.machines[3].node->services->services[1]));
        (void)bench_order(&b, 1, NODE_ORDER_PAUSE, NODE_NOBODY);
        bench_stop(&b, 2);
        bench_wait(&b, 2 * BENCH_TTL);
        assert_int_equal(bench_view(&b, 1).lease, FAILOVER_LEASE_FREE);
        assert_false(b.machines[1].node->services->services[1].view.is_fenced_first);
        bench_done(&b);
}

static void give_device(struct bench *b, const char *name)
{
        b->services[0].failover.options.fencing.when = FENCING_UNVERIFIED;
        b->services[0].n_fenceable = 1;
        (void)snprintf(b->services[0].fenceable[0], NAME_SIZE, "%s", name);
        reload(b, 1);
        reload(b, 2);
        bench_wait(b, BENCH_RENEW);
}

/* Node 1 is the master, and in the record. */
static void start(struct bench *b)
{
        bench_start(b, &(struct bench_setup){ 0 });
        bench_lead(b, 3);
        bench_master(b, 1);
        give_device(b, "n1");
        assert_int_equal(bench_view(b, 3).fencing.node, 1);
}

static void only_a_member_with_a_device_is_powered_off_and_the_history_says_so(void **state)
{
        (void)state;
        for (unsigned has_device = 0; has_device <= 1; has_device++) {
                struct bench b;
                struct told told;
                uint64_t died;

                start(&b);
                give_device(&b, has_device ? "n1" : "n2");
                bench_stop(&b, 1);
                died = b.now.usec;
                bench_master(&b, 2);
                bench_wait(&b, BENCH_RENEW);
                told = told_of(&b, "power_off");
                assert_int_equal(told.n, has_device);
                if (has_device) {
                        assert_string_equal(told.details, "{\"member\":\"n1\",\"ok\":true}");
                        assert_in_range(told.wall, died, b.now.usec);
                }
                bench_done(&b);
        }
}

static void a_first_write_that_comes_late_changes_nothing(void **state)
{
        struct bench b;
        uint64_t version;

        (void)state;
        start(&b);
        version = bench_view(&b, 3).fencing.version;
        service_fencing_write(b.machines[3].node->services, service_at(&b, 3),
                              &(struct fencing_record){ .node = 2, .epoch = UINT32_MAX });
        bench_wait(&b, BENCH_RENEW);
        assert_int_equal(bench_view(&b, 3).fencing.version, version);
        bench_done(&b);
}

static void an_announcement_keeps_its_turn_when_the_record_changes(void **state)
{
        struct bench b;

        (void)state;
        bench_start(&b, &(struct bench_setup){ 0 });
        bench_lead(&b, 3);
        overwrite(&b, SERVICE_KEY_FENCING, "service0", "5 2 0 0 0 0");
        assert_int_equal(service_at(&b, 3)->view.fencing.turn, 0);
        overwrite(&b, SERVICE_KEY_FENCING, "service0", "5 2 1 6 1 0");
        assert_int_equal(service_at(&b, 3)->view.fencing.turn, 1);

        /* Nothing of it outlives a value that cannot be read, least of all the release. */
        overwrite(&b, SERVICE_KEY_FENCING, "service0", "?");
        assert_int_equal(service_at(&b, 3)->view.fencing.end, FENCING_END_NONE);
        bench_done(&b);
}

/* It has no vote any more, and its machine may serve another purpose by now. */
static void a_former_member_is_not_powered_off(void **state)
{
        struct service_members members;
        struct bench b;

        (void)state;
        start(&b);
        members = b.machines[2].node->services->members;
        members.present ^= node_set_of(1);
        service_members_changed(b.machines[2].node->services, &members);
        assert_int_equal(service_at(&b, 2)->config.failover.options.fencing.devices, 0);
        bench_done(&b);
}

static void an_attempt_is_dated_by_its_beginning(void **state)
{
        const struct failover_effect result = { .peer = 2, .took = BENCH_TTL };
        struct bench b;
        uint64_t ended;

        (void)state;
        start(&b);
        reload(&b, 1);
        ended = b.now.usec;
        service_fencing_ended(b.machines[1].node->services, service_at(&b, 1), &result);
        bench_wait(&b, BENCH_RENEW);
        assert_int_equal(told_of(&b, "power_off").wall, ended - BENCH_TTL);
        bench_done(&b);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(author_of_the_later_announcement_waits),
                cmocka_unit_test(
                        only_a_member_with_a_device_is_powered_off_and_the_history_says_so),
                cmocka_unit_test(a_first_write_that_comes_late_changes_nothing),
                cmocka_unit_test(an_announcement_keeps_its_turn_when_the_record_changes),
                cmocka_unit_test(a_former_member_is_not_powered_off),
                cmocka_unit_test(an_attempt_is_dated_by_its_beginning),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
