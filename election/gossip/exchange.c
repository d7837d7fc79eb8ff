/*
 * Whole states are exchanged with one other member at a time: to join, and now and then to mend what
 * gossip has missed. A connection carries one question and one answer.
 */
#include <string.h>

#include "election/gossip/internal.h"

#define SEEDS_WHEN_ALONE USEC_PER_SEC
#define SEEDS_ELSE (10 * USEC_PER_SEC)
#define RETURNED_INTERVAL USEC_PER_SEC /* a datagram is cheap, and a state is not */

enum { POOL_LARGE = 32 }; /* members above which states are exchanged less often */

void exchange_init(struct gossip *g)
{
        g->exchanges.at = instant_after(g->now,
                                        random_below(&g->random, g->times.push_pull_interval));
        g->exchanges.seeds_at = INSTANT_FOREVER;
}

void exchange_set_seeds(struct gossip *g, const struct gossip_event *event)
{
        struct exchanges *x = &g->exchanges;

        x->n_seeds = event->n_endpoints < GOSSIP_SEEDS_MAX ? event->n_endpoints : GOSSIP_SEEDS_MAX;
        memcpy(x->seeds, event->endpoints, x->n_seeds * sizeof(x->seeds[0]));
        x->seeds_at = g->now;
}

/* Our state. */

static void put_state(struct gossip *g, bool is_join, struct buffer *b)
{
        struct message m = { .type = MESSAGE_PUSH_PULL, .push_pull = { .is_join = is_join } };
        struct buffer user = { 0 };

        serf_put_state(g, &user);
        m.push_pull.n_nodes = g->n_listed;
        m.push_pull.n_user_bytes = user.n;
        message_encode(&m, b);
        for (size_t i = 0; i < g->n_members; i++) {
                struct message_node node = member_as_node(g->members[i]);

                if (g->members[i]->is_listed)
                        message_put_node_state(b, &node);
        }
        buffer_put(b, user.bytes, user.n);
        buffer_done(&user);
}

/* A stream's message as an effect's bytes. */
static void put_message(struct gossip *g, struct gossip_effect *e, struct raw message)
{
        buffer_clear(&g->out);
        stream_put(&g->out, message);
        e->bytes = gossip_keep(g, raw_of_buffer(&g->out));
        e->n = g->out.n;
}

/* The state of another one. */

/* Versions that all members speak; the lower three of memberlist, then those of serf. */
struct common_versions {
        uint8_t least[2], most[2];
};

static void narrow(struct common_versions *c, const uint8_t *versions)
{
        for (unsigned i = 0; i < 2; i++) {
                if (versions[3 * i] > c->least[i])
                        c->least[i] = versions[3 * i];
                if (versions[3 * i + 1] < c->most[i])
                        c->most[i] = versions[3 * i + 1];
        }
}

static bool speaks_them(const struct common_versions *c, const uint8_t *versions)
{
        for (unsigned i = 0; i < 2; i++) {
                if (versions[3 * i + 2] < c->least[i] || versions[3 * i + 2] > c->most[i])
                        return false;
        }
        return true;
}

typedef bool each_node(struct gossip *g, const struct message_node *node, void *userdata);

static bool for_each_node(struct gossip *g, struct reader r, uint64_t n, each_node *function,
                          void *userdata)
{
        bool ok = true;

        while (ok && n-- > 0 && !r.failed) {
                struct message_node node;

                if (message_get_node_state(&r, &node))
                        ok = function(g, &node, userdata);
        }
        return ok && !r.failed;
}

static bool narrow_by_node(struct gossip *g, const struct message_node *node, void *userdata)
{
        (void)g;
        if (node->state == NODE_ALIVE)
                narrow(userdata, node->versions.bytes);
        return true;
}

static bool node_speaks_them(struct gossip *g, const struct message_node *node, void *userdata)
{
        (void)g;
        return node->state != NODE_ALIVE || speaks_them(userdata, node->versions.bytes);
}

/* Whether all who are alive here and there can talk to one another. */
static bool is_compatible(struct gossip *g, struct reader nodes, uint64_t n)
{
        struct common_versions common = { .most = { UINT8_MAX, UINT8_MAX } };

        for (size_t i = 0; i < g->n_members; i++) {
                if (member_is_reachable(g->members[i]))
                        narrow(&common, g->members[i]->versions);
        }
        return for_each_node(g, nodes, n, narrow_by_node, &common) &&
               speaks_them(&common, g->self->versions) &&
               for_each_node(g, nodes, n, node_speaks_them, &common);
}

