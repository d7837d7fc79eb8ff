/*
 * The links between the members. Each announcement returns the receiver's last stamp, which gives
 * the round trip, and lists the sender's own links, so every member knows them all. Timers and the
 * choice of the leader follow this knowledge. Safety depends on none of it.
 */
#include <stdlib.h>
#include <string.h>

#include "election/node-internal.h"

#define PROBE_INTERVAL (5 * USEC_PER_SEC)
#define TRIP_MAX (60 * USEC_PER_SEC)
#define LAG_MAX (3 * USEC_PER_SEC) /* for entries to be applied and announced */

enum {
        RECENT_TRIPS = 4, /* of which the shortest counts, since a busy process answers late */
        SLOW_PART = 4, /* one trip in so many takes slow_trip or longer */
        PROBES_LOST_MAX = 2, /* in a row; an outage costs one */
        SLACK_TRIPS = 3, /* a packet may be lost twice */
        SLACK_TIMEOUTS_MAX = 10,
};

/* The bits are a format. */
enum {
        LINKS_CURRENT = 1 << 0, /* the sender has caught up since its start */
        LINKS_PROBED = 1 << 1, /* the receiver's last probe has arrived */
        LINKS_PROBES_LOST = 1 << 2, /* several in a row have not */
        LINKS_HEARD = 1 << 3, /* the sender hears the receiver */
};

static struct node_link *link_to(struct node *n, node_id id)
{
        return &n->presences[id].link;
}

/* Measuring. */

static int compare_trips(const void *a, const void *b)
{
        usec_t x = *(const usec_t *)a, y = *(const usec_t *)b;

        return (x > y) - (x < y);
}

static void add_trip(struct node_link *l, usec_t took)
{
        usec_t sorted[NODE_TRIPS_KEPT];
        size_t n;

        memmove(l->trips + 1, l->trips, sizeof(l->trips) - sizeof(*l->trips));
        l->trips[0] = l->own.round_trip = usec_longer(usec_shorter(took, TRIP_MAX), 1);
        l->n_trips += l->n_trips < NODE_TRIPS_KEPT;
        n = l->n_trips;
        for (size_t i = 1; i < n && i < RECENT_TRIPS; i++)
                l->own.round_trip = usec_shorter(l->own.round_trip, l->trips[i]);

        memcpy(sorted, l->trips, sizeof(sorted));
        qsort(sorted, n, sizeof(*sorted), compare_trips);
        l->own.slow_trip = l->own.round_trip;
        if (n >= NODE_TRIPS_KEPT / 2)
                l->own.slow_trip = usec_longer(l->own.round_trip, sorted[n - 1 - n / SLOW_PART]);
}

bool node_link_all_measured(const struct node *n)
{
        for (unsigned id = 1; id <= MEMBERS_MAX; id++)
                if (id != n->config.self && node_hears(n, (node_id)id) &&
                    n->presences[id].link.n_trips <= RECENT_TRIPS)
                        return false;
        return true;
}

usec_t node_link_slack(const struct node *n, node_id id)
{
        return usec_shorter(SLACK_TRIPS * n->presences[id].link.own.slow_trip,
                            SLACK_TIMEOUTS_MAX * n->config.election_timeout);
}

usec_t node_link_slack_max(const struct node *n, node_set among)
{
        usec_t slack = 0;

        for (unsigned id = 1; id <= MEMBERS_MAX; id++)
                if (node_set_has(among, (node_id)id))
                        slack = usec_longer(slack, node_link_slack(n, (node_id)id));
        return slack;
}

usec_t node_election_timeout(const struct node *n)
{
        return n->config.election_timeout + node_link_slack_max(n, NODE_SET_ALL);
}

