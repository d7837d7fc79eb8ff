/* What a file says that decides whether a service manager starts a database by itself. Pure. */
#pragma once

#include <stdbool.h>

/*
 * @text, the start.conf of a cluster of Debian's tools (pg_createcluster(1)), with "manual" in the place of "auto";
 * comments stay. NULL if it does not say "auto". free() it.
 */
char *startconf_manual(const char *text);

/* Whether @unit, the text of a systemd unit, starts a server in @data_dir: by PGDATA= or -D. */
bool startconf_unit_starts(const char *unit, const char *data_dir);
