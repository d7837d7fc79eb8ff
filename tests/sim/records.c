/*
 * A successor trusts the store's records: who has the acknowledged commits, who may still be serving, and whose
 * lease must not expire. So they must be true at every moment. Without this check, a false record would show only
 * if a second fault struck while it is false.
 */
#include <inttypes.h>

#include "election/node-internal.h"
#include "election/service/service-internal.h"
#include "tests/sim/sim.h"

static bool has_acknowledged(const struct sim *s, size_t service, node_id id)
{
        return database_has_all(s, service, &s->machines[id].hands[service].database,
                                &s->acknowledged[service]);
}

/* See struct sync_record. Once all is at rest, doubts.c and handicap.c damage data on purpose. */
static void check_sync(struct sim *s, const struct machine *m, size_t service,
                       const struct sync_record *r)
{
        uint64_t lsn = s->acknowledged[service].lsn;
        unsigned n = 0;

        if (!sync_exists(r) || s->has_healed || s->is_forced[service] || lsn == 0)
                return;
        /* Only those who have pledged know that the record in etcd promises too much (rule P1). */
        if (s->plan.has_etcd && !node_set_has(r->members, m->node))
                return;
        for (node_id id = 1; id <= (node_id)s->plan.n_candidates; id++)
                n += node_set_has(r->members, id) && has_acknowledged(s, service, id);
        if (!has_acknowledged(s, service, r->master))
                sim_fail(s, "the record names %s as the master, which lacks an acknowledged commit",
                         sim_node_name(s, r->master));
        else if (lsn > r->floor && n <= r->copies)
                sim_fail(s,
                         "%s believes in %u copies of %" PRIu64
                         " beside the master's, and there are %u in all",
                         sim_node_name(s, m->id), r->copies, lsn, n);
}

/* Rules F1 and F3. */
static void check_fencing(struct sim *s, size_t service, const struct fencing_record *r)
{
        const struct machine *master = &s->machines[s->accepting[service]];

        if (s->plan.fencing.when == FENCING_OFF || s->accepting[service] == NODE_NOBODY ||
            master->hands[service].is_disowned)
                return;
        if (r->node != master->node || r->end != FENCING_END_NONE)
                sim_fail(s, "%s serves, but a successor would not power it off",
                         sim_node_name(s, master->id));
}

/* Rules K2, K3 and K6. */
static void check_kept(struct sim *s, const struct machine *m, size_t service)
{
        const struct machine *master = &s->machines[s->accepting[service]];
        const struct hands *h = &master->hands[service];
        const struct service_node *n = m->engine.node->services;

        if (s->accepting[service] == NODE_NOBODY || !h->armed ||
            instant_until(h->hold.close_by, machine_clock(s, master)) <= s->plan.ttl ||
            node_service_is_removed(m->engine.node, service))
                return;
        if (!service_pause_spares(n, s->services[service].name, h->epoch))
                sim_fail(s, "%s would serve for longer than a TTL, but its lease can expire",
                         sim_node_name(s, master->id));
}

/* These modes bend the records on purpose, or spend their time on other things. */
static bool is_left_out(const struct sim_plan *p)
{
        return p->has_disaster || p->has_twin || p->has_upgrades || p->has_wires || p->has_ports;
}

/* The members take turns. Only one that has applied all that is committed could act on what it knows. */
void records_check(struct sim *s)
{
        const struct machine *m = &s->machines[1 + s->now / SIM_TICK % s->plan.n_candidates];

        if (!m->engine.running || !node_is_current(m->engine.node) ||
            m->engine.node->index_applied != s->n_committed || s->tally.etcd_forks > 0 ||
            is_left_out(&s->plan))
                return;
        for (size_t k = 0; k < s->plan.n_services; k++) {
                const struct node_service *own = &m->engine.node->services->services[k];

                check_sync(s, m, k, &own->view.sync);
                if (!own->removal.is_removed) /* a removed service gets no successor (R2, R3) */
                        check_fencing(s, k, &own->view.fencing);
                check_kept(s, m, k);
        }
}
