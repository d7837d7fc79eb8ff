/*
 * The look at each member in turn, as all members of a pool do it (SWIM, Das et al. 2002): whoever
 * answers neither us nor those whom we ask is suspected. Who is slow itself takes more time for it
 * (Lifeguard, Dadgar et al. 2018).
 */
#include "election/gossip/internal.h"

void probe_init(struct gossip *g)
{
        g->probing.at = instant_after(g->now, random_below(&g->random, g->times.probe_interval));
}

void probe_done(struct gossip *g)
{
        round_done(&g->probing.round);
}

void probe_add(struct gossip *g, struct member *m)
{
        round_add(&g->probing.round, m, &g->random);
}

void probe_forget(struct gossip *g, const struct member *m)
{
        if (g->probing.now.member == m)
                g->probing.now.member = NULL;
        round_remove(&g->probing.round, m);
}

void health_add(struct gossip *g, int n)
{
        int health = (int)g->probing.health + n;

        g->probing.health = health < 0 ? 0 : health > HEALTH_MAX ? HEALTH_MAX : (unsigned)health;
}

/* Memberlist forgets the dead between two rounds; serf remembers them longer. */
static void forget_the_dead(struct gossip *g)
{
        for (size_t i = 0; i < g->n_members; i++) {
                struct member *m = g->members[i];

                if (m->is_listed && !member_is_reachable(m) &&
                    instant_reached(instant_after(m->state_since, g->times.gossip_to_the_dead),
                                    g->now))
                        member_unlist(g, m);
        }
}

static struct member *next_in_round(struct gossip *g)
{
        for (size_t n = 0; n < g->probing.round.n; n++) {
                struct member *m;

                if (round_is_over(&g->probing.round)) {
                        forget_the_dead(g);
                        round_begin(&g->probing.round, &g->random);
                }
                m = round_next(&g->probing.round);
                if (member_is_other(g, m, NULL))
                        return m;
        }
        return NULL;
}

/* A suspect must hear of it to be able to refute it. */
static uint32_t ping_suspect(struct gossip *g, struct member *m)
{
        uint32_t sequence = ping_expect(g, m, PING_PROBE);
        struct message ping = { .type = MESSAGE_PING,
                                .ping = {
                                        .sequence = sequence,
                                        .node = raw_of(m->name),
                                        .source_address = { g->self->address, g->self->n_address },
                                        .source_node = raw_of(g->self->name),
                                        .source_port = g->self->endpoint.port } };
        struct message suspicion = { .type = MESSAGE_SUSPECT,
                                     .accusation = { .from = raw_of(g->self->name),
                                                     .node = raw_of(m->name),
                                                     .incarnation = m->incarnation } };
        struct buffer first = { 0 };

        message_encode(&ping, &first);
        spread_send_two(g, m, raw_of_buffer(&first), gossip_encode(g, &suspicion));
        buffer_done(&first);
        return sequence;
}

static void begin(struct gossip *g)
{
        struct member *m = next_in_round(g);
        usec_t interval = g->times.probe_interval * (g->probing.health + 1), patience;

        g->probing.at = instant_after(instant_later(g->now, g->probing.at), interval);
        if (!m)
                return;
        patience = g->times.probe_timeout + ping_round_trip(g, m) / 2;
        g->probing.now = (struct probe){ .member = m, .late_at = instant_after(g->now, patience) };
        g->probing.now.sequence = m->state == NODE_SUSPECT ? ping_suspect(g, m)
                                                           : ping_member(g, m, PING_PROBE);
        serf_check_leaving(g, m);
}

static void ask_others(struct gossip *g)
{
        struct probe *p = &g->probing.now;
        struct relayers asked = ping_by_others(g, p->member, p->sequence, g->times.indirect_checks);

        p->has_asked = true;
        p->n_nacks_wanted = asked.n_nacks;
        /* An answer through another member, or over a new connection, takes two round trips. */
        g->probing.at = instant_after(g->probing.at,
                                      2 * (asked.round_trip_max + ping_round_trip(g, p->member)));
        (void)exchange_ping(g, p->member, p->sequence); /* without it there is one look less */
}

static void end(struct gossip *g)
{
        struct probe *p = &g->probing.now;
        struct member *m = p->member;

        p->member = NULL;
        if (p->is_acked) {
                health_add(g, -1);
                return;
        }
        if (p->n_nacks_wanted > 0)
                health_add(g, (int)p->n_nacks_wanted - (int)p->n_nacks);
        else
                health_add(g, 1);
        if (member_is_reachable(m))
                member_accuse(g, m, MESSAGE_SUSPECT);
}

void probe_look(struct gossip *g)
{
        struct probe *p = &g->probing.now;

        if (p->member && !p->is_acked && !p->has_asked && instant_reached(p->late_at, g->now))
                ask_others(g);
        if (!instant_reached(g->probing.at, g->now))
                return;
        if (p->member)
                end(g);
        begin(g);
}

/* The next one stays due when it was, so probes become no more frequent. */
void probe_join(struct gossip *g, usec_t within)
{
        const struct probe *p = &g->probing.now;

        if (!p->member || !p->is_acked || within > g->times.probe_interval / 2 ||
            !instant_reached(g->probing.at, instant_after(g->now, within)))
                return;
        end(g);
        begin(g);
}

bool probe_is_fresh(const struct gossip *g, uint32_t sequence)
{
        const struct probe *p = &g->probing.now;

        return p->member && p->sequence == sequence && !p->is_acked && !p->has_asked;
}

void probe_acked(struct gossip *g, uint32_t sequence)
{
        if (g->probing.now.member && g->probing.now.sequence == sequence)
                g->probing.now.is_acked = true;
}

void probe_nacked(struct gossip *g, uint32_t sequence)
{
        if (g->probing.now.member && g->probing.now.sequence == sequence &&
            g->probing.now.n_nacks < g->probing.now.n_nacks_wanted)
                g->probing.now.n_nacks++;
}

struct instant probe_deadline(const struct gossip *g)
{
        const struct probe *p = &g->probing.now;

        if (p->member && !p->is_acked && !p->has_asked)
                return instant_earlier(p->late_at, g->probing.at);
        return g->probing.at;
}
