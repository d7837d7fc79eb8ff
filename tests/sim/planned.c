/*
 * What a switchover promises to the operator. It is never called done on the node that it was to leave,
 * and one that the master knows to be cancelled or paused shuts nothing down. With --orders, a quarter of the seeds
 * have a slow before_demote hook, during which a cancel can arrive.
 */
#include <string.h>

#include "election/base/status/outcome.h"
#include "election/node-internal.h"
#include "election/service/service-internal.h"
#include "tests/sim/sim.h"

/* It is not drawn, because that would change the stories of all seeds. */
usec_t planned_hook_limit(const struct sim_plan *p)
{
        return p->has_orders && p->seed % 4 == 1 ? 2 * p->ttl : 0;
}

static const struct failover_view *view_of(const struct machine *m, size_t service)
{
        return &m->engine.node->services->services[service].view;
}

static void check_result(struct sim *s, const struct machine *m, const struct node_note *note)
{
        const struct failover_order *order = &view_of(m, note->service)->order;

        if (outcome_parse(note->text) != OUTCOME_DONE || order->type != FAILOVER_ORDER_SWITCHOVER ||
            order->target == m->node || s->tally.etcd_forks > 0)
                return;
        for (size_t i = 0; i < SIM_GRANTS_KEPT; i++) {
                const struct sim_grant *g = &s->planned[note->service].grants[i];

                if (g->epoch == order->epoch && g->holder == m->node)
                        sim_fail(s, "%s calls a switchover done that has left it the master",
                                 sim_node_name(s, m->id));
        }
}

static void check_step(struct sim *s, const struct machine *m, const struct node_note *note)
{
        const struct failover_view *v = view_of(m, note->service);
        bool *is_ordered = &s->planned[note->service].serves_under_order[m->id];

        if (!*is_ordered ||
            (note->step != FAILOVER_STEP_ADDRESS_REMOVE && note->step != FAILOVER_STEP_DEMOTE))
                return;
        *is_ordered = false;
        if (v->order.type == FAILOVER_ORDER_NONE)
                sim_fail(s, "%s shuts down for a switchover that was cancelled",
                         sim_node_name(s, m->id));
        else if (v->order.type == FAILOVER_ORDER_SWITCHOVER && v->paused &&
                 v->pause_id > v->order.id)
                sim_fail(s, "%s shuts down for a switchover from before the pause",
                         sim_node_name(s, m->id));
}

void planned_noted(struct sim *s, const struct machine *m, const struct node_note *note)
{
        struct sim_planned *p = &s->planned[note->service];

        if (note->type == NODE_NOTE_LEASE_GRANTED && note->member == m->node)
                p->grants[p->n_grants++ % SIM_GRANTS_KEPT] = (struct sim_grant){ note->epoch,
                                                                                 note->member };
        else if (note->type == NODE_NOTE_MOVED)
                p->serves_under_order[m->id] = note->state_to == FAILOVER_SWITCHING &&
                                               strstr(note->text, "the operator has requested") !=
                                                       NULL;
        else if (note->type == NODE_NOTE_CURRENT) /* a new engine is not switching */
                for (size_t k = 0; k < s->plan.n_services; k++)
                        s->planned[k].serves_under_order[m->id] = false;
        else if (note->type == NODE_NOTE_STEP_STARTED)
                check_step(s, m, note);
        else if (note->type == NODE_NOTE_FAILOVER)
                check_result(s, m, note);
}
