/* What a member does not let others make it do: end, stall, shout, or harm those who listen to it. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "election/base/memory.h"
#include "election/gossip/internal.h"
#include "tests/lib/gossip-rig.h"

enum { N2 = 1 << 2, N3 = 1 << 3, N9 = 1 << 9 };

static int setup(void **state)
{
        struct gossip_rig *r = must_alloc(1, sizeof(*r));

        gossip_rig_init(r);
        gossip_rig_hear_alive(r, 2, 5);
        gossip_rig_hear_alive(r, 3, 5);
        *state = r;
        return 0;
}

static int teardown(void **state)
{
        gossip_rig_done(*state);
        free(*state);
        return 0;
}

/* Many others, who all live at 10.77.0.9. */
static void hear_many(struct gossip_rig *r, unsigned first, unsigned n)
{
        struct endpoint at = gossip_rig_at(9);

        for (unsigned i = first; i < first + n; i++) {
                char name[32];
                struct message m = { .type = MESSAGE_ALIVE,
                                     .node = {
                                             .incarnation = 1,
                                             .address = { (uint8_t *)&at.address.v4, 4 },
                                             .port = at.port,
                                             .versions = { gossip_rig_versions, VERSIONS_SIZE } } };

                (void)snprintf(name, sizeof(name), "made-up-%u", i);
                m.node.node = raw_of(name);
                gossip_rig_hear(r, 9, &m);
        }
}

/* It would wait for ever, and an empty packet, which goes out when nothing else waits, ends a serf agent. */
static void what_fits_no_packet_is_not_passed_on(void **state)
{
        static const uint8_t long_payload[3000];
        struct gossip_rig *r = *state;
        struct endpoint from = gossip_rig_at(2);
        struct gossip_stats s;

        gossip_rig_advance(r, 10 * USEC_PER_SEC, N2 | N3); /* all news are told */
        gossip_rig_hear(r, 2,
                        &(struct message){
                                .type = MESSAGE_QUERY,
                                .query = { .time = 7,
                                           .id = 1,
                                           .address = { (uint8_t *)&from.address.v4, 4 },
                                           .port = from.port,
                                           .name = raw_of("load"),
                                           .payload = { long_payload, sizeof(long_payload) } } });
        assert_non_null(gossip_rig_effect(r, GOSSIP_HEARD_QUERY));
        gossip_stats(r->gossip, &s);
        assert_int_equal(s.n_queued_queries, 0);
        /* We would shout, but have nothing to say: the rig looks at each packet. */
        gossip_rig_hear_accusation(r, MESSAGE_SUSPECT, 3, 1, UINT32_MAX);
}

static void whoever_leaves_a_full_pool_does_not_forget_itself(void **state)
{
        struct gossip_rig *r = *state;

        hear_many(r, 0, GOSSIP_MEMBERS_MAX - 3);
        assert_int_equal(gossip_n_members(r->gossip), GOSSIP_MEMBERS_MAX);
        gossip_rig_feed(r, &(struct gossip_event){ .type = GOSSIP_LEAVE });
        while (gossip_rig_status(r, "n1") != GOSSIP_LEFT)
                gossip_rig_advance(r, 100 * USEC_PER_MSEC, N2 | N3 | N9);
        hear_many(r, GOSSIP_MEMBERS_MAX, 1);
        assert_int_equal(gossip_rig_status(r, "n1"), GOSSIP_LEFT);
}

/* The time has come to look for failed members, but nobody is left who could. */
static void the_last_one_may_leave_at_any_time(void **state)
{
        struct gossip_rig *r = *state;

        gossip_rig_hear_accusation(r, MESSAGE_DEAD, 3, 2, 5);
        gossip_rig_hear_accusation(r, MESSAGE_DEAD, 2, 3, 5);
        r->now = instant_after(r->now, 40 * USEC_PER_SEC);
        gossip_rig_feed(r, &(struct gossip_event){ .type = GOSSIP_LEAVE });
        gossip_rig_advance(r, USEC_PER_SEC, 0);
        assert_int_equal(gossip_deadline(r->gossip).usec, INSTANT_FOREVER.usec);
}

/* One state exchange with @events, each a tick of the clock with @n events that differ. */
static void hear_events(struct gossip_rig *r, size_t n_ticks, size_t n)
{
        struct message state = { .type = MESSAGE_SERF_STATE };
        struct message head = { .type = MESSAGE_PUSH_PULL };
        struct buffer events = { 0 }, user = { 0 }, whole = { 0 };

        msgpack_put_array(&events, n_ticks);
        for (size_t tick = 1; tick <= n_ticks; tick++) {
                msgpack_put_map(&events, 2);
                msgpack_put_string(&events, "LTime");
                msgpack_put_uint(&events, tick);
                msgpack_put_string(&events, "Events");
                msgpack_put_array(&events, n);
                for (size_t i = 0; i < n; i++) {
                        char name[32];

                        (void)snprintf(name, sizeof(name), "%zu", i);
                        msgpack_put_map(&events, 1);
                        msgpack_put_string(&events, "Name");
                        msgpack_put_string(&events, name);
                }
        }
        state.serf_state.events = raw_of_buffer(&events);
        message_encode(&state, &user);
        head.push_pull.n_user_bytes = user.n - 1;
        message_encode(&head, &whole);
        buffer_put(&whole, user.bytes + 1, user.n - 1);
        gossip_rig_feed(r, &(struct gossip_event){ .type = GOSSIP_REQUESTED,
                                                   .peer = gossip_rig_at(9),
                                                   .stream = 1,
                                                   .bytes = whole.bytes,
                                                   .n = whole.n });
        buffer_done(&events);
        buffer_done(&user);
        buffer_done(&whole);
}

