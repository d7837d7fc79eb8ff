/* Events and queries: heard once, by whom they are meant for, within limits. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "election/base/memory.h"
#include "election/gossip/wire/packet.h"
#include "tests/lib/gossip-rig.h"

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

static bool hears_event(struct gossip_rig *r, uint64_t time, const char *name)
{
        struct message m = { .type = MESSAGE_EVENT,
                             .event = { .time = time, .name = raw_of(name) } };

        gossip_rig_hear(r, 2, &m);
        return gossip_rig_effect(r, GOSSIP_HEARD_EVENT);
}

static void an_event_is_heard_once(void **state)
{
        struct gossip_rig *r = *state;

        assert_true(hears_event(r, 3, "deploy"));
        assert_false(hears_event(r, 3, "deploy"));
        assert_true(hears_event(r, 3, "other"));
        assert_true(hears_event(r, 4, "deploy"));
}

static void old_events_and_those_of_a_far_future_are_not_heard(void **state)
{
        struct gossip_rig *r = *state;

        assert_true(hears_event(r, 1000, "now"));
        assert_false(hears_event(r, 400, "old"));
        assert_false(hears_event(r, UINT64_MAX - 1, "future"));
        assert_true(hears_event(r, 1001, "next")); /* the clock was not moved by it */
}

static void an_event_of_ours_is_sent_and_heard_here(void **state)
{
        struct gossip_rig *r = *state;
        struct gossip_event event = {
                .type = GOSSIP_SEND_EVENT, .request = 1, .name = "deploy", .payload = raw_of("v1")
        };

        gossip_rig_feed(r, &event);
        assert_true(gossip_rig_effect(r, GOSSIP_ANSWERED)->ok);
        assert_string_equal(gossip_rig_effect(r, GOSSIP_HEARD_EVENT)->name, "deploy");
        assert_true(raw_equal(gossip_rig_sent(r, MESSAGE_EVENT)->event.payload, raw_of("v1")));
}

static void an_event_that_is_too_long_is_refused(void **state)
{
        struct gossip_rig *r = *state;
        uint8_t payload[GOSSIP_USER_EVENT_MAX] = { 0 };
        struct gossip_event event = { .type = GOSSIP_SEND_EVENT,
                                      .request = 1,
                                      .name = "x",
                                      .payload = { payload, sizeof(payload) } };

        gossip_rig_feed(r, &event);
        assert_false(gossip_rig_effect(r, GOSSIP_ANSWERED)->ok);
        assert_null(gossip_rig_sent(r, MESSAGE_EVENT));
}

/* A query with one filter for a tag; returns whether it reached us. */
static bool hears_query(struct gossip_rig *r, uint32_t id, const char *tag, const char *expression)
{
        const struct endpoint at = gossip_rig_at(2);
        const struct gossip_tag wanted = { tag, expression };
        struct gossip_query q = { .tags = &wanted, .n_tags = tag ? 1 : 0 };
        struct buffer filters = { 0 };
        struct message m = { .type = MESSAGE_QUERY,
                             .query = { .time = 1,
                                        .id = id,
                                        .address = { (const uint8_t *)&at.address.v4, 4 },
                                        .port = at.port,
                                        .source_node = raw_of("n2"),
                                        .flags = QUERY_WANTS_ACKS,
                                        .timeout = 1000000000,
                                        .name = raw_of("load") } };

        if (tag) {
                struct buffer filter = { 0 };

                buffer_put_u8(&filter, 1);
                msgpack_put_map(&filter, 2);
                msgpack_put_string(&filter, "Expr");
                msgpack_put_string(&filter, q.tags[0].value);
                msgpack_put_string(&filter, "Tag");
                msgpack_put_string(&filter, q.tags[0].key);
                msgpack_put_array(&filters, 1);
                msgpack_put_raw(&filters, raw_of_buffer(&filter));
                buffer_done(&filter);
                m.query.filters = raw_of_buffer(&filters);
        }
        gossip_rig_hear(r, 2, &m);
        buffer_done(&filters);
        return gossip_rig_effect(r, GOSSIP_HEARD_QUERY);
}

