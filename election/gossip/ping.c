/* Pings and their answers: ours, those of others, and those that we send for others. */
#include <string.h>
#include <sys/param.h>

#include "election/gossip/internal.h"

#define RELAY_PINGS 4 /* until we say that there is no answer */

/* Nobody probes us more than once a second, and we move as often; whoever watches us asks more often. */
#define COORDINATE_INTERVAL (900 * USEC_PER_MSEC)

/* Ours. */

uint32_t ping_expect(struct gossip *g, struct member *m, enum ping_purpose purpose)
{
        uint32_t sequence = ++g->pings.sequence != 0 ? g->pings.sequence : ++g->pings.sequence;

        g->pings.list[sequence % PINGS_MAX] = (struct ping){
                .sequence = sequence, .purpose = purpose, .member = m, .sent = g->now
        };
        return sequence;
}

static struct message ping_from_us(const struct gossip *g, struct raw node, uint32_t sequence)
{
        return (struct message){ .type = MESSAGE_PING,
                                 .ping = {
                                         .sequence = sequence,
                                         .node = node,
                                         .source_address = { g->self->address, g->self->n_address },
                                         .source_node = raw_of(g->self->name),
                                         .source_port = g->self->endpoint.port } };
}

uint32_t ping_member(struct gossip *g, struct member *m, enum ping_purpose purpose)
{
        uint32_t sequence = ping_expect(g, m, purpose);
        struct message ping = ping_from_us(g, raw_of(m->name), sequence);

        /* A watched member is asked often: news would go to it only, and be worn out. */
        spread_send(g, &m->endpoint, NULL, gossip_encode(g, &ping), purpose == PING_PROBE);
        return sequence;
}

usec_t ping_round_trip(const struct gossip *g, const struct member *m)
{
        if (m->rtt == 0 && watch_is_close(g, m))
                return g->times.probe_timeout;
        return MIN(m->rtt, g->times.probe_timeout);
}

struct relayers ping_by_others(struct gossip *g, struct member *m, uint32_t sequence, size_t n)
{
        struct member *others[EVERYBODY_MAX];
        size_t n_others = member_choose(g, member_is_other, m,
                                        n < EVERYBODY_MAX ? n : EVERYBODY_MAX, others);
        struct relayers asked = { 0 };

        for (size_t i = 0; i < n_others; i++) {
                struct message ask = ping_from_us(g, raw_of(m->name), sequence);

                ask.type = MESSAGE_INDIRECT_PING;
                ask.ping.target = (struct raw){ m->address, m->n_address };
                ask.ping.port = m->endpoint.port;
                ask.ping.wants_nack = others[i]->versions[1] >= PROTOCOL_NACK;
                asked.n_nacks += ask.ping.wants_nack;
                asked.round_trip_max = MAX(asked.round_trip_max, ping_round_trip(g, others[i]));
                spread_send(g, &others[i]->endpoint, NULL, gossip_encode(g, &ask), false);
        }
        return asked;
}

void ping_forget(struct gossip *g, const struct member *m)
{
        for (size_t i = 0; i < PINGS_MAX; i++) {
                if (g->pings.list[i].member == m)
                        g->pings.list[i].sequence = 0;
        }
}

/* Those of others. */

/* Where the answer to a ping goes. */
static struct endpoint asker_of(const struct endpoint *from, const struct message_ping *p)
{
        struct endpoint asker = { .port = p->source_port };

        if (p->source_port == 0 || !message_address(p->source_address, &asker.address))
                return *from;
        return asker;
}

static void send_ack(struct gossip *g, const struct endpoint *to, const struct message_ack *a)
{
        struct message ack = { .type = MESSAGE_ACK, .ack = *a };

        spread_send(g, to, NULL, gossip_encode(g, &ack), true);
}