static size_t count_effects(const struct gossip_rig *r, enum gossip_effect_type type)
{
        size_t n = 0;

        for (size_t i = 0; i < r->effects.n; i++)
                n += r->effects.list[i].type == type;
        return n;
}

/* The rest of failoverd waits until it is read. */
static void a_state_without_end_is_read_in_part(void **state)
{
        struct gossip_rig *r = *state;

        hear_events(r, 2, 3);
        assert_int_equal(count_effects(r, GOSSIP_HEARD_EVENT), 6);
        hear_events(r, 2, 4);
        assert_int_equal(count_effects(r, GOSSIP_HEARD_EVENT), 2); /* the others were heard */
        hear_events(r, 100000, 1);
        assert_in_range(count_effects(r, GOSSIP_HEARD_EVENT), 500, 2 * GOSSIP_MEMBERS_MAX);
        hear_events(r, 1, 100000);
        assert_in_range(count_effects(r, GOSSIP_HEARD_EVENT), 0, 2 * GOSSIP_MEMBERS_MAX);
}

/* No version is common to all then: no state would be taken, here and at serf agents. */
static void whoever_says_no_versions_is_no_member(void **state)
{
        struct gossip_rig *r = *state;
        struct endpoint at = gossip_rig_at(9);

        gossip_rig_hear(r, 9,
                        &(struct message){ .type = MESSAGE_ALIVE,
                                           .node = { .node = raw_of("n9"),
                                                     .incarnation = 1,
                                                     .address = { (uint8_t *)&at.address.v4, 4 },
                                                     .port = at.port } });
        assert_int_equal(gossip_rig_status(r, "n9"), GOSSIP_NONE);
        hear_events(r, 1, 1);
        assert_int_equal(count_effects(r, GOSSIP_HEARD_EVENT), 1);
}

/* Bytes of a relay to 10.77.0.3; its destination can be another value than an address. */
static void put_relay(struct buffer *b, bool has_destination, size_t n_payload)
{
        static const uint8_t zeros[4096];
        struct endpoint to = gossip_rig_at(3);
        struct message response = {
                .type = MESSAGE_RESPONSE,
                .response = { .time = 1, .from = raw_of("n9"), .payload = { zeros, n_payload } }
        };
        struct buffer inner = { 0 };

        message_encode(&response, &inner);
        buffer_put_u8(b, MESSAGE_USER);
        buffer_put_u8(b, MESSAGE_RELAY - MESSAGE_SERF);
        msgpack_put_map(b, 1);
        msgpack_put_string(b, "DestAddr");
        msgpack_put_map(b, has_destination ? 2 : 3);
        msgpack_put_string(b, "IP");
        msgpack_put_raw(b, (struct raw){ (uint8_t *)&to.address.v4, 4 });
        msgpack_put_string(b, "Port");
        msgpack_put_uint(b, to.port);
        if (!has_destination) {
                msgpack_put_string(b, "Zone");
                msgpack_put_uint(b, 1);
        }
        buffer_put(b, inner.bytes + 1, inner.n - 1);
        buffer_done(&inner);
}

static bool is_passed_on(struct gossip_rig *r, bool has_destination, size_t n_payload)
{
        struct buffer b = { 0 };

        put_relay(&b, has_destination, n_payload);
        gossip_rig_feed(r, &(struct gossip_event){ .type = GOSSIP_PACKET,
                                                   .peer = gossip_rig_at(9),
                                                   .bytes = b.bytes,
                                                   .n = b.n });
        buffer_done(&b);
        return gossip_rig_sent(r, MESSAGE_RESPONSE) != NULL;
}

static void only_what_is_whole_and_fits_a_packet_is_relayed(void **state)
{
        struct gossip_rig *r = *state;

        assert_true(is_passed_on(r, true, 1000));
        assert_false(is_passed_on(r, true, 3000));
        assert_false(is_passed_on(r, false, 1000));
}

