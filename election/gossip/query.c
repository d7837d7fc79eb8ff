/*
 * Questions to the pool: ours, until their time is over, and those of others, which we answer once.
 * Answers go to the asker as datagrams, and by other members once more if it wants that.
 */
#include <stdlib.h>
#include <string.h>

#include "election/base/memory.h"
#include "election/gossip/internal.h"

#define TIMEOUT_MAX (3600 * USEC_PER_SEC)
#define INTERNAL_PREFIX "_serf_"
#define NSEC_PER_USEC 1000

enum { TIMEOUT_MULT = 16, RELAYS_CHOSEN_MAX = 16 };

/* Answering. */

static bool speaks_relay(const struct gossip *g, const struct member *m, const struct member *but)
{
        return member_is_other(g, m, but) && m->versions[4] >= PROTOCOL_RELAY;
}

/* The same answer by others, in case that the direct way loses it. */
static void answer_by_others(struct gossip *g, const struct asked *a, struct raw response)
{
        size_t n = a->relays < RELAYS_CHOSEN_MAX ? a->relays : RELAYS_CHOSEN_MAX;
        struct member *others[RELAYS_CHOSEN_MAX];
        struct message m = { .type = MESSAGE_RELAY,
                             .relay = { .address = { (const uint8_t *)&a->peer.address.v6,
                                                     address_size(&a->peer.address) },
                                        .port = a->peer.port,
                                        .zone = raw_of(""),
                                        .name = raw_of(a->source),
                                        .message = { response.bytes + 1, response.n - 1 } } };
        struct buffer b = { 0 };

        if (n == 0 || g->n_alive <= n)
                return;
        message_encode(&m, &b);
        n = member_choose(g, speaks_relay, member_find(g, raw_of(a->source)), n, others);
        for (size_t i = 0; i < n; i++)
                spread_send(g, &others[i]->endpoint, NULL, raw_of_buffer(&b), false);
        buffer_done(&b);
}

/* Behind an address translation a datagram to our own address may not come back. */
static bool is_ours(const struct gossip *g, const struct asked *a)
{
        return endpoint_equal(&a->peer, &g->self->endpoint);
}

static void send_response(struct gossip *g, const struct asked *a, struct raw payload, bool is_ack)
{
        struct message m = { .type = MESSAGE_RESPONSE,
                             .response = { .time = a->time,
                                           .id = a->id,
                                           .from = raw_of(g->self->name),
                                           .flags = is_ack ? RESPONSE_IS_ACK : 0,
                                           .payload = payload } };
        struct raw bytes = gossip_encode(g, &m);

        if (bytes.n - 1 > GOSSIP_QUERY_MAX) {
                gossip_dropped(g, GOSSIP_DROP_TOO_LARGE);
                return;
        }
        if (is_ours(g, a)) {
                query_responded(g, &m.response);
                return;
        }
        spread_send(g, &a->peer, NULL, bytes, false);
        answer_by_others(g, a, bytes);
}

/* Which of ours @name is, for whoever wonders which of two is the real one. */
static void answer_conflict(struct gossip *g, const struct asked *a, struct raw name)
{
        const struct member *m = member_find(g, name);
        struct message_conflict c = { 0 };
        struct buffer payload = { 0 }, tags = { 0 };

        if (m == g->self)
                return; /* it is about us, and others judge */
        if (m) {
                tags_put_map(&tags, m->tags.list, m->tags.n);
                c = (struct message_conflict){ .address = { m->address, m->n_address },
                                               .port = m->endpoint.port,
                                               .name = raw_of(m->name),
                                               .status = (uint8_t)m->status,
                                               .tags = raw_of_buffer(&tags) };
                memcpy(c.versions, m->versions, sizeof(c.versions));
        }
        message_encode_conflict(&payload, m ? &c : NULL);
        send_response(g, a, raw_of_buffer(&payload), false);
        buffer_done(&payload);
        buffer_done(&tags);
}

/* In the place of the one that ends first. */
static void remember(struct gossip *g, const struct asked *a)
{
        struct asked *place = &g->queries.asked[0];

        for (size_t i = 0; i < ASKED_MAX; i++) {
                if (g->queries.asked[i].end.usec < place->end.usec)
                        place = &g->queries.asked[i];
        }
        *place = *a;
}