static void a_query_reaches_whom_it_is_meant_for(void **state)
{
        struct gossip_rig *r = *state;

        assert_true(hears_query(r, 1, NULL, NULL));
        assert_false(hears_query(r, 1, NULL, NULL)); /* once */
        assert_true(hears_query(r, 2, "role", "d."));
        assert_true(hears_query(r, 3, "role", "b")); /* anywhere in it */
        assert_false(hears_query(r, 4, "role", "web"));
        assert_true(hears_query(r, 5, "none", "^$"));
        assert_false(hears_query(r, 6, "role", "(")); /* no expression */
        assert_true(hears_query(r, 7, "role", "(?i)\\bDB\\b"));
}

/* Matching one would take longer than the pool lives. */
static void an_evil_expression_costs_little(void **state)
{
        struct gossip_rig *r = *state;
        struct gossip_tag tag = {
                "long", "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa!"
        };

        gossip_rig_feed(r,
                        &(struct gossip_event){ .type = GOSSIP_TAGS, .tags = &tag, .n_tags = 1 });
        assert_false(hears_query(r, 1, "long", "^(a+)+$"));
        assert_false(hears_query(r, 2, "long", "^(a|aa)+$"));
        assert_false(hears_query(r, 3, "long", "(a{1,999}){1,999}b"));
}

static void a_query_is_acknowledged_and_answered_once(void **state)
{
        struct gossip_rig *r = *state;
        const struct gossip_effect *heard;
        struct gossip_event answer = { .type = GOSSIP_RESPOND, .payload = raw_of("0.3") };
        const struct message *response;

        assert_true(hears_query(r, 1, NULL, NULL));
        response = gossip_rig_sent(r, MESSAGE_RESPONSE);
        assert_int_equal(response->response.flags, RESPONSE_IS_ACK);
        heard = gossip_rig_effect(r, GOSSIP_HEARD_QUERY);
        answer.query_time = heard->time;
        answer.query_id = heard->id;
        gossip_rig_feed(r, &answer);
        response = gossip_rig_sent(r, MESSAGE_RESPONSE);
        assert_int_equal(response->response.flags, 0);
        assert_true(raw_equal(response->response.payload, raw_of("0.3")));
        gossip_rig_feed(r, &answer);
        assert_null(gossip_rig_sent(r, MESSAGE_RESPONSE));
}

static void a_late_answer_is_not_sent(void **state)
{
        struct gossip_rig *r = *state;
        struct gossip_event answer = { .type = GOSSIP_RESPOND, .payload = raw_of("late") };

        assert_true(hears_query(r, 1, NULL, NULL));
        answer.query_time = gossip_rig_effect(r, GOSSIP_HEARD_QUERY)->time;
        answer.query_id = gossip_rig_effect(r, GOSSIP_HEARD_QUERY)->id;
        r->now = instant_after(r->now, 2 * USEC_PER_SEC);
        gossip_rig_feed(r, &answer);
        assert_null(gossip_rig_sent(r, MESSAGE_RESPONSE));
}

static void respond(struct gossip_rig *r, const struct message_query *q, const char *from,
                    const char *payload)
{
        gossip_rig_hear(r, 2,
                        &(struct message){ .type = MESSAGE_RESPONSE,
                                           .response = { .time = q->time,
                                                         .id = q->id,
                                                         .from = raw_of(from),
                                                         .payload = raw_of(payload) } });
}

static void each_member_answers_our_query_once(void **state)
{
        struct gossip_rig *r = *state;
        struct gossip_query q = { .name = raw_of("load"), .timeout = USEC_PER_SEC };
        struct message_query sent;

        gossip_rig_feed(r, &(struct gossip_event){ .type = GOSSIP_ASK, .request = 9, .query = &q });
        assert_non_null(gossip_rig_sent(r, MESSAGE_QUERY));
        sent = gossip_rig_sent(r, MESSAGE_QUERY)->query;
        respond(r, &sent, "n2", "1");
        assert_int_equal(gossip_rig_effect(r, GOSSIP_RESPONDED)->request, 9);
        respond(r, &sent, "n2", "2");
        assert_null(gossip_rig_effect(r, GOSSIP_RESPONDED));
        respond(r, &sent, "n3", "3");
        assert_string_equal(gossip_rig_effect(r, GOSSIP_RESPONDED)->name, "n3");
        r->now = instant_after(r->now, USEC_PER_SEC);
        gossip_rig_feed(r, &(struct gossip_event){ .type = GOSSIP_TIMEOUT });
        assert_int_equal(gossip_rig_effect(r, GOSSIP_ANSWERED)->count, 2);
}

