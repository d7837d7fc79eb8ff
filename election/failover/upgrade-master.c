/*
 * The master's part in a major upgrade. It prepares as for a restart (restart.c), and spends the
 * pause in FAILOVER_RESTARTING, with its lease and its addresses. Only this process can ask for the
 * commit, but it follows whatever outcome the store has.
 */
#include <assert.h>
#include <stdarg.h>
#include <string.h>

#include "election/base/words.h"
#include "election/failover/failover-internal.h"

/* Standbys link their files in a fraction of the time that the conversion has taken. */
#define LINK_WAIT (5 * USEC_PER_SEC) /* and half of that time, for those that commits can spare */
#define LINK_WAIT_NEEDED (20 * USEC_PER_SEC) /* and all of it, for the others */
#define LATE_LOOK (200 * USEC_PER_MSEC)
#define CHECKS_CALM (60 * USEC_PER_SEC) /* checks that the pause has turned red need their "rise" */

enum { CONCLUDE_TRIES = 3 }; /* then another node gets its chance */

/* The tasks that are one step of the agent. Each is followed by the next in enum upgrade_task. */
static const enum failover_phase phases[TASKS] = {
        [TASK_READY] = FAILOVER_PHASE_READY,
        [TASK_STOP] = FAILOVER_PHASE_STOP,
        [TASK_CONVERT] = FAILOVER_PHASE_CONVERT,
        [TASK_CONCLUDE] = FAILOVER_PHASE_CONCLUDE,
};

static bool is_open(const struct failover *f, const struct failover_view *v)
{
        return upgrade_is_open(&v->upgrade) && v->upgrade.id == f->upgrade.joined;
}

static void drop_step(struct failover *f)
{
        if (f->upgrade.step != 0)
                failover_add(f, FAILOVER_CANCEL)->id = f->upgrade.step;
        f->upgrade.step = 0;
}

/* upgrade_look() then has the record undone. The first reason stays. */
__attribute__((format(printf, 2, 3))) static void leave(struct failover *f, const char *format, ...)
{
        struct failover_upgrade *u = &f->upgrade;
        va_list ap;

        if (u->left == u->joined)
                return;
        u->left = u->joined;
        va_start(ap, format);
        words_vprint(u->why, sizeof(u->why), format, ap);
        va_end(ap);
}

void upgrade_give_up(struct failover *f, const char *why)
{
        struct failover_upgrade *u = &f->upgrade;
        bool is_preparing = u->task == TASK_PREPARE;

        leave(f, "%s", why);
        if (upgrade_pauses(f)) {
                u->task = TASK_AWAIT_OUTCOME;
                return;
        }
        drop_step(f);
        u->task = TASK_NONE;
        if (is_preparing)
                restart_drop(f);
}

void upgrade_moved(struct failover *f, const struct failover_view *v, enum master_event event)
{
        struct failover_upgrade *u = &f->upgrade;

        if (u->has_paused) {
                u->settles_by = instant_after(v->now, FAILOVER_UPGRADE_SETTLES);
                u->calm_until = instant_after(v->now, CHECKS_CALM);
        }
        if (u->task == TASK_NONE || event == MASTER_UPGRADE_READY)
                return;
        upgrade_give_up(f, f->why);
        drop_step(f);
        u->task = TASK_NONE;
}

bool upgrade_excuses_checks(const struct failover *f, const struct failover_view *v)
{
        return upgrade_is_under_way(&v->upgrade) || !instant_reached(f->upgrade.calm_until, v->now);
}

/* --- The standbys */

/* A standby that is left out has to be cloned, so a few late reports are not enough for that. */
static bool is_silent(const struct failover *f, const struct failover_view *v, node_id node)
{
        return !rank_is_fresh(&f->config, v, node) &&
               instant_reached(instant_after(v->reports[node].heard, f->config.ttl), v->now);
}

/* Only these can have the last checkpoint, and replay it at once. */
static node_set find_streaming(const struct failover *f, const struct failover_view *v)
{
        node_set set = 0;

        for (node_id node = 1; node <= (node_id)MEMBERS_MAX; node++) {
                const struct failover_report *r = &v->reports[node];

                if (r->streaming && r->upstream == f->config.self && !is_silent(f, v, node) &&
                    r->facts.delay == 0 && r->facts.upgrade == 0 &&
                    r->facts.database_version == v->upgrade.from)
                        set |= node_set_of(node);
        }
        return set & standbys_all(f);
}

