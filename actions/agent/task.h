/*
 * Background tasks: work that the agent starts by itself, outside of any step. Each database has one table
 * (tasks/table.c) that says on which server, and beside which steps, each task may run. The scheduler
 * enforces the table, so that no task writes to a master that is handing over, for example. A task's own
 * is_due() can only narrow its row. At most one child runs for each row. Nothing starts during a suspension,
 * or before this agent has the lock.
 *
 * The work that guards the server is not in the tables, because it must not wait for the scheduler:
 *
 *   health check, disk test, check for new binaries    run beside every step
 *   saving the epoch (hold/epoch.c)                    runs beside every step
 *   inspecting the data (watch.c, hold/closing.c)      runs when the server has stopped
 *   synchronous replication (sync.c)                   is cancelled by every step; restarts beside a checkpoint,
 *                                                      and at the end of a promotion
 *   PostgreSQL's standby.signal (tasks/guard.c)        is written under a hold, until a shutdown begins
 */
#pragma once

#include <stdbool.h>

#include "actions/agent/work.h"

enum { TASKS_MAX = 48 };

/* The states of the server, as bits. */
enum task_server {
        ON_STOPPED = 1 << 0,
        ON_FOREIGN = 1 << 1, /* it belongs to another user */
        ON_STARTING = 1 << 2, /* it runs, but has no role yet */
        ON_STANDBY = 1 << 3,
        ON_UNHELD = 1 << 4, /* a primary without a valid hold */
        ON_MASTER = 1 << 5, /* a primary with one */

        ON_PRIMARY = ON_UNHELD | ON_MASTER,
        ON_ANY_ROLE = ON_STANDBY | ON_PRIMARY,
        ON_RUNNING = ON_STARTING | ON_ANY_ROLE,
        ON_OURS = ON_STOPPED | ON_RUNNING,
        ON_ANYTHING = ON_FOREIGN | ON_OURS,
};

/* What a situation means for a task. If several situations apply, the strictest counts. */
enum task_permit {
        START, /* a new run may start */
        FINISH, /* a run that is under way goes on, but no new one starts */
        CANCEL, /* a run that is under way is killed, and no new one starts */
};

/* A row of the table. On a server in @on, with no step or shutdown under way, the task may start. */
struct task_rule {
        const struct task_kind *kind; /* NULL ends the table */
        enum task_server on;
        enum task_permit elsewhere; /* the server is not in @on; never START */
        /* The steps promote and restart, and any time after them in which the server may yet become writable. */
        enum task_permit promotion;
        enum task_permit demotion; /* the step demote, and every other shutdown */
        enum task_permit checkpoint;
        enum task_permit other_step;
        bool is_exclusive; /* it does not start while another exclusive task runs */
};

struct task {
        const struct task_kind *kind;
        const struct task_rule *rule;
        struct process *worker; /* NULL between two runs */
        struct instant begun; /* the last run */
        struct instant again; /* the next run, at the earliest; the callbacks may change it */
        bool is_calm; /* the last run found nothing wrong, and nothing has changed since it began */
        struct instant hurried; /* by the last tasks_hurry() */
        bool follows_change; /* the last run was hurried, so a new stamp is expected */
        unsigned n_runs;
        uint32_t stamp; /* of the last run; see work_stamp() */
};

struct task_kind {
        work_job *job;
        /*
         * In place of a job, for a task that works in the event loop: called at each tick at which it may
         * start. To cancel such a task, the scheduler calls forget().
         */
        void (*tend)(struct agent *a);
        usec_t interval; /* from the end of one run to the start of the next */
        /*
         * Replaces the interval while task.is_calm, from start to start; or 0. again = INSTANT_NEVER
         * overrides it.
         */
        usec_t calm_interval;
        usec_t limit; /* then the child is killed */
        bool borrows; /* the kept connection; see lending.h */
        bool outlives_server; /* otherwise it is reset when a server appears or ends */
        bool yields_to_sync; /* it is reset by the first order of synchronous replication */
        bool is_on_demand; /* only task_start() runs it */

        /* All of these may be NULL. */
        void (*watch)(struct agent *a, struct task *t); /* at each tick, even during a run */
        /* Whether there is anything to do, once the interval is over and the table allows it. */
        bool (*is_due)(const struct agent *a);
        /* Completes the order of a run. @details is zeroed. */
        void (*prepare)(struct agent *a, struct work_order *order, struct details *details);
        void (*on_done)(struct agent *a, struct task *t, const struct work_result *result);
        void (*forget)(struct agent *a); /* clears the findings at a reset */
};

void tasks_init(struct agent *a);
void tasks_done(struct agent *a);
void tasks_look(struct agent *a);
/* Cancels what the table no longer allows. Call it when a step or a shutdown begins. */
void tasks_enforce(struct agent *a);
/* Something has changed: the tasks with a calm_interval run at once. */
void tasks_hurry(struct agent *a);
/* The kept connection is free: a task that waits for it need not wait for the next tick. */
void tasks_offer_loan(struct agent *a);
/* A server has appeared or ended. */
void tasks_forget(struct agent *a);
/* The first order of synchronous replication has come. Children that run already do not know it. */
void tasks_yield_to_sync(struct agent *a);

/* @kind must be in the database's table. */
struct task *task_of(struct agent *a, const struct task_kind *kind);
/* Whether its row allows a new run now. */
bool task_may_start(struct agent *a, const struct task_kind *kind);
/* Starts it if it is due, without waiting for the next tick. */
void task_look(struct agent *a, const struct task_kind *kind);
/* Starts it now, unless it is running or its row forbids it. */
void task_start(struct agent *a, const struct task_kind *kind);
/* Kills its child and clears its findings. The next run does not wait for the interval. */
void task_reset(struct agent *a, const struct task_kind *kind);
