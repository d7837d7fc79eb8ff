/*
 * All that was captured between serf agents is opened and read to its content, and what is written
 * without chance gives the same bytes.
 */
#include <ctype.h>
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>
#include <jansson.h>

#include "daemon/gossip/internal.h"
#include "election/base/memory.h"
#include "election/gossip/wire/lzw.h"
#include "election/gossip/wire/message.h"
#include "election/gossip/wire/packet.h"

#define VECTORS "tests/unit/daemon/serf-vectors.txt"

enum { PARTS_MAX = 16, VECTORS_MIN = 37, UNPACKED_MAX = 1 << 20, STREAM_HEAD = 5 };

struct vector {
        char name[64];
        struct buffer hex; /* as it was on the wire */
        struct buffer plain; /* what is said to be inside the seal; or empty */
        json_t *parts[PARTS_MAX];
        size_t n_parts;
        size_t n_taken;
};

static void put_hex(struct buffer *b, const char *hex)
{
        unsigned byte;

        for (; isxdigit((unsigned char)hex[0]) && sscanf(hex, "%2x", &byte) == 1; hex += 2)
                buffer_put_u8(b, (uint8_t)byte);
}

/* As the file writes it: text as text, other bytes as 0x…, nil as null. */
static json_t *shown(struct raw value)
{
        char *text = must_alloc(2 * value.n + 3, 1);
        bool is_text = true;
        json_t *json;

        for (size_t i = 0; i < value.n; i++)
                is_text &= value.bytes[i] >= ' ' && value.bytes[i] < 0x7f;
        if (is_text && value.n > 0)
                memcpy(text, value.bytes, value.n);
        for (size_t i = 0; !is_text && i < value.n; i++)
                (void)sprintf(text + 2 + 2 * i, "%02x", value.bytes[i]);
        if (!is_text)
                memcpy(text, "0x", 2);
        json = value.bytes ? json_string(text) : json_null();
        free(text);
        return json;
}

static void set(json_t *o, const char *key, json_t *value)
{
        assert_int_equal(json_object_set_new(o, key, value), 0);
}

static void set_number(json_t *o, const char *key, uint64_t value)
{
        set(o, key, json_integer((json_int_t)value));
}

static void set_optional(json_t *o, const char *key, struct raw value)
{
        if (value.n > 0)
                set(o, key, shown(value));
}

static const char *show_ping(json_t *o, const struct message_ping *p, bool is_indirect)
{
        set(o, "Node", shown(p->node));
        set_number(o, "SeqNo", p->sequence);
        set_optional(o, "SourceAddr", p->source_address);
        set_optional(o, "SourceNode", p->source_node);
        if (p->source_port > 0)
                set_number(o, "SourcePort", p->source_port);
        if (!is_indirect)
                return "ping";
        set(o, "Target", shown(p->target));
        set(o, "Nack", json_boolean(p->wants_nack));
        set_number(o, "Port", p->port);
        return "indirect-ping";
}

static void show_accusation(json_t *o, const struct message_accusation *a)
{
        set(o, "From", shown(a->from));
        set(o, "Node", shown(a->node));
        set_number(o, "Incarnation", a->incarnation);
}

static void show_node(json_t *o, const char *name, const struct message_node *n)
{
        set(o, "Addr", shown(n->address));
        set_number(o, "Incarnation", n->incarnation);
        set(o, "Meta", shown(n->meta));
        set(o, name, shown(n->node));
        set_number(o, "Port", n->port);
        set(o, "Vsn", shown(n->versions));
}

static void show_query(json_t *o, const struct message_query *q)
{
        struct reader r = reader_of(q->filters.bytes, q->filters.n);
        json_t *filters = msgpack_get_nil(&r) ? json_null() : json_array();

        for (size_t n = r.n > 0 ? msgpack_get_array(&r) : 0; n > 0; n--)
                assert_int_equal(json_array_append_new(filters, shown(msgpack_get_raw(&r))), 0);
        set(o, "Addr", shown(q->address));
        set(o, "Filters", filters);
        set_number(o, "Flags", q->flags);
        set_number(o, "ID", q->id);
        set_number(o, "LTime", q->time);
        set(o, "Name", shown(q->name));
        set(o, "Payload", shown(q->payload));
        set_number(o, "Port", q->port);
        set_number(o, "RelayFactor", q->relays);
        set(o, "SourceNode", shown(q->source_node));
        set_number(o, "Timeout", (uint64_t)q->timeout);
}

