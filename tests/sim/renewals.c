/* Direct renewals: disks that stall everywhere, and leases that must not expire early. */
#include <inttypes.h>
#include <string.h>

#include "election/node-internal.h"
#include "tests/sim/sim.h"

#define LOOK_EVERY (20 * USEC_PER_MSEC)

enum { STALL_TTLS = 2 };

/* Expiries. */

void renewals_check_expired(struct sim *s, const struct node_note *note)
{
        for (unsigned i = 1; i <= s->plan.n_candidates; i++) {
                const struct machine *m = &s->machines[i];
                const struct hands *h = &m->hands[note->service];

                if (m->up && !m->was_paused && h->armed && h->epoch == note->epoch &&
                    !instant_reached(h->hold.close_by, machine_clock(s, m)))
                        sim_fail(s, "lease %" PRIu64 " has expired while %s still holds it",
                                 note->epoch, sim_node_name(s, m->id));
        }
}

static void check_keys(struct sim *s, const struct machine *m, const struct raft_entry *e)
{
        struct store_command c;

        if (s->tally.etcd_forks > 0 || m->id == s->disaster.survivor ||
            e->type != RAFT_ENTRY_COMMAND || store_command_peek(e->bytes, e->n) != STORE_EXPIRE ||
            store_command_decode(e->bytes, e->n, &c) < 0)
                return;
        for (size_t i = 0; i < c.n; i++)
                if (s->now < s->committed[c.expiries[i].renewed - 1].lives_until)
                        sim_fail(s, "%s lets the key %s expire early", sim_node_name(s, m->id),
                                 c.expiries[i].name);
        store_command_done(&c);
}

void renewals_check_appended(struct sim *s, struct machine *m, const struct raft_persist *persist)
{
        const struct raft *r = node_raft(m->engine.node);

        if (raft_role(r) != RAFT_LEADER || persist->first == 0 || m->clock.ppm > SIM_PPM_MAX)
                return;
        for (uint64_t i = persist->first; i <= persist->last; i++)
                if (raft_entry_at(r, i)->term == raft_term(r))
                        check_keys(s, m, raft_entry_at(r, i));
}

/* Stalled disks. */

/* Returns whether @m is master with more than @left of its lease. */
static bool renews(const struct sim *s, const struct machine *m, size_t service, usec_t left,
                   bool *ret_is_master)
{
        struct node_service_view v = { 0 };

        if (engine_is_listening(s, m))
                node_service_view(m->engine.node, service, machine_clock(s, m), &v);
        *ret_is_master = v.state == FAILOVER_MASTER;
        return *ret_is_master && instant_until(v.valid_until, machine_clock(s, m)) > left;
}

/* @number: the end of the stall. A master may still hand over, for a command given earlier. */
static void look(struct sim *s, struct occurrence *o)
{
        bool is_master;

        if (!renews(s, o->machine, o->service, s->plan.ttl / 2, &is_master)) {
                if (is_master)
                        sim_fail(s, "%s cannot renew its lease while the disks stall",
                                 sim_node_name(s, o->machine->id));
        } else if (s->now < o->number) {
                queue_plan_again(&s->queue, o, s->now + LOOK_EVERY);
        } else {
                s->tally.stalls_survived++;
        }
}

static bool all_are_alive(const struct sim *s)
{
        for (unsigned i = 1; i <= s->plan.n_nodes; i++)
                if (s->dead >> i & 1)
                        return false;
        return true;
}

usec_t renewals_stall_disks(struct sim *s)
{
        size_t service = (size_t)sim_between(s, 0, s->plan.n_services - 1);
        struct machine *m = sim_machine(s, s->accepting[service]);
        usec_t length = STALL_TTLS * s->plan.ttl;
        struct occurrence *o;
        bool is_master;

        /* After the faults, the lease may be so old that the next renewal would come too late. */
        if (s->has_stalled || !all_are_alive(s) ||
            !renews(s, m, service, s->plan.ttl / 2 + 2 * s->plan.renew, &is_master) ||
            !sim_chance(s, 300))
                return 0;
        /* A member that has just started may not have announced itself yet. */
        if (s->now < s->healed_at + 3 * USEC_PER_SEC && !node_renews_directly(m->engine.node))
                return 0;
        STORY(s, NULL, "all disks stall");
        s->has_stalled = true;
        for (unsigned i = 1; i <= s->plan.n_machines; i++)
                s->machines[i].disk.stalled_until = s->now + length;
        o = sim_plan_at(s, s->now, look, m);
        o->service = service;
        o->number = s->now + length;
        return length;
}
