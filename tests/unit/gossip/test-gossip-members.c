/* What a member believes of others, and says of itself. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "election/base/memory.h"
#include "tests/lib/gossip-rig.h"

enum { N2 = 1 << 2, N3 = 1 << 3, N4 = 1 << 4 };

static int setup(void **state)
{
        struct gossip_rig *r = must_alloc(1, sizeof(*r));

        gossip_rig_init(r);
        gossip_rig_hear_alive(r, 2, 5);
        gossip_rig_hear_alive(r, 3, 5);
        gossip_rig_hear_alive(r, 4, 5);
        *state = r;
        return 0;
}

static int teardown(void **state)
{
        gossip_rig_done(*state);
        free(*state);
        return 0;
}

static void whoever_is_alive_is_a_member(void **state)
{
        struct gossip_rig *r = *state;

        assert_int_equal(gossip_n_members(r->gossip), 4);
        assert_int_equal(r->n_changes[GOSSIP_MEMBER_JOINED], 3);
        assert_int_equal(gossip_rig_status(r, "n2"), GOSSIP_ALIVE);
}

static void other_messages_of_a_member_replace_the_watch_until_they_end(void **state)
{
        const usec_t interval = 300 * USEC_PER_MSEC;
        struct gossip_rig *r = *state;

        gossip_rig_advance(r, USEC_PER_SEC, N2 | N3 | N4);
        for (unsigned i = 0; i < 3; i++) {
                gossip_rig_feed(r, &(struct gossip_event){ .type = GOSSIP_VOUCHED,
                                                           .name = "n2",
                                                           .within = interval });
                gossip_rig_advance(r, interval, N3 | N4);
        }
        assert_int_equal(r->n_evidence[GOSSIP_IS_LATE], 0);
        gossip_rig_advance(r, interval, N3 | N4);
        assert_int_equal(r->n_evidence[GOSSIP_IS_LATE], 1);
}

/* Returns how many pings went out with these messages. */
static unsigned vouch_for_all(struct gossip_rig *r, usec_t within)
{
        static const char *const names[] = { "n2", "n3", "n4" };
        unsigned n_pings = 0;

        for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
                gossip_rig_feed(r, &(struct gossip_event){ .type = GOSSIP_VOUCHED,
                                                           .name = names[i],
                                                           .within = within });
                n_pings += gossip_rig_sent(r, MESSAGE_PING) != NULL;
                gossip_rig_answer_pings(r, N2 | N3 | N4);
        }
        return n_pings;
}

static void idle_members_probe_only_when_other_messages_wake_them(void **state)
{
        const usec_t interval = 300 * USEC_PER_MSEC;
        struct gossip_rig *r = *state;
        unsigned n_pings = 0;

        for (unsigned i = 0; i < 20; i++) { /* until the news of the setup is spread */
                (void)vouch_for_all(r, interval);
                gossip_rig_advance(r, interval, N2 | N3 | N4);
        }
        for (unsigned i = 0; i < 30; i++) {
                n_pings += vouch_for_all(r, interval);
                assert_true(instant_until(gossip_deadline(r->gossip), r->now) >= interval);
                gossip_rig_advance(r, interval, N2 | N3 | N4);
        }
        assert_in_range(n_pings, 9, 10); /* still one a second */
}

static void old_news_are_ignored(void **state)
{
        struct gossip_rig *r = *state;

        gossip_rig_hear_accusation(r, MESSAGE_DEAD, 3, 2, 4);
        assert_int_equal(gossip_rig_status(r, "n2"), GOSSIP_ALIVE);
        gossip_rig_hear_accusation(r, MESSAGE_DEAD, 3, 2, 5);
        assert_int_equal(gossip_rig_status(r, "n2"), GOSSIP_FAILED);
        gossip_rig_hear_alive(r, 2, 5);
        assert_int_equal(gossip_rig_status(r, "n2"), GOSSIP_FAILED);
        gossip_rig_hear_alive(r, 2, 6);
        assert_int_equal(gossip_rig_status(r, "n2"), GOSSIP_ALIVE);
}

static void an_accusation_against_us_is_refuted_above_it(void **state)
{
        struct gossip_rig *r = *state;
        const struct message *alive;

        gossip_rig_hear_accusation(r, MESSAGE_SUSPECT, 3, 1, 41);
        alive = gossip_rig_sent(r, MESSAGE_ALIVE);
        assert_non_null(alive);
        assert_int_equal(alive->node.incarnation, 42);
        gossip_rig_hear_accusation(r, MESSAGE_DEAD, 3, 1, 42);
        alive = gossip_rig_sent(r, MESSAGE_ALIVE);
        assert_non_null(alive);
        assert_int_equal(alive->node.incarnation, 43);
        assert_int_equal(gossip_rig_status(r, "n1"), GOSSIP_ALIVE);
}

