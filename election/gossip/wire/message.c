/*
 * The messages, each a table of its fields as serf names and sorts them. After the tables: what a
 * message must be like beyond that, so that nothing is passed on that breaks a serf agent.
 */
#include "election/gossip/wire/message.h"

#include <errno.h>
#include <string.h>

#define PING(field) offsetof(struct message_ping, field)
#define ACK(field) offsetof(struct message_ack, field)
#define ACCUSATION(field) offsetof(struct message_accusation, field)
#define NODE(field) offsetof(struct message_node, field)
#define PUSH_PULL(field) offsetof(struct message_push_pull, field)
#define INTENT(field) offsetof(struct message_intent, field)
#define EVENT(field) offsetof(struct message_event, field)
#define QUERY(field) offsetof(struct message_query, field)
#define RESPONSE(field) offsetof(struct message_response, field)
#define RELAY(field) offsetof(struct message_relay, field)
#define STATE(field) offsetof(struct message_serf_state, field)
#define CONFLICT(field) offsetof(struct message_conflict, field)
#define VERSION(i) (offsetof(struct message_conflict, versions) + (i))

/* clang-format off */
static const struct msgpack_field ping_fields[] = {
        { "Node", MSGPACK_RAW, PING(node) },
        { "SeqNo", MSGPACK_U32, PING(sequence) },
        { "SourceAddr", MSGPACK_RAW_OR_NONE, PING(source_address) },
        { "SourceNode", MSGPACK_RAW_OR_NONE, PING(source_node) },
        { "SourcePort", MSGPACK_U16_OR_NONE, PING(source_port) },
        { 0 },
};
static const struct msgpack_field indirect_ping_fields[] = {
        { "Nack", MSGPACK_BOOL, PING(wants_nack) },
        { "Node", MSGPACK_RAW, PING(node) },
        { "Port", MSGPACK_U16, PING(port) },
        { "SeqNo", MSGPACK_U32, PING(sequence) },
        { "SourceAddr", MSGPACK_RAW_OR_NONE, PING(source_address) },
        { "SourceNode", MSGPACK_RAW_OR_NONE, PING(source_node) },
        { "SourcePort", MSGPACK_U16_OR_NONE, PING(source_port) },
        { "Target", MSGPACK_RAW, PING(target) },
        { 0 },
};
static const struct msgpack_field ack_fields[] = {
        { "Payload", MSGPACK_RAW, ACK(payload) },
        { "SeqNo", MSGPACK_U32, ACK(sequence) },
        { 0 },
};
static const struct msgpack_field nack_fields[] = {
        { "SeqNo", MSGPACK_U32, ACK(sequence) },
        { 0 },
};
static const struct msgpack_field accusation_fields[] = {
        { "From", MSGPACK_RAW, ACCUSATION(from) },
        { "Incarnation", MSGPACK_U32, ACCUSATION(incarnation) },
        { "Node", MSGPACK_RAW, ACCUSATION(node) },
        { 0 },
};
static const struct msgpack_field alive_fields[] = {
        { "Addr", MSGPACK_RAW, NODE(address) },
        { "Incarnation", MSGPACK_U32, NODE(incarnation) },
        { "Meta", MSGPACK_RAW, NODE(meta) },
        { "Node", MSGPACK_RAW, NODE(node) },
        { "Port", MSGPACK_U16, NODE(port) },
        { "Vsn", MSGPACK_RAW, NODE(versions) },
        { 0 },
};
static const struct msgpack_field node_state_fields[] = {
        { "Addr", MSGPACK_RAW, NODE(address) },
        { "Incarnation", MSGPACK_U32, NODE(incarnation) },
        { "Meta", MSGPACK_RAW, NODE(meta) },
        { "Name", MSGPACK_RAW, NODE(node) },
        { "Port", MSGPACK_U16, NODE(port) },
        { "State", MSGPACK_U8, NODE(state) },
        { "Vsn", MSGPACK_RAW, NODE(versions) },
        { 0 },
};
static const struct msgpack_field push_pull_fields[] = {
        { "Join", MSGPACK_BOOL, PUSH_PULL(is_join) },
        { "Nodes", MSGPACK_U64, PUSH_PULL(n_nodes) },
        { "UserStateLen", MSGPACK_U64, PUSH_PULL(n_user_bytes) },
        { 0 },
};
static const struct msgpack_field error_fields[] = {
        { "Error", MSGPACK_RAW, 0 },
        { 0 },
};
static const struct msgpack_field leave_fields[] = {
        { "LTime", MSGPACK_U64, INTENT(time) },
        { "Node", MSGPACK_RAW, INTENT(node) },
        { "Prune", MSGPACK_BOOL, INTENT(prune) },
        { 0 },
};
static const struct msgpack_field join_fields[] = {
        { "LTime", MSGPACK_U64, INTENT(time) },
        { "Node", MSGPACK_RAW, INTENT(node) },
        { 0 },
};
static const struct msgpack_field serf_state_fields[] = {
        { "EventLTime", MSGPACK_U64, STATE(event_time) },
        { "Events", MSGPACK_ANY, STATE(events) },
        { "LTime", MSGPACK_U64, STATE(time) },
        { "LeftMembers", MSGPACK_ANY, STATE(left_members) },
        { "QueryLTime", MSGPACK_U64, STATE(query_time) },
        { "StatusLTimes", MSGPACK_ANY, STATE(status_times) },
        { 0 },
};
static const struct msgpack_field event_fields[] = {
        { "CC", MSGPACK_BOOL, EVENT(coalesce) },
        { "LTime", MSGPACK_U64, EVENT(time) },
        { "Name", MSGPACK_RAW, EVENT(name) },
        { "Payload", MSGPACK_RAW, EVENT(payload) },
        { 0 },
};
static const struct msgpack_field query_fields[] = {
        { "Addr", MSGPACK_RAW, QUERY(address) },
        { "Filters", MSGPACK_ANY, QUERY(filters) },
        { "Flags", MSGPACK_U32, QUERY(flags) },
        { "ID", MSGPACK_U32, QUERY(id) },
        { "LTime", MSGPACK_U64, QUERY(time) },
        { "Name", MSGPACK_RAW, QUERY(name) },
        { "Payload", MSGPACK_RAW, QUERY(payload) },
        { "Port", MSGPACK_U16, QUERY(port) },
        { "RelayFactor", MSGPACK_U8, QUERY(relays) },
        { "SourceNode", MSGPACK_RAW, QUERY(source_node) },
        { "Timeout", MSGPACK_I64, QUERY(timeout) },
        { 0 },
};
static const struct msgpack_field response_fields[] = {
        { "Flags", MSGPACK_U32, RESPONSE(flags) },
        { "From", MSGPACK_RAW, RESPONSE(from) },
        { "ID", MSGPACK_U32, RESPONSE(id) },
        { "LTime", MSGPACK_U64, RESPONSE(time) },
        { "Payload", MSGPACK_RAW, RESPONSE(payload) },
        { 0 },
};
static const struct msgpack_field relay_fields[] = {
        { "DestAddr", MSGPACK_ANY, RELAY(destination) },
        { "DestName", MSGPACK_RAW, RELAY(name) },
        { 0 },
};
static const struct msgpack_field destination_fields[] = {
        { "IP", MSGPACK_RAW, RELAY(address) },
        { "Port", MSGPACK_U16, RELAY(port) },
        { "Zone", MSGPACK_RAW, RELAY(zone) },
        { 0 },
};
static const struct msgpack_field conflict_fields[] = {
        { "Addr", MSGPACK_RAW, CONFLICT(address) },
        { "DelegateCur", MSGPACK_U8, VERSION(5) },
        { "DelegateMax", MSGPACK_U8, VERSION(4) },
        { "DelegateMin", MSGPACK_U8, VERSION(3) },
        { "Name", MSGPACK_RAW, CONFLICT(name) },
        { "Port", MSGPACK_U16, CONFLICT(port) },
        { "ProtocolCur", MSGPACK_U8, VERSION(2) },
        { "ProtocolMax", MSGPACK_U8, VERSION(1) },
        { "ProtocolMin", MSGPACK_U8, VERSION(0) },
        { "Status", MSGPACK_U8, CONFLICT(status) },
        { "Tags", MSGPACK_ANY, CONFLICT(tags) },
        { 0 },
};

