/* The file to which a server that we start writes its standard error. */
#pragma once

#include <sys/types.h>

#include "actions/agent/own-log.h"
#include "actions/postgres/jobs/jobs.h"

/* In the state directory, unless the distribution has a log for this server. */
#define SERVER_LOG_OWN "postmaster.log"

void server_log_path(const struct work *w, char ret[static PATH_SIZE]);

/* Puts into @ret why the server ended, by what stands behind @from in the log at @path. */
void server_log_reason(const char *path, off_t from, char ret[static TEXT_SIZE]);

/* Moves the end of our own log into SERVER_LOG_OWN.old, and empties it. */
work_job server_log_rotate;
