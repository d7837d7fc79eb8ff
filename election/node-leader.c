/*
 * Raft elects whoever asks first. If links are broken or long, another voter may serve the cluster
 * better, and the leader then hands over to it: masters and candidates can use the store only while
 * they reach the leader, and each commit takes a round trip to the leader's nearest majority.
 */
#include "election/node-internal.h"

/* The members notice the death of another one within a second of each other. */
#define SETTLE (1500 * USEC_PER_MSEC)
#define LOOK_INTERVAL (100 * USEC_PER_MSEC)
#define GAIN_MIN (15 * USEC_PER_MSEC)
#define TRIP_UNKNOWN (60 * USEC_PER_SEC) /* no measured one is longer */

enum { GAIN_PART = 3 }; /* of the time that a write takes */

struct merit {
        unsigned reach; /* masters count first, then possible masters, then all others */
        usec_t delay; /* of a write by the nearest possible master; USEC_INFINITY: no quorum */
};

static unsigned weight_of(const struct node *n, const struct member *m)
{
        const struct store_lease *l;

        for (size_t i = 0; (l = store_lease_at(n->store, i)) != NULL; i++)
                if (l->state == STORE_LEASE_HELD && l->holder == m->id)
                        return MEMBERS_MAX * MEMBERS_MAX;
        return m->kind == MEMBER_FULL ? MEMBERS_MAX : 1;
}

/* The shortest time in which @quorum of the @n round trips are complete. */
static usec_t quorum_trip(const usec_t *trips, unsigned n, unsigned quorum)
{
        usec_t best = USEC_INFINITY;

        for (unsigned i = 0; i < n; i++) {
                unsigned count = 0;

                for (unsigned k = 0; k < n; k++)
                        count += trips[k] <= trips[i];
                if (count >= quorum)
                        best = usec_shorter(best, trips[i]);
        }
        return best;
}

/* A member that has just started has measured no link yet, however far away it is. */
static usec_t trip_between(const struct node *n, node_id a, node_id b)
{
        usec_t trip = node_link_view(n, a, b).round_trip;

        return trip == 0 && a != b ? TRIP_UNKNOWN : trip;
}

/* A member that has just fallen silent counts for nobody's delay, whatever its links still say. */
static struct merit merit_of(const struct node *n, node_id leader)
{
        usec_t trips[MEMBERS_MAX], nearest = USEC_INFINITY;
        struct merit merit = { 0 };
        unsigned n_trips = 0;

        for (const struct member *m = n->members.list; m < n->members.list + n->members.n; m++) {
                usec_t trip = trip_between(n, leader, m->id);

                if (!member_votes(m) || !node_link_works(n, leader, m->id))
                        continue;
                merit.reach += weight_of(n, m);
                if (node_link_works(n, n->config.self, m->id) &&
                    raft_peer_view(n->raft, m->id).is_silent)
                        continue;
                trips[n_trips++] = trip;
                if (m->kind == MEMBER_FULL)
                        nearest = usec_shorter(nearest, trip);
        }
        merit.delay = quorum_trip(trips, n_trips, node_quorum(n));
        if (merit.delay != USEC_INFINITY && nearest != USEC_INFINITY)
                merit.delay += nearest;
        return merit;
}

/* Round trips count once they have been measured often enough to tell distance from a busy moment. */
static bool is_better(const struct node *n, struct merit a, struct merit b)
{
        if (a.delay == USEC_INFINITY || a.reach != b.reach)
                return a.delay != USEC_INFINITY && a.reach > b.reach;
        return node_link_all_measured(n) &&
               a.delay + usec_longer(GAIN_MIN, b.delay / GAIN_PART) < b.delay;
}

void node_leader_look(struct node *n)
{
        const struct raft_members *members = raft_members(n->raft);
        struct node_succession *s = &n->succession;
        node_id best = n->config.self;
        struct merit own, most;

        if (!raft_is_ready(n->raft) || !instant_reached(s->look_at, n->now))
                return;
        s->look_at = instant_after(n->now, LOOK_INTERVAL);
        own = most = merit_of(n, best);
        for (unsigned i = 0; i < members->n_voters; i++) {
                node_id id = members->voters[i];
                struct merit merit = merit_of(n, id);

                if (raft_peer_view(n->raft, id).caught_up && node_space_may_lead(n, id) &&
                    is_better(n, merit, most)) {
                        best = id;
                        most = merit;
                }
        }
        if (most.reach == own.reach || instant_reached(s->outdone_since, n->leader_since))
                s->outdone_since = n->now;
        if (best != n->config.self &&
            (most.reach == own.reach || instant_until(n->now, s->outdone_since) >= SETTLE))
                node_space_hand_over_to(n, best, most.reach > own.reach);
}