/* What another one has heard of a death is only a suspicion here: a healed partition would kill itself. */
static bool merge_node(struct gossip *g, const struct message_node *node, void *userdata)
{
        struct message m = { .type = MESSAGE_ALIVE };

        (void)userdata;
        if (node->state == NODE_ALIVE) {
                m.node = *node;
                member_alive(g, &m.node, gossip_encode(g, &m));
                return true;
        }
        m.accusation = (struct message_accusation){
                .from = node->state == NODE_LEFT ? node->node : raw_of(g->self->name),
                .node = node->node,
                .incarnation = node->incarnation,
        };
        m.type = node->state == NODE_LEFT ? MESSAGE_DEAD : MESSAGE_SUSPECT;
        if (m.type == MESSAGE_DEAD)
                member_dead(g, &m.accusation, gossip_encode(g, &m));
        else
                member_suspected(g, &m.accusation, gossip_encode(g, &m));
        return true;
}

static void skip_nodes(struct reader *r, uint64_t n)
{
        while (n-- > 0 && !r->failed)
                (void)msgpack_skip(r);
}

/* Serf's part, behind the nodes. */
static const char *merge_user_state(struct gossip *g, struct raw state, bool is_own_join)
{
        struct buffer b = { 0 };
        struct message m;
        bool ok;

        buffer_put_u8(&b, MESSAGE_USER);
        buffer_put(&b, state.bytes, state.n);
        ok = message_decode(raw_of_buffer(&b), &m) == 0 && m.type == MESSAGE_SERF_STATE;
        if (ok)
                serf_merge_state(g, &m.serf_state, is_own_join);
        buffer_done(&b);
        return ok ? NULL : "its events and intents are malformed";
}

/* Returns NULL, or what is wrong with the state of the other one. */
static const char *merge_state(struct gossip *g, struct raw content, bool is_own_join)
{
        struct reader rest, user;
        struct message head;
        uint64_t n;

        if (message_decode(content, &head) < 0 || head.type != MESSAGE_PUSH_PULL)
                return "its answer is not that of a member";
        rest = reader_of(content.bytes + head.bytes.n, content.n - head.bytes.n);
        user = rest;
        skip_nodes(&user, head.push_pull.n_nodes);
        if (user.failed || user.n < head.push_pull.n_user_bytes)
                return "its state is malformed";
        n = head.push_pull.n_nodes < MERGED_MAX ? head.push_pull.n_nodes : MERGED_MAX;
        if (!is_compatible(g, rest, n))
                return "the members have no protocol version in common";
        (void)for_each_node(g, rest, n, merge_node, NULL); /* looked at above */
        if (head.push_pull.n_user_bytes == 0)
                return NULL;
        return merge_user_state(g, (struct raw){ user.bytes, (size_t)head.push_pull.n_user_bytes },
                                is_own_join);
}

/* Our connections. */

static bool open_stream(struct gossip *g, const struct stream *stream, struct raw message)
{
        struct gossip_effect *e;
        size_t i = 0;

        while (i < STREAMS_MAX && g->exchanges.streams[i].id != 0)
                i++;
        if (i == STREAMS_MAX)
                return false;
        g->exchanges.streams[i] = *stream;
        g->exchanges.streams[i].id = ++g->exchanges.n_streams;
        e = gossip_add(g, GOSSIP_CONNECT);
        e->peer = stream->peer;
        e->stream = g->exchanges.n_streams;
        e->deadline = instant_after(g->now, g->times.stream_timeout);
        put_message(g, e, message);
        return true;
}

static bool begin_exchange(struct gossip *g, enum stream_purpose purpose,
                           const struct endpoint *peer, uint64_t request)
{
        struct buffer b = { 0 };
        bool ok;

        put_state(g, purpose != STREAM_EXCHANGE, &b);
        ok = open_stream(g,
                         &(struct stream){ .purpose = purpose, .peer = *peer, .request = request },
                         raw_of_buffer(&b));
        buffer_done(&b);
        return ok;
}

bool exchange_ping(struct gossip *g, struct member *m, uint32_t sequence)
{
        struct message ping = { .type = MESSAGE_PING,
                                .ping = { .sequence = sequence, .node = raw_of(m->name) } };

        return m->versions[1] >= PROTOCOL_STREAM_PING &&
               open_stream(g,
                           &(struct stream){ .purpose = STREAM_PING,
                                             .peer = m->endpoint,
                                             .sequence = sequence },
                           gossip_encode(g, &ping));
}

/* Joining. */

static struct joining *find_joining(struct gossip *g, uint64_t request)
{
        for (size_t i = 0; i < STREAMS_MAX; i++) {
                if (g->exchanges.joinings[i].n_open > 0 &&
                    g->exchanges.joinings[i].request == request)
                        return &g->exchanges.joinings[i];
        }
        return NULL;
}

