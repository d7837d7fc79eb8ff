/*
 * The last fault of a seed: all is well, and then a master dies or is cut off for good. Whatever was said about
 * it shortly before, another node must be master as soon as its lease is over; a little later, if one of the
 * others is disturbed meanwhile.
 */
#include <string.h>

#include "tests/sim/sim.h"

#define LOOK_EVERY (5 * USEC_PER_MSEC)

/* An agent or engine that is started again, a link that comes back. */
#define DISTURBED_MAX (2 * USEC_PER_SEC)
/* If that has cost the quorum, the lost master gets time to answer (rule S6). */
#define GRACE_MAX (4 * USEC_PER_SEC)

/*
 * From the loss on: the lease, an election, questions, and what the hands have to do. Whoever starts
 * meanwhile agrees to no expiry before another TTL is over (rule L6).
 */
usec_t successor_patience(const struct sim *s, bool disturbed)
{
        usec_t most = s->plan.ttl + s->plan.renew + 4 * s->plan.election_timeout +
                      s->plan.step_max / 2;

        if (s->plan.fencing.when != FENCING_OFF) /* a step, and two commits */
                most += s->plan.step_max / 10 + 2 * s->plan.election_timeout;
        return disturbed ? most + s->plan.ttl + DISTURBED_MAX + GRACE_MAX : most;
}

/* What the first living candidate thinks of itself. */
static void fail(struct sim *s, const struct occurrence *o, usec_t took)
{
        for (unsigned i = 1; i <= s->plan.n_candidates; i++) {
                const struct machine *m = sim_machine(s, (node_id)i);
                struct failover_verdict verdicts[MEMBERS_MAX];
                struct node_service_view v;

                if (s->dead >> i & 1 || !engine_is_listening(s, m))
                        continue;
                (void)node_why_not(m->engine.node, o->service, machine_clock(s, m), verdicts);
                node_service_view(m->engine.node, o->service, machine_clock(s, m), &v);
                sim_fail(s, "no successor of %s after %llu ms: %s is %s, lease %d; %s: %s",
                         sim_node_name(s, o->machine->id),
                         (unsigned long long)(took / USEC_PER_MSEC), sim_node_name(s, m->id),
                         failover_state_name(v.state), (int)v.lease,
                         sim_node_name(s, verdicts[0].node), verdicts[0].reason);
                return;
        }
        sim_fail(s, "no successor of %s: no candidate runs", sim_node_name(s, o->machine->id));
}

/*
 * A candidate whose engine has started since it last saw the master at work gives it time to come
 * back. Only a master that is gone for good excuses that wait.
 */
bool successor_waits_for_last_master(const struct sim *s, size_t service)
{
        for (unsigned i = 1; i <= s->plan.n_candidates; i++) {
                const struct machine *m = &s->machines[i];
                struct node_service_view v;

                if (s->dead >> i & 1 || !engine_is_listening(s, m))
                        continue;
                node_service_view(m->engine.node, service, machine_clock(s, m), &v);
                if (s->dead >> v.holder & 1 &&
                    strstr(v.reports[i].reason, "the last master, which has more data"))
                        return true;
        }
        return false;
}

/*
 * A synchronous standby whose engine or agent has restarted cannot know that its database is still the same. If it
 * lacks the master's last position, it must not vouch for the commits.
 */
static bool is_held_back_by_restart(const struct sim *s, size_t service)
{
        for (node_id id = 1; id <= (node_id)s->plan.n_candidates; id++) {
                const struct machine *m = &s->machines[id];
                struct failover_verdict verdicts[MEMBERS_MAX];
                unsigned n = 0;

                if (node_set_has(s->restarted, id) && engine_is_listening(s, m))
                        n = node_why_not(m->engine.node, service, machine_clock(s, m), verdicts);
                for (unsigned i = 0; i < n; i++)
                        if (strstr(verdicts[i].reason, "was restarted or restored since"))
                                return true;
        }
        return false;
}

/* @number: when the master was lost; @epoch: whether another one was disturbed. */
static void look(struct sim *s, struct occurrence *o)
{
        node_id master = s->accepting[o->service];
        usec_t took = s->now - o->number;

        if (master != NODE_NOBODY && master != o->machine->id) {
                STORY(s, sim_machine(s, master), "has taken over after %llu ms",
                      (unsigned long long)(took / USEC_PER_MSEC));
                s->tally.successors++;
                s->over = true;
                return;
        }
        if (o->epoch && took < successor_patience(s, true) + FAILOVER_RETURN_WAIT &&
            successor_waits_for_last_master(s, o->service))
                s->waited_until = s->now;
        if (took > successor_patience(s, o->epoch) && s->now > s->waited_until + successor_patience(s, false)) {
                s->over = is_held_back_by_restart(s, o->service);
                if (!s->over)
                        fail(s, o, took);
                return;
        }
        queue_plan_again(&s->queue, o, s->now + LOOK_EVERY);
}