/* Serf agents end when they hear one of these; we drop them, and hand nothing on. */
static void what_breaks_others_is_not_passed_on(void **state)
{
        static const struct {
                uint8_t bytes[64];
                size_t n;
        } deadly[] = {
                { { 7, 1, 0, 0 }, 4 }, /* a compound with an empty part */
                { { 7, 0x80, 0, 1 }, 4 },
                { { 9, 0x82, 0xa4, 'A', 'l', 'g', 'o', 0, 0xa3, 'B', 'u', 'f', 0xa3, 0, 3, 2 },
                  16 },
                { { 12, 0, 0, 0, 0 }, 5 },
                { "\x04\x86\xa4"
                  "Addr\xa4\x0a\x4d\x00\x09\xab"
                  "Incarnation\x01\xa4"
                  "Meta\xa0\xa4"
                  "Node\xa1x\xa4"
                  "Port\x01\xa3"
                  "Vsn\xa1\x01",
                  57 }, /* versions of one byte */
        };
        struct gossip_rig *r = *state;
        struct gossip_stats before, after;

        gossip_rig_advance(r, 10 * USEC_PER_SEC, ~0U); /* all that was to be said is said */
        for (size_t i = 0; i < sizeof(deadly) / sizeof(deadly[0]); i++) {
                gossip_stats(r->gossip, &before);
                gossip_rig_feed(r, &(struct gossip_event){ .type = GOSSIP_PACKET,
                                                           .peer = gossip_rig_at(2),
                                                           .bytes = deadly[i].bytes,
                                                           .n = deadly[i].n });
                gossip_stats(r->gossip, &after);
                assert_int_equal(after.n_dropped[GOSSIP_DROP_MALFORMED],
                                 before.n_dropped[GOSSIP_DROP_MALFORMED] + 1);
                assert_int_equal(after.n_queued_members, before.n_queued_members);
                assert_int_equal(gossip_n_members(r->gossip), 3);
        }
}

/* 64 KiB of codes stand for 60 MB of zeros. */
static void a_decompression_bomb_is_defused(void **state)
{
        struct gossip_rig *r = *state;
        static const uint8_t zeros[1 << 20];
        struct buffer b = { 0 };
        struct gossip_stats s;

        stream_put(&b, (struct raw){ zeros, sizeof(zeros) });
        assert_true(b.n < 16 * 1024);
        gossip_rig_feed(r, &(struct gossip_event){ .type = GOSSIP_PACKET,
                                                   .peer = gossip_rig_at(2),
                                                   .bytes = b.bytes,
                                                   .n = b.n });
        gossip_stats(r->gossip, &s);
        assert_int_equal(s.n_dropped[GOSSIP_DROP_TOO_LARGE], 1);
        buffer_done(&b);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test_setup_teardown(an_event_is_heard_once, setup, teardown),
                cmocka_unit_test_setup_teardown(old_events_and_those_of_a_far_future_are_not_heard,
                                                setup, teardown),
                cmocka_unit_test_setup_teardown(an_event_of_ours_is_sent_and_heard_here, setup,
                                                teardown),
                cmocka_unit_test_setup_teardown(an_event_that_is_too_long_is_refused, setup,
                                                teardown),
                cmocka_unit_test_setup_teardown(a_query_reaches_whom_it_is_meant_for, setup,
                                                teardown),
                cmocka_unit_test_setup_teardown(an_evil_expression_costs_little, setup, teardown),
                cmocka_unit_test_setup_teardown(a_query_is_acknowledged_and_answered_once, setup,
                                                teardown),
                cmocka_unit_test_setup_teardown(a_late_answer_is_not_sent, setup, teardown),
                cmocka_unit_test_setup_teardown(each_member_answers_our_query_once, setup,
                                                teardown),
                cmocka_unit_test_setup_teardown(what_breaks_others_is_not_passed_on, setup,
                                                teardown),
                cmocka_unit_test_setup_teardown(a_decompression_bomb_is_defused, setup, teardown),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
