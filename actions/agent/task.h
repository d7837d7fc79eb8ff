/*
 * Background tasks: jobs that the agent runs by itself, outside of any step. Each database has a
 * table of them. At most one child runs for each row.
 */
#pragma once

#include <stdbool.h>

#include "actions/agent/work.h"

enum { TASKS_MAX = 24 };

struct task {
        const struct task_kind *kind;
        struct process *worker; /* NULL between two runs */
        struct instant begun; /* the last run */
        struct instant again; /* the next run, at the earliest; the callbacks may change it */
        bool is_calm; /* the last run found nothing wrong, and nothing has changed since it began */
        struct instant hurried;
        bool follows_change; /* the last run does, so a new stamp of its own is no news */
        unsigned n_runs;
        uint32_t stamp; /* of the last run; see work_stamp() */
};

struct task_kind {
        work_job *job;
        usec_t interval; /* from the end of one run to the start of the next */
        /* Or 0. From start to start while the task is calm, unless `again` is INSTANT_NEVER. */
        usec_t calm_interval;
        usec_t limit; /* then the child is killed */
        bool borrows; /* the kept connection; see lending.h */
        bool outlives_server; /* otherwise it is reset when a server appears or ends */
        bool yields_to_sync; /* it is reset by the first order of synchronous replication */
        bool is_exclusive; /* it is not due while another such task runs */

        /* All of these may be NULL. */
        void (*watch)(struct agent *a, struct task *t); /* at each tick, even during a run */
        /* Whether to run, now that it is time. NULL: only task_start() runs it. */
        bool (*is_due)(const struct agent *a);
        /* Completes the order of a run. @details is zeroed. */
        void (*prepare)(struct agent *a, struct work_order *order, struct details *details);
        void (*on_done)(struct agent *a, struct task *t, const struct work_result *result);
        void (*forget)(struct agent *a); /* clears the findings at a reset */
};

void tasks_init(struct agent *a);
void tasks_done(struct agent *a);
void tasks_look(struct agent *a);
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
/* Starts it if it is due, without waiting for the next tick. */
void task_look(struct agent *a, const struct task_kind *kind);
/* Starts it now, unless it is running. */
void task_start(struct agent *a, const struct task_kind *kind);
/* Kills its child and clears its findings. The next run does not wait for the interval. */
void task_reset(struct agent *a, const struct task_kind *kind);
