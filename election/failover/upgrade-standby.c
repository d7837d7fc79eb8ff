/*
 * A major upgrade on a node that does not act as the master. A standby that was asked to stops at
 * the master's last checkpoint, and links its files. Every node then carries out the outcome,
 * however late it learns of it. These are steps of care.c, and go before all its others.
 */
#include <string.h>

#include "election/failover/failover-internal.h"

#define STATUS_DELAY (500 * USEC_PER_MSEC) /* until the status shows what a step has done */

/* Returns whether no other step is in the way. The agent ends those that we drop. */
static bool make_room(struct failover *f, const struct failover_view *v)
{
        enum failover_step kind = f->repair.kind;

        if (kind == FAILOVER_STEP_DEMOTE || kind == FAILOVER_STEP_BOOTSTRAP ||
            failover_is_cloning(f, v))
                return false;
        if (f->repair.step != 0 || f->restart.stage != RESTART_NONE)
                care_drop(f);
        return true;
}

static void run(struct failover *f, const struct failover_view *v, enum failover_phase phase)
{
        struct failover_upgrade *u = &f->upgrade;

        if (!make_room(f, v))
                return;
        u->phase = phase;
        u->arguments = upgrade_arguments_for(f, v, phase);
        u->had_marker = own_report(f, v)->facts.upgrade != 0;
        care_run(f, v, FAILOVER_STEP_UPGRADE, FAILOVER_PHASE_LIMIT, v->upgrade.master);
        f->effects[f->n_effects - 1].arguments = u->arguments;
        f->effects[f->n_effects - 1].deadline = instant_after(v->now, FAILOVER_PHASE_LIMIT);
}

/* --- Before the outcome */

static bool is_asked(const struct failover *f, const struct failover_view *v)
{
        return upgrade_is_open(&v->upgrade) && upgrade_has_its_master(v) &&
               node_set_has(v->upgrade.standbys, f->config.self);
}

/* After a restart of failoverd, the marker says how far this node had come. */
static void join(struct failover *f, const struct failover_view *v)
{
        const struct database_facts *facts = &own_report(f, v)->facts;
        struct failover_upgrade *u = &f->upgrade;

        u->joined = v->upgrade.id;
        u->was_confirmed = f->confirmation.is_given;
        u->reached = FAILOVER_PHASE_NONE;
        for (enum failover_phase phase = 0; phase < FAILOVER_PHASES; phase++)
                if (facts->upgrade == u->joined &&
                    strcmp(facts->upgrade_phase, failover_phase_name(phase)) == 0)
                        u->reached = phase;
}

/* Each phase is tried once: clients are waiting, and a clone can make up for a failure. */
static void take_part(struct failover *f, const struct failover_view *v)
{
        struct failover_upgrade *u = &f->upgrade;

        if (own_report(f, v)->database == FAILOVER_DATABASE_UNKNOWN)
                return;
        if (u->joined != v->upgrade.id)
                join(f, v);
        if (u->left == u->joined || f->repair.kind == FAILOVER_STEP_UPGRADE)
                return;
        if (u->reached == FAILOVER_PHASE_NONE)
                run(f, v, FAILOVER_PHASE_SETTLE);
        else if (u->reached == FAILOVER_PHASE_SETTLE && v->upgrade.stage == UPGRADE_CONVERTED)
                run(f, v, FAILOVER_PHASE_LINK);
}

/* --- After it */

/* U3, U6. In a pause, older data may be what the operator is about to adopt. */
static bool must_conclude(const struct failover *f, const struct failover_view *v)
{
        const struct failover_report *own = own_report(f, v);
        const struct upgrade_record *r = &v->upgrade;

        if (own->facts.upgrade != 0)
                return own->facts.upgrade < r->id ||
                       (own->facts.upgrade == r->id && !upgrade_is_open(r));
        if (!own->facts.upgrades || v->paused)
                return false;
        /* An agent without data has to learn the version too, or it would clone with the old programs. */
        return own->database == FAILOVER_DATABASE_ABSENT ? f->upgrade.concluded < r->lineage.id
                                                         : upgrade_outdates(v, own);
}