/* What the pool asks for itself. */
static void answer_internal(struct gossip *g, const struct asked *a, const struct message_query *q)
{
        struct gossip_effect order = { 0 }, *e;

        if (raw_equal(q->name, raw_of(INTERNAL_PREFIX "conflict"))) {
                answer_conflict(g, a, q->payload);
                return;
        }
        if (!keys_question(g, q, &order))
                return; /* a ping, which was acknowledged, or something new */
        e = gossip_add(g, GOSSIP_KEYRING);
        e->key_order = order.key_order;
        e->payload = order.payload;
        e->time = a->time;
        e->id = a->id;
        remember(g, a);
}

static bool has_internal_name(const struct message_query *q)
{
        return q->name.n >= strlen(INTERNAL_PREFIX) &&
               memcmp(q->name.bytes, INTERNAL_PREFIX, strlen(INTERNAL_PREFIX)) == 0;
}

static void deliver(struct gossip *g, const struct asked *a, const struct message_query *q)
{
        struct gossip_effect *e;

        if (has_internal_name(q)) {
                answer_internal(g, a, q);
                return;
        }
        remember(g, a);
        e = gossip_add(g, GOSSIP_HEARD_QUERY);
        e->name = gossip_keep(g, q->name);
        e->payload = (struct raw){ gossip_keep(g, q->payload), q->payload.n };
        e->time = a->time;
        e->id = a->id;
        e->deadline = a->end;
}

static usec_t timeout_of(const struct message_query *q)
{
        usec_t timeout = q->timeout > 0 ? (usec_t)q->timeout / NSEC_PER_USEC : 0;

        return timeout < TIMEOUT_MAX ? timeout : TIMEOUT_MAX;
}

/* Gossip can miss a member, and states carry no queries. A small pool can afford to tell everybody. */
static void pass_on(struct gossip *g, struct raw query)
{
        spread(g, NEWS_OF_QUERIES, NULL, query);
        if (g->n_listed <= EVERYBODY_MAX + 1)
                spread_hurry(g);
}

void query_heard(struct gossip *g, const struct message_query *q, struct raw bytes)
{
        struct asked a = { .time = q->time,
                           .id = q->id,
                           .relays = q->relays,
                           .peer = { .port = q->port },
                           .end = instant_after(g->now, timeout_of(q)) };
        struct buffer id = { 0 };
        bool is_new;

        if (!lamport_witness(&g->queries.clock.now, q->time)) {
                gossip_dropped(g, GOSSIP_DROP_OLD);
                return;
        }
        msgpack_put_uint(&id, q->id);
        is_new = gossip_is_new(g, &g->queries.clock, q->time, raw_of_buffer(&id));
        buffer_done(&id);
        if (!is_new)
                return;
        if (!(q->flags & QUERY_STAYS_HERE))
                pass_on(g, bytes);
        if (!message_address(q->address, &a.peer.address) || q->source_node.n >= GOSSIP_NAME_SIZE ||
            !filter_matches(g, q->filters))
                return;
        if (q->source_node.n > 0)
                memcpy(a.source, q->source_node.bytes, q->source_node.n);
        if (q->flags & QUERY_WANTS_ACKS)
                send_response(g, &a, (struct raw){ 0 }, true);
        deliver(g, &a, q);
}

void query_respond(struct gossip *g, const struct gossip_event *event)
{
        struct buffer payload = { 0 };

        if (event->type == GOSSIP_KEYS_DONE)
                keys_put_answer(&payload, event->keyring);
        else
                buffer_put(&payload, event->payload.bytes, event->payload.n);
        for (size_t i = 0; i < ASKED_MAX; i++) {
                struct asked *a = &g->queries.asked[i];

                if (a->time != event->query_time || a->id != event->query_id ||
                    instant_reached(a->end, g->now))
                        continue;
                send_response(g, a, raw_of_buffer(&payload), false);
                *a = (struct asked){ 0 }; /* once */
                break;
        }
        buffer_done(&payload);
}

