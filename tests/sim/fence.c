/*
 * Fencing: devices that power machines off, and a hypervisor that pauses them, clock and all. Nothing
 * but fencing keeps such a machine from being a second master.
 */
#include <string.h>

#include "election/service/keys.h"
#include "tests/sim/sim.h"

void fence_plan(struct sim_plan *p)
{
        struct random r = { .state = p->seed * 0x9e3779b97f4a7c15u + 3 };

        if (p->sync.mode == SYNC_ASYNC && !p->only_blips && random_below(&r, 2) == 0)
                p->n_services = 2;
        p->fencing = (struct fencing_policy){
                .when = random_below(&r, 3) == 0 ? FENCING_ALWAYS : FENCING_UNVERIFIED,
                .waits = random_below(&r, 4) != 0,
                .timeout = 30 * USEC_PER_SEC,
        };
        p->fence_failure_permille = (unsigned)random_below(&r, 3) * 300;
        /* Whoever goes on without the device relies on the lease alone. */
        p->pauses_machines = p->fencing.waits;
        if (!p->pauses_machines)
                return;
        p->fault_weight[FAULT_FAILOVER] = 0;
        p->fault_weight[FAULT_MACHINE_SUSPEND] += 15;
}

void fence_configure(const struct sim *s, struct node_service_config *ret)
{
        ret->failover.options.fencing = s->plan.fencing;
        for (unsigned i = 1; i <= s->plan.n_candidates; i++)
                (void)strncpy(ret->fenceable[ret->n_fenceable++], sim_node_name(s, (node_id)i),
                              NAME_SIZE - 1);
}

void fence_committed(struct sim *s, const struct raft_entry *e)
{
        char path[SERVICE_KEY_PATH_SIZE];
        struct store_command c;

        if (s->plan.fencing.when == FENCING_OFF || e->type != RAFT_ENTRY_COMMAND ||
            store_command_peek(e->bytes, e->n) != STORE_KEY ||
            store_command_decode(e->bytes, e->n, &c) < 0)
                return;
        for (size_t i = 0; i < s->plan.n_services; i++) {
                service_key_path(SERVICE_KEY_FENCING, s->services[i].name, path);
                if (strcmp(c.key.path, path) == 0)
                        s->has_written_fencing[c.origin.node][i] = true;
        }
        store_command_done(&c);
}

/* The executor kills the agent when the hold ends (F4). */
static bool is_powering_off(const struct sim *s, const struct machine *m, node_id victim)
{
        for (size_t i = 0; i < s->plan.n_services; i++) {
                const struct hands *h = &m->hands[i];

                for (const struct hands_step *p = h->steps; p < h->steps + SIM_STEPS_MAX; p++)
                        if (p->running && p->run.step == FAILOVER_STEP_POWER_OFF &&
                            p->run.peer == victim && p->engine_life == m->engine.life && h->armed &&
                            p->epoch == h->epoch &&
                            !instant_reached(h->hold.demote_at, machine_clock(s, m)))
                                return true;
        }
        return false;
}

void fence_check_ordered(struct sim *s, struct machine *m, const struct node_effect *e)
{
        const struct machine *victim = sim_machine(s, e->run.peer);

        if (victim == m)
                sim_fail(s, "%s powers itself off", sim_node_name(s, m->id));
        if (!s->has_written_fencing[m->node][e->service])
                sim_fail(s, "%s powers %s off without a majority", sim_node_name(s, m->id),
                         sim_node_name(s, victim->id));
        s->has_written_fencing[m->node][e->service] = false;
        /* What a paused machine has begun, nobody can call back. */
        if (!m->was_paused && !victim->was_paused && is_powering_off(s, victim, m->id))
                sim_fail(s, "%s and %s power each other off", sim_node_name(s, m->id),
                         sim_node_name(s, victim->id));
}

const char *fence_power_off(struct sim *s, struct machine *m, const struct hands_step *step)
{
        struct machine *victim = sim_machine(s, step->run.peer);

        if (step->engine_life != m->engine.life)
                return "it was cancelled";
        if (!s->faults_stopped && sim_chance(s, s->plan.fence_failure_permille)) {
                s->tally.fence_failures++;
                return "the device does not answer";
        }
        STORY(s, m, "powers %s off", sim_node_name(s, victim->id));
        s->tally.powered_off++;
        s->tally.powered_off_paused += victim->up && victim->pause_length != 0;
        machine_crash(s, victim, fault_length(s, sim_between(s, USEC_PER_SEC, 3 * s->plan.ttl)));
        return NULL;
}
