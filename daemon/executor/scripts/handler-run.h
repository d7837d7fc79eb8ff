/*
 * One handler, plugin, hook or fence agent at work: its command gets its input at once, and its output and its end are waited for,
 * but not for longer than its time.
 */
#pragma once

#include <event2/event.h>
#include <jansson.h>
#include <stdbool.h>

#include "conf/conf.h"
#include "election/base/time.h"

struct run;

enum run_kind {
        RUN_HANDLER,
        RUN_PLUGIN, /* its first words count, and whether they are on standard output */
        RUN_HOOK, /* clients may wait for it: it is not the last to get a processor */
        RUN_FENCE, /* likewise */
};

struct run_command {
        enum run_kind kind;
        const char *name;
        const char *text; /* for /bin/sh -c */
        const char *user;
        usec_t timeout;
        const json_t *users; /* the table that has @user */
};

struct run_end {
        int status; /* of its exit, or -1 */
        const char *reason; /* empty if all is well */
        const char *output;
        size_t n_output;
        bool has_only_errors; /* a plugin wrote to standard error alone, and that is the output */
};

typedef void (*run_ended_function)(const struct run_end *end, void *userdata);

/* Its events have @priority in @base. @command is copied. */
struct run *run_new(struct event_base *base, int priority, const struct run_command *command,
                    run_ended_function on_ended, void *userdata);

/* Asks what runs to end, and does not wait for it. */
void run_free(struct run *run);

/* From the next time on. */
void run_configure(struct run *run, const struct run_command *command);

const char *run_name(const struct run *run);
bool run_is_idle(const struct run *run);

/*
 * Runs the command for @message, once. Returns NULL, and run_ended_function is called later; or why that is not
 * possible. Only while it is idle.
 */
const char *run_begin(struct run *run, const json_t *message);

/* Ends what runs, with little time for good order. run_ended_function is called as ever. */
void run_cancel(struct run *run);
