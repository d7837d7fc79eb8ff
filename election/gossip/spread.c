/*
 * Messages on their way through the pool. Each is sent a number of times that grows with the
 * logarithm of the pool, together with others in one packet; what was sent least goes first.
 */
#include "election/gossip/internal.h"

enum { MESSAGE_MIN = 24 }; /* bytes of the shortest one that is spread */

void spread_init(struct gossip *g)
{
        g->spreading.at = instant_after(g->now, random_below(&g->random, g->times.gossip_interval));
}

void spread_done(struct gossip *g)
{
        news_done(&g->spreading.news);
        buffer_done(&g->spreading.packet);
}

void spread_hurry(struct gossip *g)
{
        g->spreading.is_urgent = true;
}

/* Bytes of a message that has a packet for itself. */
static size_t message_max(const struct gossip *g)
{
        return GOSSIP_PACKET_MAX - PACKET_CHECKSUM_COST - 2 * PACKET_COMPOUND_COST - g->seal_bytes;
}

void spread(struct gossip *g, enum news_kind kind, struct member *about, struct raw message)
{
        if (message.n > message_max(g)) /* it would wait for ever */
                gossip_dropped(g, GOSSIP_DROP_TOO_LARGE);
        else if (!news_add(&g->spreading.news, kind, about ? &about->news : NULL, message))
                gossip_dropped(g, GOSSIP_DROP_NO_ROOM);
}

/* Packets. */

static size_t cost_of(size_t n)
{
        return n + PACKET_COMPOUND_COST;
}

static size_t room(const struct gossip *g)
{
        size_t used = g->spreading.packet.n + g->spreading.n_lengths * PACKET_COMPOUND_COST +
                      PACKET_COMPOUND_COST + PACKET_CHECKSUM_COST + g->seal_bytes;

        if (g->spreading.n_lengths == PACKET_COMPOUND_MAX || used >= GOSSIP_PACKET_MAX)
                return 0;
        return GOSSIP_PACKET_MAX - used;
}

static void begin_packet(struct gossip *g)
{
        buffer_clear(&g->spreading.packet);
        g->spreading.n_lengths = 0;
}

static void put_message(struct gossip *g, struct raw message)
{
        buffer_put(&g->spreading.packet, message.bytes, message.n);
        g->spreading.lengths[g->spreading.n_lengths++] = message.n;
}

/* The same message is sent that often. */
static unsigned transmits(const struct gossip *g)
{
        unsigned n = g->times.retransmit_mult * gossip_log10_up(g->n_listed + 1);

        return n < TRANSMITS_MAX ? n : TRANSMITS_MAX;
}

/* A message that fits into the packet goes along. */
static enum news_answer take_along(void *userdata, struct raw message)
{
        struct gossip *g = userdata;

        if (room(g) < MESSAGE_MIN)
                return NEWS_FULL;
        if (cost_of(message.n) > room(g))
                return NEWS_TOO_LONG;
        put_message(g, message);
        return NEWS_TAKEN;
}

static void fill_packet(struct gossip *g)
{
        news_tell(&g->spreading.news, transmits(g), take_along, g);
}

static void send_packet(struct gossip *g, const struct endpoint *to, const struct member *member)
{
        struct gossip_effect *e;
        bool has_checksum = member && member->versions[1] >= PROTOCOL_CHECKSUM;

        if (g->spreading.n_lengths == 0)
                return; /* a checksum of nothing ends a serf agent */
        buffer_clear(&g->out);
        packet_put(&g->out, g->spreading.packet.bytes, g->spreading.lengths, g->spreading.n_lengths,
                   has_checksum);
        if (g->spreading.n_packets == PACKETS_MAX || g->out.n + g->seal_bytes > GOSSIP_PACKET_MAX) {
                gossip_dropped(g, g->spreading.n_packets == PACKETS_MAX ? GOSSIP_DROP_NO_ROOM
                                                                        : GOSSIP_DROP_TOO_LARGE);
                return;
        }
        g->spreading.n_packets++;
        e = gossip_add(g, GOSSIP_SEND);
        e->peer = *to;
        e->bytes = gossip_keep(g, raw_of_buffer(&g->out));
        e->n = g->out.n;
        g->stats.n_packets_sent++;
}

void spread_send(struct gossip *g, const struct endpoint *to, const struct member *member,
                 struct raw message, bool with_news)
{
        begin_packet(g);
        put_message(g, message);
        if (with_news)
                fill_packet(g);
        send_packet(g, to, member);
}

void spread_send_two(struct gossip *g, const struct member *to, struct raw first, struct raw second)
{
        begin_packet(g);
        put_message(g, first);
        put_message(g, second);
        send_packet(g, &to->endpoint, to);
}

/* Who died a moment ago hears of it: it may not be true. */
static bool is_worth_telling(const struct gossip *g, const struct member *m,
                             const struct member *but)
{
        (void)but;
        if (m == g->self || !m->is_listed || m->state == NODE_LEFT)
                return false;
        return m->state != NODE_DEAD ||
               !instant_reached(instant_after(m->state_since, g->times.gossip_to_the_dead), g->now);
}

/* Each listener gets what was told least, so that all is told by all together. */
static void tell_some(struct gossip *g)
{
        struct member *listeners[EVERYBODY_MAX];
        size_t n = g->times.gossip_nodes < EVERYBODY_MAX ? g->times.gossip_nodes : EVERYBODY_MAX;

        n = news_are_none(&g->spreading.news)
                    ? 0
                    : member_choose(g, is_worth_telling, NULL, n, listeners);
        for (size_t i = 0; i < n; i++) {
                begin_packet(g);
                fill_packet(g);
                send_packet(g, &listeners[i]->endpoint, listeners[i]);
        }
}

/* All get the same, which counts as told once: the usual rounds follow for those who missed it. */
static void tell_everybody(struct gossip *g)
{
        struct member *listeners[EVERYBODY_MAX];
        size_t n = member_choose(g, is_worth_telling, NULL, EVERYBODY_MAX, listeners);

        if (news_are_none(&g->spreading.news) || n == 0)
                return;
        begin_packet(g);
        fill_packet(g);
        for (size_t i = 0; i < n; i++)
                send_packet(g, &listeners[i]->endpoint, listeners[i]);
}

/* However fast others make us say something, it goes out in so many rounds only. */
#define URGENT_INTERVAL (10 * USEC_PER_MSEC)

struct instant spread_deadline(const struct gossip *g)
{
        if (news_are_none(&g->spreading.news))
                return INSTANT_FOREVER;
        return g->spreading.is_urgent ? instant_earlier(g->spreading.urgent_at, g->spreading.at)
                                      : g->spreading.at;
}

void spread_look(struct gossip *g)
{
        if (g->spreading.is_urgent && instant_reached(g->spreading.urgent_at, g->now)) {
                g->spreading.is_urgent = false;
                g->spreading.urgent_at = instant_after(g->now, URGENT_INTERVAL);
                tell_everybody(g);
        }
        if (!instant_reached(g->spreading.at, g->now))
                return;
        g->spreading.at = instant_after(g->now, g->times.gossip_interval);
        tell_some(g);
}