/* To match one costs little; a packet can hold hundreds of queries with dozens each. */
static void a_packet_full_of_expressions_is_read_in_part(void **state)
{
        enum { QUERIES = 50 };
        struct gossip_rig *r = *state;
        struct endpoint from = gossip_rig_at(9);
        const struct gossip_tag tag = { "role", "^db$" };
        const struct gossip_query filtered = { .tags = &tag, .n_tags = 1 };
        struct buffer filters = { 0 }, parts = { 0 }, packet = { 0 };
        size_t lengths[QUERIES];

        filter_put(&filters, &filtered);
        for (uint32_t i = 0; i < QUERIES; i++) {
                struct message m = { .type = MESSAGE_QUERY,
                                     .query = { .time = 1,
                                                .id = i,
                                                .address = { (uint8_t *)&from.address.v4, 4 },
                                                .port = from.port,
                                                .name = raw_of("load"),
                                                .filters = raw_of_buffer(&filters) } };
                size_t n = parts.n;

                message_encode(&m, &parts);
                lengths[i] = parts.n - n;
        }
        packet_put(&packet, parts.bytes, lengths, QUERIES, false);
        gossip_rig_feed(r, &(struct gossip_event){ .type = GOSSIP_PACKET,
                                                   .peer = from,
                                                   .bytes = packet.bytes,
                                                   .n = packet.n });
        assert_int_equal(count_effects(r, GOSSIP_HEARD_QUERY), 32);
        buffer_done(&filters);
        buffer_done(&parts);
        buffer_done(&packet);
}

/* A few bytes on the wire, sent in the name of somebody whom the answers would drown. */
static void a_packet_full_of_pings_is_answered_in_part(void **state)
{
        enum { PINGS = 255, PACKETS = 6 };
        struct gossip_rig *r = *state;
        struct message ping = { .type = MESSAGE_PING, .ping = { .sequence = 1 } };
        struct buffer one = { 0 }, parts = { 0 }, inner = { 0 }, many = { 0 }, packet = { 0 };
        size_t lengths[PINGS];

        message_encode(&ping, &one);
        for (size_t i = 0; i < PINGS; i++) {
                buffer_put(&parts, one.bytes, one.n);
                lengths[i] = one.n;
        }
        packet_put(&inner, parts.bytes, lengths, PINGS, false);
        for (size_t i = 0; i < PACKETS; i++) {
                buffer_put(&many, inner.bytes, inner.n);
                lengths[i] = inner.n;
        }
        packet_put(&packet, many.bytes, lengths, PACKETS, false);
        buffer_clear(&many);
        stream_put(&many, raw_of_buffer(&packet));
        assert_in_range(many.n, 1, GOSSIP_PACKET_MAX);
        gossip_rig_feed(r, &(struct gossip_event){ .type = GOSSIP_PACKET,
                                                   .peer = gossip_rig_at(9),
                                                   .bytes = many.bytes,
                                                   .n = many.n });
        assert_in_range(count_effects(r, GOSSIP_SEND), 1, 256);
        buffer_done(&one);
        buffer_done(&parts);
        buffer_done(&inner);
        buffer_done(&many);
        buffer_done(&packet);
}

/* An agent of serf 0.9 that hears the second one ends. */
static void nothing_is_asked_that_harms_others(void **state)
{
        static const char *const names[] = { "load", "_serf_install-key", "_serf_unheard-of" };
        const struct gossip_tag bad = { "role", "[" };
        struct gossip_rig *r = *state;
        struct gossip_query q = { 0 };

        gossip_rig_hear_alive(r, 2, 1);
        for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
                q.name = raw_of(names[i]);
                gossip_rig_feed(
                        r, &(struct gossip_event){ .type = GOSSIP_ASK, .request = 1, .query = &q });
                assert_true(i == 0 ? gossip_rig_sent(r, MESSAGE_QUERY) != NULL
                                   : gossip_rig_sent(r, MESSAGE_QUERY) == NULL);
                assert_true(i == 0 || !gossip_rig_effect(r, GOSSIP_ANSWERED)->ok);
        }
        q = (struct gossip_query){ .name = raw_of("load"), .tags = &bad, .n_tags = 1 };
        gossip_rig_feed(r, &(struct gossip_event){ .type = GOSSIP_ASK, .request = 1, .query = &q });
        assert_false(gossip_rig_effect(r, GOSSIP_ANSWERED)->ok);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test_setup_teardown(nothing_is_asked_that_harms_others, setup,
                                                teardown),
                cmocka_unit_test_setup_teardown(what_fits_no_packet_is_not_passed_on, setup,
                                                teardown),
                cmocka_unit_test_setup_teardown(whoever_leaves_a_full_pool_does_not_forget_itself,
                                                setup, teardown),
                cmocka_unit_test_setup_teardown(the_last_one_may_leave_at_any_time, setup,
                                                teardown),
                cmocka_unit_test_setup_teardown(a_state_without_end_is_read_in_part, setup,
                                                teardown),
                cmocka_unit_test_setup_teardown(a_packet_full_of_pings_is_answered_in_part, setup,
                                                teardown),
                cmocka_unit_test_setup_teardown(whoever_says_no_versions_is_no_member, setup,
                                                teardown),
                cmocka_unit_test_setup_teardown(only_what_is_whole_and_fits_a_packet_is_relayed,
                                                setup, teardown),
                cmocka_unit_test_setup_teardown(a_packet_full_of_expressions_is_read_in_part, setup,
                                                teardown),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
