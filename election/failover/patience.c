/*
 * The master's database has failed. If a failover costs nothing, another node takes over at once.
 * Otherwise the database may recover where it is, until recovery_timeout has passed.
 */
#include "election/failover/failover-internal.h"

#define BACKLOG_MAX (5 * USEC_PER_SEC) /* more would keep clients waiting for the standby too */

/*
 * The end of the log follows a failover (tail.c), but not what a server that hangs has only in its memory.
 * Without that transfer, only the position of such a server shows that a standby has everything.
 */
static bool loses_commits(const struct failover *f, const struct failover_view *v, node_id other)
{
        const struct failover_report *own = own_report(f, v), *there = &v->reports[other];
        bool hangs = own->database == FAILOVER_DATABASE_HUNG;

        if (!account_needs_log(f, v, other) ||
            (tail_is_possible(own, there) && !(hangs && own->facts.unflushed[0])))
                return false;
        return !hangs || own->facts.has_more || !position_is_known(&own->position) ||
               position_missing(&there->position, &own->position);
}

/* For people; NULL if a failover to @other loses nothing. */
static const char *loss_of(const struct failover *f, const struct failover_view *v, node_id other)
{
        if (own_report(f, v)->facts.local_slots[0] ||
            f->primary.failover_slots > v->reports[other].facts.failover_slots)
                return "a failover would lose a logical slot";
        if (cost_has_unlogged(own_report(f, v)))
                return "a failover would empty unlogged tables";
        return loses_commits(f, v, other) ? "a failover could lose commits" : NULL;
}

/* The load of a busy server would follow a failover, and a start without a crash is no failure. */
static bool may_be_sound(const struct failover_report *own)
{
        if (own->database == FAILOVER_DATABASE_STARTING)
                return own->facts.crashed_at == 0;
        return own->database == FAILOVER_DATABASE_HUNG && own->facts.working;
}

void patience_look(struct failover *f, const struct failover_view *v)
{
        const struct failover_report *own = own_report(f, v);
        bool runs = own->database == FAILOVER_DATABASE_RUNNING;

        f->primary.cost = NULL;
        if (runs)
                f->primary.failover_slots = own->facts.failover_slots;
        if (runs || v->paused || !patience_applies(f))
                f->primary.patient_until = INSTANT_NEVER;
        /* In the other states, we may have stopped it ourselves. */
        else if (!patience_is_tried(f) && own->database != FAILOVER_DATABASE_UNKNOWN &&
                 (f->state == FAILOVER_MASTER || !failover_database_has_exited(own->database)))
                f->primary.patient_until = instant_after(v->now,
                                                         f->config.options.recovery_timeout);
        if (!instant_reached(f->primary.patient_until, v->now))
                f->wake = instant_earlier(f->wake, f->primary.patient_until);
}

enum patience_verdict patience_judge(struct failover *f, const struct failover_view *v)
{
        const struct failover_report *own = own_report(f, v);
        enum failover_database_state state = own->database;
        bool is_late = instant_reached(f->primary.patient_until, v->now);
        bool recovers = state == FAILOVER_DATABASE_STARTING;
        node_id other;
        bool has_other = f->config.options.automatic && rank_finds_other(f, v, &other);
        const char *cost = has_other ? loss_of(f, v, other) : NULL;

        if (!has_other || f->config.options.crash_restart) {
                if (has_other && recovers && is_late && !cost)
                        return PATIENCE_FAIL_OVER;
                return recovers || (may_be_sound(own) && !is_late) ? PATIENCE_WAIT
                                                                   : PATIENCE_RESTART;
        }
        if (!cost && v->reports[other].facts.replay_left > BACKLOG_MAX)
                cost = "the standby has much left to replay";
        if (is_late || (!cost && !may_be_sound(own)) || state == FAILOVER_DATABASE_ABSENT ||
            state == FAILOVER_DATABASE_FOREIGN)
                return PATIENCE_FAIL_OVER;
        /* A start without a crash is not worth a word, and a restart would kill what still runs. */
        f->primary.cost = recovers && may_be_sound(own) ? NULL : cost ? cost : "it is only busy";
        return state == FAILOVER_DATABASE_CRASHED || state == FAILOVER_DATABASE_DOWN
                       ? PATIENCE_RESTART
                       : PATIENCE_WAIT;
}