/* Nothing is above it: whoever says that cannot be answered, and must not make us begin anew. */
static void the_highest_incarnation_cannot_be_refuted(void **state)
{
        struct gossip_rig *r = *state;

        gossip_rig_hear_accusation(r, MESSAGE_DEAD, 3, 1, UINT32_MAX);
        assert_int_equal(gossip_rig_status(r, "n1"), GOSSIP_ALIVE);
        gossip_rig_hear_accusation(r, MESSAGE_SUSPECT, 3, 1, 7);
        assert_int_equal(gossip_rig_sent(r, MESSAGE_ALIVE)->node.incarnation, 8);
}

static void the_first_owner_of_a_name_keeps_it(void **state)
{
        struct gossip_rig *r = *state;
        struct endpoint elsewhere = gossip_rig_at(77);
        struct message m = { .type = MESSAGE_ALIVE,
                             .node = { .node = raw_of("n2"),
                                       .incarnation = 99,
                                       .address = { (uint8_t *)&elsewhere.address.v4, 4 },
                                       .port = elsewhere.port,
                                       .versions = { gossip_rig_versions, VERSIONS_SIZE } } };
        struct gossip_member n2;

        gossip_rig_hear(r, 77, &m);
        assert_true(gossip_member_by_name(r->gossip, "n2", &n2));
        assert_int_equal(ntohl(n2.endpoint.address.v4.s_addr) & 0xff, 2);
        assert_int_equal(gossip_rig_effect(r, GOSSIP_NOTE)->note, GOSSIP_NOTE_CONFLICT);
}

static void a_member_moves_to_its_address_in_the_member_list(void **state)
{
        struct gossip_rig *r = *state;
        struct endpoint elsewhere = gossip_rig_at(77);
        struct message m = { .type = MESSAGE_ALIVE,
                             .node = { .node = raw_of("n2"),
                                       .incarnation = 1,
                                       .address = { (uint8_t *)&elsewhere.address.v4, 4 },
                                       .port = elsewhere.port,
                                       .versions = { gossip_rig_versions, VERSIONS_SIZE } } };
        struct gossip_member n2;

        gossip_rig_feed(r, &(struct gossip_event){ .type = GOSSIP_CLOSE, .names = (const char *const[]){ "n2" }, .n_names = 1,
                                                   .endpoints = &elsewhere, .n_endpoints = 1 });
        gossip_rig_hear(r, 77, &m);
        gossip_rig_hear_alive(r, 2, 6); /* old news from the former address */
        assert_true(gossip_member_by_name(r->gossip, "n2", &n2));
        assert_true(endpoint_equal(&n2.endpoint, &elsewhere));
}

/* The majority of the pool knows somebody else by our name. */
static void whoever_has_the_name_of_another_one_stops(void **state)
{
        struct gossip_rig *r = *state;
        struct endpoint elsewhere = gossip_rig_at(77);
        struct message_conflict c = { .address = { (uint8_t *)&elsewhere.address.v4, 4 },
                                      .port = elsewhere.port,
                                      .name = raw_of("n1") };
        struct message m = { .type = MESSAGE_ALIVE,
                             .node = { .node = raw_of("n1"),
                                       .incarnation = 99,
                                       .address = c.address,
                                       .port = elsewhere.port,
                                       .versions = { gossip_rig_versions, VERSIONS_SIZE } } };
        struct buffer payload = { 0 };
        struct message_query q;

        gossip_rig_hear(r, 77, &m);
        assert_non_null(gossip_rig_sent(r, MESSAGE_QUERY));
        q = gossip_rig_sent(r, MESSAGE_QUERY)->query;
        message_encode_conflict(&payload, &c);
        for (unsigned from = 2; from <= 3; from++) {
                struct message answer = { .type = MESSAGE_RESPONSE,
                                          .response = { .time = q.time,
                                                        .id = q.id,
                                                        .from = from == 2 ? raw_of("n2")
                                                                          : raw_of("n3"),
                                                        .payload = raw_of_buffer(&payload) } };

                gossip_rig_hear(r, from, &answer);
        }
        gossip_rig_advance(r, 5 * USEC_PER_SEC, N2 | N3 | N4);
        assert_int_equal(gossip_deadline(r->gossip).usec, INSTANT_FOREVER.usec);
        buffer_done(&payload);
}