/* The other member has kept our @stamp for @held. A stamp counts the first time that it returns. */
static void take_echo(struct node *n, node_id from, struct instant stamp, usec_t held)
{
        struct node_link *l = link_to(n, from);

        if (instant_reached(stamp, l->echoed) || !instant_reached(n->started, stamp) ||
            !instant_reached(stamp, n->now))
                return;
        l->echoed = stamp;
        add_trip(l, instant_until(n->now, instant_after(stamp, held)));
        node_feed_raft(n, &(struct raft_event){ .type = RAFT_EVENT_SLACK,
                                                .now = n->now,
                                                .target = from,
                                                .interval = node_link_slack(n, from) });
}

/* Probes: some paths drop large packets without a word, and the small ones hide that. */

void node_link_probe(struct node *n, node_id to)
{
        static const uint8_t padding[PACKET_BYTES_MAX];
        struct node_link *l = link_to(n, to);
        bool is_missed = !(l->flags & (LINKS_PROBED | LINKS_PROBES_LOST));
        struct buffer *b;

        if (l->own.state < NODE_LINK_DROPS_LARGE ||
            !(is_missed || instant_reached(l->probe_at, n->now)))
                return;
        l->probe_at = instant_after(n->now, PROBE_INTERVAL);
        l->probe_sent = n->now;
        b = node_send_extension(n, to, NODE_EXTENSION_PROBE);
        buffer_put_u64(b, n->now.usec);
        buffer_put(b, padding, sizeof(padding));
        node_send_end(n);
}

void node_link_probed(struct node *n, node_id from, struct reader *r)
{
        struct node_link *l = link_to(n, from);

        l->probe_seen = reader_get_u64(r);
        l->n_probes_lost = 0;
        l->is_probed = true;
}

/* An announcement has come, and names the @last probe that was sent before it. */
static void miss_probe(struct node_link *l, uint64_t last)
{
        if (last <= l->probe_seen)
                return;
        l->probe_seen = last;
        l->n_probes_lost += l->n_probes_lost < PROBES_LOST_MAX;
        l->is_probed = false;
}

/* Announcements. */

static uint8_t flags_for(const struct node *n, node_id to)
{
        const struct node_link *l = &n->presences[to].link;

        return (uint8_t)((n->current ? LINKS_CURRENT : 0) | (l->is_probed ? LINKS_PROBED : 0) |
                         (l->n_probes_lost == PROBES_LOST_MAX ? LINKS_PROBES_LOST : 0) |
                         (l->has_spoken && node_hears(n, to) ? LINKS_HEARD : 0));
}

void node_link_put(const struct node *n, node_id to, struct buffer *b)
{
        const struct node_link *l = &n->presences[to].link;

        buffer_put_u8(b, flags_for(n, to));
        buffer_put_u64(b, n->now.usec);
        buffer_put_u64(b, l->stamp);
        buffer_put_u64(b, instant_until(n->now, l->told_at));
        buffer_put_u64(b, l->probe_sent.usec);
        buffer_put_u64(b, n->index_applied);
        buffer_put_u8(b, (uint8_t)n->members.n);
        for (unsigned i = 0; i < n->members.n; i++) {
                const struct node_link_view *own = &n->presences[n->members.list[i].id].link.own;

                buffer_put_u8(b, n->members.list[i].id);
                buffer_put_u8(b, (uint8_t)own->state);
                buffer_put_u32(b, (uint32_t)own->round_trip);
                buffer_put_u32(b, (uint32_t)own->slow_trip);
        }
}

static void get_links(struct reader *r, struct node_link_view ret[static MEMBERS_MAX + 1])
{
        for (unsigned left = reader_get_u8(r); left > 0 && !r->failed; left--) {
                uint8_t id = reader_get_u8(r), state = reader_get_u8(r);
                usec_t round_trip = reader_get_u32(r), slow_trip = reader_get_u32(r);

                if (id <= MEMBERS_MAX && state <= NODE_LINK_UP)
                        ret[id] = (struct node_link_view){ state, round_trip, slow_trip };
        }
}

