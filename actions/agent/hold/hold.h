/* All that keeps a server from accepting writes without a hold. */
#pragma once

#include <event2/event.h>
#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>

#include "actions/agent/settings.h"
#include "actions/agent/step.h"
#include "election/base/time.h"
#include "system/loop.h"
#include "system/timer.h"

/* --- hold.c: The hold: until when the database may be writable. */

struct hold {
        bool armed;
        uint64_t epoch;
        struct instant demote_at;
        struct instant close_by;
        struct instant suspend_until; /* NEVER: the server is shut down at demote_at */
        struct timer *timer;
};

int hold_init(struct agent *a);
void hold_take(struct agent *a, const json_t *message);
void hold_release(struct agent *a, const json_t *message);
/* Advances a suspension, if there is one, and shuts the server down if it cannot go on. */
void hold_check_suspension(struct agent *a);

/* --- epoch.c: The highest epoch, on disk before a step of it begins. */

struct epoch {
        uint64_t highest;
        uint64_t durable;
        uint64_t written; /* the epoch that the running writer is saving */
        struct process *writer;
};

/* Reads the file; a missing one is epoch 0. It may block, so call it only while the agent starts. */
int epoch_load(struct agent *a);
/* Returns false if @epoch is older than the highest; else notes it and begins to write it. */
bool epoch_accept(struct agent *a, uint64_t epoch);
/* Begins to write the highest epoch if the disk has an older one. */
void epoch_keep(struct agent *a);

/* --- lock.c: One agent at a time. */

struct lock {
        void (*on_locked)(struct agent *a);
        int fd;
        bool held;
        struct loop_timer timer;
        struct instant began;
        struct instant asked; /* when the other one was sent SIGTERM; NEVER before */
        int64_t pid_old;
        uint64_t start_old;
};

/* Takes the lock, or begins to wait for it; @on_locked is called when it is ours. */
int lock_begin(struct agent *a, void (*on_locked)(struct agent *a));

/* --- suspension.c */

/*
 * At the end of a hold the server may be frozen instead of shut down. Its processes are stopped by a
 * signal, so that no client gets an answer, not even on a Unix socket. A newer hold lets them go on.
 */

struct suspension {
        bool is_active;
        bool has_stopped; /* some process was sent the signal */
        bool hides_socket;
        struct instant freeze_at;
        struct instant frozen_by; /* otherwise the server is killed */
        struct instant told_for; /* the demote_at for which we have sent "suspended" */
        struct instant calm_at; /* until then, a failed health check may be due to the freeze */
        struct timer *timer;
};

/* The hold has ended. Returns false if the server must be shut down instead. */
bool suspension_begin(struct agent *a);

/* Continues or ends a suspension, as the hold now says. Returns false if the server must be shut down. */
bool suspension_advance(struct agent *a);

/* The server is to be shut down. Returns whether it must be killed, because it may not run again. */
bool suspension_abort(struct agent *a);

/* In a job after a shutdown: removes the hidden socket of a server that was killed while frozen. */
void suspension_tidy_up(const struct work *w);

/* --- closing.c: Closing the database in time. */

struct closing {
        bool active;
        bool was_alive; /* there was something to close */
        bool is_unheld; /* the server is a primary without a hold */
        /* the agent restarts a standby by itself, so a new step waits instead of being refused */
        bool renews;
        enum close_mode mode; /* what was sent last */
        struct instant immediate_at;
        struct instant kill_at;
        usec_t patience; /* escalates early, so as to end within this time without progress */
        struct instant begun;
        struct loop_timer timer;
        struct process *command;
        struct process *worker;
        char reason[TEXT_SIZE];
};

void closing_init(struct agent *a);
/* Begins a shutdown, or makes a running one more urgent. It escalates at the two instants. */
void closing_begin(struct agent *a, enum close_mode mode, struct instant immediate_at,
                   struct instant kill_at, const char *reason);
/* No process of the cluster is left (from watch). */
void closing_gone(struct agent *a);

/* --- promotion.c */

/*
 * A promotion cannot be taken back, so it begins only if the clock, read at that moment, shows that the hold
 * has time to spare.
 */

/* A stage: fails if the hold of this epoch leaves no time for a promotion. */
step_stage promotion_check;

/*
 * Directly before the server is asked to accept writes: the same, and from now on the database counts as one that may.
 * STEP_NEXT, or STEP_FAILED.
 */
enum progress promotion_begin(struct agent *a, struct step *s);

/* The server accepts writes: STEP_DONE, or STEP_FAILED if the hold has ended meanwhile; then it is being closed. */
enum progress promotion_end(struct agent *a, struct step *s);

/* The server has said whether it is a standby. */
void promotion_heard(struct agent *a, bool is_standby);