static void a_left_member_may_come_back_elsewhere(void **state)
{
        struct gossip_rig *r = *state;
        struct endpoint elsewhere = gossip_rig_at(77);
        struct message m = { .type = MESSAGE_ALIVE,
                             .node = { .node = raw_of("n2"),
                                       .incarnation = 1,
                                       .address = { (uint8_t *)&elsewhere.address.v4, 4 },
                                       .port = elsewhere.port,
                                       .versions = { gossip_rig_versions, VERSIONS_SIZE } } };

        gossip_rig_hear_accusation(r, MESSAGE_DEAD, 2, 2, 5);
        gossip_rig_hear(r, 77, &m);
        assert_int_equal(gossip_rig_status(r, "n2"), GOSSIP_ALIVE);
}

/* Leaving is said first; death alone is a failure, whoever says it. */
static void leaving_is_told_from_failing(void **state)
{
        struct gossip_rig *r = *state;

        gossip_rig_hear(r, 2,
                        &(struct message){ .type = MESSAGE_LEAVE,
                                           .intent = { .time = 9, .node = raw_of("n2") } });
        assert_int_equal(gossip_rig_status(r, "n2"), GOSSIP_LEAVING);
        gossip_rig_hear_accusation(r, MESSAGE_DEAD, 2, 2, 5);
        gossip_rig_hear_accusation(r, MESSAGE_DEAD, 3, 3, 5);
        assert_int_equal(gossip_rig_status(r, "n2"), GOSSIP_LEFT);
        assert_int_equal(gossip_rig_status(r, "n3"), GOSSIP_FAILED);
        assert_int_equal(r->n_changes[GOSSIP_MEMBER_LEFT], 1);
        assert_int_equal(r->n_changes[GOSSIP_MEMBER_FAILED], 1);
}

static void a_leave_in_our_name_is_contradicted(void **state)
{
        struct gossip_rig *r = *state;

        gossip_rig_hear(r, 2,
                        &(struct message){ .type = MESSAGE_LEAVE,
                                           .intent = { .time = 9, .node = raw_of("n1") } });
        assert_int_equal(gossip_rig_status(r, "n1"), GOSSIP_ALIVE);
        assert_non_null(gossip_rig_sent(r, MESSAGE_JOIN));
        assert_true(gossip_rig_sent(r, MESSAGE_JOIN)->intent.time > 9);
}

/* Three refusals in a tenth of a second, from whom we know to have been there. */
/* What comes of a ping over a connection: its answer, or nothing. */
static void answer_connection(struct gossip_rig *r, bool takes_it)
{
        const struct gossip_effect *connect = gossip_rig_effect(r, GOSSIP_CONNECT);
        struct gossip_event event = { .type = GOSSIP_REPLIED, .text = "connection refused" };
        struct message m, ack = { .type = MESSAGE_ACK };
        struct buffer b = { 0 };

        if (!connect || message_decode((struct raw){ connect->bytes, connect->n }, &m) < 0 ||
            m.type != MESSAGE_PING)
                return;
        event.stream = connect->stream;
        ack.ack.sequence = m.ping.sequence;
        message_encode(&ack, &b);
        if (takes_it) {
                event.text = NULL;
                event.bytes = b.bytes;
                event.n = b.n;
        }
        gossip_rig_feed(r, &event);
        buffer_done(&b);
}

/* The machine of "n2" refuses datagrams, and connections unless @takes_them, until it counts as dead. */
static void refuse_for_a_second(struct gossip_rig *r, bool takes_them)
{
        struct instant end = instant_after(r->now, USEC_PER_SEC);

        while (gossip_rig_status(r, "n2") == GOSSIP_ALIVE && !instant_reached(end, r->now)) {
                gossip_rig_feed(r, &(struct gossip_event){ .type = GOSSIP_REFUSED,
                                                           .peer = gossip_rig_at(2) });
                answer_connection(r, takes_them);
                if (gossip_rig_status(r, "n2") == GOSSIP_ALIVE)
                        gossip_rig_advance(r, 25 * USEC_PER_MSEC, N3 | N4);
        }
}

static void a_refused_member_is_dead_soon(void **state)
{
        struct gossip_rig *r = *state;
        struct instant began;

        gossip_rig_advance(r, USEC_PER_SEC, N2 | N3 | N4);
        began = r->now;
        refuse_for_a_second(r, false);
        assert_int_equal(gossip_rig_status(r, "n2"), GOSSIP_FAILED);
        assert_in_range(r->now.usec - began.usec, 90 * USEC_PER_MSEC, 150 * USEC_PER_MSEC);
        assert_non_null(gossip_rig_sent(r, MESSAGE_DEAD)); /* everybody hears of it at once */
}

/* A firewall says the same of datagrams. */
static void whoever_takes_a_connection_is_not_dead(void **state)
{
        struct gossip_rig *r = *state;

        gossip_rig_advance(r, USEC_PER_SEC, N2 | N3 | N4);
        refuse_for_a_second(r, true);
        assert_int_equal(gossip_rig_status(r, "n2"), GOSSIP_ALIVE);
}

