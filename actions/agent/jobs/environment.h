/*
 * The variables of the server, and of the administrator's commands that act in its place. failoverd's
 * own are few, so those of a server that others have started are noted in the state directory.
 */
#pragma once

#include <stddef.h>

#include "actions/agent/task.h"

#define ENVIRONMENT_NOTED "environment" /* in the state directory */
#define ENVIRONMENT_OURS                                                                           \
        "FAILOVERD_SERVICE" /* only a server that we have started has this variable */

struct environment {
        char **list; /* NAME=VALUE, with NULL at the end */
        size_t n;
};

/* The agent's own variables, then the noted ones, then the database's: later ones win. */
void environment_init(struct environment *e, const struct work *w);
/* The same with the file @noted, or with none. */
void environment_compose(struct environment *e, const struct work *w, const char *noted);
void environment_done(struct environment *e);

void environment_set(struct environment *e, const char *name, const char *value);
void environment_add(struct environment *e, const char *assignment);
/* The index of the variable with which @text begins, or e->n. */
size_t environment_find(const struct environment *e, const char *text);

/* Adds the NAME = VALUE lines of a file of systemd's or Debian's. An unreadable one is empty. */
void environment_add_file(struct environment *e, const char *path);

/* Adds the variables of a systemd unit, and those of its files. Returns 0, or fails the job. */
int environment_ask_unit(struct environment *e, struct work *w, const char *unit);

/* Before a start. If no server was ever seen here, it notes what the distribution's unit would give one. */
void environment_note_unit(const struct work *w);

/* Notes the variables of the running server. */
extern const struct task_kind environment_task;
