/*
 * What is said about members, and what we believe of it. Only a member itself raises its
 * incarnation; of equal ones the worse news wins, and the accused refutes them.
 */
#include <assert.h>
#include <math.h>
#include <stdlib.h>
#include <string.h>

#include "election/base/memory.h"
#include "election/gossip/internal.h"

enum { SUSPICION_MAX_MULT = 6 };

struct message_node member_as_node(const struct member *m)
{
        return (struct message_node){ .node = raw_of(m->name),
                                      .incarnation = m->incarnation,
                                      .address = { m->address, m->n_address },
                                      .port = m->endpoint.port,
                                      .meta = m->meta,
                                      .versions = { m->versions, VERSIONS_SIZE },
                                      .state = m->state };
}

void member_set_meta(struct member *m, struct raw meta)
{
        free((void *)m->meta.bytes); /* ours, which nobody changes */
        m->meta = (struct raw){ meta.n > 0 ? must_copy(meta.bytes, meta.n) : NULL, meta.n };
}

void member_announce(struct gossip *g, uint32_t incarnation)
{
        struct message m = { .type = MESSAGE_ALIVE };

        if (incarnation < g->self->incarnation)
                incarnation = g->self->incarnation;
        if (incarnation == UINT32_MAX)
                return; /* nothing is higher */
        g->self->incarnation = incarnation + 1;
        m.node = member_as_node(g->self);
        spread(g, NEWS_OF_MEMBERS, g->self, gossip_encode(g, &m));
}

static void refute(struct gossip *g, uint32_t incarnation)
{
        health_add(g, 1);
        member_announce(g, incarnation);
        spread_hurry(g);
        gossip_note(g, GOSSIP_NOTE_REFUTED, raw_of(""), NULL);
}

/* Suspicion. */

void member_end_suspicion(struct gossip *g, struct member *m)
{
        struct member **at = &g->suspects;

        while (*at && *at != m)
                at = &(*at)->suspicion.next;
        if (!*at)
                return;
        *at = m->suspicion.next;
        for (unsigned i = 0; i < m->suspicion.n_accusers; i++)
                free(m->suspicion.accusers[i]);
        m->suspicion = (struct suspicion){ 0 };
}

/* How many accusers beside the first one make a difference. */
static unsigned accusers_wanted(const struct gossip *g)
{
        unsigned k = g->times.suspicion_mult - 2;

        if (g->n_listed < k + 2)
                return 0;
        return k < ACCUSERS_MAX - 1 ? k : ACCUSERS_MAX - 1;
}

/*
 * The more members accuse it, the less time it has to refute (Dadgar et al. 2018, section IV-B).
 */
static usec_t time_to_refute(const struct gossip *g, unsigned n_confirmed)
{
        unsigned k = accusers_wanted(g);
        double scale = floor(fmax(1, log10((double)g->n_listed)) * 1000) / 1000;
        double least = g->times.suspicion_mult * scale * (double)g->times.probe_interval;
        double most = (double)SUSPICION_MAX_MULT * least;

        if (k == 0)
                return (usec_t)least;
        return (usec_t)fmax(least, most - (most - least) * log(n_confirmed + 1.0) / log(k + 1.0));
}

static bool has_accused(const struct suspicion *s, struct raw from)
{
        for (unsigned i = 0; i < s->n_accusers; i++) {
                if (raw_equal(from, raw_of(s->accusers[i])))
                        return true;
        }
        return false;
}

/* Another one says so, too. False if that is no news. */
static bool confirm(struct gossip *g, struct member *m, struct raw from)
{
        struct suspicion *s = &m->suspicion;

        if (!raw_equal(from, raw_of(g->self->name)))
                watch_confirm(m);
        if (s->n_accusers > accusers_wanted(g) || has_accused(s, from))
                return false;
        s->accusers[s->n_accusers++] = must_copy(from.bytes, from.n);
        s->until = instant_after(s->since, time_to_refute(g, s->n_accusers - 1));
        return true;
}

static void suspect(struct gossip *g, struct member *m, const struct message_accusation *a)
{
        m->state = NODE_SUSPECT;
        m->state_since = g->now;
        m->incarnation = a->incarnation;
        m->suspicion = (struct suspicion){ .since = g->now, .next = g->suspects };
        m->suspicion.accusers[m->suspicion.n_accusers++] = must_copy(a->from.bytes, a->from.n);
        m->suspicion.until = instant_after(g->now, time_to_refute(g, 0));
        g->suspects = m;
        watch_evidence(g, m, GOSSIP_IS_SUSPECTED);
        if (!raw_equal(a->from, raw_of(g->self->name)))
                watch_confirm(m);
}

void member_suspected(struct gossip *g, const struct message_accusation *s, struct raw bytes)
{
        struct member *m = member_find(g, s->node);

        if (!m || !m->is_listed || s->incarnation < m->incarnation)
                return;
        if (m->state == NODE_SUSPECT) {
                if (confirm(g, m, s->from))
                        spread(g, NEWS_OF_MEMBERS, m, bytes);
                return;
        }
        if (m->state != NODE_ALIVE)
                return;
        if (m == g->self) {
                refute(g, s->incarnation);
                return;
        }
        spread(g, NEWS_OF_MEMBERS, m, bytes);
        suspect(g, m, s);
}

void member_look_at_suspects(struct gossip *g)
{
        for (struct member *m = g->suspects, *next; m; m = next) {
                next = m->suspicion.next;
                if (instant_reached(m->suspicion.until, g->now))
                        member_accuse(g, m, MESSAGE_DEAD);
        }
}