/* As serf has it: a suspicion, and time to contradict. */
static void who_is_not_close_may_be_silent_for_seconds(void **state)
{
        struct gossip_rig *r = *state;

        gossip_rig_feed(r, &(struct gossip_event){ .type = GOSSIP_CLOSE });
        gossip_rig_advance(r, USEC_PER_SEC, N2 | N3 | N4);
        gossip_rig_advance(r, 420 * USEC_PER_MSEC, N3 | N4);
        gossip_rig_hear_accusation(r, MESSAGE_SUSPECT, 3, 2, 5);
        refuse_for_a_second(r, false);
        gossip_rig_advance(r, 2 * USEC_PER_SEC, N3 | N4);
        assert_int_equal(gossip_rig_status(r, "n2"), GOSSIP_ALIVE);
        gossip_rig_hear_alive(r, 2, 6);
        gossip_rig_advance(r, 10 * USEC_PER_SEC, N2 | N3 | N4);
        assert_int_equal(gossip_rig_status(r, "n2"), GOSSIP_ALIVE);
        gossip_rig_advance(r, 60 * USEC_PER_SEC, N3 | N4);
        assert_int_equal(gossip_rig_status(r, "n2"), GOSSIP_FAILED);
}

/* A process that is started again at once. */
static void a_short_absence_is_no_death(void **state)
{
        struct gossip_rig *r = *state;

        gossip_rig_advance(r, USEC_PER_SEC, N2 | N3 | N4);
        for (unsigned i = 0; i < 5; i++) {
                gossip_rig_feed(r, &(struct gossip_event){ .type = GOSSIP_REFUSED,
                                                           .peer = gossip_rig_at(2) });
                gossip_rig_advance(r, 15 * USEC_PER_MSEC, N3 | N4);
        }
        gossip_rig_advance(r, USEC_PER_SEC, N2 | N3 | N4);
        assert_int_equal(gossip_rig_status(r, "n2"), GOSSIP_ALIVE);
        assert_int_equal(r->n_changes[GOSSIP_MEMBER_FAILED], 0);
        assert_true(r->n_evidence[GOSSIP_IS_WELL] > 0);
}

/* It may be our own link: only another one's word makes silence a death, before the suspicion ends. */
static void silence_towards_us_alone_takes_the_long_way(void **state)
{
        struct gossip_rig *r = *state;

        gossip_rig_advance(r, USEC_PER_SEC, N2 | N3 | N4);
        gossip_rig_advance(r, 2 * USEC_PER_SEC, N3 | N4);
        assert_int_equal(gossip_rig_status(r, "n2"), GOSSIP_ALIVE);
        gossip_rig_advance(r, 40 * USEC_PER_SEC, N3 | N4);
        assert_int_equal(gossip_rig_status(r, "n2"), GOSSIP_FAILED);
}

static void silence_towards_two_is_a_death(void **state)
{
        struct gossip_rig *r = *state;

        gossip_rig_advance(r, USEC_PER_SEC, N2 | N3 | N4);
        gossip_rig_advance(r, 420 * USEC_PER_MSEC, N3 | N4);
        assert_int_equal(r->n_evidence[GOSSIP_IS_LATE], 1);
        gossip_rig_hear_accusation(r, MESSAGE_SUSPECT, 3, 2, 5);
        gossip_rig_advance(r, 300 * USEC_PER_MSEC, N3 | N4);
        assert_int_equal(gossip_rig_status(r, "n2"), GOSSIP_FAILED);
}

static void whoever_hears_nobody_accuses_nobody(void **state)
{
        struct gossip_rig *r = *state;

        gossip_rig_advance(r, USEC_PER_SEC, N2 | N3 | N4);
        gossip_rig_advance(r, 400 * USEC_PER_MSEC, 0);
        for (unsigned about = 2; about <= 4; about++)
                gossip_rig_hear_accusation(r, MESSAGE_SUSPECT, about == 2 ? 3 : 2, about, 5);
        gossip_rig_advance(r, USEC_PER_SEC, 0);
        assert_int_equal(r->n_changes[GOSSIP_MEMBER_FAILED], 0);
}

/* What was not heard while we did not run may have been said. */
static void whoever_was_starved_does_not_judge(void **state)
{
        struct gossip_rig *r = *state;

        gossip_rig_advance(r, USEC_PER_SEC, N2 | N3 | N4);
        r->now = instant_after(r->now, 2 * USEC_PER_SEC); /* nobody woke us */
        gossip_rig_hear_accusation(r, MESSAGE_SUSPECT, 3, 2, 5);
        gossip_rig_advance(r, 200 * USEC_PER_MSEC, 0);
        gossip_rig_advance(r, USEC_PER_SEC, N2 | N3 | N4);
        assert_int_equal(r->n_changes[GOSSIP_MEMBER_FAILED], 0);
}

