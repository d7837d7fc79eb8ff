/*
 * Hints, as gossip and closed connections give them: true ones, some time after a process or machine has
 * died, and false ones about whoever matters, also in storms. They go on when the faults have stopped:
 * no lie may keep the cluster from its rest.
 */
#include "tests/sim/sim.h"

#define STORM_EVERY (5 * USEC_PER_MSEC)

static void engine_is_told(struct sim *s, struct occurrence *o)
{
        struct node_event event = { .type = NODE_HINT,
                                    .from = o->from,
                                    .evidence = (enum gossip_evidence)o->number };

        if (engine_takes(s, o))
                engine_feed(s, o->machine, &event);
}

static void tell(struct sim *s, struct machine *to, const struct machine *about,
                 enum gossip_evidence evidence, usec_t delay)
{
        struct occurrence *o;

        if (to == about || !to->engine.running || about->node == NODE_NOBODY)
                return;
        o = sim_plan_at(s, s->now + delay, engine_is_told, to);
        o->life = to->engine.life;
        o->from = about->node;
        o->number = (uint64_t)evidence;
}

/* Everybody else, each after a time of its own; it may be over when they hear it. */
static void tell_all(struct sim *s, const struct machine *about, enum gossip_evidence evidence,
                     usec_t delay)
{
        for (unsigned i = 1; i <= s->plan.n_machines; i++)
                tell(s, sim_machine(s, (node_id)i), about, evidence, sim_about(s, delay));
}

void hint_engine_died(struct sim *s, struct machine *m)
{
        if (s->plan.hints == HINTS_OFF)
                return;
        s->tally.hints_true++;
        tell_all(s, m, (enum gossip_evidence)sim_between(s, GOSSIP_IS_CONFIRMED, GOSSIP_IS_DEAD),
                 s->plan.hint_delay);
}

static void lie_once(struct sim *s, struct occurrence *o)
{
        s->tally.hints_false++;
        tell_all(s, o->machine, GOSSIP_IS_CONFIRMED, USEC_PER_MSEC);
}

void hint_falsely(struct sim *s, struct machine *m, usec_t at)
{
        if (s->plan.hints != HINTS_OFF)
                (void)sim_plan_at(s, at, lie_once, m);
}

/* Liars go for the masters and the leader. */
static struct machine *some_victim(struct sim *s)
{
        size_t service = (size_t)sim_between(s, 0, s->plan.n_services - 1);
        uint64_t drawn = sim_between(s, 0, 9);

        if (drawn < 5 && s->accepting[service] != NODE_NOBODY)
                return sim_machine(s, s->accepting[service]);
        if (drawn < 8 && s->newest.id != NODE_NOBODY)
                return sim_machine(s, s->newest.id);
        return sim_machine(s, (node_id)sim_between(s, 1, s->plan.n_machines));
}

static void lie(struct sim *s, struct occurrence *o)
{
        struct machine *about = some_victim(s);
        enum gossip_evidence evidence = (enum gossip_evidence)sim_between(s, 0,
                                                                          GOSSIP_EVIDENCES - 1);
        usec_t next = 1 + sim_about(s, s->plan.lie_every);

        s->tally.hints_false++;
        if (sim_chance(s, 500))
                tell_all(s, about, evidence, USEC_PER_MSEC);
        else
                tell(s, sim_machine(s, (node_id)sim_between(s, 1, s->plan.n_machines)), about,
                     evidence, 0);
        /* @number: how many lies of a storm are left. */
        if (o->number == 0 && sim_chance(s, 50))
                o->number = sim_between(s, 20, 1000);
        if (o->number > 0) {
                o->number--;
                next = 1 + sim_about(s, STORM_EVERY);
        }
        queue_plan_again(&s->queue, o, s->now + next);
}

void hint_start(struct sim *s)
{
        if (s->plan.hints == HINTS_LYING)
                (void)sim_plan_at(s, s->now, lie, NULL);
}
