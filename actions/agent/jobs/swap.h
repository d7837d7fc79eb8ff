/*
 * Replaces the content of a directory that cannot be renamed: a mount point, a tablespace, or a pg_wal on its
 * own disk. The new content is built inside it, under SWAP_NEW. Nothing is removed, and each move is on disk
 * before the next begins, so the same calls complete an interrupted swap.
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
 * Call it once nothing refers to SWAP_NEW: the old entries become SWAP_REPLACED. If that exists already, it
 * has the last good data, and the newer entries are removed instead.
 */
int swap_end(const char *dir);

/* Whether swap_content() or swap_end() was cut off, or is to begin. */
bool swap_is_due(const char *dir);
