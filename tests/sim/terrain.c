/* What a seed of --network draws: how far apart the machines are, and what is wrong with the links. */
#include <inttypes.h>

#include "tests/sim/sim.h"

#define NEAR (2 * USEC_PER_MSEC)
#define FLAP_DOWN_MAX (2 * USEC_PER_SEC)

enum flaw { FLAW_CUT, FLAW_ONE_WAY, FLAW_LOSS, FLAW_FLAP, FLAW_SIZE, FLAW_DETOUR };

/* The profiles "lan" and "cloud", each with the longest round trip that it is made for. */
static void draw_profile(struct sim_plan *p, struct random *r)
{
        bool is_cloud = random_below(r, 4) == 0;

        p->ttl = (is_cloud ? 10 : 3) * USEC_PER_SEC;
        p->renew = p->ttl / 10;
        p->demote_soft = (is_cloud ? 1500 : 500) * USEC_PER_MSEC;
        p->demote_hard = (is_cloud ? 500 : 200) * USEC_PER_MSEC;
        p->election_timeout = (is_cloud ? 500 : 150) * USEC_PER_MSEC;
        p->heartbeat = (is_cloud ? 150 : 50) * USEC_PER_MSEC;
        p->round_trip_max = (is_cloud ? 500 : 200) * USEC_PER_MSEC;
        p->heal_bound = 30 * USEC_PER_SEC + 6 * p->ttl;
        p->setup_max = 10 * USEC_PER_SEC + 2 * p->ttl;
}

void terrain_plan(struct sim_plan *p, bool members)
{
        struct random r = { .state = p->seed * 0x9e3779b97f4a7c15u + 5 };

        p->has_wires = p->heal_all = p->pre_vote = true;
        draw_profile(p, &r);
        if (p->sync.mode == SYNC_ASYNC && !members) {
                p->change_every = 0;
                p->n_machines = p->n_nodes = random_below(&r, 5) == 0 ? 5 : 3;
                p->n_candidates = random_below(&r, 5) == 0 ? 3 : 2;
        }
        p->suspend_timeout = 30 * USEC_PER_SEC;
        p->ungated = 0;
        p->step_max = (20 + random_below(&r, 200)) * USEC_PER_MSEC;
        p->fault_weight[FAULT_DISK_ROT] = p->fault_weight[FAULT_DISK_COPY] = 0;
        for (unsigned i = 1; i <= MEMBERS_MAX; i++)
                p->ppm[i] = p->ppm[i] > SIM_PPM_MAX ? SIM_PPM_MAX : p->ppm[i];
        if (p->has_database && p->sync.mode == SYNC_ASYNC && random_below(&r, 3) == 0)
                p->max_loss = 5000 + random_below(&r, 20000);
}

static node_id first_machine(const struct sim *s)
{
        return s->plan.has_etcd ? SIM_ETCD : 1;
}

/* The two directions share @round_trip unevenly. It includes the jitter. */
static void lay(struct sim *s, node_id a, node_id b, usec_t round_trip)
{
        usec_t there = round_trip * sim_between(s, 30, 70) / 100;
        struct wire *both[] = { &s->wires[a][b], &s->wires[b][a] };

        for (unsigned i = 0; i < 2; i++) {
                usec_t most = i == 0 ? there : round_trip - there;

                both[i]->jitter = sim_between(s, 0, most / 2);
                both[i]->delay = most - both[i]->jitter;
        }
        STORY(s, NULL, "the round trip between %s and %s is up to %" PRIu64 " us",
              sim_node_name(s, a), sim_node_name(s, b), round_trip);
}

void terrain_start(struct sim *s)
{
        usec_t distance[MEMBERS_MAX + 1] = { 0 };

        for (node_id a = first_machine(s); a <= (node_id)s->plan.n_machines; a++) {
                distance[a] = sim_chance(s, 650)   ? NEAR
                              : sim_chance(s, 300) ? s->plan.round_trip_max
                                                   : sim_between(s, NEAR, s->plan.round_trip_max);
                for (node_id b = first_machine(s); b < a; b++) {
                        usec_t far = distance[a] > distance[b] ? distance[a] : distance[b];

                        lay(s, a, b, sim_between(s, far * 4 / 5, far));
                }
        }
}

/* @from and @service are the ends. It is down for @number, and up for @epoch, until @life. */
static void flap(struct sim *s, struct occurrence *o)
{
        if (s->now + o->number > o->life)
                return;
        network_cut(s, o->from, (node_id)o->service, o->number);
        network_cut(s, (node_id)o->service, o->from, o->number);
        queue_plan_again(&s->queue, o, s->now + o->number + o->epoch);
}