static void show_response(json_t *o, const struct message_response *r)
{
        set_number(o, "Flags", r->flags);
        set(o, "From", shown(r->from));
        set_number(o, "ID", r->id);
        set_number(o, "LTime", r->time);
        set(o, "Payload", shown(r->payload));
}

static void show_relay(json_t *o, const struct message_relay *r)
{
        json_t *to = json_object();

        set(to, "IP", shown(r->address));
        set_number(to, "Port", r->port);
        set(to, "Zone", shown(r->zone));
        set(o, "DestAddr", to);
        set(o, "DestName", shown(r->name));
}

static void show_serf_state(json_t *o, const struct message_serf_state *s)
{
        struct reader events = reader_of(s->events.bytes, s->events.n);
        struct reader left = reader_of(s->left_members.bytes, s->left_members.n);
        struct reader times = reader_of(s->status_times.bytes, s->status_times.n);
        json_t *names = json_array(), *statuses = json_object();
        size_t n_nils = 0;

        for (size_t n = msgpack_get_array(&events); n > 0; n--)
                n_nils += msgpack_get_nil(&events);
        assert_true(reader_done(&events));
        set(o, "Events", json_sprintf("%zu x nil", n_nils));
        for (size_t n = msgpack_get_array(&left); n > 0; n--)
                assert_int_equal(json_array_append_new(names, shown(msgpack_get_raw(&left))), 0);
        for (size_t n = msgpack_get_map(&times); n > 0; n--) {
                char name[32] = "";
                struct raw key = msgpack_get_raw(&times);

                memcpy(name, key.bytes, key.n);
                set_number(statuses, name, msgpack_get_uint(&times));
        }
        set(o, "LeftMembers", names);
        set(o, "StatusLTimes", statuses);
        set_number(o, "EventLTime", s->event_time);
        set_number(o, "LTime", s->time);
        set_number(o, "QueryLTime", s->query_time);
}

/* Fills @o and returns the name of the message. */
static const char *show(json_t *o, const struct message *m)
{
        switch (m->type) {
        case MESSAGE_PING:
        case MESSAGE_INDIRECT_PING:
                return show_ping(o, &m->ping, m->type == MESSAGE_INDIRECT_PING);
        case MESSAGE_ACK:
                set(o, "Payload", shown(m->ack.payload));
                set_number(o, "SeqNo", m->ack.sequence);
                return "ack";
        case MESSAGE_NACK:
                set_number(o, "SeqNo", m->ack.sequence);
                return "nack";
        case MESSAGE_SUSPECT:
        case MESSAGE_DEAD:
                show_accusation(o, &m->accusation);
                return m->type == MESSAGE_DEAD ? "dead" : "suspect";
        case MESSAGE_ALIVE:
                show_node(o, "Node", &m->node);
                return "alive";
        case MESSAGE_PUSH_PULL:
                set(o, "Join", json_boolean(m->push_pull.is_join));
                set_number(o, "Nodes", m->push_pull.n_nodes);
                set_number(o, "UserStateLen", m->push_pull.n_user_bytes);
                return "push-pull";
        case MESSAGE_ERROR:
                set(o, "Error", shown(m->error));
                return "err";
        case MESSAGE_LEAVE:
                set(o, "Prune", json_boolean(m->intent.prune));
                set(o, "Node", shown(m->intent.node));
                set_number(o, "LTime", m->intent.time);
                return "serf-leave";
        case MESSAGE_JOIN:
                set(o, "Node", shown(m->intent.node));
                set_number(o, "LTime", m->intent.time);
                return "serf-join";
        case MESSAGE_EVENT:
                set(o, "CC", json_boolean(m->event.coalesce));
                set_number(o, "LTime", m->event.time);
                set(o, "Name", shown(m->event.name));
                set(o, "Payload", shown(m->event.payload));
                return "serf-user-event";
        case MESSAGE_QUERY:
                show_query(o, &m->query);
                return "serf-query";
        case MESSAGE_RESPONSE:
                show_response(o, &m->response);
                return "serf-query-response";
        case MESSAGE_RELAY:
                show_relay(o, &m->relay);
                return "serf-relay";
        case MESSAGE_SERF_STATE:
                show_serf_state(o, &m->serf_state);
                return "serf-push-pull";
        default:
                fail_msg("no message has the type %d", (int)m->type);
                return "";
        }
}

