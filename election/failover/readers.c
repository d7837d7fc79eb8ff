/*
 * A standby's lag is the age of the newest report of its master that it has applied completely. That needs no common
 * clock, is the same for every kind of database, and grows when the standby hears nothing.
 */
#include "election/failover/readers.h"

#include <string.h>

#include "election/base/words.h"
#include "election/failover/failover-internal.h"

static void drop_oldest(struct readers *r)
{
        memmove(r->marks, r->marks + 1, --r->n_marks * sizeof(r->marks[0]));
}

/* The marks are spread so that they cover max_lag twice. */
static void mark(struct readers *r, const struct readers_question *q)
{
        const struct failover_report *master = &q->view->reports[q->view->holder];

        if (r->n_marks > 0 && !instant_reached(instant_after(r->marks[r->n_marks - 1].at,
                                                             2 * q->max_lag / READERS_MARKS),
                                               master->heard))
                return;
        if (r->n_marks == READERS_MARKS)
                drop_oldest(r);
        r->marks[r->n_marks].at = master->heard;
        r->marks[r->n_marks++].lsn = master->position.lsn;
}

static void measure(struct readers *r, const struct readers_question *q)
{
        const struct failover_view *v = q->view;
        const struct failover_report *own = &v->reports[q->config->self],
                                     *master = &v->reports[v->holder];

        if (r->epoch != v->epoch)
                r->n_marks = 0;
        r->epoch = v->epoch;
        if (v->lease != FAILOVER_LEASE_THEIRS || master->state != FAILOVER_MASTER ||
            !position_is_known(&master->position) || !own->streaming || own->upstream != v->holder)
                return;
        mark(r, q);
        while (r->n_marks > 0 && q->applied >= r->marks[0].lsn + own->n_errant) {
                r->current_at = r->marks[0].at;
                drop_oldest(r);
        }
}

bool readers_would_be_misled(const struct failover_view *v, node_id self)
{
        const struct failover_report *own = &v->reports[self], *master = &v->reports[v->holder];

        if (v->lease == FAILOVER_LEASE_OURS || own->role == FAILOVER_ROLE_PRIMARY)
                return false;
        if (own->facts.needs_rewind || own->n_errant > 0 || (own->conditions & CONDITION_AHEAD))
                return true;
        return master->state == FAILOVER_MASTER && position_is_known(&own->position) &&
               position_is_known(&master->position) &&
               position_compare(&own->position, &master->position, NULL) == POSITION_OTHER_SYSTEM;
}

enum readers_fitness readers_look(struct readers *r, const struct readers_question *q,
                                  char ret_why[static FAILOVER_REASON_SIZE])
{
        const struct failover_report *own = &q->view->reports[q->config->self];

        measure(r, q);
        ret_why[0] = '\0';
        if (own->database != FAILOVER_DATABASE_RUNNING)
                words_print(ret_why, FAILOVER_REASON_SIZE, "its database is %s",
                            failover_database_state_name(own->database));
        else if (q->view->lease == FAILOVER_LEASE_OURS && own->state != FAILOVER_SUSPENDED)
                return READERS_FALLBACK;
        else if (own->role != FAILOVER_ROLE_STANDBY)
                words_print(ret_why, FAILOVER_REASON_SIZE,
                            "its database is neither the master nor a standby");
        else if (readers_would_be_misled(q->view, q->config->self))
                words_print(ret_why, FAILOVER_REASON_SIZE, "its database has diverged");
        else if (!own->healthy)
                words_print(ret_why, FAILOVER_REASON_SIZE, "its database is not healthy");
        else if (r->current_at.usec == INSTANT_NEVER.usec ||
                 instant_until(q->view->now, r->current_at) > q->max_lag)
                words_print(ret_why, FAILOVER_REASON_SIZE,
                            "its database is not within max_lag of the master");
        return ret_why[0] ? READERS_UNFIT : READERS_PREFERRED;
}
