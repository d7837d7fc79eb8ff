/* What a member announces about itself reaches the others unchanged, whatever their versions. */
#include "tests/unit/node/lease-bench.h"

enum { STRAY_VIPS = 1 << 3, DEVICES = 1 << 4 }; /* bits of the format */

static void each_fault_is_known_elsewhere_as_it_was_found(void **state)
{
        static const struct node_faults each[] = {
                { .lacks_address_tags = true },
                { .has_refused_reload = true },
                { .disk_size = 100, .disk_free = 7 },
                { .address_conflict = "another host has it" },
                { .devices = { [1] = { NODE_DEVICE_FAILED, 5, "no answer" },
                               [MEMBERS_MAX] = { NODE_DEVICE_ON, 9, "" } } },
                { 0 },
        };
        struct bench *b = start_cluster(state, (struct bench_setup){ 0 });
        const struct node_faults *known = node_faults_of(node_of(b, MASTER), LEADER);

        for (const struct node_faults *f = each; f < each + sizeof(each) / sizeof(each[0]); f++) {
                node_set_faults(node_of(b, LEADER), f);
                bench_wait(b, USEC_PER_SEC);
                assert_int_equal(known->lacks_address_tags, f->lacks_address_tags);
                assert_int_equal(known->has_refused_reload, f->has_refused_reload);
                assert_int_equal(known->disk_size, f->disk_size);
                assert_int_equal(known->disk_free, f->disk_free);
                assert_string_equal(known->address_conflict, f->address_conflict);
                for (unsigned id = 1; id <= MEMBERS_MAX; id++) {
                        assert_int_equal(known->devices[id].state, f->devices[id].state);
                        assert_int_equal(known->devices[id].age, f->devices[id].age);
                        assert_string_equal(known->devices[id].text, f->devices[id].text);
                }
        }
}

static void assert_same_watchdog(const struct node_watchdog *a, const struct node_watchdog *b)
{
        assert_true(a->is_on == b->is_on && a->is_required == b->is_required &&
                    a->is_usable == b->is_usable && a->is_armed == b->is_armed &&
                    a->is_softdog == b->is_softdog);
        assert_true(a->timeout == b->timeout && a->lateness == b->lateness);
        assert_string_equal(a->device, b->device);
        assert_string_equal(a->why_unusable, b->why_unusable);
        assert_string_equal(a->unguarded, b->unguarded);
}

static void watchdog_is_known_everywhere_at_once(void **state)
{
        static const struct node_watchdog each[] = {
                { .is_on = true, .is_required = true, .why_unusable = "it is busy" },
                { .is_on = true, .is_usable = true, .timeout = 5, .lateness = 2 },
                { .is_on = true, .is_armed = true, .unguarded = "service0" },
                { .is_on = true, .is_softdog = true, .device = "/dev/watchdog1" },
                { 0 },
        };
        struct bench *b = start_cluster(state, (struct bench_setup){ 0 });

        for (size_t i = 0; i < sizeof(each) / sizeof(each[0]); i++) {
                node_set_watchdog(node_of(b, STANDBY), &each[i]);
                bench_wait(b, 0);
                for (node_id id = 1; id <= 3; id++)
                        assert_same_watchdog(node_watchdog_of(node_of(b, id), STANDBY), &each[i]);
        }
}

static void node_takes_over_only_when_its_required_watchdog_is_usable(void **state)
{
        struct bench *b = start_cluster(state, (struct bench_setup){ 0 });

        b->services[0].needs_watchdog = true;
        restart(b, STANDBY);
        bench_stop(b, MASTER);
        bench_wait(b, 2 * BENCH_TTL);
        assert_int_equal(bench_view(b, STANDBY).lease, FAILOVER_LEASE_FREE);
        node_set_watchdog(node_of(b, STANDBY),
                          &(struct node_watchdog){ .is_on = true, .is_usable = true });
        bench_master(b, STANDBY);
}

static void begin_announcement(struct buffer *m, uint8_t flags)
{
        put_extension(m, NODE_EXTENSION_PRESENCE);
        buffer_put_u8(m, flags);
}

static void put_device(struct buffer *m, uint8_t id, enum node_device_state state)
{
        buffer_put_u8(m, id);
        buffer_put_u8(m, (uint8_t)state);
        buffer_put_u64(m, 0);
        buffer_put_string(m, "");
}

