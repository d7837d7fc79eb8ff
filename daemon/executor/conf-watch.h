/*
 * Tells the engine what is wrong with the configuration files as they are now, reloaded or not. The
 * engine may be unable to read them.
 */
#pragma once

#include <event2/event.h>
#include <jansson.h>

#include "conf/conf.h"

struct executor;

/* Starts zeroed. */
struct conf_watch {
        struct event
                *changed; /* owns the inotify descriptor; NULL: only a reload reads the files */
        struct event *settled;
        struct conf *files; /* the last that loaded; NULL: those that failoverd started with */
        json_t *error; /* where they do not load, or NULL */
};

void conf_watch_begin(struct executor *x);
void conf_watch_done(struct conf_watch *w);

/* Reads the files, and tells the result. */
void conf_watch_read(struct executor *x);
/* Tells the last result again, compared with the present member list. */
void conf_watch_tell(struct executor *x);