static void cut_off(struct sim *s, const struct machine *m)
{
        for (unsigned i = s->plan.has_etcd ? SIM_ETCD : 1; i <= s->plan.n_machines; i++) {
                if (i == m->id)
                        continue;
                network_cut(s, m->id, (node_id)i, USEC_INFINITY / 2);
                network_cut(s, (node_id)i, m->id, USEC_INFINITY / 2);
        }
}

static void disturb(struct sim *s, struct occurrence *o)
{
        static const enum sim_fault faults[] = { FAULT_ENGINE_CRASH, FAULT_ENGINE_PAUSE,
                                                 FAULT_CUT_PAIR, FAULT_CUT_ONE_WAY,
                                                 FAULT_AGENT_CRASH };
        /* Without an address nothing but the hands can stop a database. */
        uint64_t n = sizeof(faults) / sizeof(faults[0]) - !s->plan.has_address;
        struct machine *m = sim_machine(s, (node_id)sim_between(s, 1, s->plan.n_machines));
        enum sim_fault fault;

        if (s->over || s->dead >> m->id & 1 || s->accepting[o->service] == m->id)
                return;
        fault = faults[sim_between(s, 0, n - 1)];
        if (fault == FAULT_ENGINE_CRASH || fault == FAULT_AGENT_CRASH)
                s->restarted |= node_set_of(m->id);
        fault_strike(s, m, fault);
}

static void lose(struct sim *s, struct occurrence *o)
{
        node_id master = s->accepting[o->service];
        struct machine *m = master != NODE_NOBODY ? sim_machine(s, master) : NULL;
        size_t service = o->service;
        bool disturbed = o->epoch;

        if (!m || !heal_can_spare(s, m) || !commits_are_protected(s, service)) {
                s->over = true;
                return;
        }
        if (sim_chance(s, 500)) {
                STORY(s, m, "is cut off for good");
                cut_off(s, m);
                hint_engine_died(s, m);
        } else {
                machine_crash(s, m, USEC_INFINITY / 2);
        }
        s->dead |= (uint16_t)(1u << m->id);
        s->lost_at = s->now;
        client_ask_all(s);
        o = sim_plan_at(s, s->now, look, m);
        o->service = service;
        o->number = s->now;
        o->epoch = disturbed;
}

static bool is_unconfirmed(const struct sim *s, const struct machine *m, size_t service)
{
        struct node_service_view v;

        if (!engine_is_listening(s, m))
                return true;
        node_service_view(m->engine.node, service, machine_clock(s, m), &v);
        return v.reports[m->id].conditions & CONDITION_UNCONFIRMED;
}

/*
 * Of three candidates one has less than the others; and is on an older timeline, if the service moves
 * between these meanwhile.
 */
static void hold_one_back(struct sim *s, size_t service, usec_t until)
{
        node_id master = s->accepting[service];
        node_id slow = (node_id)sim_between(s, 1, s->plan.n_candidates);

        if (!s->plan.has_database || s->plan.n_candidates < 3 || master == NODE_NOBODY ||
            slow == master)
                return;
        if (is_unconfirmed(s, sim_machine(s, slow), service))
                s->restarted |= node_set_of(slow);
        database_lag(s, sim_machine(s, slow), service, until - s->now);
        for (unsigned i = 1; i <= s->plan.n_candidates; i++)
                if (i != master && i != slow && !(s->dead >> i & 1) && sim_chance(s, 500))
                        client_order(s, sim_machine(s, master), NODE_ORDER_SWITCHOVER, service,
                                     (node_id)i);
}

void successor_start(struct sim *s)
{
        size_t service = (size_t)sim_between(s, 0, s->plan.n_services - 1);
        /* Whoever has started lately agrees to no expiry before a TTL is over (rule L6). */
        usec_t at = s->now + s->plan.ttl + sim_between(s, 0, 2 * s->plan.ttl);

        struct occurrence *o = sim_plan_at(s, at, lose, NULL);

        o->service = service;
        o->epoch = sim_chance(s, 500);
        s->calm_since = o->epoch ? 0 : s->now;
        if (o->epoch) {
                /* Whoever is behind, and has not seen the master at work since its own start, may wait for it longer. */
                s->plan.lag_permille = 0;
                sim_plan_at(s, sim_between(s, at - s->plan.ttl / 2, at + s->plan.ttl), disturb,
                            NULL)
                        ->service = service;
        } else {
                hold_one_back(s, service, at + 2 * s->plan.ttl);
        }
        if (s->accepting[service] != NODE_NOBODY && sim_chance(s, 500))
                hint_falsely(s, sim_machine(s, s->accepting[service]),
                             sim_between(s, s->now + s->plan.ttl / 2, at));
}