/* U4: its own agent has tested its files against the last checkpoint, and has linked them. */
static bool is_linked(const struct failover *f, const struct failover_report *r)
{
        return r->facts.upgrade == f->upgrade.joined &&
               strcmp(r->facts.upgrade_phase, failover_phase_name(FAILOVER_PHASE_LINK)) == 0;
}

struct links {
        node_set linked;
        node_set alive; /* neither silent nor failed, linked or not */
};

static struct links find_links(const struct failover *f, const struct failover_view *v)
{
        struct links l = { 0 };

        for (node_id node = 1; node <= (node_id)MEMBERS_MAX; node++) {
                const struct failover_report *r = &v->reports[node];

                if (!node_set_has(f->upgrade.standbys & standbys_all(f), node))
                        continue;
                if (is_linked(f, r))
                        l.linked |= node_set_of(node);
                if (!is_silent(f, v, node) &&
                    (is_linked(f, r) || r->upgrade.left != f->upgrade.joined))
                        l.alive |= node_set_of(node);
        }
        return l;
}

/* U5. Gives up if commits could not do with @set. @lack says what the other standbys do not. */
static bool insist_on(struct failover *f, const struct failover_view *v, node_set set,
                      const char *lack)
{
        unsigned number = v->sync.order.number;
        char why[FAILOVER_REASON_SIZE];

        if (standbys_suffice(f, v, set))
                return true;
        words_print(why, sizeof(why), "commits wait for %u standby%s, and too few %s", number,
                    number == 1 ? "" : "s", lack);
        upgrade_give_up(f, why);
        return false;
}

/* --- While clients are served */

/* Returns whether the upgrade goes on. */
static bool may_stop(struct failover *f, const struct failover_view *v)
{
        const struct failover_report *own = own_report(f, v);
        char why[FAILOVER_REASON_SIZE];

        if (!is_open(f, v))
                upgrade_give_up(f, "it was called off");
        else if (upgrade_is_hindered(&f->config, v, why))
                upgrade_give_up(f, why);
        else if (v->drain != FAILOVER_DRAIN_NONE || failover_is_preparing(f))
                upgrade_give_up(f, "the master is being drained or stopped, or hands over");
        else if (own->database != FAILOVER_DATABASE_RUNNING || !position_is_known(&own->position) ||
                 own->facts.database_version != v->upgrade.from)
                upgrade_give_up(f, "the master's database is not running");
        else
                return true;
        return false;
}

/* A process that finds an upgrade open when it starts does not know what was done for it. */
static void take_up(struct failover *f, const struct failover_view *v)
{
        const struct upgrade_record *r = &v->upgrade;
        struct failover_upgrade *u = &f->upgrade;

        u->joined = r->id;
        failover_add(f, FAILOVER_REPORT);
        if (f->state == FAILOVER_MASTER && r->stage == UPGRADE_ORDERED && r->epoch == v->epoch)
                u->task = TASK_READY;
        else
                leave(f, "failoverd has restarted on %s, or that node was not a working master",
                      failover_member(&f->config, f->config.self));
}

static node_set find_fresh(const struct failover *f, const struct failover_view *v)
{
        node_set set = 0;

        for (node_id node = 1; node <= (node_id)MEMBERS_MAX; node++)
                if (rank_is_fresh(&f->config, v, node))
                        set |= node_set_of(node);
        return set;
}

static bool prepare(struct failover *f, const struct failover_view *v)
{
        struct failover_upgrade *u = &f->upgrade;

        if (!may_stop(f, v))
                return false;
        if (u->task == TASK_READY)
                return false;
        if (f->restart.stage != RESTART_NONE && !restart_is_ready(f))
                return false;
        u->standbys = find_streaming(f, v);
        if (!insist_on(f, v, u->standbys, "are streaming"))
                return false;
        if (f->restart.stage != RESTART_NONE) {
                restart_drop(f);
                return happen(f, v, MASTER_UPGRADE_READY, "");
        }
        /* A standby that commits need, and whose reports are late, is either heard again or soon silent. */
        if (!standbys_suffice(f, v, u->standbys & find_fresh(f, v)))
                f->wake = instant_earlier(f->wake, instant_after(v->now, LATE_LOOK));
        else if (failover_restart_objection(f, v))
                upgrade_give_up(f, failover_restart_objection(f, v));
        else
                restart_begin(f, v, false);
        return false;
}

/* --- The pause */

static void pause_for(struct failover *f, const struct failover_view *v, enum upgrade_task task)
{
        plan_drop(f);
        f->change.began = v->now;
        f->hooks.owes_after_promote = true;
        f->upgrade.has_paused = true;
        f->upgrade.n_failures = 0;
        f->upgrade.task = task;
}