static const struct layout {
        enum message_type type;
        const struct msgpack_field *fields;
        size_t size;
} layouts[] = {
        { MESSAGE_PING, ping_fields, sizeof(struct message_ping) },
        { MESSAGE_INDIRECT_PING, indirect_ping_fields, sizeof(struct message_ping) },
        { MESSAGE_ACK, ack_fields, sizeof(struct message_ack) },
        { MESSAGE_NACK, nack_fields, sizeof(struct message_ack) },
        { MESSAGE_SUSPECT, accusation_fields, sizeof(struct message_accusation) },
        { MESSAGE_DEAD, accusation_fields, sizeof(struct message_accusation) },
        { MESSAGE_ALIVE, alive_fields, sizeof(struct message_node) },
        { MESSAGE_PUSH_PULL, push_pull_fields, sizeof(struct message_push_pull) },
        { MESSAGE_ERROR, error_fields, sizeof(struct raw) },
        { MESSAGE_LEAVE, leave_fields, sizeof(struct message_intent) },
        { MESSAGE_JOIN, join_fields, sizeof(struct message_intent) },
        { MESSAGE_SERF_STATE, serf_state_fields, sizeof(struct message_serf_state) },
        { MESSAGE_EVENT, event_fields, sizeof(struct message_event) },
        { MESSAGE_QUERY, query_fields, sizeof(struct message_query) },
        { MESSAGE_RESPONSE, response_fields, sizeof(struct message_response) },
        { MESSAGE_RELAY, relay_fields, sizeof(struct message_relay) },
};
/* clang-format on */

