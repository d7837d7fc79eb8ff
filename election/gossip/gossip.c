/*
 * One member of the pool: each event goes to the file that it concerns, then all that has become due
 * is done, in one order.
 */
#include "election/gossip/gossip.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "election/base/memory.h"
#include "election/gossip/internal.h"

#define MSEC(n) ((n)*USEC_PER_MSEC)
#define SEC(n) ((n)*USEC_PER_SEC)

/* Who runs later than this cannot tell whether others are late. */
#define STARVED_AFTER MSEC(60)

/* Those of memberlist's profiles; the watch is ours. */
static const struct gossip_times times[GOSSIP_PROFILES] = {
        [GOSSIP_LAN] = { .probe_interval = SEC(1),
                         .probe_timeout = MSEC(500),
                         .indirect_checks = 3,
                         .suspicion_mult = 4,
                         .retransmit_mult = 4,
                         .gossip_interval = MSEC(200),
                         .gossip_nodes = 3,
                         .gossip_to_the_dead = SEC(30),
                         .push_pull_interval = SEC(30),
                         .stream_timeout = SEC(10),
                         .watch_interval = MSEC(200),
                         .watch_patience = MSEC(150) },
        [GOSSIP_WAN] = { .probe_interval = SEC(5),
                         .probe_timeout = SEC(3),
                         .indirect_checks = 3,
                         .suspicion_mult = 6,
                         .retransmit_mult = 4,
                         .gossip_interval = MSEC(500),
                         .gossip_nodes = 4,
                         .gossip_to_the_dead = SEC(60),
                         .push_pull_interval = SEC(60),
                         .stream_timeout = SEC(30),
                         .watch_interval = SEC(2),
                         .watch_patience = SEC(1) },
        [GOSSIP_LOCAL] = { .probe_interval = SEC(1),
                           .probe_timeout = MSEC(200),
                           .indirect_checks = 1,
                           .suspicion_mult = 3,
                           .retransmit_mult = 2,
                           .gossip_interval = MSEC(100),
                           .gossip_nodes = 3,
                           .gossip_to_the_dead = SEC(15),
                           .push_pull_interval = SEC(15),
                           .stream_timeout = SEC(1),
                           .watch_interval = MSEC(200),
                           .watch_patience = MSEC(100) },
};

const struct gossip_times *gossip_times(enum gossip_profile profile)
{
        return &times[profile];
}

unsigned gossip_log10_up(size_t n)
{
        unsigned digits = 0;

        for (size_t power = 1; power < n; power *= 10)
                digits++;
        return digits;
}

/* Effects. */

struct gossip_effect *gossip_add(struct gossip *g, enum gossip_effect_type type)
{
        struct gossip_effect *e;

        MUST_GROW(g->effects, g->n_effects, g->n_effects_max);
        e = &g->effects[g->n_effects++];
        *e = (struct gossip_effect){ .type = type, .text = "", .name = "" };
        return e;
}

const void *gossip_keep(struct gossip *g, struct raw bytes)
{
        struct kept *k = must_alloc(1, sizeof(*k) + bytes.n + 1);

        if (bytes.n > 0)
                memcpy(k->bytes, bytes.bytes, bytes.n);
        k->next = g->kept;
        g->kept = k;
        return k->bytes;
}

static void forget_kept(struct gossip *g)
{
        while (g->kept) {
                struct kept *next = g->kept->next;

                free(g->kept);
                g->kept = next;
        }
}

void gossip_note(struct gossip *g, enum gossip_note note, struct raw name,
                 const struct endpoint *peer)
{
        struct gossip_effect *e = gossip_add(g, GOSSIP_NOTE);

        e->note = note;
        e->name = gossip_keep(g, name);
        if (peer)
                e->peer = *peer;
}

void gossip_answer(struct gossip *g, uint64_t request, bool ok, size_t count, const char *text)
{
        struct gossip_effect *e;

        if (request == 0)
                return;
        e = gossip_add(g, GOSSIP_ANSWERED);
        e->request = request;
        e->ok = ok;
        e->count = count;
        e->text = gossip_keep(g, raw_of(text));
}

void gossip_dropped(struct gossip *g, enum gossip_drop why)
{
        g->stats.n_dropped[why]++;
}

bool gossip_is_new(struct gossip *g, struct lamport *l, uint64_t time, struct raw what)
{
        enum lamport_verdict verdict = lamport_hear(l, time, what);

        if (verdict == LAMPORT_OLD)
                gossip_dropped(g, GOSSIP_DROP_OLD);
        if (verdict == LAMPORT_NO_ROOM)
                gossip_dropped(g, GOSSIP_DROP_NO_ROOM);
        return verdict == LAMPORT_NEW;
}

