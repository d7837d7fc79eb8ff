/*
 * Whether the server is well. The database's own room looks at it; `fall` bad looks in a row make it ill, and `rise`
 * good ones well again.
 */
#pragma once

#include <stdbool.h>

#include "actions/agent/settings.h"
#include "system/cadence.h"

struct agent;

enum look {
        LOOK_GOOD,
        LOOK_BAD,
        /* the server does not answer: as many of them as make it ill say that it hangs */
        LOOK_SILENT,
};

struct health {
        struct cadence tick;
        unsigned good;
        unsigned bad;
        bool has_left_out; /* the status, at the last tick */
        bool has_counted; /* a bad look since the last tick */
        bool healthy;
        bool ill; /* neither: not enough looks yet */
        bool hung;
        char reason[TEXT_SIZE];
};

int health_init(struct agent *a);
/* Looks as often as the settings say now. Returns 0 or a negative errno. */
int health_follow(struct agent *a);
/* What a look has found; @reason is what is wrong. */
void health_note(struct agent *a, enum look look, const char *reason);
/* A server that starts or stops is not well, but not ill either. */
void health_wait(struct agent *a, const char *reason);
/* The server is gone or a new one. */
void health_forget(struct agent *a);
