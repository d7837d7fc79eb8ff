/* A member leaves and returns, and gossip about that reaches only a part of the pool. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "election/base/memory.h"
#include "tests/lib/gossip-rig.h"

enum { N2 = 1 << 2, N3 = 1 << 3 };
enum { LEAVE_TIME = 10, JOIN_TIME = 12 };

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

static void hear_intent_of_n2(struct gossip_rig *r, enum message_type type, uint64_t time)
{
        gossip_rig_hear(r, 3,
                        &(struct message){ .type = type,
                                           .intent = { .time = time, .node = raw_of("n2") } });
}

static void let_n2_leave(struct gossip_rig *r)
{
        hear_intent_of_n2(r, MESSAGE_LEAVE, LEAVE_TIME);
        gossip_rig_hear_accusation(r, MESSAGE_DEAD, 2, 2, 5);
        assert_int_equal(gossip_rig_status(r, "n2"), GOSSIP_LEFT);
}

/* Writes a state that has @time for the member @name, and lists no nodes. */
static void put_state(struct buffer *b, const char *name, uint64_t time, bool has_left)
{
        struct message state = { .type = MESSAGE_SERF_STATE, .serf_state = { .time = time + 1 } };
        struct message head = { .type = MESSAGE_PUSH_PULL };
        struct buffer times = { 0 }, left = { 0 }, user = { 0 };

        msgpack_put_map(&times, 1);
        msgpack_put_string(&times, name);
        msgpack_put_uint(&times, time);
        msgpack_put_array(&left, has_left);
        if (has_left)
                msgpack_put_string(&left, name);
        state.serf_state.status_times = raw_of_buffer(&times);
        state.serf_state.left_members = raw_of_buffer(&left);
        message_encode(&state, &user);
        head.push_pull.n_user_bytes = user.n - 1;
        message_encode(&head, b);
        buffer_put(b, user.bytes + 1, user.n - 1);
        buffer_done(&times);
        buffer_done(&left);
        buffer_done(&user);
}

static void hear_state(struct gossip_rig *r, const char *name, uint64_t time, bool has_left)
{
        struct buffer b = { 0 };

        put_state(&b, name, time, has_left);
        gossip_rig_feed(r, &(struct gossip_event){ .type = GOSSIP_REQUESTED,
                                                   .peer = gossip_rig_at(3),
                                                   .stream = 1,
                                                   .bytes = b.bytes,
                                                   .n = b.n });
        buffer_done(&b);
}

/* The time that our state has for n2. */
static uint64_t time_in_our_state(struct gossip_rig *r)
{
        const struct gossip_effect *reply;
        struct buffer b = { 0 };
        struct reader times;
        struct message m;
        uint64_t time = 0;

        hear_state(r, "n3", 0, false);
        reply = gossip_rig_effect(r, GOSSIP_REPLY);
        assert_int_equal(message_decode((struct raw){ reply->bytes, reply->n }, &m), 0);
        buffer_put_u8(&b, MESSAGE_USER);
        buffer_put(&b, reply->bytes + reply->n - m.push_pull.n_user_bytes,
                   m.push_pull.n_user_bytes);
        assert_int_equal(message_decode(raw_of_buffer(&b), &m), 0);
        times = reader_of(m.serf_state.status_times.bytes, m.serf_state.status_times.n);
        for (size_t n = msgpack_get_map(&times); n > 0; n--) {
                bool is_n2 = raw_equal(msgpack_get_raw(&times), raw_of("n2"));
                uint64_t value = msgpack_get_uint(&times);

                if (is_n2)
                        time = value;
        }
        buffer_done(&b);
        return time;
}

/* The sender has heard the join of n2, but not that it is alive. */
static void a_stale_state_does_not_make_a_live_member_leave(void **state)
{
        struct gossip_rig *r = *state;

        let_n2_leave(r);
        gossip_rig_hear_alive(r, 2, 6);
        hear_intent_of_n2(r, MESSAGE_JOIN, JOIN_TIME);
        hear_state(r, "n2", JOIN_TIME, true);
        assert_int_equal(gossip_rig_status(r, "n2"), GOSSIP_ALIVE);
}

static void a_state_tells_that_a_failed_member_has_left(void **state)
{
        struct gossip_rig *r = *state;

        gossip_rig_hear_accusation(r, MESSAGE_DEAD, 3, 2, 5);
        hear_state(r, "n2", LEAVE_TIME, true);
        assert_int_equal(gossip_rig_status(r, "n2"), GOSSIP_LEFT);
}

/* A serf agent adds one to the time, and believes the leave if that is later than the join. */
static void our_state_does_not_outdate_a_join(void **state)
{
        struct gossip_rig *r = *state;

        let_n2_leave(r);
        hear_state(r, "n2", LEAVE_TIME, true);
        hear_intent_of_n2(r, MESSAGE_JOIN, JOIN_TIME);
        assert_int_equal(time_in_our_state(r), LEAVE_TIME);
        gossip_rig_hear_alive(r, 2, 6);
        assert_int_equal(time_in_our_state(r), JOIN_TIME);
}