static const struct layout *layout_of(enum message_type type)
{
        for (size_t i = 0; i < sizeof(layouts) / sizeof(layouts[0]); i++) {
                if (layouts[i].type == type)
                        return &layouts[i];
        }
        return NULL;
}

bool message_address(struct raw bytes, struct address *ret)
{
        static const uint8_t mapped[12] = { [10] = 0xff, [11] = 0xff };

        if (bytes.n == 16 && memcmp(bytes.bytes, mapped, sizeof(mapped)) == 0)
                bytes = (struct raw){ bytes.bytes + sizeof(mapped), 4 };
        *ret = (struct address){ .family = bytes.n == 4 ? AF_INET : AF_INET6 };
        if (bytes.n != 4 && bytes.n != 16)
                return false;
        memcpy(&ret->v6, bytes.bytes, bytes.n); /* both begin where the union does */
        return true;
}

/* Whether @versions can be worked with: of 6 bytes and in order. */
static bool message_versions_are_good(struct raw versions)
{
        return versions.n >= VERSIONS_SIZE && versions.bytes[0] > 0 && versions.bytes[1] > 0 &&
               versions.bytes[0] <= versions.bytes[1];
}

/* An empty filter ends a serf agent. */
static bool filters_are_harmless(struct raw filters)
{
        struct reader r = reader_of(filters.bytes, filters.n);
        size_t n = filters.n > 0 ? msgpack_get_array(&r) : 0;

        while (n-- > 0)
                r.failed |= msgpack_get_raw(&r).n == 0;
        return !r.failed;
}

static bool query_is_harmless(const struct message_query *q)
{
        bool is_install = raw_equal(q->name, raw_of("_serf_install-key"));

        return filters_are_harmless(q->filters) && (!is_install || q->payload.n > 0);
}

static bool name_is_good(struct raw name)
{
        return name.n > 0 && name.n < GOSSIP_NAME_SIZE && !memchr(name.bytes, 0, name.n);
}

static bool node_is_good(const struct message_node *n)
{
        struct address address;

        return name_is_good(n->node) && message_address(n->address, &address) &&
               n->meta.n <= GOSSIP_TAGS_BYTES_MAX && message_versions_are_good(n->versions) &&
               n->state <= NODE_LEFT;
}