/* The next part that the file expects is @o by that name; releases @o. */
static void expect(struct vector *v, const char *name, json_t *o)
{
        json_t *shown_part = json_pack("[s, o]", name, o);
        char *expected, *found;

        assert_true(v->n_taken < v->n_parts);
        expected = json_dumps(v->parts[v->n_taken], JSON_SORT_KEYS);
        found = json_dumps(shown_part, JSON_SORT_KEYS);
        if (strcmp(expected, found) != 0)
                print_error("%s, part %zu\n", v->name, v->n_taken);
        assert_string_equal(found, expected);
        v->n_taken++;
        free(expected);
        free(found);
        json_decref(shown_part);
}

static void check_encoding(const struct message *m)
{
        struct buffer b = { 0 };

        message_encode(m, &b);
        assert_int_equal(b.n, m->bytes.n);
        assert_memory_equal(b.bytes, m->bytes.bytes, b.n);
        buffer_done(&b);
}

/* Returns how many bytes the message has. */
static size_t check_message(struct vector *v, struct raw bytes, const char *prefix)
{
        json_t *o = json_object();
        struct message m;
        char name[64];

        assert_int_equal(message_decode(bytes, &m), 0);
        (void)snprintf(name, sizeof(name), "%s%s", prefix, show(o, &m));
        expect(v, name, o);
        check_encoding(&m);
        if (m.type == MESSAGE_RELAY) {
                struct buffer inner = { 0 };

                buffer_put_u8(&inner, MESSAGE_USER);
                buffer_put(&inner, m.relay.message.bytes, m.relay.message.n);
                (void)check_message(v, raw_of_buffer(&inner), "relayed ");
                buffer_done(&inner);
        }
        return m.bytes.n;
}

struct packet {
        struct vector *vector;
        struct buffer messages;
        size_t lengths[PARTS_MAX];
        size_t n;
};

static void take_message(void *userdata, struct raw message)
{
        struct packet *p = userdata;

        assert_int_equal(check_message(p->vector, message, ""), message.n);
        buffer_put(&p->messages, message.bytes, message.n);
        p->lengths[p->n++] = message.n;
}

/* What is packed in a compressed message is packed by us to the same bytes. */
static bool check_compression(struct raw packet)
{
        struct buffer plain = { 0 }, again = { 0 };
        struct reader r;

        if (packet.bytes[0] == MESSAGE_HAS_CRC)
                packet = (struct raw){ packet.bytes + 5, packet.n - 5 };
        if (packet.bytes[0] != MESSAGE_COMPRESS)
                return false;
        r = reader_of(packet.bytes + 1, packet.n - 1);
        for (size_t n = 2 * msgpack_get_map(&r) - 1; n > 0; n--)
                (void)msgpack_skip(&r);
        packet = msgpack_get_raw(&r);
        assert_true(reader_done(&r));
        assert_int_equal(lzw_unpack(packet, UNPACKED_MAX, &plain), 0);
        lzw_pack(raw_of_buffer(&plain), &again);
        assert_int_equal(again.n, packet.n);
        assert_memory_equal(again.bytes, packet.bytes, packet.n);
        buffer_done(&plain);
        buffer_done(&again);
        return true;
}

