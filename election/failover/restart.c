/*
 * The operator's restart of the database of this node. What takes time and can fail comes first, while everybody is
 * served: a checkpoint, so that the shutdown is short, and a look at the files by which the server is to start. A
 * master then closes and starts it under its lease (master.c, plan.c); a standby does so here, step by step. A pause
 * is no reason to wait: it ends what failoverd does by itself, and this is an order.
 */
#include <inttypes.h>
#include <stdio.h>

#include "election/failover/failover-internal.h"

#define NEEDED "the service has no working master: this node may have to take over"

static const char *trouble_of(const struct failover_report *own)
{
        switch (own->database) {
        case FAILOVER_DATABASE_RUNNING:
        case FAILOVER_DATABASE_HUNG:
        case FAILOVER_DATABASE_DOWN:
        case FAILOVER_DATABASE_CRASHED:
                return own->disk == FAILOVER_DISK_WELL
                               ? NULL
                               : "its disk accepts no writes, so the database would not start again";
        case FAILOVER_DATABASE_ABSENT:
                return "there is no database here yet";
        case FAILOVER_DATABASE_STARTING:
                return "the database here is starting";
        case FAILOVER_DATABASE_STOPPING:
                return "the database here is stopping";
        case FAILOVER_DATABASE_FOREIGN:
                return "a server of another user or version is running here instead of the database";
        case FAILOVER_DATABASE_UNKNOWN:
                break;
        }
        return "the state of the database here is not known yet";
}

static bool lacks_master(const struct failover *f, const struct failover_view *v)
{
        return f->state != FAILOVER_MASTER && !v->paused &&
               (v->doubted || !care_master_serves(f, v));
}

/* An unhealthy database cannot take over (rank.c), and a restart may be what it needs. */
static bool may_be_needed(const struct failover *f, const struct failover_view *v)
{
        return lacks_master(f, v) && own_report(f, v)->healthy;
}

const char *failover_restart_objection(const struct failover *f, const struct failover_view *v)
{
        if (v->lease == FAILOVER_LEASE_UNUSED)
                return "the service has never had a master: bootstrap it first";
        if (f->restart.stage != RESTART_NONE)
                return "the database here is already being restarted";
        if ((f->state != FAILOVER_MASTER && f->state != FAILOVER_STANDBY &&
             f->state != FAILOVER_CANDIDATE) ||
            failover_is_preparing(f))
                return "this node is busy with a change of master";
        if (f->repair.step != 0 && f->repair.kind != FAILOVER_STEP_FREEZE)
                return "the database here is being repaired or cloned; see failoverctl status";
        if (may_be_needed(f, v))
                return NEEDED;
        return trouble_of(&v->reports[f->config.self]);
}

bool failover_is_leaving(const struct failover *f)
{
        return f->state == FAILOVER_STANDBY && f->restart.stage >= RESTART_LEAVING;
}

static struct failover_effect *end(struct failover *f, const char *text)
{
        struct failover_effect *e = failover_add(f, FAILOVER_RESTARTED);

        failover_text(e, "%s%s",
                      f->restart.stage < RESTART_CLOSING ? "nothing was shut down: " : "", text);
        if (failover_is_leaving(f)) /* commits may wait for it again */
                failover_add(f, FAILOVER_REPORT);
        f->restart.stage = RESTART_NONE;
        return e;
}

void restart_drop(struct failover *f)
{
        if (f->restart.stage == RESTART_PREPARING)
                plan_drop(f);
        f->restart.stage = RESTART_NONE;
}

void restart_fail(struct failover *f, const char *text)
{
        if (f->restart.stage == RESTART_NONE)
                return;
        if (f->upgrade.task == TASK_PREPARE) {
                upgrade_give_up(f, text);
                return;
        }
        if (f->restart.stage == RESTART_PREPARING && f->state == FAILOVER_MASTER)
                plan_drop(f);
        (void)end(f, text);
        f->planned.condition = 0;
}

static void succeed_as_standby(struct failover *f, const struct failover_view *v)
{
        usec_t took = instant_until(v->now, f->restart.down_since);
        struct failover_effect *e = end(f, "");

        e->ok = true;
        e->took = took;
        failover_text(e, "the standby was down for %" PRIu64 ".%03u s", took / USEC_PER_SEC,
                      (unsigned)(took % USEC_PER_SEC / USEC_PER_MSEC));
}

void restart_look(struct failover *f, const struct failover_view *v)
{
        char outage[FAILOVER_REASON_SIZE];
        struct failover_effect *e;

        if (f->state != FAILOVER_MASTER || f->restart.stage != RESTART_STARTING ||
            outage_holds_answer(f, v))
                return;
        e = end(f, outage_describe(f, outage));
        e->ok = true;
        e->took = instant_until(v->now, f->restart.down_since);
}

