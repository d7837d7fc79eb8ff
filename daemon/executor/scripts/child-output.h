/* What a script writes into a pipe: read at a limited pace, and kept up to a limited size. */
#pragma once

#include <event2/event.h>
#include <stdbool.h>

#include "system/loop.h"

enum { CHILD_OUTPUT_MAX = 8 * 1024 };

struct child_output {
        bool keeps_first; /* of too many bytes; otherwise the last ones */
        void (*on_read)(void *userdata);
        void *userdata;

        struct event *readable; /* NULL: the pipe is closed */
        struct loop_timer pause;
        char bytes[CHILD_OUTPUT_MAX];
        size_t n;
};

/*
 * A pipe of which our end, @ours, does not block. Its mode lets another user open it by the names
 * /dev/stdin and /dev/stderr; who has no process with it cannot reach it.
 */
int child_pipe(int ours, int ret[2]);

/* Forgets what was kept. Returns the end for the script, which the caller closes, or -errno. */
int child_output_open(struct child_output *o, struct event_base *base, int priority);

/* Reads what there is now, at most what a pipe holds; closes the pipe at its end. */
void child_output_read(struct child_output *o);
void child_output_close(struct child_output *o);