/* Asks for a ping of "n@about"; returns its sequence, which is ours. */
static uint32_t ask_for_ping(struct gossip_rig *r, unsigned asker, unsigned about)
{
        struct endpoint target = gossip_rig_at(about), source = gossip_rig_at(asker);
        struct message m = { .type = MESSAGE_INDIRECT_PING,
                             .ping = { .sequence = 1000 + asker,
                                       .node = raw_of("somebody"),
                                       .source_address = { (uint8_t *)&source.address.v4, 4 },
                                       .source_port = source.port,
                                       .target = { (uint8_t *)&target.address.v4, 4 },
                                       .port = target.port } };

        gossip_rig_hear(r, asker, &m);
        assert_non_null(gossip_rig_sent(r, MESSAGE_PING));
        return gossip_rig_sent(r, MESSAGE_PING)->ping.sequence;
}

/* Somebody is pinged four times for another one: only the first answer is news. */
static void a_late_answer_speaks_for_nobody_else(void **state)
{
        struct gossip_rig *r = *state;
        uint32_t first = ask_for_ping(r, 2, 20), last = first;
        const struct message *ack;

        for (unsigned i = 0; i < 5 && last == first; i++) {
                r->now = instant_later(r->now, gossip_deadline(r->gossip));
                gossip_rig_feed(r, &(struct gossip_event){ .type = GOSSIP_TIMEOUT });
                for (size_t k = 0; k < r->n_sent; k++) {
                        if (r->sent[k].type == MESSAGE_PING &&
                            raw_equal(r->sent[k].ping.node, raw_of("somebody")))
                                last = r->sent[k].ping.sequence;
                }
        }
        gossip_rig_hear(r, 20,
                        &(struct message){ .type = MESSAGE_ACK, .ack = { .sequence = first } });
        ack = gossip_rig_sent(r, MESSAGE_ACK);
        assert_non_null(ack);
        assert_int_equal(ack->ack.sequence, 1002);
        (void)ask_for_ping(r, 3, 21);
        gossip_rig_hear(r, 20,
                        &(struct message){ .type = MESSAGE_ACK, .ack = { .sequence = last } });
        assert_null(gossip_rig_sent(r, MESSAGE_ACK));
}

static void made_up_names_have_a_limit_and_do_not_stay(void **state)
{
        struct gossip_rig *r = *state;
        struct endpoint at = gossip_rig_at(200);

        for (unsigned i = 0; i < GOSSIP_MEMBERS_MAX + 100; i++) {
                char name[32];
                struct message m = { .type = MESSAGE_ALIVE,
                                     .node = {
                                             .incarnation = 1,
                                             .address = { (uint8_t *)&at.address.v4, 4 },
                                             .port = at.port,
                                             .versions = { gossip_rig_versions, VERSIONS_SIZE } } };

                (void)snprintf(name, sizeof(name), "made-up-%u", i);
                m.node.node = raw_of(name);
                gossip_rig_hear(r, 200, &m);
        }
        assert_int_equal(gossip_n_members(r->gossip), GOSSIP_MEMBERS_MAX);
        /* Those who are dead make room for whoever comes. */
        gossip_rig_hear(r, 2,
                        &(struct message){ .type = MESSAGE_DEAD,
                                           .accusation = { .from = raw_of("n2"),
                                                           .node = raw_of("made-up-7"),
                                                           .incarnation = 1 } });
        gossip_rig_hear_alive(r, 9, 1);
        assert_int_equal(gossip_rig_status(r, "n9"), GOSSIP_ALIVE);
}

static void leaving_is_said_before_it_is_done(void **state)
{
        struct gossip_rig *r = *state;
        bool said_leave = false, said_dead = false;

        gossip_rig_feed(r, &(struct gossip_event){ .type = GOSSIP_LEAVE, .request = 7 });
        said_leave = gossip_rig_sent(r, MESSAGE_LEAVE);
        for (unsigned i = 0; i < 2000 && gossip_deadline(r->gossip).usec != UINT64_MAX; i++) {
                r->now = instant_later(r->now, gossip_deadline(r->gossip));
                gossip_rig_feed(r, &(struct gossip_event){ .type = GOSSIP_TIMEOUT });
                said_dead |= gossip_rig_sent(r, MESSAGE_DEAD) != NULL;
                assert_true(said_leave || !said_dead);
        }
        assert_true(said_leave && said_dead);
        assert_non_null(gossip_rig_effect(r, GOSSIP_ANSWERED));
        assert_true(gossip_rig_effect(r, GOSSIP_ANSWERED)->ok);
}