struct raw gossip_encode(struct gossip *g, const struct message *m)
{
        buffer_clear(&g->scratch);
        message_encode(m, &g->scratch);
        return raw_of_buffer(&g->scratch);
}

/* What comes in. */

void gossip_heard(struct gossip *g, const struct endpoint *from, struct raw bytes)
{
        struct message m;
        int r = message_decode(bytes, &m);

        if (r < 0) {
                gossip_dropped(g, r == -ENOTSUP ? GOSSIP_DROP_UNKNOWN : GOSSIP_DROP_MALFORMED);
                return;
        }
        switch (m.type) {
        case MESSAGE_PING:
                ping_heard(g, from, &m.ping);
                break;
        case MESSAGE_INDIRECT_PING:
                ping_asked(g, from, &m.ping);
                break;
        case MESSAGE_ACK:
                ping_acked(g, from, &m.ack);
                break;
        case MESSAGE_NACK:
                ping_nacked(g, &m.ack);
                break;
        case MESSAGE_ALIVE:
                member_alive(g, &m.node, m.bytes);
                break;
        case MESSAGE_SUSPECT:
                member_suspected(g, &m.accusation, m.bytes);
                break;
        case MESSAGE_DEAD:
                member_dead(g, &m.accusation, m.bytes);
                break;
        case MESSAGE_LEAVE:
        case MESSAGE_JOIN:
                serf_intent(g, &m);
                break;
        case MESSAGE_EVENT:
                event_heard(g, &m.event, m.bytes);
                break;
        case MESSAGE_QUERY:
                query_heard(g, &m.query, m.bytes);
                break;
        case MESSAGE_RESPONSE:
                query_responded(g, &m.response);
                break;
        case MESSAGE_RELAY:
                query_relay(g, &m.relay);
                break;
        case MESSAGE_PUSH_PULL:
        case MESSAGE_SERF_STATE:
        case MESSAGE_ERROR:
        case MESSAGE_COMPOUND:
        case MESSAGE_USER:
        case MESSAGE_COMPRESS:
        case MESSAGE_HAS_CRC:
        case MESSAGE_CONFLICT:
        case MESSAGE_KEY_QUESTION:
        case MESSAGE_KEY_ANSWER:
                gossip_dropped(g, GOSSIP_DROP_UNKNOWN); /* has no place in a datagram */
                break;
        }
}

struct heard {
        struct gossip *gossip;
        const struct endpoint *from;
};

static void hear_one(void *userdata, struct raw message)
{
        struct heard *h = userdata;

        gossip_heard(h->gossip, h->from, message);
}

static void hear_packet(struct gossip *g, const struct gossip_event *event)
{
        struct heard h = { g, &event->peer };
        int r;

        g->stats.n_packets_received++;
        r = packet_open((struct raw){ event->bytes, event->n }, &g->space, hear_one, &h);
        if (r < 0)
                gossip_dropped(g, r == -E2BIG    ? GOSSIP_DROP_TOO_LARGE
                                  : r == -EILSEQ ? GOSSIP_DROP_CHECKSUM
                                                 : GOSSIP_DROP_MALFORMED);
}

static void doubt(struct gossip *g, const char *name)
{
        struct member *m = member_find(g, raw_of(name));

        if (m)
                watch_doubt(g, m);
}

static void refused(struct gossip *g, const struct endpoint *peer)
{
        struct member *m = member_by_endpoint(g, peer);

        if (m)
                watch_refused(g, m);
}

static void set_tags(struct gossip *g, const struct gossip_event *event)
{
        buffer_clear(&g->scratch);
        if (!tags_encode(event->tags, event->n_tags, &g->scratch)) {
                gossip_answer(g, event->request, false, 0, "the tags are too long");
                return;
        }
        member_set_meta(g->self, raw_of_buffer(&g->scratch));
        member_announce(g, g->self->incarnation);
        serf_updated(g, g->self);
        gossip_answer(g, event->request, true, 0, "");
}