void upgrade_pause(struct failover *f, const struct failover_view *v)
{
        assert(holds_lease(v) && is_open(f, v));
        f->upgrade.last = (struct upgrade_checkpoint){ own_report(f, v)->position.system_id, 0, 0 };
        f->upgrade.links_awaited_from = INSTANT_NEVER;
        pause_for(f, v, TASK_STOP);
}

bool upgrade_was_interrupted(const struct failover *f, const struct failover_view *v)
{
        const struct failover_report *own = own_report(f, v);
        const struct upgrade_record *r = &v->upgrade;

        if (!upgrade_is_under_way(r) || r->epoch != v->epoch || f->state != FAILOVER_STANDBY)
                return false;
        return own->facts.upgrade != 0 || own->database != FAILOVER_DATABASE_RUNNING ||
               r->stage == UPGRADE_STOPPED || r->stage == UPGRADE_CONVERTED;
}

void upgrade_resume(struct failover *f, const struct failover_view *v)
{
        assert(holds_lease(v));
        care_drop(f);
        f->stream.apart_since = INSTANT_NEVER;
        f->stream.frozen_epoch = 0;
        f->first = (struct failover_first){ 0 };
        f->upgrade.joined = v->upgrade.id;
        leave(f, "failoverd has restarted on %s", failover_member(&f->config, f->config.self));
        pause_for(f, v, TASK_AWAIT_OUTCOME);
}

static void commit(struct failover *f, const struct failover_view *v, node_set linked)
{
        struct upgrade_record next = v->upgrade;
        struct upgrade_lineage *l = &next.lineage;

        if (l->versions.n == UPGRADE_VERSIONS_MAX)
                memmove(l->versions.list, l->versions.list + 1,
                        --l->versions.n * sizeof(l->versions.list[0]));
        l->versions.list[l->versions.n++] = (uint16_t)next.to;
        l->id = next.id;
        l->linked = linked | node_set_of(f->config.self);
        l->stragglers = standbys_all(f) | node_set_of(f->config.self);
        l->origin = f->upgrade.origin;
        next.stage = UPGRADE_COMMITTED;
        next.standbys = linked;
        upgrade_write(f, v, &next);
}

static void await_links(struct failover *f, const struct failover_view *v)
{
        struct failover_upgrade *u = &f->upgrade;
        struct links l = find_links(f, v);
        node_set ready = l.linked & l.alive;
        struct instant limit;

        if (u->links_awaited_from.usec == INSTANT_NEVER.usec)
                u->links_awaited_from = v->now;
        limit = instant_after(u->links_awaited_from, standbys_suffice(f, v, ready)
                                                             ? LINK_WAIT + u->step_took / 2
                                                             : LINK_WAIT_NEEDED + u->step_took);
        if (ready != l.alive && !instant_reached(limit, v->now))
                f->wake = instant_earlier(f->wake, limit);
        else if (insist_on(f, v, ready, "have linked their files in time") &&
                 sync_rests_on(f, v, ready, u->origin.lsn))
                commit(f, v, l.linked);
}

/* The conversion waits for no write, so the record may skip a stage. */
static void advance(struct failover *f, const struct failover_view *v)
{
        struct failover_upgrade *u = &f->upgrade;
        struct upgrade_record next = v->upgrade;
        char why[FAILOVER_REASON_SIZE];

        if (upgrade_is_hindered(&f->config, v, why)) {
                upgrade_give_up(f, why);
                return;
        }
        if (u->task == TASK_STOP || v->drain != FAILOVER_DRAIN_NONE ||
            !insist_on(f, v, find_links(f, v).alive, "can keep their files"))
                return;
        next.stage = u->task == TASK_CONVERT ? UPGRADE_STOPPED : UPGRADE_CONVERTED;
        next.standbys = u->standbys;
        next.last = u->last;
        if (v->upgrade.stage < next.stage)
                upgrade_write(f, v, &next);
        else if (u->task == TASK_AWAIT_LINKS)
                await_links(f, v);
}

