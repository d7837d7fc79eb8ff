/*
 * What serf knows beyond memberlist: whether a member that is gone has left or failed. Who leaves says
 * so first; these intents, and those to come back, are ordered by a clock of the pool.
 */
#include "election/gossip/internal.h"

#define GONE_LIFE (24 * 3600 * USEC_PER_SEC) /* how long failed and left members are remembered */
#define RECONNECT_INTERVAL (30 * USEC_PER_SEC)
#define LEAVE_STAGE_MAX (5 * USEC_PER_SEC) /* for the pool to hear of it */
#define LEAVE_LINGER USEC_PER_SEC /* to answer those who have not */
#define LEAVE_MAX (2 * LEAVE_STAGE_MAX + LEAVE_LINGER)
#define PRUNE_DELAY (6 * USEC_PER_SEC) /* of one that is still leaving */

void serf_init(struct gossip *g, uint64_t last)
{
        g->serf.clock = last + 1;
        g->serf.reconnect_at = g->serf.reap_at = g->now;
}

static void changed(struct gossip *g, const struct member *m, enum gossip_change change)
{
        struct gossip_effect *e = gossip_add(g, GOSSIP_CHANGED);

        e->name = gossip_keep(g, raw_of(m->name));
        e->peer = m->endpoint;
        e->change = change;
}

static void set_status(struct gossip *g, struct member *m, enum gossip_status status)
{
        bool is_gone = status == GOSSIP_LEFT || status == GOSSIP_FAILED;

        m->status = status;
        m->status_since = g->now;
        m->forget_at = is_gone ? instant_after(g->now, GONE_LIFE) : INSTANT_FOREVER;
        g->serf.reap_at = instant_earlier(g->serf.reap_at, m->forget_at);
}

static void read_tags(struct member *m)
{
        tags_done(&m->tags);
        tags_decode(m->meta, &m->tags);
}

static void recall(struct gossip *g, struct member *m)
{
        struct intent i;

        if (!intents_recall(&g->serf.intents, m->name, g->now, &i) || i.time <= m->status_time)
                return;
        m->status_time = i.time;
        if (i.is_leave)
                set_status(g, m, GOSSIP_LEAVING);
}

/* Memberlist's reports. */

void serf_joined(struct gossip *g, struct member *m)
{
        set_status(g, m, GOSSIP_ALIVE);
        recall(g, m);
        read_tags(m);
        changed(g, m, GOSSIP_MEMBER_JOINED);
}

void serf_left(struct gossip *g, struct member *m)
{
        if (m->status == GOSSIP_LEAVING) {
                set_status(g, m, GOSSIP_LEFT);
                changed(g, m, GOSSIP_MEMBER_LEFT);
        } else if (m->status == GOSSIP_ALIVE) {
                set_status(g, m, GOSSIP_FAILED);
                changed(g, m, GOSSIP_MEMBER_FAILED);
        }
}

void serf_updated(struct gossip *g, struct member *m)
{
        read_tags(m);
        changed(g, m, GOSSIP_MEMBER_UPDATED);
}

/* Intents. */

static void prune(struct gossip *g, struct member *m)
{
        usec_t delay = m->status == GOSSIP_LEAVING ? PRUNE_DELAY : 0;

        m->forget_at = instant_after(g->now, delay);
        g->serf.reap_at = instant_earlier(g->serf.reap_at, m->forget_at);
}

static void take_leave(struct gossip *g, struct member *m, bool is_pruned)
{
        if (m->status == GOSSIP_ALIVE) {
                set_status(g, m, GOSSIP_LEAVING);
                watch_evidence(g, m, GOSSIP_SAID_GOODBYE);
        } else if (m->status == GOSSIP_FAILED) {
                set_status(g, m, GOSSIP_LEFT);
                changed(g, m, GOSSIP_MEMBER_LEFT);
        }
        if (is_pruned && m != g->self)
                prune(g, m);
}

/* True if others should hear of it from us. */
static bool take_intent(struct gossip *g, const struct message_intent *i, bool is_leave)
{
        struct member *m = member_find(g, i->node);

        if (!lamport_witness(&g->serf.clock, i->time)) {
                gossip_dropped(g, GOSSIP_DROP_OLD);
                return false;
        }
        if (!m || m->status == GOSSIP_NONE)
                return intents_remember(&g->serf.intents, i, is_leave, g->now);
        if (i->time <= m->status_time)
                return false;
        if (is_leave && m == g->self && g->serf.leaving == NOT_LEAVING) {
                serf_announce_join(g); /* we are here */
                spread_hurry(g);
                return false;
        }
        /* While it counts as left, our state would pass the time of a join off as that of a leave. */
        if (!is_leave && m->status == GOSSIP_LEFT)
                return intents_remember(&g->serf.intents, i, false, g->now);
        m->status_time = i->time;
        if (is_leave)
                take_leave(g, m, i->prune);
        else if (m->status == GOSSIP_LEAVING)
                set_status(g, m, GOSSIP_ALIVE);
        return true;
}