void node_link_get(struct node *n, node_id from, struct reader *r)
{
        struct node_link *l = link_to(n, from);
        struct node_link_view theirs[MEMBERS_MAX + 1] = { 0 };
        uint8_t flags = reader_get_u8(r);
        uint64_t stamp = reader_get_u64(r), echo = reader_get_u64(r);
        usec_t held = reader_get_u64(r);
        uint64_t probe = reader_get_u64(r), index = reader_get_u64(r);

        get_links(r, theirs);
        if (r->failed)
                return;
        l->flags = flags;
        l->stamp = stamp;
        l->told_at = n->now;
        memcpy(l->theirs, theirs, sizeof(theirs));
        take_echo(n, from, (struct instant){ echo }, held);
        miss_probe(l, probe);
        if (index >= l->goal) {
                l->goal = raft_index_committed(n->raft);
                l->goal_at = n->now;
        }
}

static enum node_link_state own_state(const struct node *n, node_id id, uint8_t ours)
{
        const struct node_link *l = &n->presences[id].link;

        if (l->told_at.usec == INSTANT_NEVER.usec)
                return l->has_spoken ? NODE_LINK_UNKNOWN : NODE_LINK_DOWN;
        if (!(ours & l->flags & LINKS_HEARD))
                return NODE_LINK_DOWN;
        if ((ours | l->flags) & LINKS_PROBES_LOST)
                return NODE_LINK_DROPS_LARGE;
        return ours & l->flags & LINKS_PROBED ? NODE_LINK_UP : NODE_LINK_UNPROBED;
}

/* A change is announced at once, so a new link is measured and probed within a few round trips. */
void node_link_look(struct node *n)
{
        for (unsigned i = 0; i < n->members.n; i++) {
                node_id id = n->members.list[i].id;
                struct node_link *l = link_to(n, id);
                uint8_t flags = flags_for(n, id);
                enum node_link_state state = own_state(n, id, flags);

                if (l->told_at.usec != INSTANT_NEVER.usec &&
                    (state != l->own.state || flags != l->flags_seen))
                        node_presence_soon(n);
                l->own.state = state;
                l->flags_seen = flags;
        }
}

/* What is known. */

/* What the member @at has lately said about its link to @to. */
static struct node_link_view one_end(const struct node *n, node_id at, node_id to)
{
        if (at == n->config.self)
                return n->presences[to].link.own;
        return node_hears(n, at) ? n->presences[at].link.theirs[to] : (struct node_link_view){ 0 };
}

/* Where two other members disagree whether they are linked, one of them has not noticed a change. */
struct node_link_view node_link_view(const struct node *n, node_id a, node_id b)
{
        struct node_link_view x = one_end(n, a, b), y = one_end(n, b, a);

        if (a == b)
                return (struct node_link_view){ .state = NODE_LINK_UP };
        if (a == n->config.self || b == n->config.self)
                return a == n->config.self ? x : y;
        return (struct node_link_view){ .state = x.state > y.state ? x.state : y.state,
                                        .round_trip = usec_longer(x.round_trip, y.round_trip),
                                        .slow_trip = usec_longer(x.slow_trip, y.slow_trip) };
}

bool node_link_works(const struct node *n, node_id a, node_id b)
{
        enum node_link_state state = node_link_view(n, a, b).state;

        if (state == NODE_LINK_UNKNOWN && a == n->config.self)
                return node_hears(n, b);
        return state != NODE_LINK_DOWN && state != NODE_LINK_DROPS_LARGE;
}

bool node_link_answers(const struct node *n, node_id id)
{
        return id == n->config.self ||
               (node_hears(n, id) && n->presences[id].link.own.state != NODE_LINK_DOWN);
}

bool node_link_is_silent(const struct node *n, node_id id)
{
        return n->presences[id].link.told_at.usec != INSTANT_NEVER.usec && !node_hears(n, id);
}

bool node_link_lags(const struct node *n, node_id id)
{
        const struct node_link *l = &n->presences[id].link;

        return l->told_at.usec != INSTANT_NEVER.usec &&
               (!(l->flags & LINKS_CURRENT) ||
                instant_until(l->told_at, l->goal_at) > LAG_MAX + node_link_slack(n, id));
}