/* A stop that has failed may have left half a shutdown, which only a harder one ends. */
static void open_again(struct failover *f, const struct failover_view *v)
{
        enum failover_database_state state = own_report(f, v)->database;
        const struct upgrade_record *r = &v->upgrade;

        f->upgrade.task = TASK_NONE;
        f->change.cause_code = FAILOVER_CAUSE_RESTART;
        words_print(f->change.cause, sizeof(f->change.cause),
                    r->lineage.id == r->id ? "the database was upgraded from version %u to %u"
                                           : "the upgrade from version %u to %u was undone",
                    r->from, r->to);
        if (state == FAILOVER_DATABASE_STOPPING || state == FAILOVER_DATABASE_HUNG)
                plan_undo(f, v);
        else
                plan_restart(f, v);
        set_deadline(f, v, FAILOVER_RECOVERY_LIMIT);
}

static void go_through_pause(struct failover *f, const struct failover_view *v)
{
        struct failover_upgrade *u = &f->upgrade;
        /* A shutdown cannot be taken back, and a server that is in one cannot be started. */
        bool is_stopping_server = u->step != 0 && u->phase == FAILOVER_PHASE_STOP;

        if (u->task == TASK_OPEN) {
                open_again(f, v);
        } else if (is_open(f, v)) { /* U3 */
                if (u->task < TASK_AWAIT_OUTCOME)
                        advance(f, v);
        } else if (u->task < TASK_CONCLUDE && !is_stopping_server) {
                drop_step(f);
                u->task = TASK_CONCLUDE;
        }
}

/* --- Steps */

static void run_phase(struct failover *f, const struct failover_view *v)
{
        struct failover_upgrade *u = &f->upgrade;

        if (u->step != 0 || phases[u->task] == FAILOVER_PHASE_NONE)
                return;
        if (!instant_reached(u->conclude_at, v->now) && u->task == TASK_CONCLUDE) {
                f->wake = instant_earlier(f->wake, u->conclude_at);
                return;
        }
        u->phase = phases[u->task];
        u->step_began = v->now;
        u->step = failover_run(f, FAILOVER_STEP_UPGRADE,
                               instant_after(v->now, FAILOVER_PHASE_LIMIT), NODE_NOBODY);
        f->effects[f->n_effects - 1].arguments = upgrade_arguments_for(f, v, u->phase);
}

/* Returns what is missing in the agent's answer, or NULL. */
static const char *take_result(struct failover_upgrade *u, const struct failover_position *p)
{
        if (u->task != TASK_STOP && u->task != TASK_CONVERT)
                return NULL;
        if (p->lsn == 0 || p->timeline == 0)
                return "the agent has not said where the last checkpoint is";
        if (u->task == TASK_STOP)
                u->last = (struct upgrade_checkpoint){ u->last.system_id, p->timeline, p->lsn };
        else if (p->system_id == 0 || p->system_id == u->last.system_id)
                return "the agent has not named the new system id";
        else
                u->origin = (struct upgrade_checkpoint){ p->system_id, p->timeline, p->lsn };
        return NULL;
}

void upgrade_step_ended(struct failover *f, const struct failover_view *v,
                        const struct failover_event *event)
{
        struct failover_upgrade *u = &f->upgrade;
        const char *error = event->text ? event->text : "";
        const char *refusal = text_after(error, ERROR_REFUSAL_PREFIX);
        char why[FAILOVER_REASON_SIZE];

        u->step = 0;
        if (phases[u->task] != u->phase) /* it was given up meanwhile */
                return;
        u->step_took = instant_until(v->now, u->step_began);
        if (event->type == FAILOVER_EVENT_STEP_DONE)
                error = take_result(u, &event->reported);
        if (!error && u->task == TASK_READY && f->restart.stage != RESTART_NONE)
                error = "the database is being restarted";
        if (!error) {
                u->task++;
        } else if (u->task != TASK_CONCLUDE) {
                words_print(why, sizeof(why), "%s failed: %s", failover_phase_name(u->phase),
                            error);
                upgrade_give_up(f, refusal ? refusal : why);
        } else if (++u->n_failures < CONCLUDE_TRIES) {
                u->conclude_at = instant_after(v->now, FAILOVER_FENCE_RETRY);
        } else {
                (void)happen(f, v, MASTER_STEPS_FAILED, error);
        }
}

bool look_at_major_upgrade(struct failover *f, const struct failover_view *v)
{
        const struct upgrade_record *r = &v->upgrade;
        struct failover_upgrade *u = &f->upgrade;

        if (u->task == TASK_NONE && upgrade_is_open(r) && r->master == f->config.self &&
            r->id != u->joined)
                take_up(f, v);
        if (upgrade_pauses(f))
                go_through_pause(f, v);
        else if (u->task != TASK_NONE && prepare(f, v))
                return true;
        run_phase(f, v);
        return false;
}