/* What the tables cannot say. */
static bool is_good(const struct message *m)
{
        switch (m->type) {
        case MESSAGE_ALIVE:
                return node_is_good(&m->node);
        case MESSAGE_SUSPECT:
        case MESSAGE_DEAD:
                return name_is_good(m->accusation.node) && name_is_good(m->accusation.from);
        case MESSAGE_LEAVE:
        case MESSAGE_JOIN:
                return name_is_good(m->intent.node);
        case MESSAGE_RESPONSE:
                return name_is_good(m->response.from);
        case MESSAGE_QUERY:
                return query_is_harmless(&m->query);
        case MESSAGE_PUSH_PULL:
                return m->push_pull.n_nodes <= GOSSIP_STREAM_MAX &&
                       m->push_pull.n_user_bytes <= GOSSIP_STREAM_MAX;
        case MESSAGE_RELAY:
                return m->relay.message.n > 0;
        case MESSAGE_PING:
        case MESSAGE_INDIRECT_PING:
        case MESSAGE_ACK:
        case MESSAGE_NACK:
        case MESSAGE_COMPOUND:
        case MESSAGE_USER:
        case MESSAGE_COMPRESS:
        case MESSAGE_HAS_CRC:
        case MESSAGE_ERROR:
        case MESSAGE_SERF_STATE:
        case MESSAGE_EVENT:
        case MESSAGE_CONFLICT:
        case MESSAGE_KEY_QUESTION:
        case MESSAGE_KEY_ANSWER:
                break;
        }
        return true;
}

/* Where a relayed message goes, and what it is. */
static void get_relay(struct reader *r, struct message_relay *relay)
{
        struct reader d = reader_of(relay->destination.bytes, relay->destination.n);
        struct message_relay destination;

        msgpack_get_struct(&d, destination_fields, sizeof(destination), &destination);
        r->failed |= d.failed;
        if (r->failed)
                return;
        relay->address = destination.address;
        relay->port = destination.port;
        relay->zone = destination.zone;
        relay->message = (struct raw){ r->bytes, r->n };
        *r = reader_of(r->bytes + r->n, 0);
}

int message_decode(struct raw bytes, struct message *ret)
{
        struct reader r = reader_of(bytes.bytes, bytes.n);
        unsigned type = reader_get_u8(&r);
        const struct layout *l;

        if (type == MESSAGE_USER)
                type = MESSAGE_SERF + reader_get_u8(&r);
        if (r.failed)
                return -EBADMSG;
        l = layout_of((enum message_type)type);
        if (!l)
                return -ENOTSUP;
        *ret = (struct message){ .type = l->type, .bytes = bytes };
        msgpack_get_struct(&r, l->fields, l->size, &ret->ping);
        if (l->type == MESSAGE_RELAY)
                get_relay(&r, &ret->relay);
        ret->bytes.n -= r.n; /* what follows is not ours to pass on */
        return r.failed || !is_good(ret) ? -EBADMSG : 0;
}

void message_encode(const struct message *m, struct buffer *b)
{
        const struct layout *l = layout_of(m->type);

        if (m->type >= MESSAGE_SERF) {
                buffer_put_u8(b, MESSAGE_USER);
                buffer_put_u8(b, (uint8_t)(m->type - MESSAGE_SERF));
        } else {
                buffer_put_u8(b, (uint8_t)m->type);
        }
        if (m->type == MESSAGE_RELAY) {
                msgpack_put_map(b, 2);
                msgpack_put_string(b, "DestAddr");
                msgpack_put_struct(b, destination_fields, &m->relay);
                msgpack_put_string(b, "DestName");
                msgpack_put_raw(b, m->relay.name);
                buffer_put(b, m->relay.message.bytes, m->relay.message.n);
                return;
        }
        msgpack_put_struct(b, l->fields, &m->ping);
}

bool message_get_node_state(struct reader *r, struct message_node *ret)
{
        msgpack_get_struct(r, node_state_fields, sizeof(*ret), ret);
        return !r->failed && node_is_good(ret);
}

void message_put_node_state(struct buffer *b, const struct message_node *node)
{
        msgpack_put_struct(b, node_state_fields, node);
}

bool message_decode_conflict(struct raw payload, struct message_conflict *ret)
{
        struct reader r = reader_of(payload.bytes, payload.n);

        if (reader_get_u8(&r) != MESSAGE_CONFLICT - MESSAGE_SERF || msgpack_get_nil(&r))
                return false;
        msgpack_get_struct(&r, conflict_fields, sizeof(*ret), ret);
        return !r.failed;
}

void message_encode_conflict(struct buffer *b, const struct message_conflict *c)
{
        buffer_put_u8(b, MESSAGE_CONFLICT - MESSAGE_SERF);
        if (c)
                msgpack_put_struct(b, conflict_fields, c);
        else
                msgpack_put_nil(b);
}