void restart_moved(struct failover *f, const struct failover_effect *moved)
{
        if (f->restart.stage == RESTART_CLOSING && moved->from == FAILOVER_RESTARTING &&
            moved->to == FAILOVER_MASTER)
                f->restart.stage = RESTART_STARTING;
        else
                restart_fail(f, moved->text);
}

/* Of a standby that is closed. Without a master it is only started. */
static void start(struct failover *f, const struct failover_view *v)
{
        f->restart.stage = RESTART_STARTING;
        if (v->lease == FAILOVER_LEASE_THEIRS && !lacks_master(f, v))
                care_run(f, v, FAILOVER_STEP_REJOIN, FAILOVER_REJOIN_LIMIT, v->holder);
        else
                care_run(f, v, FAILOVER_STEP_START, FAILOVER_CLONE_LIMIT, NODE_NOBODY);
}

static void close_standby(struct failover *f, const struct failover_view *v)
{
        f->restart.stage = RESTART_CLOSING;
        f->restart.down_since = v->now;
        planned_begin(f, v, CONDITION_RESTART);
        care_run(f, v, FAILOVER_STEP_DEMOTE, FAILOVER_STEP_LIMIT, NODE_NOBODY);
        f->effects[f->n_effects - 1].mode = FAILOVER_MODE_FAST;
        f->effects[f->n_effects - 1].for_restart = true;
}

bool restart_leave(struct failover *f, const struct failover_view *v)
{
        if (may_be_needed(f, v)) {
                restart_fail(f, NEEDED);
                return false;
        }
        if (failover_is_still_awaited(f, v) && !instant_reached(f->restart.leaves_by, v->now))
                f->wake = instant_earlier(f->wake, f->restart.leaves_by);
        else
                close_standby(f, v);
        return true;
}

void restart_begin(struct failover *f, const struct failover_view *v, bool is_forced)
{
        static const enum failover_step steps[] = { FAILOVER_STEP_CHECKPOINT,
                                                    FAILOVER_STEP_BEFORE_RESTART,
                                                    FAILOVER_STEP_CHECKPOINT };
        bool serves = own_report(f, v)->database == FAILOVER_DATABASE_RUNNING;

        if (!f->config.has_database || failover_restart_objection(f, v))
                return; /* said to whoever ordered it */
        if (f->repair.kind == FAILOVER_STEP_FREEZE) /* an unhealthy database may never answer */
                care_drop(f);
        f->restart.stage = RESTART_PREPARING;
        f->restart.is_for_programs = false;
        if (f->state == FAILOVER_MASTER)
                plan_start(f, v, steps, !serves ? 0 : is_forced ? 2 : 3);
        else if (serves)
                care_run(f, v, FAILOVER_STEP_CHECKPOINT, FAILOVER_CHECKPOINT_LIMIT, NODE_NOBODY);
        else
                close_standby(f, v);
        if (!serves)
                return;
        f->effects[f->n_effects - 1].for_restart = true;
        f->effects[f->n_effects - 1].is_forced = is_forced;
        f->effects[f->n_effects - 1].deadline = instant_after(
                v->now, f->config.watches_progress ? STEP_UNLIMITED : FAILOVER_CHECKPOINT_LIMIT);
}

void restart_close(struct failover *f, const struct failover_view *v)
{
        f->restart.stage = RESTART_CLOSING;
        f->restart.down_since = v->now;
        planned_begin(f, v, CONDITION_RESTART);
        plan_renewal(f, v);
}

bool restart_is_ready(const struct failover *f)
{
        return f->restart.stage == RESTART_PREPARING && f->state == FAILOVER_MASTER &&
               f->plan.is_done;
}

bool restart_step_ended(struct failover *f, const struct failover_view *v, bool ok,
                        const char *text)
{
        if (f->restart.stage == RESTART_NONE)
                return false;
        if (!ok) {
                restart_fail(f, text);
                return false;
        }
        switch (f->restart.stage) {
        case RESTART_PREPARING:
                f->restart.stage = RESTART_LEAVING;
                f->restart.leaves_by = instant_after(v->now, FAILOVER_RELIEVED_WITHIN);
                if (!restart_leave(f, v))
                        return false;
                planned_begin(f, v, CONDITION_RESTART);
                failover_add(f, FAILOVER_REPORT);
                return true;
        case RESTART_CLOSING:
                start(f, v);
                return true;
        case RESTART_STARTING:
                succeed_as_standby(f, v);
                return false;
        case RESTART_NONE:
        case RESTART_LEAVING:
                break;
        }
        return false;
}