/* The state of a member without others, in which an event was sent at @time. */
static void put_state(struct buffer *b, uint64_t time)
{
        struct message state = { .type = MESSAGE_SERF_STATE,
                                 .serf_state = { .event_time = time + 1 } };
        struct message head = { .type = MESSAGE_PUSH_PULL };
        struct buffer events = { 0 }, user = { 0 };

        msgpack_put_array(&events, 1);
        msgpack_put_map(&events, 2);
        msgpack_put_string(&events, "LTime");
        msgpack_put_uint(&events, time);
        msgpack_put_string(&events, "Events");
        msgpack_put_array(&events, 1);
        msgpack_put_map(&events, 1);
        msgpack_put_string(&events, "Name");
        msgpack_put_string(&events, "deploy");
        state.serf_state.events = raw_of_buffer(&events);
        message_encode(&state, &user);
        head.push_pull.n_user_bytes = user.n - 1;
        message_encode(&head, b);
        buffer_put(b, user.bytes + 1, user.n - 1);
        buffer_done(&events);
        buffer_done(&user);
}

/* Whether we hear of an event that the one at @seed knows, when @event has us talk to it. */
static bool hears_then(struct gossip_rig *r, struct gossip_event *event, unsigned seed,
                       uint64_t time)
{
        struct endpoint at = gossip_rig_at(seed);
        const struct gossip_effect *connect;
        struct buffer b = { 0 };
        uint64_t stream;

        event->endpoints = &at;
        event->n_endpoints = 1;
        gossip_rig_feed(r, event);
        connect = gossip_rig_effect(r, GOSSIP_CONNECT);
        assert_non_null(connect);
        stream = connect->stream;
        put_state(&b, time);
        gossip_rig_feed(
                r, &(struct gossip_event){
                           .type = GOSSIP_REPLIED, .stream = stream, .bytes = b.bytes, .n = b.n });
        buffer_done(&b);
        return gossip_rig_effect(r, GOSSIP_HEARD_EVENT);
}

/* The same, once we have found it by ourselves. */
static bool hears_what_was_said_at(struct gossip_rig *r, unsigned seed, uint64_t time)
{
        return hears_then(r, &(struct gossip_event){ .type = GOSSIP_SEEDS }, seed, time);
}

static void old_events_are_heard_by_whoever_wants_them(void **state)
{
        struct gossip_rig *r = *state;
        struct gossip_event join = { .type = GOSSIP_JOIN, .request = 1 };

        assert_false(hears_then(r, &join, 9, 7));
        join = (struct gossip_event){ .type = GOSSIP_JOIN, .request = 2, .replay = true };
        assert_true(hears_then(r, &join, 9, 7));
        join = (struct gossip_event){ .type = GOSSIP_JOIN, .request = 3, .replay = true };
        assert_false(hears_then(r, &join, 9, 7)); /* once */
}

static void what_was_said_in_a_partition_is_heard_behind_it(void **state)
{
        struct gossip_rig *r = *state;

        assert_false(hears_what_was_said_at(r, 9, 7)); /* of a pool that we did not know */
        gossip_rig_hear_accusation(r, MESSAGE_DEAD, 3, 2, 5);
        gossip_rig_advance(r, 60 * USEC_PER_SEC, N3 | N4);
        assert_int_equal(gossip_rig_status(r, "n2"), GOSSIP_FAILED);
        for (uint64_t stream = 1; stream < 100; stream++) /* it was looked for meanwhile */
                gossip_rig_feed(r, &(struct gossip_event){ .type = GOSSIP_REPLIED,
                                                           .stream = stream,
                                                           .text = "no answer in time" });
        assert_true(hears_what_was_said_at(r, 2, 20));
        assert_false(hears_what_was_said_at(r, 2, 20)); /* once */
}

/* Whoever is gone for good does not keep others from being found again. */
static void all_failed_members_are_looked_for(void **state)
{
        struct gossip_rig *r = *state;
        struct instant end = instant_after(r->now, 3600 * USEC_PER_SEC);
        unsigned tried = 0;

        for (unsigned n = 2; n <= 4; n++)
                gossip_rig_hear_accusation(r, MESSAGE_DEAD, 9, n, 5);
        while (tried != (N2 | N3 | N4) && !instant_reached(end, r->now)) {
                const struct gossip_effect *connect;

                r->now = instant_later(r->now, gossip_deadline(r->gossip));
                gossip_rig_feed(r, &(struct gossip_event){ .type = GOSSIP_TIMEOUT });
                connect = gossip_rig_effect(r, GOSSIP_CONNECT);
                if (!connect)
                        continue;
                tried |= 1U << (ntohl(connect->peer.address.v4.s_addr) & 0xff);
                gossip_rig_feed(r, &(struct gossip_event){ .type = GOSSIP_REPLIED,
                                                           .stream = connect->stream,
                                                           .text = "no answer in time" });
        }
        assert_int_equal(tried, N2 | N3 | N4);
}

