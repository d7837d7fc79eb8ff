/*
 * A closer look at a few members, so that a death is known in fractions of a second. It believes in
 * positive evidence only: the member's machine says that nobody listens there, or the member answers
 * neither us nor another one that was asked. Silence towards us alone is left to the probes.
 *
 * So fast a judgement is only for those that are close to us, as members of one cluster are. All others
 * may stall for some seconds, as serf lets them: they are looked at to know whether we hear anybody, and
 * judged by the probes. These are the ones that follow us by name, and a few: the cost for one member
 * does not grow with the pool.
 */
#include <string.h>

#include "election/gossip/internal.h"

enum {
        WATCHED_OF_MANY = 4, /* when not everybody can watch everybody */
        REFUSALS_MIN = 3, /* of pings in a row, */
        HURRY = 6, /* pings in the time for one, while it is late */
};

/* and this long: a process that is started again at once is not dead. */
static usec_t refusal_length(const struct gossip *g)
{
        return g->times.watch_patience * 2 / 3;
}

void watch_evidence(struct gossip *g, const struct member *m, enum gossip_evidence evidence)
{
        struct gossip_effect *e = gossip_add(g, GOSSIP_EVIDENCE);

        e->name = gossip_keep(g, raw_of(m->name));
        e->evidence = evidence;
}

void watch_reset(struct member *m)
{
        m->watch = (struct watch){ .is_watched = m->watch.is_watched,
                                   .silent_since = INSTANT_NEVER,
                                   .refused_since = INSTANT_NEVER };
}

void watch_set_close(struct gossip *g, const struct gossip_event *event)
{
        struct watches *w = &g->watches;

        w->n_close = 0;
        for (size_t i = 0; i < event->n_names && w->n_close < GOSSIP_CLOSE_MAX; i++) {
                w->homes[i] = i < event->n_endpoints ? event->endpoints[i] : (struct endpoint){ 0 };
                (void)strncpy(w->close[w->n_close++], event->names[i], GOSSIP_NAME_SIZE - 1);
        }
        w->is_old = true;
}

bool watch_is_home(const struct gossip *g, const struct member *m, const struct endpoint *at)
{
        for (size_t i = 0; i < g->watches.n_close; i++)
                if (strcmp(g->watches.close[i], m->name) == 0)
                        return endpoint_equal(&g->watches.homes[i], at);
        return false;
}

void watch_choose_anew(struct gossip *g)
{
        g->watches.is_old = true;
}

void watch_forget(struct gossip *g)
{
        g->watches.n = 0;
        g->watches.is_old = true;
}

bool watch_is_close(const struct gossip *g, const struct member *m)
{
        for (size_t i = 0; i < g->watches.n_close; i++) {
                if (strcmp(g->watches.close[i], m->name) == 0)
                        return true;
        }
        return false;
}

static void begin_watch(struct gossip *g, struct member *m)
{
        m->watch.is_watched = true;
        if (instant_reached(m->watch.next, g->now)) /* not all in one moment */
                m->watch.next = instant_after(g->now,
                                              random_below(&g->random, g->times.watch_interval));
        g->watches.members[g->watches.n++] = m;
}

/* Whom we watch: who is close, and those behind us by name, and around the end. */
static void choose(struct gossip *g)
{
        size_t n_wanted = g->n_alive <= WATCHED_MAX + 1 ? WATCHED_MAX : WATCHED_OF_MANY;
        size_t self = 0;

        g->watches.is_old = false;
        g->watches.chosen_at = g->now;
        g->watches.n = 0;
        for (size_t i = 0; i < g->n_members; i++) {
                struct member *m = g->members[i];

                m->watch.is_watched = false;
                if (m == g->self)
                        self = i;
                else if (g->watches.n < WATCHED_MAX && member_is_reachable(m) &&
                         watch_is_close(g, m))
                        begin_watch(g, m);
        }
        for (size_t i = 1; i < g->n_members && g->watches.n < n_wanted; i++) {
                struct member *m = g->members[(self + i) % g->n_members];

                if (member_is_reachable(m) && !m->watch.is_watched)
                        begin_watch(g, m);
        }
}

static bool is_silent(const struct member *m)
{
        return m->watch.silent_since.usec != INSTANT_NEVER.usec;
}

void watch_heard(struct gossip *g, struct member *m)
{
        struct watch *w = &m->watch;
        struct instant vouched_until = w->vouched_until, next = w->next;

        if (w->has_asked || w->n_refused > 0)
                watch_evidence(g, m, GOSSIP_IS_WELL);
        watch_reset(m);
        w->is_proven = true;
        w->vouched_until = vouched_until;
        w->next = instant_later(instant_after(g->now, g->times.watch_interval), vouched_until);
        if (m->rtt == 0) /* only a ping of ours measures it */
                w->next = next;
}

/* It saves the ping only while nothing is in doubt, and only if that delays a verdict by little. */
void watch_vouched(struct gossip *g, struct member *m, usec_t within)
{
        usec_t wait = within + g->times.watch_patience / HURRY;

        if (!m || m->rtt == 0 || !m->watch.is_proven || is_silent(m) || m->watch.n_refused > 0 ||
            wait > 2 * g->times.watch_interval)
                return;
        m->watch.vouched_until = instant_after(g->now, wait);
        m->watch.next = instant_later(m->watch.next, m->watch.vouched_until);
}

static bool is_starved(const struct gossip *g)
{
        return !instant_reached(g->starved_until, g->now);
}