/* Only answers are passed on for others, and only whole ones. */
void query_relay(struct gossip *g, const struct message_relay *r)
{
        struct endpoint to = { .port = r->port };
        struct buffer b = { 0 };
        struct message m;

        buffer_put_u8(&b, MESSAGE_USER);
        buffer_put(&b, r->message.bytes, r->message.n);
        if (message_address(r->address, &to.address) &&
            message_decode(raw_of_buffer(&b), &m) == 0 && m.type == MESSAGE_RESPONSE)
                spread_send(g, &to, NULL, m.bytes, false);
        else
                gossip_dropped(g, GOSSIP_DROP_MALFORMED);
        buffer_done(&b);
}

/* Asking. */

static usec_t default_timeout(const struct gossip *g)
{
        return g->times.gossip_interval * TIMEOUT_MULT * gossip_log10_up(g->n_alive + 1);
}

static size_t n_questions(const struct gossip *g)
{
        size_t n = 0;

        for (const struct question *q = g->queries.open; q; q = q->next)
                n++;
        return n;
}

/* What the pool asks for itself has a form: a serf agent that is asked otherwise may end. */
static bool is_in_form(struct gossip *g, const struct message_query *q)
{
        struct gossip_effect order;

        return !has_internal_name(q) || raw_equal(q->name, raw_of(INTERNAL_PREFIX "ping")) ||
               raw_equal(q->name, raw_of(INTERNAL_PREFIX "conflict")) ||
               keys_question(g, q, &order);
}

static bool has_bad_expression(const struct gossip_query *q)
{
        for (size_t i = 0; i < q->n_tags; i++) {
                if (!gossip_expression_is_good(q->tags[i].value))
                        return true;
        }
        return false;
}

/* Why it cannot be asked, or NULL. */
static const char *ask(struct gossip *g, const struct gossip_query *q, uint64_t request)
{
        usec_t timeout = q->timeout > 0 ? q->timeout : default_timeout(g);
        struct buffer filters = { 0 };
        struct message m = { .type = MESSAGE_QUERY,
                             .query = { .time = g->queries.clock.now,
                                        .id = (uint32_t)random_next(&g->random),
                                        .address = { g->self->address, g->self->n_address },
                                        .port = g->self->endpoint.port,
                                        .source_node = raw_of(g->self->name),
                                        .flags = q->wants_acks ? QUERY_WANTS_ACKS : 0,
                                        .relays = q->relays,
                                        .name = q->name,
                                        .payload = q->payload } };
        struct question *question;
        struct buffer bytes = { 0 };

        if (n_questions(g) == GOSSIP_QUERIES_MAX)
                return "too many queries are waiting for answers";
        if (!is_in_form(g, &m.query))
                return "names that begin with _serf_ are reserved";
        if (has_bad_expression(q))
                return "a tag filter is not a valid regular expression, or is too long";
        timeout = timeout < TIMEOUT_MAX ? timeout : TIMEOUT_MAX;
        m.query.timeout = (int64_t)(timeout * NSEC_PER_USEC);
        if (q->n_nodes + q->n_tags > 0)
                filter_put(&filters, q);
        m.query.filters = raw_of_buffer(&filters);
        message_encode(&m, &bytes);
        if (bytes.n - 1 > GOSSIP_QUERY_MAX) {
                buffer_done(&filters);
                buffer_done(&bytes);
                return "the query is too long: the limit is 1024 bytes, including filters";
        }
        question = must_alloc(1, sizeof(*question));
        *question = (struct question){ .request = request,
                                       .is_internal = request == 0,
                                       .time = m.query.time,
                                       .id = m.query.id,
                                       .end = instant_after(g->now, timeout),
                                       .next = g->queries.open };
        g->queries.open = question;
        query_heard(g, &m.query, raw_of_buffer(&bytes));
        spread_hurry(g);
        buffer_done(&filters);
        buffer_done(&bytes);
        return NULL;
}

void query_ask(struct gossip *g, const struct gossip_event *event)
{
        const char *problem = ask(g, event->query, event->request);

        if (problem)
                gossip_answer(g, event->request, false, 0, problem);
}

