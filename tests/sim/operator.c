/*
 * What people do: make the first master and the copies, and in the end end the maintenance mode.
 * Faults begin when the services are set up.
 */
#include "tests/sim/sim.h"

#define LOOK_EVERY (200 * USEC_PER_MSEC)
#define ORDER_AGAIN (5 * USEC_PER_SEC)

static bool may_order(struct sim *s, node_id id, size_t service)
{
        if (s->ordered_at[id][service] != 0 && s->now < s->ordered_at[id][service] + ORDER_AGAIN)
                return false;
        s->ordered_at[id][service] = s->now;
        return true;
}

static bool can_be_asked(const struct sim *s, const struct machine *m)
{
        return engine_is_listening(s, m) && machine_is_awake(s, m) &&
               s->now >= m->engine.paused_until;
}

static struct node_service_view view_of(const struct sim *s, const struct machine *m,
                                        size_t service)
{
        struct node_service_view v;

        node_service_view(m->engine.node, service, machine_clock(s, m), &v);
        return v;
}

static void make_first_master(struct sim *s, size_t service)
{
        struct machine *m = sim_machine(s, 1);

        if (can_be_asked(s, m) && node_is_current(m->engine.node) &&
            !node_service_is_removed(m->engine.node, service) &&
            view_of(s, m, service).lease == FAILOVER_LEASE_UNUSED && may_order(s, 1, service))
                client_order(s, m, NODE_ORDER_BOOTSTRAP, service, NODE_NOBODY);
}

static void make_copies(struct sim *s, size_t service)
{
        for (unsigned i = 1; s->plan.has_database && i <= s->plan.n_candidates; i++) {
                struct machine *m = sim_machine(s, (node_id)i);

                if (s->accepting[service] != NODE_NOBODY &&
                    upgrades_want_clone(s, &m->hands[service].database, service) &&
                    can_be_asked(s, m) && may_order(s, m->id, service))
                        client_order(s, m, NODE_ORDER_CLONE, service, NODE_NOBODY);
        }
}

/* Only the operator can know that a kept master has rebooted, and was not copied. */
static bool has_rebooted(struct sim *s, const struct machine *m, size_t service)
{
        const struct store_lease *l = store_lease(node_store(m->engine.node), s->services[service].name);

        return l && l->state == STORE_LEASE_HELD &&
               boot_of(l->incarnation) != twin_boot(sim_machine(s, l->holder));
}

static bool awaits_only_the_dead(const struct sim *s, const struct machine *m)
{
        node_set awaited = node_etcd_view(m->engine.node).awaited;

        for (node_id id = 1; id <= MEMBERS_MAX; id++)
                if (node_set_has(awaited, id) && !(s->dead >> id & 1))
                        return false;
        return awaited != 0;
}

static void end_maintenance(struct sim *s, size_t service)
{
        for (unsigned i = 1; i <= s->plan.n_candidates; i++) {
                struct machine *m = sim_machine(s, (node_id)i);
                struct node_service_view v;
                bool is_off;

                if (!can_be_asked(s, m))
                        continue;
                v = view_of(s, m, service);
                is_off = (v.is_kept || v.is_master_unknown) && node_is_current(m->engine.node) &&
                         ((s->dead >> v.holder & 1) || (v.is_kept && has_rebooted(s, m, service)));
                /* A kept master serves on without its log. The operator makes the statement true first. */
                if (is_off && s->machines[v.holder].disk.rotten && s->machines[v.holder].hands[service].armed)
                        machine_crash(s, sim_machine(s, v.holder), USEC_INFINITY / 2);
                is_off = is_off || awaits_only_the_dead(s, m);
                if ((v.paused || is_off) && may_order(s, m->id, service)) {
                        client_order(s, m, is_off ? NODE_ORDER_MASTER_IS_OFF : NODE_ORDER_RESUME,
                                     service, NODE_NOBODY);
                        return;
                }
        }
}

static bool is_set_up(const struct sim *s)
{
        for (size_t k = 0; k < s->plan.n_services; k++) {
                if (s->accepting[k] == NODE_NOBODY)
                        return false;
                for (unsigned i = 1; s->plan.has_database && i <= s->plan.n_candidates; i++)
                        if (i != s->accepting[k] && !s->machines[i].hands[k].database.streaming)
                                return false;
        }
        return true;
}

static void look(struct sim *s, struct occurrence *o)
{
        for (size_t k = 0; k < s->plan.n_services; k++) {
                make_first_master(s, k);
                make_copies(s, k);
                if (s->faults_stopped && s->disaster.stage != DISASTER_ATTACHING &&
                    !s->encore.is_paused)
                        end_maintenance(s, k);
        }
        if (s->heal_at == 0 && (is_set_up(s) || s->now >= s->plan.setup_max))
                fault_start(s);
        queue_plan_again(&s->queue, o, s->now + LOOK_EVERY);
}

void operator_start(struct sim *s)
{
        (void)sim_plan_at(s, s->now, look, NULL);
}
