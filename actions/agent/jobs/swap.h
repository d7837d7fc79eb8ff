/*
 * Replacing the content of a directory that has to stay itself: a mount point, a tablespace, the pg_wal on a disk of
 * its own. What comes is made in it under SWAP_NEW. Nothing is removed, and each act is on the disk before the next one
 * begins, so that whatever was cut off is finished by the same calls.
 */
#pragma once

#include <stdbool.h>

#define SWAP_PREFIX "failoverd-copy."
#define SWAP_MADE SWAP_PREFIX "made" /* not whole yet */
#define SWAP_NEW SWAP_PREFIX "new"
#define SWAP_REPLACED SWAP_PREFIX "replaced" /* what was there */
/* For what cannot be kept anywhere else. MySQL does not look into a hidden directory. */
#define SWAP_KEPT ".failoverd-kept"

enum { SWAP_PATH_SIZE = 1024 + 64 };

/* @dir/@name */
void swap_path(const char *dir, const char *name, char ret[static SWAP_PATH_SIZE]);

/* Whether swap_content() moves the entry @name. */
bool swap_moves(const char *name, const char *prefix);

/* What is in SWAP_NEW takes the place of the entries of @dir that begin with @prefix, which are put aside. */
int swap_content(const char *dir, const char *prefix);

/*
 * When nobody looks for anything in SWAP_NEW any more: what was put aside becomes SWAP_REPLACED. If that is there already,
 * it is what was good last, and what has come since is removed.
 */
int swap_end(const char *dir);

/* Whether swap_content() or swap_end() was cut off, or is to begin. */
bool swap_is_due(const char *dir);