void serf_intent(struct gossip *g, const struct message *m)
{
        if (take_intent(g, &m->intent, m->type == MESSAGE_LEAVE))
                spread(g, NEWS_OF_INTENTS, NULL, m->bytes);
}

void serf_announce_join(struct gossip *g)
{
        struct message m = { .type = MESSAGE_JOIN,
                             .intent = { .time = g->serf.clock, .node = raw_of(g->self->name) } };

        if (g->serf.leaving != NOT_LEAVING)
                return; /* it would revoke our leave */
        g->self->status_time = g->serf.clock;
        g->serf.clock++; /* what we say next is later: a leave of the same time would be ignored */
        spread(g, NEWS_OF_INTENTS, NULL, gossip_encode(g, &m));
}

void serf_check_leaving(struct gossip *g, const struct member *m)
{
        struct message leave = { .type = MESSAGE_LEAVE,
                                 .intent = { .time = g->serf.clock, .node = raw_of(m->name) } };

        if (m->status == GOSSIP_LEAVING &&
            instant_reached(instant_after(m->status_since, LEAVE_MAX), g->now))
                spread_send(g, &m->endpoint, m, gossip_encode(g, &leave), false);
}

/* Says that @m leaves, at a time of its own. */
static void announce_leave(struct gossip *g, struct raw node, bool is_pruned)
{
        struct message m = { .type = MESSAGE_LEAVE,
                             .intent = {
                                     .time = g->serf.clock, .node = node, .prune = is_pruned } };

        m.bytes = gossip_encode(g, &m);
        serf_intent(g, &m);
        spread_hurry(g);
}

void serf_force_leave(struct gossip *g, const struct gossip_event *event)
{
        const struct member *m = member_find(g, raw_of(event->name));

        if (!m || m == g->self) {
                gossip_answer(g, event->request, false, 0,
                              m ? "this is the node itself: use leave" : "there is no member of this name");
                return;
        }
        announce_leave(g, raw_of(event->name), event->prune);
        gossip_answer(g, event->request, true, 0, "");
}

/* Leaving. First the intent, or we would count as failed; then our own death. */

void serf_leave(struct gossip *g, uint64_t request)
{
        if (g->serf.leaving != NOT_LEAVING) {
                gossip_answer(g, request, false, 0, "it is already leaving");
                return;
        }
        g->serf.leaving = LEAVING_INTENT;
        g->serf.leave_request = request;
        g->serf.leave_until = instant_after(g->now, LEAVE_STAGE_MAX);
        announce_leave(g, raw_of(g->self->name), false);
}

static void look_at_leaving(struct gossip *g)
{
        bool is_alone = g->n_alive - member_is_reachable(g->self) == 0;
        bool is_late = instant_reached(g->serf.leave_until, g->now);

        if (g->serf.leaving == LEAVING_INTENT &&
            (is_late || is_alone || g->spreading.news.n[NEWS_OF_INTENTS] == 0)) {
                g->serf.leaving = LEAVING_DEAD;
                g->serf.leave_until = instant_after(g->now, LEAVE_STAGE_MAX);
                member_accuse(g, g->self, MESSAGE_DEAD);
                return; /* it is sent at the end of this step */
        }
        if (g->serf.leaving == LEAVING_DEAD && (is_late || is_alone || !g->self->news)) {
                g->serf.leaving = LEAVING_LINGER;
                g->serf.leave_until = instant_after(g->now, is_alone ? 0 : LEAVE_LINGER);
        }
        if (g->serf.leaving == LEAVING_LINGER && instant_reached(g->serf.leave_until, g->now)) {
                g->serf.leaving = HAS_LEFT;
                gossip_answer(g, g->serf.leave_request, true, 0, "");
                g->serf.leave_request = 0;
        }
}

/* States. */

static void put_status_times(const struct gossip *g, struct buffer *b)
{
        msgpack_put_map(b, g->n_members);
        for (size_t i = 0; i < g->n_members; i++) {
                msgpack_put_string(b, g->members[i]->name);
                msgpack_put_uint(b, g->members[i]->status_time);
        }
}

static void put_left_members(const struct gossip *g, struct buffer *b)
{
        size_t n = 0;

        for (size_t i = 0; i < g->n_members; i++)
                n += g->members[i]->status == GOSSIP_LEFT;
        msgpack_put_array(b, n);
        for (size_t i = 0; i < g->n_members; i++) {
                if (g->members[i]->status == GOSSIP_LEFT)
                        msgpack_put_string(b, g->members[i]->name);
        }
}

