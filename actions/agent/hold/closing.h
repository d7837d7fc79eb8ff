/* Closing the database in time. */
#pragma once

#include <event2/event.h>
#include <stdbool.h>

#include "actions/agent/settings.h"
#include "election/base/time.h"

struct agent;

enum close_mode {
        CLOSE_FAST, /* clients are sent away, and nothing is left to recover */
        CLOSE_IMMEDIATE, /* as a crash, but by the server itself */
        CLOSE_KILL,
};

struct closing {
        bool active;
        bool was_alive; /* there was something to close */
        bool is_unheld; /* it accepts writes, and may not */
        /* a standby restarts with other settings: what is to follow may wait for that */
        bool renews;
        enum close_mode mode; /* what was sent last */
        struct instant immediate_at;
        struct instant kill_at;
        struct instant begun;
        struct event *timer;
        struct process *command;
        struct process *worker;
        char reason[TEXT_SIZE];
};

int closing_init(struct agent *a);
/* Begins, or makes a close under way more urgent. The instants are when to go further. */
void closing_begin(struct agent *a, enum close_mode mode, struct instant immediate_at,
                   struct instant kill_at, const char *reason);
/* No process of the cluster is left (from watch). */
void closing_gone(struct agent *a);