static void joined(struct gossip *g, uint64_t request, const char *problem)
{
        struct joining *j = find_joining(g, request);

        if (!j)
                return;
        j->n_joined += !problem;
        if (--j->n_open == 0)
                gossip_answer(g, request, j->n_joined > 0, j->n_joined, problem ? problem : "");
}

void exchange_give_up(struct gossip *g, const char *text)
{
        for (size_t i = 0; i < STREAMS_MAX; i++) {
                if (g->exchanges.joinings[i].n_open > 0)
                        gossip_answer(g, g->exchanges.joinings[i].request, false, 0, text);
                g->exchanges.joinings[i].n_open = 0;
        }
}

void exchange_join(struct gossip *g, const struct gossip_event *event)
{
        struct joining *j = NULL;

        for (size_t i = 0; !j && i < STREAMS_MAX; i++) {
                if (g->exchanges.joinings[i].n_open == 0)
                        j = &g->exchanges.joinings[i];
        }
        if (!j || event->n_endpoints == 0) {
                gossip_answer(g, event->request, false, 0,
                              j ? "no address to join" : "too many other nodes are joining");
                return;
        }
        *j = (struct joining){ .request = event->request,
                               .n_open = event->n_endpoints,
                               .replay = event->replay };
        for (size_t i = 0; i < event->n_endpoints; i++) {
                if (!begin_exchange(g, STREAM_JOIN, &event->endpoints[i], event->request))
                        joined(g, event->request, "too many connections");
        }
}

/* Answers. */

static void heard_ack(struct gossip *g, const struct stream *s, struct raw content)
{
        struct member *m = member_by_endpoint(g, &s->peer);
        struct message ack;

        if (message_decode(content, &ack) < 0 || ack.type != MESSAGE_ACK ||
            ack.ack.sequence != s->sequence)
                return;
        if (m)
                watch_heard(g, m);
        probe_acked(g, s->sequence);
}

static const char *error_in(struct gossip *g, struct raw content)
{
        struct message m;

        if (message_decode(content, &m) < 0 || m.type != MESSAGE_ERROR)
                return NULL;
        return gossip_keep(g, m.error);
}

/* Whoever joins so hears what was said before, also what an earlier process of ours has heard. */
static bool wants_replay(struct gossip *g, const struct stream *s)
{
        const struct joining *j = s->purpose == STREAM_JOIN ? find_joining(g, s->request) : NULL;

        return j && j->replay;
}

/* What went wrong, or NULL. */
static const char *take_reply(struct gossip *g, const struct stream *s,
                              const struct gossip_event *event)
{
        struct raw content;
        struct member *m;
        const char *error;

        if (event->text)
                return event->text;
        if (stream_open((struct raw){ event->bytes, event->n }, &g->space, &content) < 0)
                return "its answer is malformed";
        error = error_in(g, content);
        if (error)
                return error;
        if (s->purpose == STREAM_PING) {
                heard_ack(g, s, content);
                return NULL;
        }
        if (wants_replay(g, s))
                g->events.since = 0;
        error = merge_state(g, content,
                            s->purpose == STREAM_SEED ||
                                    (s->purpose == STREAM_JOIN && !wants_replay(g, s)));
        m = member_by_endpoint(g, &s->peer);
        if (!error && m && m != g->self)
                watch_heard(g, m);
        return error;
}

void exchange_replied(struct gossip *g, const struct gossip_event *event)
{
        struct stream *s = g->exchanges.streams, copy;
        const char *problem;

        while (s < g->exchanges.streams + STREAMS_MAX && s->id != event->stream)
                s++;
        if (s == g->exchanges.streams + STREAMS_MAX)
                return;
        copy = *s;
        s->id = 0;
        problem = take_reply(g, &copy, event);
        if (copy.purpose == STREAM_PING) {
                struct member *m = member_by_endpoint(g, &copy.peer);

                if (problem && m)
                        watch_cut(m);
                return;
        }
        if (!problem && copy.purpose != STREAM_EXCHANGE)
                serf_announce_join(g);
        if (problem && (copy.purpose == STREAM_JOIN || copy.purpose == STREAM_EXCHANGE)) {
                gossip_note(g, GOSSIP_NOTE_JOIN_FAILED, raw_of(""), &copy.peer);
                g->effects[g->n_effects - 1].text = gossip_keep(g, raw_of(problem));
        }
        if (copy.purpose == STREAM_JOIN)
                joined(g, copy.request, problem);
}

/* Connections of others. */

/* A message of serf that came by itself, with its length in front. */
static void heard_user(struct gossip *g, const struct endpoint *from, struct raw content)
{
        struct reader r = reader_of(content.bytes + 1, content.n - 1);
        struct buffer b = { 0 };

        (void)msgpack_skip(&r);
        buffer_put_u8(&b, MESSAGE_USER);
        buffer_put(&b, r.bytes, r.n);
        gossip_heard(g, from, raw_of_buffer(&b));
        buffer_done(&b);
}

