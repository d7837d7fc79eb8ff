/*
 * Keeps a working master from being failed over because only our own check fails. While checks fail, a job
 * asks the standbys. If they have received new transactions, clients still commit, and that vetoes the
 * verdict.
 */
#include "actions/mysql/tasks/tasks.h"

#include "actions/mysql/jobs/base/base.h"
#include "actions/mysql/server.h"

static uint64_t larger(uint64_t a, uint64_t b)
{
        return a > b ? a : b;
}

static void add_all(struct gtid_set *set, const struct gtid_set *more)
{
        for (struct gtid_cursor c = gtid_begin(more); gtid_next(&c);)
                gtid_add(set, more->kind, &c.range);
}

/* Collects what the standbys have received, without the transactions that they have written themselves. */
static int ask_standbys(struct work *w)
{
        struct survey_answer others[MEMBERS_MAX];
        size_t n = survey_members(w, "", w->settings->health_timeout, others);

        for (size_t i = 0; i < n; i++) {
                const struct gtid_set *received = &others[i].received;

                if (!others[i].is_standby)
                        continue;
                for (struct gtid_cursor c = gtid_begin(received); gtid_next(&c);)
                        if (!survey_is_origin(&others[i], &c.range))
                                gtid_add(&w->found->gtids, received->kind, &c.range);
                w->found->gtids.partial |= received->partial;
                w->found->n_transactions = larger(w->found->n_transactions, gtid_count(received));
        }
        return 0;
}

/* Returns whether the standbys have something new. Partial sets may leave out just that. */
static bool learn(struct veto *v, const struct view *own, const struct findings *standbys)
{
        uint64_t n_before = larger(v->n_known, own->lsn);

        v->n_known = larger(n_before, standbys->n_transactions);
        if (own->gtids.partial || standbys->gtids.partial)
                return v->n_known > n_before;
        add_all(&v->known, &own->gtids);
        n_before = gtid_count(&v->known);
        add_all(&v->known, &standbys->gtids);
        return gtid_count(&v->known) > n_before;
}

/* A veto lasts until the next survey can have answered. */
static void on_answer(struct agent *a, struct task *t, const struct work_result *result)
{
        const struct settings *s = &a->settings;
        struct veto *v = &a->server->veto;
        usec_t took = instant_until(clock_now(), t->begun);

        if (learn(v, &a->server->view, result->found))
                v->until = instant_after(clock_now(), larger(took, s->health_timeout) +
                                                              2 * a->health.tick.interval);
}

static void forget(struct agent *a)
{
        a->server->veto = (struct veto){ 0 };
}

const struct task_kind veto_task = {
        .job = ask_standbys,
        .limit = USEC_INFINITY, /* the survey ends by itself */
        .is_on_demand = true,
        .on_done = on_answer,
        .forget = forget,
};

bool veto_holds(struct agent *a)
{
        task_start(a, &veto_task);
        return !instant_reached(a->server->veto.until, clock_now());
}
