/*
 * Saves a standby's delay, and whether an operator has stopped it, in the state directory. Otherwise a
 * restart or a clone would let it apply the very mistake that it is meant to hold back.
 */
#include "actions/mysql/tasks/tasks.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "actions/mysql/server.h"
#include "system/files.h"

#define NOTE "delayed" /* the seconds, and perhaps HELD; there is none without a delay */
#define HELD " held"

static int write_note(struct work *w)
{
        const struct details *d = w->order.details;
        char path[PATH_SIZE], text[NAME_SIZE];
        int r;

        work_state_path(w, NOTE, path);
        snprintf(text, sizeof(text), "%" PRIu64 "%s\n", d->delay / USEC_PER_SEC,
                 d->is_held ? HELD : "");
        r = d->delay > 0 ? file_write(path, text, 0600) : file_remove(path);
        w->found->delayed = (struct delayed){ d->delay, d->is_held };
        return r < 0 ? work_fail_errno(w, r, "cannot write %s", path) : 0;
}

static bool is_due(const struct agent *a)
{
        const struct server *s = a->server;

        return s->last.delayed.delay != s->noted.delay ||
               s->last.delayed.is_held != s->noted.is_held;
}

static void prepare(struct agent *a, struct work_order *order, struct details *details)
{
        (void)order;
        details->delay = a->server->last.delayed.delay;
        details->is_held = a->server->last.delayed.is_held;
}

static void on_done(struct agent *a, struct task *t, const struct work_result *result)
{
        if (!result->ok) {
                agent_log(a, "warning", "%s", result->error);
                return;
        }
        a->server->noted = result->found->delayed;
        t->again = INSTANT_NEVER;
}

const struct task_kind delayed_task = {
        .job = write_note,
        .interval = PROOF_INTERVAL,
        .limit = PROOF_LIMIT,
        .is_due = is_due,
        .prepare = prepare,
        .on_done = on_done,
};

void delayed_begin(struct agent *a)
{
        const struct work w = { .settings = &a->settings };
        _cleanup_(freep) char *text = NULL;
        char path[PATH_SIZE];

        work_state_path(&w, NOTE, path);
        if (file_read(path, &text) < 0)
                return;
        a->server->noted = (struct delayed){ strtoull(text, NULL, 10) * USEC_PER_SEC,
                                             strstr(text, HELD) != NULL };
        a->server->last.delayed = a->server->noted;
}
