/* What the executor keeps in files: its directories with their owners, and notes for its successor. */
#pragma once

#include <jansson.h>
#include <stddef.h>

#include "election/base/names.h"

struct executor;

/* In the data directory: one for each agent. */
#define AGENTS_DIRECTORY "agents"

/* The directories with their owners, and the lock against a second executor. */
int files_prepare(struct executor *x);

enum { NOTE_NAME_SIZE = NAME_SIZE + 16 };

/*
 * Writes @content, which it takes over, into the file @name of run_dir: as a whole, or not at all. No fsync: it is
 * worth nothing after a crash of the machine. Returns 0 or a negative errno; NULL counts as -ENOMEM. @flags are jansson's.
 */
int files_write_note(const struct executor *x, const char *name, json_t *content, size_t flags,
                     mode_t mode);

/*
 * Writes the configuration that is in force to where the engine reads it, which is not the file of the
 * administrator: that may have changed since. If that fails, the engine has to make do with that one.
 */
void files_write_conf(struct executor *x);

/*
 * What the engine tells about the age of its log is kept for the next one, as long as the clock of this boot
 * runs. Reads it into x->received, and writes it.
 */
void files_read_received(struct executor *x);
void files_write_received(const struct executor *x);
/* Writes the list of members for failoverctl, which finds them by it whatever the files say. */
void files_write_members(struct executor *x);