/* Returns whether @at has come. */
static bool await(struct failover *f, const struct failover_view *v, struct instant at)
{
        if (instant_reached(at, v->now))
                return true;
        f->wake = instant_earlier(f->wake, at);
        return false;
}

/*
 * Commits may wait for this standby, so it starts beside its master. It does so in a pause too,
 * because it was we who stopped it.
 */
static bool start(struct failover *f, const struct failover_view *v)
{
        struct failover_upgrade *u = &f->upgrade;

        if (f->repair.kind == FAILOVER_STEP_START)
                return !await(f, v, u->settles_by);
        if (!u->owes_start || f->repair.step != 0)
                return false;
        u->owes_start = false;
        if ((!upgrade_has_its_master(v) && !v->paused) || v->upgrade.master == f->config.self ||
            own_report(f, v)->database != FAILOVER_DATABASE_DOWN)
                return false;
        care_run(f, v, FAILOVER_STEP_START, FAILOVER_CLONE_LIMIT, NODE_NOBODY);
        return true;
}

/* U8 */
static bool must_clone(struct failover *f, const struct failover_view *v)
{
        return node_set_has(v->upgrade.lineage.stragglers, f->config.self) &&
               own_report(f, v)->database == FAILOVER_DATABASE_ABSENT && f->repair.step == 0 &&
               !failover_is_cloning(f, v) && v->lease == FAILOVER_LEASE_THEIRS && !v->paused &&
               v->drain == FAILOVER_DRAIN_NONE && care_master_serves(f, v) &&
               await(f, v, f->repair.next_at);
}

void upgrade_care_ended(struct failover *f, const struct failover_view *v, enum failover_step kind,
                        bool ok)
{
        struct failover_upgrade *u = &f->upgrade;
        const struct upgrade_arguments *a = &u->arguments;

        if (!ok)
                u->is_intact = false;
        /* The status that shows the copy arrives behind the end of the step. */
        if (ok && kind == FAILOVER_STEP_CLONE)
                u->conclude_at = instant_after(v->now, STATUS_DELAY);
        if (kind != FAILOVER_STEP_UPGRADE)
                return;
        failover_add(f, FAILOVER_REPORT);
        if (u->phase != FAILOVER_PHASE_CONCLUDE) {
                if (ok)
                        u->reached = u->phase;
                else
                        u->left = u->joined;
        } else if (ok) {
                if (a->is_committed)
                        u->concluded = a->id;
                u->conclude_at = instant_after(v->now, STATUS_DELAY);
                u->settles_by = instant_after(v->now, FAILOVER_UPGRADE_SETTLES);
                u->owes_start = u->had_marker && a->is_linked == a->is_committed;
                u->is_intact = u->owes_start &&
                               (a->is_linked || (a->id == u->joined && u->was_confirmed));
        }
}

bool upgrade_vouches(struct failover *f, const struct failover_view *v)
{
        bool is_intact = f->upgrade.is_intact;

        f->upgrade.is_intact = false;
        return is_intact && !instant_reached(f->upgrade.settles_by, v->now);
}

bool upgrade_care(struct failover *f, const struct failover_view *v)
{
        struct failover_upgrade *u = &f->upgrade;

        if (f->repair.kind == FAILOVER_STEP_UPGRADE && u->phase == FAILOVER_PHASE_CONCLUDE)
                return true;
        if (must_conclude(f, v)) {
                bool has_failed = u->phase == FAILOVER_PHASE_CONCLUDE &&
                                  f->repair.last_kind == FAILOVER_STEP_UPGRADE;

                if (await(f, v, u->conclude_at) && (!has_failed || await(f, v, f->repair.next_at)))
                        run(f, v, FAILOVER_PHASE_CONCLUDE);
                return true;
        }
        if (is_asked(f, v)) {
                take_part(f, v);
                return true;
        }
        if (f->repair.kind == FAILOVER_STEP_UPGRADE || own_report(f, v)->facts.upgrade != 0 ||
            start(f, v))
                return true;
        if (!must_clone(f, v) || !await(f, v, u->conclude_at))
                return false;
        failover_note(f, "this node has not kept its files in the upgrade: cloning the master");
        care_run(f, v, FAILOVER_STEP_CLONE, FAILOVER_CLONE_LIMIT, v->holder);
        return true;
}