/* Whether anybody else answers: if not, it is more likely that we are cut off. */
static bool is_connected(const struct gossip *g, const struct member *but)
{
        for (unsigned i = 0; i < g->watches.n; i++) {
                const struct member *m = g->watches.members[i];

                if (m != but && m->watch.is_proven && !m->watch.has_asked &&
                    m->watch.n_refused == 0)
                        return true;
        }
        return false;
}

static void declare_dead(struct gossip *g, struct member *m, enum gossip_evidence evidence)
{
        watch_evidence(g, m, evidence);
        member_accuse(g, m, MESSAGE_DEAD);
}

/* Others, and the member itself on the way that a firewall may have left open. */
static void ask_about(struct gossip *g, struct member *m)
{
        uint32_t sequence = ping_expect(g, m, PING_WATCH);

        watch_evidence(g, m, GOSSIP_IS_LATE);
        (void)ping_by_others(g, m, sequence, EVERYBODY_MAX);
        (void)exchange_ping(g, m, sequence); /* silence is judged without it, too */
}

/* In whole pauses between hurried pings, so a local network adds nothing. */
static usec_t round_trip(const struct gossip *g, const struct member *m)
{
        usec_t pause = g->times.watch_patience / HURRY;

        return ping_round_trip(g, m) / pause * pause;
}

/*
 * How long a member must have been silent towards us before others are asked, and is dead. One round
 * trip is for the first ping, and one for those that repeat it.
 */
static usec_t ask_after(const struct gossip *g, const struct member *m)
{
        return g->times.watch_patience * 4 / 3 + 2 * round_trip(g, m);
}

static usec_t dead_after(const struct gossip *g, const struct member *m)
{
        return g->times.watch_patience * 3 + 2 * round_trip(g, m);
}

static void judge_silence(struct gossip *g, struct member *m)
{
        struct watch *w = &m->watch;

        if (!is_silent(m))
                return;
        if (is_starved(g)) { /* what we did not hear may have been said */
                w->silent_since = g->now;
                return;
        }
        if (!w->has_asked &&
            instant_reached(instant_after(w->silent_since, ask_after(g, m)), g->now)) {
                w->has_asked = true;
                if (watch_is_close(g, m))
                        ask_about(g, m);
        }
        if (watch_is_close(g, m) && w->is_confirmed && w->is_proven && is_connected(g, m) &&
            instant_reached(instant_after(w->silent_since, dead_after(g, m)), g->now))
                declare_dead(g, m, GOSSIP_IS_CONFIRMED);
}

static void look_at(struct gossip *g, struct member *m)
{
        struct watch *w = &m->watch;
        bool is_late;

        judge_silence(g, m);
        if (!member_is_reachable(m))
                return;
        is_late = is_silent(m) || w->n_refused > 0;
        if (!is_silent(m))
                w->silent_since = g->now;
        (void)ping_member(g, m, PING_WATCH); /* its answer finds the member by itself */
        w->next = instant_after(g->now, is_late ? g->times.watch_patience / HURRY
                                                : g->times.watch_patience + round_trip(g, m));
}

/* While a large pool comes together it changes all the time. */
static struct instant choice_at(const struct gossip *g)
{
        if (!g->watches.is_old)
                return INSTANT_FOREVER;
        return instant_after(g->watches.chosen_at, g->times.watch_interval);
}

void watch_look(struct gossip *g)
{
        if (g->times.watch_interval == 0)
                return;
        if (instant_reached(choice_at(g), g->now))
                choose(g);
        for (unsigned i = 0; i < g->watches.n; i++) {
                if (member_is_reachable(g->watches.members[i]) &&
                    instant_reached(g->watches.members[i]->watch.next, g->now))
                        look_at(g, g->watches.members[i]);
        }
}

struct instant watch_deadline(const struct gossip *g)
{
        struct instant at = INSTANT_FOREVER;

        if (g->times.watch_interval == 0)
                return at;
        at = choice_at(g);
        for (unsigned i = 0; i < g->watches.n; i++) {
                if (member_is_reachable(g->watches.members[i]))
                        at = instant_earlier(at, g->watches.members[i]->watch.next);
        }
        return at;
}

void watch_confirm(struct member *m)
{
        m->watch.is_confirmed |= m->watch.has_asked; /* what was said before may be old */
}

void watch_cut(struct member *m)
{
        m->watch.is_cut = true;
}

/* A firewall refuses datagrams as a dead process does: only who takes no connection either is dead. */
void watch_refused(struct gossip *g, struct member *m)
{
        struct watch *w = &m->watch;

        if (!member_is_reachable(m) || m == g->self || !watch_is_close(g, m))
                return;
        if (w->n_refused++ == 0) {
                w->refused_since = g->now;
                watch_evidence(g, m, GOSSIP_IS_REFUSED);
                w->is_cut = !exchange_ping(g, m, ping_expect(g, m, PING_WATCH));
        }
        if (w->is_proven && w->is_cut && w->n_refused >= REFUSALS_MIN &&
            instant_reached(instant_after(w->refused_since, refusal_length(g)), g->now)) {
                declare_dead(g, m, GOSSIP_IS_REFUSED);
                return;
        }
        w->next = instant_earlier(w->next, instant_after(g->now, g->times.watch_patience / HURRY));
}

void watch_doubt(struct gossip *g, struct member *m)
{
        if (m == g->self || !member_is_reachable(m) || g->times.watch_interval == 0)
                return;
        m->watch.next = g->now;
        if (!m->watch.is_watched)
                (void)ping_member(g, m, PING_WATCH);
}