static void a_later_time_for_us_in_a_state_is_refuted(void **state)
{
        struct gossip_rig *r = *state;

        r->now = instant_after(r->now, 10 * USEC_PER_MSEC);
        hear_state(r, "n1", LEAVE_TIME, false);
        assert_non_null(gossip_rig_sent(r, MESSAGE_JOIN));
        assert_true(gossip_rig_sent(r, MESSAGE_JOIN)->intent.time > LEAVE_TIME);
}

static bool has_sent(const struct gossip_rig *r, enum message_type type, unsigned to)
{
        struct endpoint at = gossip_rig_at(to);

        for (size_t i = 0; i < r->n_sent; i++) {
                if (r->sent[i].type == type && endpoint_equal(&r->sent_to[i], &at))
                        return true;
        }
        return false;
}

/* States have given n2 the time of the leave as its own, so only a later leave makes it refute. */
static void a_member_that_stays_leaving_is_made_to_refute(void **state)
{
        struct gossip_rig *r = *state;

        hear_intent_of_n2(r, MESSAGE_LEAVE, LEAVE_TIME);
        gossip_rig_advance(r, 11 * USEC_PER_SEC, N2 | N3);
        for (unsigned i = 0; i < 1000 && !has_sent(r, MESSAGE_LEAVE, 2); i++) {
                r->now = instant_later(r->now, gossip_deadline(r->gossip));
                gossip_rig_feed(r, &(struct gossip_event){ .type = GOSSIP_TIMEOUT });
        }
        assert_true(has_sent(r, MESSAGE_LEAVE, 2));
        assert_true(gossip_rig_sent(r, MESSAGE_LEAVE)->intent.time > LEAVE_TIME);
}

static const struct gossip_effect *connection_after_ping_of_n2(struct gossip_rig *r)
{
        gossip_rig_hear(r, 2,
                        &(struct message){ .type = MESSAGE_PING,
                                           .ping = { .sequence = 1,
                                                     .node = raw_of("n1"),
                                                     .source_node = raw_of("n2") } });
        return gossip_rig_effect(r, GOSSIP_CONNECT);
}

static void a_ping_of_a_member_that_has_left_starts_one_exchange(void **state)
{
        struct gossip_rig *r = *state;
        struct endpoint at = gossip_rig_at(2);
        const struct gossip_effect *connect;

        assert_null(connection_after_ping_of_n2(r));
        let_n2_leave(r);
        connect = connection_after_ping_of_n2(r);
        assert_non_null(connect);
        assert_true(endpoint_equal(&connect->peer, &at));
        gossip_rig_feed(r, &(struct gossip_event){ .type = GOSSIP_REPLIED,
                                                   .stream = connect->stream,
                                                   .text = "connection refused" });
        assert_null(connection_after_ping_of_n2(r));
}

static void an_exchange_does_not_revoke_our_leave(void **state)
{
        struct gossip_rig *r = *state;
        struct endpoint at = gossip_rig_at(9);
        struct buffer b = { 0 };
        uint64_t stream, time;

        gossip_rig_feed(r, &(struct gossip_event){
                                   .type = GOSSIP_SEEDS, .endpoints = &at, .n_endpoints = 1 });
        stream = gossip_rig_effect(r, GOSSIP_CONNECT)->stream;
        gossip_rig_feed(r, &(struct gossip_event){ .type = GOSSIP_LEAVE });
        time = gossip_clocks(r->gossip).members;
        put_state(&b, "n3", 0, false);
        gossip_rig_feed(
                r, &(struct gossip_event){
                           .type = GOSSIP_REPLIED, .stream = stream, .bytes = b.bytes, .n = b.n });
        buffer_done(&b);
        assert_int_equal(gossip_clocks(r->gossip).members, time); /* a join would advance it */
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test_setup_teardown(a_stale_state_does_not_make_a_live_member_leave,
                                                setup, teardown),
                cmocka_unit_test_setup_teardown(a_state_tells_that_a_failed_member_has_left, setup,
                                                teardown),
                cmocka_unit_test_setup_teardown(our_state_does_not_outdate_a_join, setup, teardown),
                cmocka_unit_test_setup_teardown(a_later_time_for_us_in_a_state_is_refuted, setup,
                                                teardown),
                cmocka_unit_test_setup_teardown(a_member_that_stays_leaving_is_made_to_refute,
                                                setup, teardown),
                cmocka_unit_test_setup_teardown(
                        a_ping_of_a_member_that_has_left_starts_one_exchange, setup, teardown),
                cmocka_unit_test_setup_teardown(an_exchange_does_not_revoke_our_leave, setup,
                                                teardown),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
