/*
 * Synchronous replication in the modelled databases. They acknowledge by the order in force, which they take up late,
 * and no database may open without all that was acknowledged, unless an operator has asked for it.
 */
#include <inttypes.h>

#include "tests/sim/sim.h"

#define MEASURE_FOR (2 * USEC_PER_SEC)

static void take_up(struct sim *s, struct machine *m, size_t service)
{
        struct database *d = &m->hands[service].database;

        d->in_force = d->ordered;
        d->answer = (struct sync_answer){ .id = d->ordered.id,
                                          .number = d->unknown_client == UNKNOWN_CLIENT_NONE
                                                            ? d->ordered.number
                                                            : 0,
                                          .lsn = d->lsn };
        STORY(s, m, "its commits wait for %u of the set %#x", d->ordered.number,
              d->ordered.standbys);
}

void commits_answer_again(struct sim *s, struct machine *m, size_t service)
{
        take_up(s, m, service);
        hands_report(s, m, service);
}

static void order_arrives(struct sim *s, struct occurrence *o)
{
        const struct database *d = &o->machine->hands[o->service].database;

        if (!hands_agent_awake(s, o->machine) || !d->running || d->hung || d->suspended ||
            d->recovering || d->answer.id == d->ordered.id)
                return;
        take_up(s, o->machine, o->service);
        hands_report(s, o->machine, o->service);
}

void commits_order(struct sim *s, struct machine *m, const struct node_effect *e)
{
        usec_t delay_max = s->faults_stopped || sim_chance(s, 500) ? 20 * USEC_PER_MSEC
                                                                   : 4 * s->plan.step_max;

        if (e->sync.measures_stall)
                m->hands[e->service].database.measures_until = s->now + MEASURE_FOR;
        m->hands[e->service].database.ordered = e->sync;
        sim_plan_at(s, s->now + sim_between(s, 0, delay_max), order_arrives, m)->service =
                e->service;
}

/* Whoever secedes gives up what it lacks, and the others know nothing of its commits. */
static struct database *record_of(struct sim *s, const struct machine *m, size_t service)
{
        return m->id == s->disaster.survivor ? &s->acknowledged_apart[service]
                                             : &s->acknowledged[service];
}

void commits_open(struct sim *s, struct machine *m, size_t service)
{
        const struct database *d = &m->hands[service].database;
        struct database *acknowledged = record_of(s, m, service);

        upgrades_check_opening(s, m, service);
        answers_open(s, m, service);
        if (sim_sync(s, service)->mode == SYNC_ASYNC)
                return;
        if (d->differs && !s->is_forced[service])
                sim_fail(s, "%s opens with data that were found to differ",
                         sim_node_name(s, m->id));
        take_up(s, m, service);
        if (acknowledged->lsn == 0)
                return;
        s->tally.openings_checked++;
        if (database_has_all(s, service, d, acknowledged))
                return;
        /* Once the log has forked, each side knows only what it has acknowledged itself. */
        if (!s->is_forced[service] && s->tally.etcd_forks == 0)
                sim_fail(s,
                         "%s opens with timeline %" PRIu64 ", %" PRIu64 ", and %" PRIu64
                         ", %" PRIu64 " was acknowledged",
                         sim_node_name(s, m->id), d->timeline, d->lsn, acknowledged->timeline,
                         acknowledged->lsn);
        acknowledged->lsn = 0;
}

static unsigned count_copies(const struct sim *s, const struct machine *m, size_t service,
                             uint64_t lsn)
{
        const struct database *master = &m->hands[service].database;
        unsigned n = master->unknown_client == UNKNOWN_CLIENT_ACKNOWLEDGES;

        for (node_id id = 1; id <= (node_id)s->plan.n_candidates; id++) {
                const struct database *d = &s->machines[id].hands[service].database;
                const struct sync_order *order = sim_sync(s, service)->is_nameless
                                                         ? &d->in_force
                                                         : &master->in_force;

                n += id != m->id && node_set_has(order->standbys, id) && d->streaming &&
                     d->upstream == m->id && d->timeline == master->timeline && d->lsn >= lsn;
        }
        return n;
}

static void measure_stall(struct sim *s, struct machine *m, size_t service, bool is_stalled)
{
        struct database *d = &m->hands[service].database;
        usec_t before = d->stall;

        d->stall = is_stalled && s->now < d->measures_until ? d->stall + SIM_TICK : 0;
        s->tally.stalls_measured += before == 0 && d->stall > 0;
        if (d->stall != before && hands_agent_awake(s, m))
                hands_report(s, m, service);
}

/* A commit ends where one of the databases is. */
void commits_acknowledge(struct sim *s, size_t service)
{
        struct machine *m = &s->machines[s->accepting[service]];
        const struct database *d = &m->hands[service].database;
        struct database *acknowledged = record_of(s, m, service);

        if (sim_sync(s, service)->mode == SYNC_ASYNC || s->accepting[service] == NODE_NOBODY)
                return;
        for (node_id id = 1; id <= (node_id)s->plan.n_candidates; id++) {
                uint64_t lsn = s->machines[id].hands[service].database.lsn;

                if (lsn > d->lsn || lsn <= acknowledged->lsn ||
                    lsn <= s->timeline_fork[service][d->timeline] ||
                    count_copies(s, m, service, lsn) < d->in_force.number)
                        continue;
                if (sim_sync(s, service)->mode == SYNC_STRICT && !s->is_alone[service] &&
                    count_copies(s, m, service, lsn) < sim_sync(s, service)->number)
                        sim_fail(s, "%s acknowledges a commit with too few copies",
                                 sim_node_name(s, m->id));
                *acknowledged = (struct database){ .system_id = d->system_id,
                                                   .timeline = d->timeline,
                                                   .lsn = lsn };
                s->acknowledged_at[service] = s->now;
                answers_acknowledge(s, m, service, lsn);
                *(d->in_force.number > 0 ? &s->tally.commits_protected
                                         : &s->tally.commits_alone) += 1;
        }
        measure_stall(s, m, service,
                      d->lsn > acknowledged->lsn && s->acknowledged_at[service] != s->now);
}

bool commits_are_protected(const struct sim *s, size_t service)
{
        const struct machine *m = &s->machines[s->accepting[service]];
        struct node_service_view v;

        if (sim_sync(s, service)->mode == SYNC_ASYNC)
                return true;
        node_service_view(m->engine.node, service, machine_clock(s, m), &v);
        return v.sync.copies == sim_sync(s, service)->number &&
               s->acknowledged_at[service] > s->accepting_since[service];
}
