/*
 * The users of a configuration, looked up ahead. A table is a JSON object, which has for each name
 * the user or a negative errno.
 */
#pragma once

#include <jansson.h>

#include "daemon/executor/privileges.h"

/* In run_dir: the table, for the next executor. */
#define USERS_NOTE "users"

/* Stands for the user of this process. */
#define USERS_SELF ""

/* Asks the user database, which may hang. Without root, every name stands for ourselves. */
void users_add(json_t *table, const char *name);

/* Never waits. Returns 0 or the error of user_lookup(). */
int users_find(const json_t *table, const char *name, struct user *ret);