static void check_datagram(struct vector *v, struct raw content)
{
        struct packet p = { .vector = v };
        struct packet_space space = { 0 };
        struct buffer again = { 0 };

        assert_int_equal(packet_open(content, &space, take_message, &p), 0);
        if (!check_compression(content)) {
                packet_put(&again, p.messages.bytes, p.lengths, p.n,
                           content.bytes[0] == MESSAGE_HAS_CRC);
                assert_int_equal(again.n, content.n);
                assert_memory_equal(again.bytes, content.bytes, again.n);
        }
        buffer_done(&again);
        buffer_done(&p.messages);
        packet_space_done(&space);
}

static void check_node_states(struct vector *v, struct reader *r, uint64_t n)
{
        while (n-- > 0) {
                const uint8_t *from = r->bytes;
                struct message_node node;
                struct buffer again = { 0 };
                json_t *o = json_object();

                assert_true(message_get_node_state(r, &node));
                show_node(o, "Name", &node);
                set_number(o, "State", node.state);
                expect(v, "node-state", o);
                message_put_node_state(&again, &node);
                assert_int_equal(again.n, r->bytes - from);
                assert_memory_equal(again.bytes, from, again.n);
                buffer_done(&again);
        }
}

/* The end of a message is found by its last byte, however it comes. */
static void check_frame(struct raw stream)
{
        struct gossip_frame frame = { 0 }, at_once = { 0 };

        for (size_t n = 1; n < stream.n; n++)
                assert_int_equal(gossip_frame_check(&frame, stream.bytes, n), 0);
        assert_int_equal(gossip_frame_check(&frame, stream.bytes, stream.n), 1);
        assert_int_equal(gossip_frame_check(&at_once, stream.bytes, stream.n), 1);
}

static void check_stream(struct vector *v, struct raw stream)
{
        struct packet_space space = { 0 };
        struct buffer serf = { 0 };
        struct message m;
        struct raw content;
        struct reader r;
        size_t n;

        check_frame(stream);
        (void)check_compression(stream);
        assert_int_equal(stream_open(stream, &space, &content), 0);
        n = check_message(v, content, "");
        assert_int_equal(message_decode(content, &m), 0);
        r = reader_of(content.bytes + n, content.n - n);
        if (m.type == MESSAGE_PUSH_PULL) {
                check_node_states(v, &r, m.push_pull.n_nodes);
                assert_int_equal(r.n, m.push_pull.n_user_bytes);
                buffer_put_u8(&serf, MESSAGE_USER);
                buffer_put(&serf, r.bytes, r.n);
                assert_int_equal(check_message(v, raw_of_buffer(&serf), ""), serf.n);
        }
        buffer_done(&serf);
        packet_space_done(&space);
}

/* A stream has a type and a length in front of its seal, which the seal vouches for. */
static void open_seal(const struct vector *v, bool is_stream, struct buffer *ret)
{
        struct seal_keyring keys = { .keys = { { .n = 16 } }, .n = 1 };
        size_t n_label = is_stream ? STREAM_HEAD : 0;
        struct raw label = { v->hex.bytes, n_label };

        for (uint8_t i = 0; i < 16; i++)
                keys.keys[0].bytes[i] = i;
        assert_int_equal(seal_open(&keys,
                                   (struct raw){ v->hex.bytes + n_label, v->hex.n - n_label },
                                   label, ret),
                         0);
        if (v->plain.n > 0) {
                assert_int_equal(ret->n, v->plain.n);
                assert_memory_equal(ret->bytes, v->plain.bytes, ret->n);
        }
}

static void check_vector(struct vector *v)
{
        bool is_stream = strncmp(v->name, "tcp-", 4) == 0;
        struct buffer content = { 0 };

        if (strstr(v->name, "sealed"))
                open_seal(v, is_stream, &content);
        else
                buffer_put(&content, v->hex.bytes, v->hex.n);
        if (strncmp(v->name, "udp-", 4) == 0)
                check_datagram(v, raw_of_buffer(&content));
        else if (is_stream)
                check_stream(v, raw_of_buffer(&content));
        else
                assert_int_equal(check_message(v, raw_of_buffer(&content), ""), content.n);
        assert_int_equal(v->n_taken, v->n_parts);
        buffer_done(&content);
}

