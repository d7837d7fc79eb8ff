/* A member whose process is started again with the clocks of the one before: what was seen stays seen. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "election/base/memory.h"
#include "tests/lib/gossip-rig.h"

/* Three clocks, each at a place of its own. */
enum {
        MEMBERS_TIME = 40,
        EVENTS_TIME = 70,
        QUERIES_TIME = 90,
};

static int setup(void **state)
{
        struct gossip_rig *r = must_alloc(1, sizeof(*r));

        gossip_rig_init(r);
        gossip_rig_hear_alive(r, 2, 5);
        *state = r;
        return 0;
}

static int teardown(void **state)
{
        gossip_rig_done(*state);
        free(*state);
        return 0;
}

static bool hears_event(struct gossip_rig *r, uint64_t time)
{
        gossip_rig_hear(r, 2,
                        &(struct message){ .type = MESSAGE_EVENT,
                                           .event = { .time = time, .name = raw_of("deploy") } });
        return gossip_rig_effect(r, GOSSIP_HEARD_EVENT);
}

static bool hears_query(struct gossip_rig *r, uint64_t time)
{
        const struct endpoint at = gossip_rig_at(2);

        gossip_rig_hear(
                r, 2,
                &(struct message){ .type = MESSAGE_QUERY,
                                   .query = { .time = time,
                                              .id = 7,
                                              .address = { (const uint8_t *)&at.address.v4, 4 },
                                              .port = at.port,
                                              .source_node = raw_of("n2"),
                                              .timeout = 1000000000,
                                              .name = raw_of("load") } });
        return gossip_rig_effect(r, GOSSIP_HEARD_QUERY);
}

/* The next process, which finds what the last one kept, and meets n2 again. */
static void restart(struct gossip_rig *r)
{
        struct gossip_config config = { .name = "n1",
                                        .advertise = gossip_rig_at(1),
                                        .times = *gossip_times(GOSSIP_LAN),
                                        .clocks = gossip_clocks(r->gossip),
                                        .seed = 2 };

        gossip_free(r->gossip);
        r->gossip = gossip_new(&config, r->now);
        gossip_rig_feed(r, &(struct gossip_event){ .type = GOSSIP_TIMEOUT });
        gossip_rig_hear_alive(r, 2, 5);
}

static void events_of_before_are_not_heard_again(void **state)
{
        struct gossip_rig *r = *state;

        assert_true(hears_event(r, EVENTS_TIME - 1));
        assert_true(hears_event(r, EVENTS_TIME));
        restart(r);
        assert_false(hears_event(r, EVENTS_TIME - 1));
        assert_false(hears_event(r, EVENTS_TIME));
        assert_true(hears_event(r, EVENTS_TIME + 1));
}

static void queries_of_before_are_not_answered_again(void **state)
{
        struct gossip_rig *r = *state;

        assert_true(hears_query(r, QUERIES_TIME));
        restart(r);
        assert_int_equal(gossip_clocks(r->gossip).queries, QUERIES_TIME);
        assert_false(hears_query(r, QUERIES_TIME));
        assert_true(hears_query(r, QUERIES_TIME + 1));
}

static void an_event_of_ours_is_newer_than_those_of_before(void **state)
{
        struct gossip_rig *r = *state;

        assert_true(hears_event(r, EVENTS_TIME));
        restart(r);
        gossip_rig_feed(r, &(struct gossip_event){ .type = GOSSIP_SEND_EVENT, .name = "deploy" });
        assert_true(gossip_rig_effect(r, GOSSIP_HEARD_EVENT)->time > EVENTS_TIME);
}

/* Whoever heard the leave of n3 believes nothing older of it: what we say now must be newer. */
static void what_is_said_of_members_is_newer_than_before(void **state)
{
        struct gossip_rig *r = *state;

        gossip_rig_hear_alive(r, 3, 5);
        gossip_rig_hear(
                r, 2,
                &(struct message){ .type = MESSAGE_LEAVE,
                                   .intent = { .time = MEMBERS_TIME, .node = raw_of("n3") } });
        restart(r);
        gossip_rig_feed(r, &(struct gossip_event){ .type = GOSSIP_FORCE_LEAVE, .name = "n2" });
        assert_non_null(gossip_rig_sent(r, MESSAGE_LEAVE));
        assert_true(gossip_rig_sent(r, MESSAGE_LEAVE)->intent.time > MEMBERS_TIME);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test_setup_teardown(events_of_before_are_not_heard_again, setup,
                                                teardown),
                cmocka_unit_test_setup_teardown(queries_of_before_are_not_answered_again, setup,
                                                teardown),
                cmocka_unit_test_setup_teardown(an_event_of_ours_is_newer_than_those_of_before,
                                                setup, teardown),
                cmocka_unit_test_setup_teardown(what_is_said_of_members_is_newer_than_before, setup,
                                                teardown),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