static void announcement_counts_if_it_is_of_another_version_but_not_if_it_is_cut_off(void **state)
{
        struct bench *b = start_cluster(state, (struct bench_setup){ 0 });
        const struct node_faults *known = node_faults_of(node_of(b, MASTER), STANDBY);
        struct buffer m = { 0 };

        greet(b, MASTER, STANDBY);
        begin_announcement(&m, STRAY_VIPS);
        assert_false(deliver(b, STANDBY, MASTER, &m));
        assert_false(node_renews_directly(node_of(b, MASTER)));

        /* It knows a service, a state and a member that we do not, and says nothing of its links. */
        begin_announcement(&m, STRAY_VIPS | DEVICES);
        buffer_put_u8(&m, 1);
        buffer_put_string(&m, "unknown");
        buffer_put_u8(&m, 2);
        put_device(&m, MASTER, NODE_DEVICE_STATES);
        put_device(&m, UINT8_MAX, NODE_DEVICE_ON);
        assert_true(deliver(b, STANDBY, MASTER, &m));
        assert_true(node_renews_directly(node_of(b, MASTER)));
        assert_false(known->has_stray_vips[0] || known->has_stray_vips[1]);
        assert_int_equal(known->devices[MASTER].state, NODE_DEVICE_NONE);
}

static bool disk_hangs_after(struct node *n, unsigned seconds)
{
        n->now = instant_after(n->now, seconds * USEC_PER_SEC);
        return node_disk_hangs(n, n->config.self);
}

static void disk_hangs_only_when_it_has_work_and_completes_none_for_five_seconds(void **state)
{
        struct node *n = node_of(start_cluster(state, (struct bench_setup){ 0 }), STANDBY);
        uint64_t first = n->writes.generation + 1;

        assert_false(disk_hangs_after(n, 60));
        node_presence_write_begun(n, first);
        assert_false(disk_hangs_after(n, 4));
        node_presence_write_begun(n, first + 1);
        node_presence_write_ended(n, first);
        assert_false(disk_hangs_after(n, 4));
        assert_true(disk_hangs_after(n, 1));
}

/* Rule F7 takes this as proof that a machine was running while its device called it off. */
static void member_ran_through_a_time_only_if_one_process_was_there_before_and_after(void **state)
{
        struct bench *b = start_cluster(state, (struct bench_setup){ 0 });
        const struct node *n = node_of(b, MASTER);
        struct instant from = b->now, until = instant_after(from, USEC_PER_SEC);

        assert_false(node_ran_through(n, STANDBY, from, until));
        bench_wait(b, 2 * USEC_PER_SEC);
        assert_true(node_ran_through(n, STANDBY, from, until));
        greet(b, MASTER, STANDBY);
        assert_false(node_ran_through(n, STANDBY, from, until));
}

static void announcement_travels_with_a_renewal_but_at_most_twice_a_second(void **state)
{
        struct bench *b = start_cluster(state, (struct bench_setup){ 0 });
        struct node *n = node_of(b, STANDBY);

        n->presence_at = instant_after(n->now, USEC_PER_SEC / 3);
        node_presence_hurry(n, USEC_PER_SEC / 4);
        assert_false(instant_reached(n->presence_at, n->now));
        node_presence_hurry(n, USEC_PER_SEC / 2);
        assert_true(instant_reached(n->presence_at, n->now));
        n->presence_at = instant_after(n->now, USEC_PER_SEC * 2 / 3);
        node_presence_hurry(n, 3 * USEC_PER_SEC);
        assert_false(instant_reached(n->presence_at, n->now));
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                BENCH_TEST(each_fault_is_known_elsewhere_as_it_was_found),
                BENCH_TEST(watchdog_is_known_everywhere_at_once),
                BENCH_TEST(node_takes_over_only_when_its_required_watchdog_is_usable),
                BENCH_TEST(
                        announcement_counts_if_it_is_of_another_version_but_not_if_it_is_cut_off),
                BENCH_TEST(disk_hangs_only_when_it_has_work_and_completes_none_for_five_seconds),
                BENCH_TEST(
                        member_ran_through_a_time_only_if_one_process_was_there_before_and_after),
                BENCH_TEST(announcement_travels_with_a_renewal_but_at_most_twice_a_second),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