static void send_nack(struct gossip *g, const struct endpoint *to, uint32_t sequence)
{
        struct message nack = { .type = MESSAGE_NACK, .ack = { .sequence = sequence } };

        spread_send(g, to, NULL, gossip_encode(g, &nack), true);
}

/* Where we are in the network, for @asker, which may be NULL; nothing if it has heard that just now. */
static struct raw our_place(struct gossip *g, struct member *asker)
{
        if (asker && !instant_reached(asker->knows_ours_until, g->now))
                return (struct raw){ 0 };
        if (asker)
                asker->knows_ours_until = instant_after(g->now, COORDINATE_INTERVAL);
        if (g->pings.place.n == 0)
                coordinate_encode(&g->place.coordinate, &g->pings.place);
        return raw_of_buffer(&g->pings.place);
}

void ping_heard(struct gossip *g, const struct endpoint *from, const struct message_ping *p)
{
        struct endpoint asker = asker_of(from, p);
        struct member *m = p->source_node.n > 0 ? member_find(g, p->source_node) : NULL;

        if (p->node.n > 0 && !raw_equal(p->node, raw_of(g->self->name)))
                return; /* meant for somebody who had our address before */
        if (m && !address_equal(&m->endpoint.address, &from->address))
                m = NULL;
        send_ack(g, &asker,
                 &(struct message_ack){ .sequence = p->sequence, .payload = our_place(g, m) });
        if (!m)
                return;
        watch_heard(g, m);
        if (!member_is_reachable(m))
                exchange_with_returned(g, m);
}

/* For others. */

static usec_t relay_patience(const struct gossip *g)
{
        usec_t patience = g->times.watch_patience + g->times.watch_patience / 3;

        if (patience == 0 || patience > g->times.probe_timeout)
                return g->times.probe_timeout;
        return patience;
}

static void relay_ping(struct gossip *g, struct relay *r)
{
        struct message ping = ping_from_us(g, raw_of(r->node), r->ours);

        spread_send(g, &r->target, NULL, gossip_encode(g, &ping), false);
        r->again = instant_after(g->now, relay_patience(g) / RELAY_PINGS);
}

/* Whoever asks after a dead member has missed the news. */
static void tell_death(struct gossip *g, const struct endpoint *asker, const struct member *m)
{
        struct message death = { .type = MESSAGE_DEAD };

        if (!m || !m->is_listed || member_is_reachable(m))
                return;
        death.accusation = (struct message_accusation){
                .from = raw_of(m->state == NODE_LEFT ? m->name : g->self->name),
                .node = raw_of(m->name),
                .incarnation = m->incarnation,
        };
        spread_send(g, asker, NULL, gossip_encode(g, &death), false);
}

void ping_asked(struct gossip *g, const struct endpoint *from, const struct message_ping *p)
{
        struct endpoint target = { .port = p->port != 0 ? p->port : g->self->endpoint.port };
        const struct member *m = member_find(g, p->node);
        usec_t patience = relay_patience(g) + (m ? ping_round_trip(g, m) : 0);
        size_t i = 0;

        while (i < RELAYS_MAX && g->pings.relays[i].is_open)
                i++;
        if (i == RELAYS_MAX) {
                gossip_dropped(g, GOSSIP_DROP_NO_ROOM);
                return;
        }
        if (!message_address(p->target, &target.address) || p->node.n >= GOSSIP_NAME_SIZE) {
                gossip_dropped(g, GOSSIP_DROP_MALFORMED);
                return;
        }
        g->pings.relays[i] = (struct relay){
                .is_open = true,
                .asker = asker_of(from, p),
                .sequence = p->sequence,
                .target = target,
                .wants_nack = p->wants_nack,
                .nack_at = instant_after(g->now, patience),
                .end = instant_after(g->now, g->times.probe_timeout + patience),
        };
        if (p->node.n > 0)
                memcpy(g->pings.relays[i].node, p->node.bytes, p->node.n);
        g->pings.n_relays++;
        g->pings.relays[i].ours = ping_expect(g, NULL, PING_RELAY);
        g->pings.list[g->pings.relays[i].ours % PINGS_MAX].relay = i;
        relay_ping(g, &g->pings.relays[i]);
        tell_death(g, &g->pings.relays[i].asker, m);
}

