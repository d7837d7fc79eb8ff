/*
 * The agent of one database server: one loop that never blocks. It keeps the deadline of the hold, watches the server's
 * processes, closes the database when it must, carries out one step at a time, and tells how the server is. What it has
 * to know of its database stands in database.h. All parts share struct agent; each part's functions carry its name.
 */
#pragma once

#include <event2/event.h>
#include <stdbool.h>

#include "actions/agent/attempts.h"
#include "actions/agent/database.h"
#include "actions/agent/hold/hold.h"
#include "actions/agent/lending.h"
#include "actions/agent/progress.h"
#include "actions/agent/protection.h"
#include "actions/agent/report/mastership.h"
#include "actions/agent/report/report.h"
#include "actions/agent/report/unflushed.h"
#include "actions/agent/service.h"
#include "actions/agent/settings.h"
#include "actions/agent/step.h"
#include "actions/agent/sync.h"
#include "actions/agent/watch.h"
#include "actions/agent/work.h"
#include "election/base/cleanup.h"
#include "system/clock.h"
#include "system/link.h"
#include "system/process.h"

enum {
        AGENT_PROTOCOL = 1,
};

/* What the running step does, for the people who wait for it. */
struct progress_line {
        char text[TEXT_SIZE]; /* or empty */
        char phase[TEXT_SIZE]; /* the step's last line for the journal */
        struct instant phase_began, figure_at; /* figure_at: the step's last progress line */
};

struct agent {
        const struct database *database;
        struct event_base *base;
        struct link *link;
        struct settings settings;
        struct server *server; /* what only the database's module knows */
        bool greeted; /* the executor's hello has come */
        bool locked; /* this agent has the lock, so no other one acts on the server */
        bool input_ended;
        /*
         * The database may accept writes. True until proved otherwise: by the server's own word that
         * it is in recovery while no promotion is under way, or because it is closed.
         */
        bool may_write;
        bool starts_standby; /* a job of ours starts the server, as a standby */
        bool promoting; /* the irreversible part of a promotion has begun */
        bool needs_rewind;
        char password_warning[TEXT_SIZE]; /* why a new password is not in force; or empty */
        struct instant moved; /* long work was last seen to advance */
        struct progress_sample last_sample;
        pid_t inherited_job; /* a job that the previous agent left in lasting_run(); or 0 */
        struct lock lock;
        struct epoch epoch;
        struct hold hold;
        struct suspension suspension;
        struct watch watch;
        struct closing closing;
        struct health health;
        struct test_commits commits;
        struct stall stall;
        struct crash_report crash;
        struct unflushed unflushed;
        struct protection protection;
        struct progress_line progress;
        struct disk disk;
        struct upgrade upgrade;
        struct sync sync;
        struct service service;
        struct attempts attempts;
        struct proofs proofs;
        struct mastership mastership;
        struct lending lending;
        struct task tasks[TASKS_MAX];
        struct step *step;
        struct status sent;
};

/* The whole program. */
int agent_main(const struct database *d, int argc, char **argv);

int agent_new(const struct database *d, struct event_base *base, int fd_in, int fd_out,
              struct agent **ret);
void agent_free(struct agent *a);
DEFINE_CLEANUP(struct agent *, agent_free)

/* Lets the database tidy up for the next agent, and then calls agent_exit(). */
void agent_leave(struct agent *a);

/* --- state.c */

/* Whether an act of @epoch that takes @budget may begin now; reads the clock. */
bool hold_covers(const struct agent *a, uint64_t epoch, usec_t budget);
bool epoch_is_durable(const struct agent *a);
/* Whether a failed health check may be due to a suspension. */
bool suspension_excuses(const struct agent *a);

/* Ends the loop; the database stays as it is. */
void agent_exit(struct agent *a);
/* Exits if the executor has gone, and no hold or shutdown is left to enforce. */
void agent_maybe_exit(struct agent *a);

/* --- log.c */

void agent_log(struct agent *a, const char *level, const char *format, ...)
        __attribute__((format(printf, 3, 4)));
/* At each tick: a clone or rejoin that has no figures to show says for how long it has been in its phase. */
void agent_tell_phase(struct agent *a);
/*
 * Stores @now, which may be empty, in @warning. Logs only when a warning begins, because its text may change
 * with each figure in it.
 */
void agent_warn(struct agent *a, char warning[static TEXT_SIZE], const char *now);