static size_t count_answers(const struct gossip_rig *r, uint64_t request)
{
        size_t n = 0;

        for (size_t i = 0; i < r->effects.n; i++)
                n += r->effects.list[i].type == GOSSIP_ANSWERED &&
                     r->effects.list[i].request == request;
        return n;
}

static void nobody_waits_for_who_has_left(void **state)
{
        struct gossip_rig *r = *state;
        struct endpoint at = gossip_rig_at(99);
        const struct gossip_query query = { .name = raw_of("load"),
                                            .timeout = 3600 * USEC_PER_SEC };
        size_t n_joins = 0, n_queries = 0, n_leaves = 0;

        gossip_rig_feed(
                r, &(struct gossip_event){
                           .type = GOSSIP_JOIN, .request = 1, .endpoints = &at, .n_endpoints = 1 });
        gossip_rig_feed(
                r, &(struct gossip_event){ .type = GOSSIP_ASK, .request = 2, .query = &query });
        gossip_rig_feed(r, &(struct gossip_event){ .type = GOSSIP_LEAVE, .request = 3 });
        while (gossip_deadline(r->gossip).usec != INSTANT_FOREVER.usec) {
                r->now = instant_later(r->now, gossip_deadline(r->gossip));
                gossip_rig_feed(r, &(struct gossip_event){ .type = GOSSIP_TIMEOUT });
                n_joins += count_answers(r, 1);
                n_queries += count_answers(r, 2);
                n_leaves += count_answers(r, 3);
        }
        assert_int_equal(n_joins, 1);
        assert_int_equal(n_queries, 1);
        assert_int_equal(n_leaves, 1);
}

/* Or a handler would be told that it has answered, and nobody hears it. */
static void an_answer_of_the_length_that_is_said_is_sent(void **state)
{
        static uint8_t bytes[GOSSIP_QUERY_MAX - GOSSIP_ANSWER_FRAME - 2]; /* we are "n1" */
        const struct message query = { .type = MESSAGE_QUERY,
                                       .query = { .time = UINT32_MAX,
                                                  .id = UINT32_MAX,
                                                  .address = { (const uint8_t *)"\12\115\0\2", 4 },
                                                  .port = GOSSIP_PORT,
                                                  .name = raw_of("load"),
                                                  .timeout = INT32_MAX } };
        struct gossip_rig *r = *state;

        gossip_rig_hear(r, 2, &query);
        gossip_rig_feed(r, &(struct gossip_event){ .type = GOSSIP_RESPOND,
                                                   .query_time = query.query.time,
                                                   .query_id = query.query.id,
                                                   .payload = { bytes, sizeof(bytes) } });
        assert_non_null(gossip_rig_sent(r, MESSAGE_RESPONSE));
}

static void a_query_is_passed_on_to_all_of_a_small_pool(void **state)
{
        struct gossip_rig *r = *state;
        unsigned told = 0;

        gossip_rig_hear_alive(r, 5, 5); /* one more than a round of gossip reaches */
        gossip_rig_hear(r, 2,
                        &(struct message){ .type = MESSAGE_QUERY,
                                           .query = { .time = 1, .id = 1, .name = raw_of("load") } });
        for (size_t i = 0; i < r->n_sent; i++) {
                if (r->sent[i].type == MESSAGE_QUERY)
                        told |= 1U << (ntohl(r->sent_to[i].address.v4.s_addr) & 0xff);
        }
        assert_int_equal(told, N2 | N3 | N4 | 1 << 5);
}

/* Behind an address translation nothing that we send to ourselves comes back. */
static void we_hear_our_own_answer_without_the_network(void **state)
{
        struct gossip_rig *r = *state;
        const struct gossip_query query = { .name = raw_of("load"), .wants_acks = true };
        const struct gossip_effect *e;

        gossip_rig_feed(
                r, &(struct gossip_event){ .type = GOSSIP_ASK, .request = 2, .query = &query });
        e = gossip_rig_effect(r, GOSSIP_ACKED);
        assert_non_null(e);
        assert_string_equal(e->name, "n1");
        assert_null(gossip_rig_sent(r, MESSAGE_RESPONSE));
}

