/* Runs the table of background tasks. */
#include "actions/agent/task.h"

#include <assert.h>
#include <stdlib.h>
#include <sys/param.h>

#include "actions/agent/agent.h"
#include "election/base/memory.h"

/* every so many runs, one checks everything, in case a change went unnoticed */
enum { ROUTINE_RUNS = 20 };

void tasks_init(struct agent *a)
{
        const struct task_rule *rules = a->database->tasks;

        for (size_t i = 0; rules && rules[i].kind; i++) {
                assert(i < TASKS_MAX && rules[i].elsewhere != START);
                assert(!rules[i].kind->job != !rules[i].kind->tend);
                a->tasks[i] = (struct task){ .kind = rules[i].kind, .rule = &rules[i] };
        }
}

void tasks_done(struct agent *a)
{
        for (size_t i = 0; i < TASKS_MAX; i++)
                process_cancel(a->tasks[i].worker);
}

struct task *task_of(struct agent *a, const struct task_kind *kind)
{
        size_t i = 0;

        while (i < TASKS_MAX && a->tasks[i].kind != kind)
                i++;
        assert(i < TASKS_MAX);
        return &a->tasks[i];
}

static bool exclusive_task_runs(const struct agent *a)
{
        for (size_t i = 0; i < TASKS_MAX; i++)
                if (a->tasks[i].worker && a->tasks[i].rule->is_exclusive)
                        return true;
        return false;
}

static enum task_server server_now(const struct agent *a)
{
        enum role role = a->database->role(a);

        if (a->watch.state != WATCH_ALIVE)
                return ON_STOPPED;
        if (a->watch.foreign)
                return ON_FOREIGN;
        if (role == ROLE_PRIMARY)
                return hold_covers(a, a->epoch.highest, 0) ? ON_MASTER : ON_UNHELD;
        return role == ROLE_STANDBY ? ON_STANDBY : ON_STARTING;
}

static enum task_permit permit_beside(const struct task_rule *rule, enum failover_step step)
{
        if (step_specs[step].may_write)
                return rule->promotion;
        if (step == FAILOVER_STEP_DEMOTE)
                return rule->demotion;
        return step == FAILOVER_STEP_CHECKPOINT ? rule->checkpoint : rule->other_step;
}

static enum task_permit permit_now(const struct agent *a, const struct task_rule *rule)
{
        enum task_permit permit = a->step ? permit_beside(rule, a->step->type) : START;

        if (a->database->is_withheld && a->database->is_withheld(a))
                return CANCEL;
        if (!(rule->on & server_now(a)))
                permit = MAX(permit, rule->elsewhere);
        if (a->promoting)
                permit = MAX(permit, rule->promotion);
        if (a->closing.active)
                permit = MAX(permit, rule->demotion);
        return permit;
}

bool task_may_start(struct agent *a, const struct task_kind *kind)
{
        const struct task_rule *rule = task_of(a, kind)->rule;

        return a->locked && !a->suspension.is_active && permit_now(a, rule) == START &&
               !(rule->is_exclusive && exclusive_task_runs(a));
}

static void enforce(struct agent *a, const struct task *t)
{
        if ((t->worker || t->kind->tend) && permit_now(a, t->rule) == CANCEL)
                task_reset(a, t->kind);
}

void tasks_enforce(struct agent *a)
{
        for (size_t i = 0; i < TASKS_MAX && a->tasks[i].kind; i++)
                enforce(a, &a->tasks[i]);
}

void tasks_hurry(struct agent *a)
{
        for (size_t i = 0; i < TASKS_MAX && a->tasks[i].kind; i++) {
                if (a->tasks[i].kind->calm_interval == 0)
                        continue;
                a->tasks[i].is_calm = false;
                a->tasks[i].again = a->tasks[i].hurried = clock_now();
        }
        a->lending.renewed = INSTANT_NEVER;
        proofs_doubt(a);
}

static bool is_calm(const struct task *t)
{
        return t->is_calm && t->again.usec != INSTANT_NEVER.usec;
}

static struct instant due_at(const struct task *t)
{
        struct instant calm = instant_after(t->begun, t->kind->calm_interval);

        return is_calm(t) && instant_reached(t->again, calm) ? calm : t->again;
}

static void on_done(struct agent *a, const struct work_result *result)
{
        struct task *t = result->task;

        t->worker = NULL;
        lending_end(a, t, result->ok);
        t->is_calm = t->is_calm && result->ok;
        t->again = instant_after(clock_now(), t->kind->interval);
        if (t->kind->on_done)
                t->kind->on_done(a, t, result);
        if (t->hurried.usec > t->begun.usec) /* the run may have missed that change */
                t->again = clock_now();
        if (t->stamp != result->stamp && !t->follows_change)
                tasks_hurry(a);
        t->stamp = result->stamp;
        if (t->kind->borrows)
                tasks_offer_loan(a);
}

void task_start(struct agent *a, const struct task_kind *kind)
{
        struct task *t = task_of(a, kind);
        struct work_order order = { .epoch = a->epoch.highest, .task = t };
        struct details *details;

        if (t->worker || !task_may_start(a, kind) ||
            (kind->borrows && !lending_begin(a, t, due_at(t), &order.loan)))
                return;
        t->follows_change = t->hurried.usec > t->begun.usec;
        order.is_routine = ++t->n_runs % ROUTINE_RUNS != 0 && is_calm(t);
        details = must_alloc(1, a->database->details_size);
        order.details = details;
        t->begun = clock_now();
        order.deadline = instant_after(t->begun, kind->limit);
        if (kind->prepare)
                kind->prepare(a, &order, details);
        /* If there is no child, the next tick tries again. */
        t->is_calm = agent_work(a, kind->job, &order, kind->limit, on_done, &t->worker) == 0;
        if (!t->worker)
                lending_end(a, t, true);
        free(details);
}

void task_look(struct agent *a, const struct task_kind *kind)
{
        struct task *t = task_of(a, kind);

        if (a->suspension.is_active)
                return;
        enforce(a, t);
        if (kind->watch)
                kind->watch(a, t);
        if (kind->is_on_demand || !task_may_start(a, kind))
                return;
        if (kind->tend)
                kind->tend(a);
        else if (instant_reached(due_at(t), clock_now()) && (!kind->is_due || kind->is_due(a)))
                task_start(a, kind);
}

void task_reset(struct agent *a, const struct task_kind *kind)
{
        struct task *t = task_of(a, kind);

        process_cancel(t->worker);
        lending_end(a, t, false);
        *t = (struct task){ .kind = kind, .rule = t->rule };
        if (kind->forget)
                kind->forget(a);
}

void tasks_look(struct agent *a)
{
        for (size_t i = 0; i < TASKS_MAX && a->tasks[i].kind; i++)
                task_look(a, a->tasks[i].kind);
}

void tasks_offer_loan(struct agent *a)
{
        for (size_t i = 0; i < TASKS_MAX && a->tasks[i].kind; i++)
                if (a->tasks[i].kind->borrows)
                        task_look(a, a->tasks[i].kind);
}

void tasks_forget(struct agent *a)
{
        for (size_t i = 0; i < TASKS_MAX && a->tasks[i].kind; i++)
                if (!a->tasks[i].kind->outlives_server)
                        task_reset(a, a->tasks[i].kind);
}

void tasks_yield_to_sync(struct agent *a)
{
        for (size_t i = 0; i < TASKS_MAX && a->tasks[i].kind; i++)
                if (a->tasks[i].kind->yields_to_sync)
                        task_reset(a, a->tasks[i].kind);
}
