/*
 * When trouble is over, no trace of it may stay: every node knows the truth about every other one, nobody
 * complains, and everybody foresees a failover. What stays would spoil the next recovery.
 */
#include <string.h>

#include "election/base/words.h"
#include "tests/sim/encore.h"

/* Why @r is not the report of a sound candidate @about; or NULL. */
static const char *find_in_report(const struct sim *s, size_t service, node_id about,
                                  const struct failover_report *r)
{
        const struct failover_options *o = &s->machines[about].settings[service].options;
        node_id master = s->accepting[service];
        bool is_master = about == master;

        if (r->state != (is_master ? FAILOVER_MASTER : FAILOVER_STANDBY) ||
            r->epoch != s->machines[master].hands[service].epoch || r->closed == is_master ||
            r->writable != is_master)
                return "has another role";
        if (s->plan.has_database && !is_master && (!r->streaming || r->upstream != master))
                return "does not follow the master";
        if (r->priority != o->priority || strcmp(r->site, o->site) != 0)
                return "has other settings";
        if (!r->healthy || r->checks.color == FAILOVER_RED || r->n_errant > 0 ||
            r->proofs[PROOF_PROMOTION].state == PROOF_FAILED)
                return "is not healthy";
        if (r->conditions != 0 || r->drained || r->frozen || r->is_kept)
                return "is held back";
        if (is_master && (r->yielded != FAILOVER_CAUSE_NONE || r->outage != 0))
                return "is still leaving or arriving";
        return r->reason[0] ? r->reason : NULL;
}

static bool foresees_failover(const struct sim *s, const struct machine *m, size_t service)
{
        struct failover_voters voters = { .quorum = s->plan.has_etcd ? 1
                                                                     : s->plan.n_nodes / 2 + 1 };
        struct failover_prospect readiness;

        for (unsigned i = 1; i <= s->plan.n_nodes; i++)
                voters.is_up[i] = true;
        node_foresee(m->engine.node, service, machine_clock(s, m), &voters, &readiness);
        return readiness.successor != NODE_NOBODY && readiness.successor != s->accepting[service];
}

static bool is_clean(struct sim *s, const struct machine *m, size_t service)
{
        const char *trace = NULL;
        struct node_service_view v;
        node_id about = 0;

        node_service_view(m->engine.node, service, machine_clock(s, m), &v);
        while (!trace && about < s->plan.n_candidates) {
                about++;
                trace = v.intruders[about] ? "writes without the lease"
                                           : find_in_report(s, service, about, &v.reports[about]);
        }
        if (!trace) {
                about = s->accepting[service];
                if (v.order.type != FAILOVER_ORDER_NONE || v.work != FAILOVER_STEP_NONE)
                        trace = "has work left";
                else if (!foresees_failover(s, m, service))
                        trace = "has no successor";
        }
        if (trace)
                words_print(s->waiting_for, sizeof(s->waiting_for), "%s finds for %s that %s: %s",
                            sim_node_name(s, m->id), v.name, sim_node_name(s, about), trace);
        return !trace;
}

bool traces_are_gone(struct sim *s)
{
        for (unsigned i = 1; i <= s->plan.n_nodes; i++)
                for (size_t k = 0; k < s->plan.n_services; k++)
                        if (!is_clean(s, &s->machines[i], k))
                                return false;
        return true;
}