/* Or the pool hears of a failure, and the name stays bound to the address. */
static void whoever_will_leave_refutes_its_death(void **state)
{
        struct gossip_rig *r = *state;
        bool said_goodbye = false;

        gossip_rig_feed(r, &(struct gossip_event){ .type = GOSSIP_LEAVE });
        gossip_rig_hear_accusation(r, MESSAGE_DEAD, 3, 1, 7);
        assert_non_null(gossip_rig_sent(r, MESSAGE_ALIVE));
        while (gossip_deadline(r->gossip).usec != INSTANT_FOREVER.usec) {
                const struct message *dead;

                r->now = instant_later(r->now, gossip_deadline(r->gossip));
                gossip_rig_feed(r, &(struct gossip_event){ .type = GOSSIP_TIMEOUT });
                dead = gossip_rig_sent(r, MESSAGE_DEAD);
                said_goodbye |= dead && raw_equal(dead->accusation.from, raw_of("n1")) &&
                                raw_equal(dead->accusation.node, raw_of("n1"));
        }
        assert_true(said_goodbye);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test_setup_teardown(whoever_is_alive_is_a_member, setup, teardown),
                cmocka_unit_test_setup_teardown(
                        idle_members_probe_only_when_other_messages_wake_them, setup, teardown),
                cmocka_unit_test_setup_teardown(old_news_are_ignored, setup, teardown),
                cmocka_unit_test_setup_teardown(an_accusation_against_us_is_refuted_above_it, setup,
                                                teardown),
                cmocka_unit_test_setup_teardown(the_highest_incarnation_cannot_be_refuted, setup,
                                                teardown),
                cmocka_unit_test_setup_teardown(the_first_owner_of_a_name_keeps_it, setup,
                                                teardown),
                cmocka_unit_test_setup_teardown(a_member_moves_to_its_address_in_the_member_list, setup,
                                                teardown),
                cmocka_unit_test_setup_teardown(whoever_has_the_name_of_another_one_stops, setup,
                                                teardown),
                cmocka_unit_test_setup_teardown(a_left_member_may_come_back_elsewhere, setup,
                                                teardown),
                cmocka_unit_test_setup_teardown(leaving_is_told_from_failing, setup, teardown),
                cmocka_unit_test_setup_teardown(a_leave_in_our_name_is_contradicted, setup,
                                                teardown),
                cmocka_unit_test_setup_teardown(a_refused_member_is_dead_soon, setup, teardown),
                cmocka_unit_test_setup_teardown(whoever_takes_a_connection_is_not_dead, setup,
                                                teardown),
                cmocka_unit_test_setup_teardown(who_is_not_close_may_be_silent_for_seconds, setup,
                                                teardown),
                cmocka_unit_test_setup_teardown(a_short_absence_is_no_death, setup, teardown),
                cmocka_unit_test_setup_teardown(silence_towards_us_alone_takes_the_long_way, setup,
                                                teardown),
                cmocka_unit_test_setup_teardown(silence_towards_two_is_a_death, setup, teardown),
                cmocka_unit_test_setup_teardown(whoever_hears_nobody_accuses_nobody, setup,
                                                teardown),
                cmocka_unit_test_setup_teardown(whoever_was_starved_does_not_judge, setup,
                                                teardown),
                cmocka_unit_test_setup_teardown(a_late_answer_speaks_for_nobody_else, setup,
                                                teardown),
                cmocka_unit_test_setup_teardown(old_events_are_heard_by_whoever_wants_them, setup,
                                                teardown),
                cmocka_unit_test_setup_teardown(what_was_said_in_a_partition_is_heard_behind_it,
                                                setup, teardown),
                cmocka_unit_test_setup_teardown(
                        other_messages_of_a_member_replace_the_watch_until_they_end, setup,
                        teardown),
                cmocka_unit_test_setup_teardown(nobody_waits_for_who_has_left, setup, teardown),
                cmocka_unit_test_setup_teardown(an_answer_of_the_length_that_is_said_is_sent, setup,
                                                teardown),
                cmocka_unit_test_setup_teardown(we_hear_our_own_answer_without_the_network, setup,
                                                teardown),
                cmocka_unit_test_setup_teardown(a_query_is_passed_on_to_all_of_a_small_pool, setup, teardown),
                cmocka_unit_test_setup_teardown(whoever_will_leave_refutes_its_death, setup,
                                                teardown),
                cmocka_unit_test_setup_teardown(all_failed_members_are_looked_for, setup, teardown),
                cmocka_unit_test_setup_teardown(made_up_names_have_a_limit_and_do_not_stay, setup,
                                                teardown),
                cmocka_unit_test_setup_teardown(leaving_is_said_before_it_is_done, setup, teardown),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
