/* The password of the replication role: libpq itself reads the file, so that every line means what it means there. */
#pragma once

#include "actions/postgres/own-settings.h"

/*
 * Sets passfile to a private copy in the state directory if libpq would ignore the file because its group may read
 * it, or misread it because of how an editor has saved it. A file that everybody may read stays one that is ignored.
 */
void passfile_prepare(struct settings *s);

/* Why libpq ignores the whole file, and what to type; or "". */
void passfile_describe_flaw(const struct settings *s, char ret[static TEXT_SIZE]);

/* Reads nothing of the network. The password for a database of @m, or NULL; free() it. */
char *passfile_password(const struct settings *s, const struct member *m, const char *dbname);
