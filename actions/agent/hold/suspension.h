/*
 * At the end of a hold the server may be frozen instead of shut down. Its processes are stopped by a
 * signal, so that no client gets an answer, not even on a Unix socket. A newer hold lets them go on.
 */
#pragma once

#include <stdbool.h>

#include "election/base/time.h"
#include "system/timer.h"

struct agent;
struct work;

struct suspension {
        bool is_active;
        bool has_stopped; /* some process was sent the signal */
        bool hides_socket;
        struct instant freeze_at;
        struct instant frozen_by; /* otherwise the server is killed */
        struct instant told_for; /* the demote_at for which the executor has the proof */
        struct instant calm_at; /* until then, bad health may be of our own making */
        struct timer *timer;
};

int suspension_init(struct agent *a);

/* The hold has ended. Returns false if the server must be shut down instead. */
bool suspension_begin(struct agent *a);

/* Goes on with a suspension, if there is one, or ends it as the hold now says. */
void suspension_look(struct agent *a);

/* The server is to be shut down. Returns whether it must be killed, because it may not run again. */
bool suspension_abort(struct agent *a);

/* In a job after a shutdown: removes the hidden socket of a server that was killed while frozen. */
void suspension_tidy_up(const struct work *w);

/* Whether a failed health check may be due to a suspension. */
bool suspension_excuses(const struct agent *a);