struct instant member_suspects_deadline(const struct gossip *g)
{
        struct instant at = INSTANT_FOREVER;

        for (const struct member *m = g->suspects; m; m = m->suspicion.next)
                at = instant_earlier(at, m->suspicion.until);
        return at;
}

/* Death. */

/* Until our own death is told we are a member like others, also while we say that we will leave. */
static bool has_said_goodbye(const struct gossip *g)
{
        return g->serf.leaving >= LEAVING_DEAD;
}

void member_dead(struct gossip *g, const struct message_accusation *d, struct raw bytes)
{
        struct member *m = member_find(g, d->node);
        bool says_it_itself = raw_equal(d->from, d->node);

        if (!m || !m->is_listed || d->incarnation < m->incarnation || !member_is_reachable(m))
                return;
        if (m == g->self && !has_said_goodbye(g)) {
                refute(g, d->incarnation);
                return;
        }
        member_end_suspicion(g, m);
        spread(g, NEWS_OF_MEMBERS, m, bytes);
        m->state = says_it_itself ? NODE_LEFT : NODE_DEAD;
        m->state_since = g->now;
        m->incarnation = d->incarnation;
        g->n_alive--;
        watch_choose_anew(g);
        watch_evidence(g, m, says_it_itself ? GOSSIP_SAID_GOODBYE : GOSSIP_IS_DEAD);
        serf_left(g, m);
}

void member_accuse(struct gossip *g, struct member *m, enum message_type type)
{
        struct message accusation = { .type = type,
                                      .accusation = { .from = raw_of(g->self->name),
                                                      .node = raw_of(m->name),
                                                      .incarnation = m->incarnation } };
        struct raw bytes = gossip_encode(g, &accusation);

        if (type == MESSAGE_SUSPECT) {
                member_suspected(g, &accusation.accusation, bytes);
                return;
        }
        member_dead(g, &accusation.accusation, bytes);
        spread_hurry(g);
}

/* Life. */

static bool is_elsewhere(const struct member *m, const struct message_node *a)
{
        return m->endpoint.port != a->port ||
               !raw_equal(a->address, (struct raw){ m->address, m->n_address });
}

static bool is_as_known(const struct member *m, const struct message_node *a)
{
        return a->incarnation == m->incarnation && raw_equal(a->meta, m->meta) &&
               raw_equal(a->versions, (struct raw){ m->versions, VERSIONS_SIZE });
}

static struct endpoint endpoint_of(const struct message_node *a)
{
        struct endpoint at = { .port = a->port };

        (void)message_address(a->address, &at.address); /* it was looked at */
        return at;
}

/* A name is free once its owner has left. The cluster's member list can also give it a new place. */
static bool may_move(const struct gossip *g, const struct member *m, const struct message_node *a)
{
        const struct endpoint to = endpoint_of(a);

        return m->state == NODE_LEFT || (m != g->self && watch_is_home(g, m, &to));
}

/* Two members have one name: the one that we know first stays. */
static void conflict(struct gossip *g, struct member *m, const struct message_node *a)
{
        const struct endpoint other = endpoint_of(a);

        gossip_note(g, m == g->self ? GOSSIP_NOTE_OUR_NAME : GOSSIP_NOTE_CONFLICT, a->node, &other);
        if (m == g->self)
                query_ask_about_us(g);
}

static void take_over(struct member *m, const struct message_node *a)
{
        bool is_same = !is_elsewhere(m, a);

        memcpy(m->address, a->address.bytes, a->address.n);
        m->n_address = a->address.n;
        m->endpoint = endpoint_of(a);
        memcpy(m->versions, a->versions.bytes, VERSIONS_SIZE);
        member_set_meta(m, a->meta);
        m->incarnation = a->incarnation;
        if (is_same)
                return;
        m->rtt = 0;
        m->ping_times = (struct ping_times){ 0 };
        m->has_coordinate = false;
}

static void about_us(struct gossip *g, const struct message_node *a)
{
        if (a->incarnation < g->self->incarnation || is_as_known(g->self, a))
                return;
        refute(g, a->incarnation);
}

void member_alive(struct gossip *g, const struct message_node *a, struct raw bytes)
{
        struct member *m = member_find(g, a->node);
        bool was_reachable, moves, has_new_tags;

        if (a->incarnation == 0 || (m == g->self && m && has_said_goodbye(g)))
                return;
        if (!m)
                m = member_add(g, a->node);
        if (!m)
                return;
        moves = m->is_listed && is_elsewhere(m, a);
        if (moves && !may_move(g, m, a)) {
                conflict(g, m, a);
                return;
        }
        if (m == g->self) {
                about_us(g, a);
                return;
        }
        if (m->is_listed && a->incarnation <= m->incarnation && !moves)
                return;
        member_end_suspicion(g, m);
        was_reachable = member_is_reachable(m);
        has_new_tags = !raw_equal(a->meta, m->meta);
        spread(g, NEWS_OF_MEMBERS, m, bytes);
        take_over(m, a);
        g->n_listed += !m->is_listed;
        m->is_listed = true;
        g->n_alive += !was_reachable;
        if (m->state != NODE_ALIVE)
                m->state_since = g->now;
        m->state = NODE_ALIVE;
        watch_reset(m);
        if (!was_reachable) {
                watch_choose_anew(g);
                serf_joined(g, m);
        } else if (has_new_tags) {
                serf_updated(g, m);
        }
}