static void close_relay(struct gossip *g, struct relay *r)
{
        r->is_open = false;
        g->pings.n_relays--;
}

static void look_at_relay(struct gossip *g, struct relay *r)
{
        if (instant_reached(r->nack_at, g->now)) {
                if (r->wants_nack)
                        send_nack(g, &r->asker, r->sequence);
                r->nack_at = r->again =
                        INSTANT_FOREVER; /* a late answer is passed on all the same */
        }
        if (instant_reached(r->again, g->now))
                relay_ping(g, r);
        if (instant_reached(r->end, g->now))
                close_relay(g, r);
}

void ping_look(struct gossip *g)
{
        for (size_t i = 0; g->pings.n_relays > 0 && i < RELAYS_MAX; i++) {
                if (g->pings.relays[i].is_open)
                        look_at_relay(g, &g->pings.relays[i]);
        }
}

struct instant ping_deadline(const struct gossip *g)
{
        struct instant at = INSTANT_FOREVER;

        for (size_t i = 0; g->pings.n_relays > 0 && i < RELAYS_MAX; i++) {
                const struct relay *r = &g->pings.relays[i];

                if (r->is_open)
                        at = instant_earlier(
                                at, instant_earlier(r->end, instant_earlier(r->again, r->nack_at)));
        }
        return at;
}

/* Answers. */

static struct ping *answered_ping(struct gossip *g, uint32_t sequence)
{
        struct ping *p = &g->pings.list[sequence % PINGS_MAX];

        return sequence != 0 && p->sequence == sequence ? p : NULL;
}

/*
 * What the member's own answer says about the way to it. Only probes move us: they ask all members
 * equally often, while the watch would draw us to the few that it asks many times a second.
 */
static void measure(struct gossip *g, const struct ping *p, const struct message_ack *a)
{
        struct member *m = p->member;

        m->rtt = g->now.usec > p->sent.usec ? g->now.usec - p->sent.usec : 1;
        if (a->payload.n > 0) {
                if (coordinate_decode(a->payload, &m->coordinate))
                        m->has_coordinate = true;
                else
                        gossip_dropped(g, GOSSIP_DROP_MALFORMED);
        }
        if (p->purpose != PING_PROBE || !m->has_coordinate || !probe_is_fresh(g, p->sequence))
                return;
        place_measured(&g->place, &m->ping_times, &m->coordinate, m->rtt);
        buffer_clear(&g->pings.place);
}

void ping_acked(struct gossip *g, const struct endpoint *from, const struct message_ack *a)
{
        struct ping *p = answered_ping(g, a->sequence);

        if (!p)
                return;
        if (p->purpose == PING_RELAY) {
                struct relay *r = &g->pings.relays[p->relay];

                if (!r->is_open || r->ours != a->sequence)
                        return; /* a late one; another member may have its place by now */
                send_ack(g, &r->asker, &(struct message_ack){ .sequence = r->sequence });
                close_relay(g, r);
                return;
        }
        if (address_equal(&from->address, &p->member->endpoint.address))
                measure(g, p, a);
        watch_heard(g, p->member);
        if (p->purpose == PING_PROBE)
                probe_acked(g, a->sequence);
}

void ping_nacked(struct gossip *g, const struct message_ack *a)
{
        struct ping *p = answered_ping(g, a->sequence);

        if (!p || p->purpose == PING_RELAY)
                return;
        watch_confirm(p->member);
        if (p->purpose == PING_PROBE)
                probe_nacked(g, a->sequence);
}

void ping_done(struct gossip *g)
{
        buffer_done(&g->pings.place);
}