void serf_put_state(struct gossip *g, struct buffer *b)
{
        struct buffer times = { 0 }, left = { 0 }, events = { 0 }, whole = { 0 };
        struct message m = { .type = MESSAGE_SERF_STATE,
                             .serf_state = { .time = g->serf.clock,
                                             .event_time = g->events.now,
                                             .query_time = g->queries.clock.now } };

        put_status_times(g, &times);
        put_left_members(g, &left);
        event_put_seen(g, &events);
        m.serf_state.status_times = raw_of_buffer(&times);
        m.serf_state.left_members = raw_of_buffer(&left);
        m.serf_state.events = raw_of_buffer(&events);
        message_encode(&m, &whole);
        buffer_put(b, whole.bytes + 1, whole.n - 1); /* without the type of a user message */
        buffer_done(&times);
        buffer_done(&left);
        buffer_done(&events);
        buffer_done(&whole);
}

/* Notes at the members what the other one knows of them. */
static void read_statuses(struct gossip *g, const struct message_serf_state *s)
{
        struct reader times = reader_of(s->status_times.bytes, s->status_times.n);
        struct reader left = reader_of(s->left_members.bytes, s->left_members.n);
        size_t n;

        for (size_t i = 0; i < g->n_members; i++) {
                g->members[i]->merge_time = 0;
                g->members[i]->merge_left = false;
        }
        n = msgpack_get_map(&times);
        for (size_t i = 0; i < n && i < MERGED_MAX && !times.failed; i++) {
                struct member *m = member_find(g, msgpack_get_raw(&times));
                uint64_t time = msgpack_get_uint(&times);

                if (m && !times.failed)
                        m->merge_time = time;
        }
        n = msgpack_get_array(&left);
        for (size_t i = 0; i < n && i < MERGED_MAX && !left.failed; i++) {
                struct member *m = member_find(g, msgpack_get_raw(&left));

                if (m)
                        m->merge_left = true;
        }
}

/*
 * A leave in a state has an estimated time, and its sender may have missed the member's return. It
 * therefore only turns "failed" into "left". A state does not show who is leaving, so any time for
 * ourselves that is later than our own may be that of a leave, and is refuted like one.
 */
static void merge_status(struct gossip *g, const struct member *m)
{
        struct message_intent intent = { .time = m->merge_time + m->merge_left,
                                         .node = raw_of(m->name) };

        if (intent.time == 0 || (m->merge_left && m != g->self && m->status != GOSSIP_FAILED))
                return;
        (void)take_intent(g, &intent, m->merge_left || m == g->self); /* not passed on */
}

/* A clock of the other one, which is at @time: what it has seen is older. */
static void witness_clock(struct gossip *g, uint64_t *clock, uint64_t time)
{
        if (time > 0 && !lamport_witness(clock, time - 1))
                gossip_dropped(g, GOSSIP_DROP_OLD);
}

void serf_merge_state(struct gossip *g, const struct message_serf_state *s, bool is_own_join)
{
        witness_clock(g, &g->serf.clock, s->time);
        witness_clock(g, &g->events.now, s->event_time);
        witness_clock(g, &g->queries.clock.now, s->query_time);
        read_statuses(g, s);
        for (size_t i = 0; i < g->n_members; i++)
                merge_status(g, g->members[i]);
        /* Who joins does not hear what was said before. */
        if (is_own_join && s->event_time > g->events.since && s->event_time <= g->events.now)
                g->events.since = s->event_time;
        event_merge_seen(g, s->events);
}

/* By ourselves. */

static void reap(struct gossip *g)
{
        g->serf.reap_at = INSTANT_FOREVER;
        for (size_t i = g->n_members; i-- > 0;) {
                struct member *m = g->members[i];

                if (!instant_reached(m->forget_at, g->now)) {
                        g->serf.reap_at = instant_earlier(g->serf.reap_at, m->forget_at);
                        continue;
                }
                changed(g, m, GOSSIP_MEMBER_REAPED);
                member_remove(g, m);
        }
}

static bool has_failed(const struct gossip *g, const struct member *m, const struct member *but)
{
        (void)g;
        (void)but;
        return m->status == GOSSIP_FAILED;
}

/* A partition that is over heals by somebody who tries: all together about once in the interval. */
static void reconnect(struct gossip *g)
{
        struct member *failed[EVERYBODY_MAX];
        size_t n = member_choose(g, has_failed, NULL, EVERYBODY_MAX, failed);

        g->serf.reconnect_at = instant_after(g->now, RECONNECT_INTERVAL);
        if (n == 0 || g->serf.leaving != NOT_LEAVING || random_below(&g->random, g->n_alive) >= n)
                return;
        exchange_try(g, &failed[random_below(&g->random, n)]->endpoint); /* they are by name */
}

void serf_look(struct gossip *g)
{
        if (g->serf.leaving != NOT_LEAVING)
                look_at_leaving(g);
        if (instant_reached(g->serf.reap_at, g->now))
                reap(g);
        if (instant_reached(g->serf.reconnect_at, g->now))
                reconnect(g);
}

struct instant serf_deadline(const struct gossip *g)
{
        struct instant at = instant_earlier(g->serf.reap_at, g->serf.reconnect_at);

        return g->serf.leaving == NOT_LEAVING ? at : instant_earlier(at, g->serf.leave_until);
}