static void take_event(struct gossip *g, const struct gossip_event *event)
{
        switch (event->type) {
        case GOSSIP_TIMEOUT:
                break;
        case GOSSIP_PACKET:
                hear_packet(g, event);
                break;
        case GOSSIP_REFUSED:
                refused(g, &event->peer);
                break;
        case GOSSIP_REQUESTED:
                exchange_requested(g, event);
                break;
        case GOSSIP_REPLIED:
                exchange_replied(g, event);
                break;
        case GOSSIP_DOUBT:
                doubt(g, event->name);
                break;
        case GOSSIP_VOUCHED:
                watch_vouched(g, member_find(g, raw_of(event->name)), event->within);
                probe_join(g, event->within);
                break;
        case GOSSIP_JOIN:
                exchange_join(g, event);
                break;
        case GOSSIP_SEEDS:
                exchange_set_seeds(g, event);
                break;
        case GOSSIP_CLOSE:
                watch_set_close(g, event);
                break;
        case GOSSIP_LEAVE:
                serf_leave(g, event->request);
                break;
        case GOSSIP_FORCE_LEAVE:
                serf_force_leave(g, event);
                break;
        case GOSSIP_TAGS:
                set_tags(g, event);
                break;
        case GOSSIP_SEND_EVENT:
                event_send(g, event);
                break;
        case GOSSIP_ASK:
                query_ask(g, event);
                break;
        case GOSSIP_FORGET:
                query_forget(g, event->request);
                break;
        case GOSSIP_RESPOND:
        case GOSSIP_KEYS_DONE:
                query_respond(g, event);
                break;
        }
}

/* Whoever did not run in time has heard nothing meanwhile: it is not the others who were silent. */
static void look_at_ourselves(struct gossip *g)
{
        if (!instant_reached(instant_after(g->ran_until, STARVED_AFTER), g->now))
                return;
        if (instant_reached(g->starved_until, g->now))
                gossip_note(g, GOSSIP_NOTE_STARVED, raw_of(""), NULL);
        g->starved_until = instant_after(g->now, 2 * g->times.watch_patience + STARVED_AFTER);
}

/* Whoever has left says nothing more, but leaves nobody waiting either. */
#define HAS_LEFT_TEXT "this node has left the pool until its next start"

static void give_up(struct gossip *g)
{
        exchange_give_up(g, HAS_LEFT_TEXT);
        query_give_up(g, HAS_LEFT_TEXT);
        gossip_answer(g, g->serf.leave_request, false, 0, HAS_LEFT_TEXT);
}

static void turn_away(struct gossip *g, const struct gossip_event *event)
{
        gossip_answer(g, event->request, false, 0, HAS_LEFT_TEXT);
        if (event->type == GOSSIP_REQUESTED)
                gossip_add(g, GOSSIP_REPLY)->stream = event->stream;
}

void gossip_step(struct gossip *g, const struct gossip_event *event, struct gossip_effects *ret)
{
        assert(instant_reached(g->now, event->now));
        forget_kept(g);
        g->n_effects = 0;
        g->spreading.n_packets = g->n_expressions = 0;
        g->now = event->now;
        if (g->serf.leaving == HAS_LEFT) {
                turn_away(g, event);
        } else {
                look_at_ourselves(g);
                take_event(g, event);
                ping_look(g);
                watch_look(g);
                probe_look(g);
                member_look_at_suspects(g);
                exchange_look(g);
                query_look(g);
                serf_look(g);
                spread_look(g);
                if (g->serf.leaving == HAS_LEFT)
                        give_up(g);
        }
        g->ran_until = gossip_deadline(g);
        *ret = (struct gossip_effects){ g->effects, g->n_effects };
}

struct instant gossip_deadline(const struct gossip *g)
{
        struct instant at = spread_deadline(g);

        if (g->serf.leaving == HAS_LEFT)
                return INSTANT_FOREVER;
        at = instant_earlier(at, ping_deadline(g));
        at = instant_earlier(at, watch_deadline(g));
        at = instant_earlier(at, probe_deadline(g));
        at = instant_earlier(at, member_suspects_deadline(g));
        at = instant_earlier(at, exchange_deadline(g));
        at = instant_earlier(at, query_deadline(g));
        return instant_earlier(at, serf_deadline(g));
}

/* Start and end. */

static const uint8_t our_versions[VERSIONS_SIZE] = { 1, 5, 2, 2, 5, 5 };

/* The first thing that we know is ourselves. */
static void enter_ourselves(struct gossip *g, const struct gossip_config *config)
{
        struct member *m = member_add(g, raw_of(config->name));
        struct buffer b = { 0 };
        bool fits = tags_encode(config->tags, config->n_tags, &b);

        assert(fits); /* whoever reads the configuration has looked */
        m->endpoint = config->advertise;
        m->n_address = address_size(&config->advertise.address);
        memcpy(m->address, &config->advertise.address.v6, m->n_address);
        memcpy(m->versions, our_versions, sizeof(our_versions));
        member_set_meta(m, raw_of_buffer(&b));
        m->state = NODE_ALIVE;
        m->is_listed = true;
        g->n_listed = g->n_alive = 1;
        g->self = m;
        buffer_done(&b);
        member_announce(g, 0);
        serf_joined(g, m);
}

