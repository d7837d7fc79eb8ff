/*
 * Copying and moving a file, a link or a whole directory, with its modes. Whenever that is cut off,
 * one of the two names has all of it. Both return 0 or a negative errno.
 */
#pragma once

#define TREE_PART "failoverd-part" /* the temporary name of an incomplete tree */

/* Replaces @to by a copy. Its files are hard links where that is possible. */
int tree_copy(const char *from, const char *to);

/* Replaces @to by @from, also on another file system. */
int tree_move(const char *from, const char *to);
