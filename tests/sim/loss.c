/*
 * The option max_loss: no standby takes over by itself if it has been told that the master is
 * further ahead. That holds across its restarts, once it has had the time to write that down.
 */
#include <inttypes.h>

#include "tests/sim/sim.h"

#define LOOK_EVERY (500 * USEC_PER_MSEC)
#define WRITTEN_AFTER (6 * USEC_PER_SEC)

/* Keeps what the master reports to @m, and counts it as known after WRITTEN_AFTER in touch. */
static void listen_in(struct sim *s, struct machine *m, size_t service)
{
        struct hearsay *t = &m->hands[service].told;
        node_id master = s->accepting[service];
        const struct failover_report *r;
        struct node_service_view v;

        if (master == NODE_NOBODY || master == m->id || !network_is_up(s, m) ||
            wire_flow(s, master, m->id) == WIRE_BROKEN || s->now < m->disk.stalled_until ||
            disk_is_full(s, m)) {
                t->life = 0;
                return;
        }
        node_service_view(m->engine.node, service, machine_clock(s, m), &v);
        r = &v.reports[master];
        if (t->life == m->engine.life && s->now < t->heard_at + WRITTEN_AFTER)
                return;
        if (t->life == m->engine.life && m->disk.n_pending > 0)
                return;
        if (t->life == m->engine.life)
                t->lsn_known = t->lsn_heard;
        t->life = r->writable && r->epoch == s->epoch_accepted[service] ? m->engine.life : 0;
        t->lsn_heard = r->position.lsn;
        t->heard_at = s->now;
}

static void look(struct sim *s, struct occurrence *o)
{
        for (node_id id = 1; id <= (node_id)s->plan.n_candidates; id++)
                for (size_t i = 0; i < s->plan.n_services; i++)
                        listen_in(s, sim_machine(s, id), i);
        queue_plan_again(&s->queue, o, s->now + LOOK_EVERY);
}

void loss_start(struct sim *s)
{
        if (s->plan.max_loss != UINT64_MAX)
                (void)sim_plan_at(s, s->now, look, NULL);
}

void loss_hold_back(struct sim *s)
{
        if (s->plan.max_loss == UINT64_MAX || sim_chance(s, 500))
                return;
        for (node_id id = 1; id <= (node_id)s->plan.n_candidates; id++)
                database_lag(s, sim_machine(s, id), 0, USEC_INFINITY / 2);
        s->tally.standbys_held_back++;
}

void loss_make_forget(struct sim *s)
{
        for (node_id id = 1; s->plan.max_loss != UINT64_MAX && id <= s->plan.n_candidates; id++)
                if (sim_chance(s, 700))
                        engine_crash(s, sim_machine(s, id));
}

void loss_check_promotion(struct sim *s, const struct machine *m, size_t service)
{
        const struct hands *h = &m->hands[service];
        uint64_t known = h->told.lsn_known;

        if (known > h->database.lsn && known - h->database.lsn > s->plan.max_loss &&
            !s->is_forced[service] && s->tally.etcd_forks == 0)
                sim_fail(s,
                         "%s takes over at %" PRIu64 ", though it was told of %" PRIu64
                         ", and max_loss is %" PRIu64,
                         sim_node_name(s, m->id), h->database.lsn, known, s->plan.max_loss);
        for (node_id id = 1; id <= (node_id)s->plan.n_candidates; id++)
                s->machines[id].hands[service].told = (struct hearsay){ 0 };
}
