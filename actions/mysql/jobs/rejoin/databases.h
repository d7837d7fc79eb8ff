/* Whether a copy has all databases of its source. Each is a directory. */
#pragma once

#include "actions/agent/work.h"

/*
 * The directories of MariaDB's databases in @data_dir, a line each, as many as fit. Those that were
 * created or altered @since_wall are left out: a copy that began then need not have them.
 */
void databases_list(const char *data_dir, usec_t since_wall, char *ret, size_t size);

/* Fails the job if the copy in @dir lacks a directory of @list. */
int databases_check(struct work *w, const char *dir, const char *list);
