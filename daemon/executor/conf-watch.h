/*
 * Tells the engine what is wrong with the configuration files as they are now, reloaded or not. The
 * engine may be unable to read them.
 */
#pragma once

#include <event2/event.h>
#include <jansson.h>

#include "system/loop.h"
#include "system/process.h"

struct executor;

/* Starts zeroed. */
struct conf_watch {
        struct event *changed; /* owns the inotify descriptor; NULL without inotify */
        struct loop_timer settled;
        char *path; /* of the main file, with links resolved; or NULL */
        struct process *reader; /* or NULL */
        json_t *report; /* NULL: the files have not been read since the start */
};

void conf_watch_begin(struct executor *x);
void conf_watch_done(struct conf_watch *w);

/* Reads the files at once, which may block, and tells the result. */
void conf_watch_read(struct executor *x);
/* Tells the last result again. */
void conf_watch_tell(struct executor *x);
/* Compares the files with the new member list. */
void conf_watch_members_changed(struct executor *x);
