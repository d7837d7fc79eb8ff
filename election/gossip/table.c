/* All members that are known, by name. */
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "election/base/memory.h"
#include "election/gossip/internal.h"

static int compare(struct raw name, const struct member *m)
{
        size_t n_both = name.n < m->n_name ? name.n : m->n_name;
        int order = n_both > 0 ? memcmp(name.bytes, m->name, n_both)
                               : 0; /* no name is no pointer */

        return order != 0 ? order : (name.n > m->n_name) - (name.n < m->n_name);
}

/* Where @name is, or should be. */
static size_t place_of(const struct gossip *g, struct raw name)
{
        size_t from = 0, to = g->n_members;

        while (from < to) {
                size_t middle = from + (to - from) / 2;

                if (compare(name, g->members[middle]) > 0)
                        from = middle + 1;
                else
                        to = middle;
        }
        return from;
}

struct member *member_find(const struct gossip *g, struct raw name)
{
        size_t i = place_of(g, name);

        if (i == g->n_members || compare(name, g->members[i]) != 0)
                return NULL;
        return g->members[i];
}

struct member *member_by_endpoint(const struct gossip *g, const struct endpoint *e)
{
        for (size_t i = 0; i < g->n_members; i++) {
                struct member *m = g->members[i];

                if (m->is_listed && endpoint_equal(&m->endpoint, e))
                        return m;
        }
        return NULL;
}

/* Whoever is gone makes room for whoever comes: made-up names must not keep real ones out. */
static bool make_room(struct gossip *g)
{
        struct member *oldest = NULL;

        if (g->n_members < GOSSIP_MEMBERS_MAX)
                return true;
        for (size_t i = 0; i < g->n_members; i++) {
                struct member *m = g->members[i];

                if (m != g->self && !member_is_reachable(m) &&
                    (!oldest || m->state_since.usec < oldest->state_since.usec))
                        oldest = m;
        }
        if (oldest)
                member_remove(g, oldest);
        return oldest;
}

struct member *member_add(struct gossip *g, struct raw name)
{
        struct member *m;
        size_t at;

        if (!make_room(g)) {
                gossip_dropped(g, GOSSIP_DROP_NO_ROOM);
                gossip_note(g, GOSSIP_NOTE_FULL, name, NULL);
                return NULL;
        }
        m = must_alloc(1, sizeof(*m));
        m->name = must_copy(name.bytes, name.n);
        m->n_name = name.n;
        m->state = NODE_DEAD;
        m->state_since = m->status_since = g->now;
        m->forget_at = INSTANT_FOREVER;
        watch_reset(m);
        at = place_of(g, name);
        MUST_GROW(g->members, g->n_members, g->n_members_max);
        memmove(g->members + at + 1, g->members + at, (g->n_members - at) * sizeof(*g->members));
        g->members[at] = m;
        g->n_members++;
        probe_add(g, m);
        return m;
}

void member_free(struct member *m)
{
        for (unsigned i = 0; i < m->suspicion.n_accusers; i++)
                free(m->suspicion.accusers[i]);
        tags_done(&m->tags);
        member_set_meta(m, (struct raw){ 0 });
        free(m->name);
        free(m);
}

void member_unlist(struct gossip *g, struct member *m)
{
        assert(m != g->self && !member_is_reachable(m));
        g->n_listed -= m->is_listed;
        m->is_listed = false;
        m->incarnation = 0;
}

void member_remove(struct gossip *g, struct member *m)
{
        size_t at = place_of(g, raw_of(m->name));

        member_end_suspicion(g, m);
        if (member_is_reachable(m)) {
                m->state = NODE_DEAD;
                g->n_alive--;
        }
        member_unlist(g, m);
        news_forget(&g->spreading.news, &m->news);
        ping_forget(g, m);
        probe_forget(g, m);
        watch_forget(g);
        g->n_members--;
        memmove(g->members + at, g->members + at + 1, (g->n_members - at) * sizeof(*g->members));
        member_free(m);
}

bool member_is_other(const struct gossip *g, const struct member *m, const struct member *but)
{
        return m != g->self && m != but && member_is_reachable(m);
}

size_t member_choose(struct gossip *g, member_fits *fits, const struct member *but, size_t n,
                     struct member **ret)
{
        size_t n_found = 0, n_seen = 0;

        /* Each one that fits has the same chance (reservoir sampling, Vitter 1985). */
        for (size_t i = 0; i < g->n_members; i++) {
                uint64_t place;

                if (!fits(g, g->members[i], but))
                        continue;
                n_seen++;
                place = n_found < n ? n_found++ : random_below(&g->random, n_seen);
                if (place < n)
                        ret[place] = g->members[i];
        }
        return n_found;
}