static void end_vector(struct vector *v, size_t *n)
{
        if (v->name[0]) {
                check_vector(v);
                (*n)++;
        }
        for (size_t i = 0; i < v->n_parts; i++)
                json_decref(v->parts[i]);
        buffer_done(&v->hex);
        buffer_done(&v->plain);
        *v = (struct vector){ 0 };
}

static void read_line(struct vector *v, const char *line)
{
        if (strncmp(line, "hex ", 4) == 0) {
                put_hex(&v->hex, line + 4);
        } else if (strncmp(line, "plain ", 6) == 0) {
                put_hex(&v->plain, line + 6);
        } else if (strncmp(line, "part ", 5) == 0) {
                v->parts[v->n_parts] = json_loads(line + 5, 0, NULL);
                assert_non_null(v->parts[v->n_parts++]);
        }
}

static void each_vector_is_read_to_its_content(void **state)
{
        struct vector v = { 0 };
        FILE *file = fopen(VECTORS, "r");
        size_t size = 0, n = 0;
        char *line = NULL;

        (void)state;
        assert_non_null(file);
        while (getline(&line, &size, file) > 0) {
                if (strncmp(line, "vector ", 7) == 0) {
                        end_vector(&v, &n);
                        (void)sscanf(line + 7, "%63s", v.name);
                }
                read_line(&v, line);
        }
        end_vector(&v, &n);
        assert_true(n >= VECTORS_MIN);
        free(line);
        fclose(file);
}

/* Packs and unpacks; @expected is NULL if only its length and sum are known. */
static void check_lzw(struct raw plain, const struct buffer *expected, uint32_t sum, size_t length)
{
        struct buffer packed = { 0 }, again = { 0 };

        lzw_pack(plain, &packed);
        if (expected) {
                assert_int_equal(packed.n, expected->n);
                assert_memory_equal(packed.bytes, expected->bytes, packed.n);
        } else {
                assert_int_equal(packed.n, length);
                assert_int_equal(packet_checksum(raw_of_buffer(&packed)), sum);
        }
        assert_int_equal(lzw_unpack(raw_of_buffer(&packed), plain.n, &again), 0);
        assert_int_equal(again.n, plain.n);
        if (plain.n > 0) {
                assert_memory_equal(again.bytes, plain.bytes, plain.n);
                assert_int_equal(lzw_unpack(raw_of_buffer(&packed), plain.n - 1, &again), -E2BIG);
        }
        buffer_done(&packed);
        buffer_done(&again);
}

static void compression_gives_the_bytes_of_serf(void **state)
{
        FILE *file = fopen(VECTORS, "r");
        size_t size = 0, n = 0, length, count;
        char *line = NULL;
        uint32_t sum;

        (void)state;
        assert_non_null(file);
        while (getline(&line, &size, file) > 0) {
                struct buffer plain = { 0 }, packed = { 0 };

                if (strncmp(line, "lzw ", 4) == 0) {
                        put_hex(&plain, line + 4);
                        put_hex(&packed, strchr(line + 4, ' ') + 1);
                        check_lzw(raw_of_buffer(&plain), &packed, 0, 0);
                        n++;
                } else if (sscanf(line, "lzwgen %zu %x %zu", &count, &sum, &length) == 3) {
                        for (uint32_t x = 1; count > 0; count--) {
                                x = (x * 1103515245 + 12345) & INT32_MAX;
                                buffer_put_u8(&plain, (uint8_t)(x >> 16));
                        }
                        check_lzw(raw_of_buffer(&plain), NULL, sum, length);
                        n++;
                }
                buffer_done(&plain);
                buffer_done(&packed);
        }
        assert_true(n >= 6);
        free(line);
        fclose(file);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(each_vector_is_read_to_its_content),
                cmocka_unit_test(compression_gives_the_bytes_of_serf),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