static void answer_ping(struct gossip *g, struct gossip_effect *e, const struct message_ping *p)
{
        struct message ack = { .type = MESSAGE_ACK, .ack = { .sequence = p->sequence } };

        if (p->node.n == 0 || raw_equal(p->node, raw_of(g->self->name)))
                put_message(g, e, gossip_encode(g, &ack));
}

static void answer_state(struct gossip *g, struct gossip_effect *e, bool is_join)
{
        struct buffer b = { 0 };

        put_state(g, is_join, &b);
        put_message(g, e, raw_of_buffer(&b));
        buffer_done(&b);
}

void exchange_requested(struct gossip *g, const struct gossip_event *event)
{
        struct gossip_effect *e = gossip_add(g, GOSSIP_REPLY);
        struct raw content;
        struct message m;

        e->stream = event->stream;
        if (stream_open((struct raw){ event->bytes, event->n }, &g->space, &content) < 0 ||
            content.n == 0) {
                gossip_dropped(g, GOSSIP_DROP_MALFORMED);
        } else if (content.bytes[0] == MESSAGE_USER) {
                heard_user(g, &event->peer, content);
        } else if (message_decode(content, &m) < 0) {
                gossip_dropped(g, GOSSIP_DROP_MALFORMED);
        } else if (m.type == MESSAGE_PING) {
                answer_ping(g, e, &m.ping);
        } else if (m.type == MESSAGE_PUSH_PULL) {
                answer_state(g, e, m.push_pull.is_join);
                if (merge_state(g, content, false))
                        gossip_dropped(g, GOSSIP_DROP_MALFORMED);
        } else {
                gossip_dropped(g, GOSSIP_DROP_UNKNOWN);
        }
}

/* By ourselves. */

static usec_t exchange_interval(const struct gossip *g)
{
        unsigned scale = 1;

        for (size_t n = POOL_LARGE; n < g->n_listed; n *= 2)
                scale++;
        return scale * g->times.push_pull_interval;
}

/* Memberlist may have forgotten it. */
static bool was_with_us(const struct gossip *g, const struct endpoint *peer)
{
        for (size_t i = 0; i < g->n_members; i++) {
                if (endpoint_equal(&g->members[i]->endpoint, peer))
                        return true;
        }
        return false;
}

/* After a partition the events of the other side are news; those of a pool that we join are not. */
void exchange_try(struct gossip *g, const struct endpoint *peer)
{
        enum stream_purpose purpose = was_with_us(g, peer) ? STREAM_REUNION : STREAM_SEED;

        for (size_t i = 0; i < STREAMS_MAX; i++) {
                if (g->exchanges.streams[i].id != 0 && g->exchanges.streams[i].purpose == purpose &&
                    endpoint_equal(&g->exchanges.streams[i].peer, peer))
                        return; /* it is slow, or silent */
        }
        (void)begin_exchange(g, purpose, peer, 0); /* or the next time */
}

void exchange_with_returned(struct gossip *g, const struct member *m)
{
        if (m == g->self || !instant_reached(g->exchanges.returned_at, g->now))
                return;
        g->exchanges.returned_at = instant_after(g->now, RETURNED_INTERVAL);
        exchange_try(g, &m->endpoint);
}

static void look_for_seeds(struct gossip *g)
{
        for (size_t i = 0; i < g->exchanges.n_seeds; i++) {
                const struct member *m = member_by_endpoint(g, &g->exchanges.seeds[i]);

                if (!endpoint_equal(&g->exchanges.seeds[i], &g->self->endpoint) &&
                    (!m || !member_is_reachable(m)))
                        exchange_try(g, &g->exchanges.seeds[i]);
        }
}

void exchange_look(struct gossip *g)
{
        struct member *other;

        if (instant_reached(g->exchanges.seeds_at, g->now)) {
                g->exchanges.seeds_at = instant_after(g->now, g->n_alive > 1 ? SEEDS_ELSE
                                                                             : SEEDS_WHEN_ALONE);
                look_for_seeds(g);
        }
        if (instant_reached(g->exchanges.at, g->now)) {
                g->exchanges.at = instant_after(g->now, exchange_interval(g));
                if (member_choose(g, member_is_other, NULL, 1, &other) == 1)
                        (void)begin_exchange(g, STREAM_EXCHANGE, &other->endpoint,
                                             0); /* the same */
        }
}

struct instant exchange_deadline(const struct gossip *g)
{
        return instant_earlier(g->exchanges.seeds_at, g->exchanges.at);
}