struct gossip *gossip_new(const struct gossip_config *config, struct instant now)
{
        struct gossip *g = must_alloc(1, sizeof(*g));

        assert(config->name[0] && strlen(config->name) < GOSSIP_NAME_SIZE);
        g->times = config->times;
        g->seal_bytes = config->seal_bytes;
        g->random.state = config->seed;
        g->now = g->ran_until = now;
        place_init(&g->place, config->seed);
        lamport_init(&g->events, config->clocks.events, config->seed);
        query_init(g, config->clocks.queries, config->seed);
        probe_init(g);
        spread_init(g);
        exchange_init(g);
        serf_init(g, config->clocks.members);
        enter_ourselves(g, config);
        return g;
}

void gossip_free(struct gossip *g)
{
        if (!g)
                return;
        spread_done(g); /* before the members that are spoken of */
        for (size_t i = 0; i < g->n_members; i++)
                member_free(g->members[i]);
        free(g->members);
        probe_done(g);
        query_done(g);
        lamport_done(&g->events);
        packet_space_done(&g->space);
        ping_done(g);
        buffer_done(&g->scratch);
        buffer_done(&g->out);
        free(g->effects);
        forget_kept(g);
        free(g);
}

/* What others may look at. */

size_t gossip_n_members(const struct gossip *g)
{
        return g->n_members;
}

static const struct gossip_coordinate *coordinate_of(const struct gossip *g, const struct member *m)
{
        if (m == g->self)
                return g->place.n_measured > 0 ? &g->place.coordinate : NULL;
        return m->has_coordinate ? &m->coordinate : NULL;
}

static void show(const struct gossip *g, const struct member *m, struct gossip_member *ret)
{
        *ret = (struct gossip_member){ .name = m->name,
                                       .endpoint = m->endpoint,
                                       .status = m->status,
                                       .tags = m->tags.list,
                                       .n_tags = m->tags.n,
                                       .since = m->status_since,
                                       .has_rtt = m->rtt > 0,
                                       .rtt = m->rtt,
                                       .coordinate = coordinate_of(g, m) };
        memcpy(ret->versions, m->versions, sizeof(ret->versions));
}

bool gossip_member_at(const struct gossip *g, size_t i, struct gossip_member *ret)
{
        if (i >= g->n_members)
                return false;
        show(g, g->members[i], ret);
        return true;
}

bool gossip_member_by_name(const struct gossip *g, const char *name, struct gossip_member *ret)
{
        const struct member *m = member_find(g, raw_of(name));

        if (m)
                show(g, m, ret);
        return m;
}

struct gossip_clocks gossip_clocks(const struct gossip *g)
{
        return (struct gossip_clocks){ g->serf.clock - 1, g->events.now - 1,
                                       g->queries.clock.now - 1 };
}

void gossip_stats(const struct gossip *g, struct gossip_stats *ret)
{
        *ret = g->stats;
        ret->health_score = g->probing.health;
        ret->n_coordinate_resets = g->place.n_resets;
        for (size_t i = 0; i < g->n_members; i++) {
                ret->n_failed += g->members[i]->status == GOSSIP_FAILED;
                ret->n_left += g->members[i]->status == GOSSIP_LEFT;
        }
        ret->n_queued_members = g->spreading.news.n[NEWS_OF_MEMBERS];
        ret->n_queued_intents = g->spreading.news.n[NEWS_OF_INTENTS];
        ret->n_queued_events = g->spreading.news.n[NEWS_OF_EVENTS];
        ret->n_queued_queries = g->spreading.news.n[NEWS_OF_QUERIES];
}

const char *gossip_status_name(enum gossip_status s)
{
        static const char *const names[GOSSIP_STATUSES] = { "none", "alive", "leaving", "left",
                                                            "failed" };

        return names[s];
}

const char *gossip_change_name(enum gossip_change c)
{
        static const char *const names[GOSSIP_CHANGES] = { "member-join", "member-leave",
                                                           "member-failed", "member-update",
                                                           "member-reap" };

        return names[c];
}

const char *gossip_evidence_name(enum gossip_evidence e)
{
        static const char *const names[GOSSIP_EVIDENCES] = { "well",      "late",    "suspected",
                                                             "confirmed", "refused", "dead",
                                                             "goodbye" };

        return names[e];
}

const char *gossip_drop_name(enum gossip_drop d)
{
        static const char *const names[GOSSIP_DROPS] = { "malformed", "checksum", "too_large",
                                                         "unknown",   "no_room",  "old" };

        return names[d];
}
