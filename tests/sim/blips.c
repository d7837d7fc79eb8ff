/*
 * The second invariant: a master that is healthy, and was never cut off from a working majority, is
 * never shut down. Some seeds have only faults that leave it so: all links or all disks stop, or
 * another machine fails.
 */
#include <string.h>

#include "tests/sim/sim.h"

#define LOOK_EVERY (20 * USEC_PER_MSEC)
#define BLIP_MAX (20 * USEC_PER_SEC)
#define RECONNECT_MAX (2 * USEC_PER_SEC)
/* However fast a machine reboots, the members first wait for its old boot to stay silent (rule T1). */
#define READMITTED_AFTER (4 * USEC_PER_SEC)

enum { ONE_SEED_IN = 10 };

void blips_plan(struct sim_plan *p)
{
        if (p->seed % ONE_SEED_IN != 7 || p->change_every != 0 || p->has_wires)
                return;
        p->only_blips = p->heal_all = true;
        p->suspend_timeout = 30 * USEC_PER_SEC;
        p->ungated = 0;
        p->n_services = 1;
        p->loss_permille = p->tail_permille = p->stall_permille = p->step_failure_permille = 0;
        memset(p->aim_permyriad, 0, sizeof(p->aim_permyriad));
        for (unsigned i = 1; i <= MEMBERS_MAX; i++)
                p->ppm[i] = p->ppm[i] > SIM_PPM_MAX ? SIM_PPM_MAX : p->ppm[i];
}

/* After a long outage, the master may be the last one to reconnect. Returns when all is over. */
static usec_t cut_all(struct sim *s, node_id master, usec_t length)
{
        usec_t late = length > 8 * s->plan.election_timeout ? sim_between(s, 0, RECONNECT_MAX) : 0;
        node_id first = s->plan.has_etcd ? SIM_ETCD : 1;

        for (node_id a = first; a <= (node_id)s->plan.n_machines; a++)
                for (node_id b = first; b <= (node_id)s->plan.n_machines; b++)
                        if (a != b)
                                network_cut(s, a, b,
                                            a == master || b == master ? length + late : length);
        return length + late;
}

/* Returns how long it lasts. */
static usec_t strike(struct sim *s, node_id master)
{
        usec_t longest = sim_chance(s, 700) ? 2 * s->plan.ttl : BLIP_MAX;
        usec_t length = fault_length(s, sim_between(s, 100 * USEC_PER_MSEC, longest));
        struct machine *other = sim_machine(s, (node_id)sim_between(s, 1, s->plan.n_machines));

        STORY(s, NULL, "a blip of %llu ms", (unsigned long long)(length / USEC_PER_MSEC));
        if (s->plan.has_etcd && sim_chance(s, 600)) {
                s->undisturbed_until = s->now + length;
                return etcd_disturb(s, length);
        }
        if (sim_chance(s, 600))
                return cut_all(s, master, length);
        if (other->id != master && sim_chance(s, 300)) {
                machine_crash(s, other, length);
                return fault_length(s, usec_longer(length, READMITTED_AFTER));
        }
        for (node_id id = 1; id <= (node_id)s->plan.n_machines; id++)
                sim_machine(s, id)->disk.stalled_until = s->now + length;
        return length;
}

/* @number: when the last blip ended. */
static void watch(struct sim *s, struct occurrence *o)
{
        struct machine *m = o->machine;
        const struct hands *h = &m->hands[0];
        usec_t since = o->number > s->accepting_since[0] ? o->number : s->accepting_since[0];
        bool has_recovered = s->accepting[0] == m->id && s->now > since + s->plan.ttl;

        if (!h->armed || h->letting_go || (s->plan.has_database && !h->database.running)) {
                sim_fail(s, "%s is shut down, though it was never cut off from a majority",
                         sim_node_name(s, m->id));
                return;
        }
        if (s->now < s->undisturbed_until && s->accepting[0] != m->id) {
                sim_fail(s, "%s does not serve, though only etcd has a fault",
                         sim_node_name(s, m->id));
                return;
        }
        if (s->faults_stopped && s->accepting[0] == m->id && s->now > o->number)
                return;
        if (has_recovered && !s->faults_stopped) {
                o->number = s->now + strike(s, m->id);
                s->tally.blips++;
        }
        queue_plan_again(&s->queue, o, s->now + LOOK_EVERY);
}

void blips_start(struct sim *s)
{
        if (s->accepting[0] != NODE_NOBODY)
                sim_plan_at(s, s->now, watch, sim_machine(s, s->accepting[0]))->number = s->now;
}
