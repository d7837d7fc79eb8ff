/*
 * The configuration that a restart uses if the files are unusable: the copy in run_dir with which an
 * engine has run. There is none after a stop, and none without a service manager.
 */
#pragma once

#include <limits.h>
#include <stdbool.h>

/* Returns 0 or a negative errno. */
int fallback_allow(const char *run_dir);
void fallback_forbid(void);

/* Whether there is one, and its path. */
bool fallback_find(char ret[static PATH_MAX]);
