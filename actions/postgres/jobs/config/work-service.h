/* Puts the settings of the whole service into this node's files. */
#pragma once

#include "actions/postgres/formats/service-files.h"
#include "actions/postgres/jobs/jobs.h"

/* Reads the pg_hba.conf at @path, and returns it in @ret as it would be with @lines; free() it. */
int service_read_hba(struct work *w, const char *path, const char *lines, char **ret);

/* Whether the node's files have just these lines already. */
bool service_is_in_place(struct work *w, const struct service_files *files);

/* For a server that is about to start. A failure is left to work_service_apply(). */
void service_write_before_start(struct work *w);

/* The value that the service's lines in this node's files give @name, or NULL; free() it. */
char *service_value(const struct work *w, const char *name);

/* Fails the job if the database here was never bootstrapped or cloned. */
int service_refuse_stranger(struct work *w);
