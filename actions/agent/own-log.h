/* Keeps a server's log in the state directory small. @name is the name of the file there. */
#pragma once

#include <stdbool.h>
#include <sys/types.h>

#include "actions/agent/agent.h"

enum { OWN_LOG_SIZE_MAX = 16 * 1024 * 1024 };

/* The log from offset @from on, but at most its last OWN_LOG_SIZE_MAX bytes; NULL if it cannot be read. */
char *own_log_read_end(const char *path, off_t from);

/* Whether the log of a running server is too large. */
bool own_log_is_due(const struct agent *a, const char *name);

/* In a job: moves the end of the log into @name.old, and empties it. */
int own_log_rotate(struct work *w, const char *name);