void query_ask_about_us(struct gossip *g)
{
        struct gossip_query q = { .name = raw_of(INTERNAL_PREFIX "conflict"),
                                  .payload = raw_of(g->self->name) };

        for (const struct question *open = g->queries.open; open; open = open->next) {
                if (open->is_internal)
                        return;
        }
        (void)ask(g, &q, 0); /* or when the other one is heard of again */
}

/* Each member counts once. */
static bool is_first(char ***names, size_t *n, size_t *n_max, struct raw from)
{
        for (size_t i = 0; i < *n; i++) {
                if (raw_equal(from, raw_of((*names)[i])))
                        return false;
        }
        if (*n == GOSSIP_MEMBERS_MAX)
                return false;
        MUST_GROW(*names, *n, *n_max);
        (*names)[(*n)++] = must_copy(from.bytes, from.n);
        return true;
}

/* What another one says about the member of our name. */
static void judge(struct gossip *g, struct question *q, struct raw payload)
{
        struct message_conflict c;
        struct address address;

        if (!message_decode_conflict(payload, &c) || !message_address(c.address, &address))
                return;
        if (c.port == g->self->endpoint.port && address_equal(&address, &g->self->endpoint.address))
                q->n_for_us++;
        else
                q->n_against_us++;
}

static void take_response(struct gossip *g, struct question *q, const struct message_response *r)
{
        bool is_ack = r->flags & RESPONSE_IS_ACK;
        struct gossip_effect *e;

        if (is_ack ? !is_first(&q->acked, &q->n_acked, &q->n_acked_max, r->from)
                   : !is_first(&q->responded, &q->n_responded, &q->n_responded_max, r->from))
                return;
        if (q->is_internal) {
                judge(g, q, r->payload);
                return;
        }
        e = gossip_add(g, is_ack ? GOSSIP_ACKED : GOSSIP_RESPONDED);
        e->request = q->request;
        e->name = gossip_keep(g, r->from);
        e->payload = (struct raw){ gossip_keep(g, r->payload), r->payload.n };
}

void query_responded(struct gossip *g, const struct message_response *r)
{
        for (struct question *q = g->queries.open; q; q = q->next) {
                if (q->time == r->time && q->id == r->id) {
                        take_response(g, q, r);
                        return;
                }
        }
}

static void free_names(char **names, size_t n)
{
        for (size_t i = 0; i < n; i++)
                free(names[i]);
        free(names);
}

static void end_question(struct question **at)
{
        struct question *q = *at;

        *at = q->next;
        free_names(q->acked, q->n_acked);
        free_names(q->responded, q->n_responded);
        free(q);
}

void query_forget(struct gossip *g, uint64_t request)
{
        for (struct question **at = &g->queries.open; *at; at = &(*at)->next) {
                if ((*at)->request == request) {
                        end_question(at);
                        return;
                }
        }
}

void query_give_up(struct gossip *g, const char *text)
{
        while (g->queries.open) {
                gossip_answer(g, g->queries.open->request, false, 0, text);
                end_question(&g->queries.open);
        }
}

void query_look(struct gossip *g)
{
        for (struct question **at = &g->queries.open; *at;) {
                if (!instant_reached((*at)->end, g->now)) {
                        at = &(*at)->next;
                        continue;
                }
                if ((*at)->n_against_us > (*at)->n_for_us) {
                        gossip_add(g, GOSSIP_EXPELLED);
                        g->serf.leaving = HAS_LEFT;
                }
                gossip_answer(g, (*at)->request, true, (*at)->n_responded, "");
                end_question(at);
        }
}

struct instant query_deadline(const struct gossip *g)
{
        struct instant at = INSTANT_FOREVER;

        for (const struct question *q = g->queries.open; q; q = q->next)
                at = instant_earlier(at, q->end);
        return at;
}

void query_done(struct gossip *g)
{
        while (g->queries.open)
                end_question(&g->queries.open);
        lamport_done(&g->queries.clock);
}

void query_init(struct gossip *g, uint64_t last, uint64_t secret)
{
        lamport_init(&g->queries.clock, last, secret);
}