/* It stays up for long enough to be of use: to connect, and for what a takeover needs. */
static void begin_to_flap(struct sim *s, node_id a, node_id b, usec_t until)
{
        struct occurrence *o = sim_plan_at(s, s->now, flap, NULL);

        o->from = a;
        o->service = b;
        o->life = until;
        o->number = s->flap_down;
        o->epoch = s->flap_up;
        s->wires[a][b].flaps = s->wires[b][a].flaps = true;
}

static void cut(struct sim *s, node_id from, node_id to, usec_t until)
{
        s->wires[from][to].is_blocked = true;
        network_cut(s, from, to, until - s->now);
}

static void spoil_one_way(struct sim *s, node_id from, node_id to, enum flaw flaw)
{
        struct wire *w = &s->wires[from][to];

        if (flaw == FLAW_LOSS)
                w->loss_permille = (unsigned)sim_between(s, 1, sim_chance(s, 500) ? 50 : 300);
        else if (flaw == FLAW_SIZE)
                w->packet_max = sim_between(s, 576, 1400);
        else
                w->detour = sim_between(s, 0, s->plan.ttl / 4);
        STORY(s, NULL, "from %s to %s: loss %u, packets up to %zu, detour %" PRIu64 " us",
              sim_node_name(s, from), sim_node_name(s, to), w->loss_permille, w->packet_max,
              w->detour);
}

static void spoil(struct sim *s, node_id a, node_id b, enum flaw flaw, usec_t until)
{
        bool is_reversed = sim_chance(s, 500);
        node_id from = is_reversed ? b : a, to = is_reversed ? a : b;

        switch (flaw) {
        case FLAW_CUT:
                cut(s, to, from, until);
                cut(s, from, to, until);
                return;
        case FLAW_ONE_WAY:
                cut(s, from, to, until);
                return;
        case FLAW_FLAP:
                begin_to_flap(s, a, b, until);
                return;
        case FLAW_LOSS:
        case FLAW_SIZE:
        case FLAW_DETOUR:
                spoil_one_way(s, from, to, flaw);
                if (sim_chance(s, 700))
                        spoil_one_way(s, to, from, flaw);
                return;
        }
}

static enum flaw some_flaw(struct sim *s)
{
        static const enum flaw flaws[] = { FLAW_CUT,  FLAW_CUT,   FLAW_CUT,  FLAW_ONE_WAY,
                                           FLAW_LOSS, FLAW_LOSS,  FLAW_FLAP, FLAW_FLAP,
                                           FLAW_SIZE, FLAW_DETOUR };

        return flaws[sim_between(s, 0, sizeof(flaws) / sizeof(flaws[0]) - 1)];
}

void terrain_spoil(struct sim *s, usec_t until)
{
        enum { NO_LINK, ONE_LINK, ONE_MACHINE, ANY_LINK };
        uint64_t extent = sim_between(s, NO_LINK, ANY_LINK);
        node_id last = (node_id)s->plan.n_machines;
        node_id one = (node_id)sim_between(s, 1, last);
        node_id other = (node_id)(one % last + 1);
        enum flaw flaw = some_flaw(s);

        s->flap_down = sim_between(s, s->plan.heartbeat, FLAP_DOWN_MAX);
        s->flap_up = progress_calm_needed(s) + sim_between(s, 2, 4) * USEC_PER_SEC;
        if (extent == ONE_LINK && one != other)
                spoil(s, one, other, flaw, until);
        for (node_id a = first_machine(s); a <= last; a++)
                for (node_id b = (node_id)(a + 1); b <= last; b++) {
                        if (extent == ONE_MACHINE && a != SIM_ETCD && (a == one || b == one))
                                spoil(s, a, b, flaw, until);
                        if (extent == ANY_LINK && sim_chance(s, 350))
                                spoil(s, a, b, a == SIM_ETCD ? FLAW_CUT : some_flaw(s), until);
                }
}

void terrain_mend(struct sim *s)
{
        for (unsigned a = 0; a <= MEMBERS_MAX; a++)
                for (struct wire *w = s->wires[a]; w <= &s->wires[a][MEMBERS_MAX]; w++) {
                        w->loss_permille = 0;
                        w->packet_max = 0;
                        w->detour = 0;
                        w->is_blocked = w->flaps = false;
                }
}
