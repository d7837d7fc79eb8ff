/* Who receives WAL from this primary, and who of them a close does not wait for. */
#pragma once

#include "actions/agent/agent.h"

enum {
        RECEIVERS_MAX = 64, /* that are known; more are waited for */
};

struct receiver {
        pid_t pid; /* of the server's process that sends to it */
        char name[NAME_SIZE];
        bool is_sent_away;
};

struct receivers {
        bool is_asked;
        unsigned n;
        struct receiver list[RECEIVERS_MAX]; /* those that are not waited for */
        struct instant alone_since; /* nobody else has been waited for; or INSTANT_NEVER */
};

/*
 * Asks who is there but @target, which takes over, or but the members if that is empty. Nothing comes of it, long
 * before the @deadline of the shutdown, where that cannot be said.
 */
void receivers_ask(struct agent *a, const char *target, struct instant deadline);
void receivers_forget(struct agent *a);
/* In each round of a fast shutdown, with its processes: sends those away that hold it up. */
void receivers_hurry(struct agent *a, const pid_t *pids, int n, bool has_checkpoint);
