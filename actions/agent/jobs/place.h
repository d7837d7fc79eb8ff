/*
 * Replaces a data directory by a clone. The old data stay until the clone streams, since they may be the only
 * good copy.
 */
#pragma once

#include <stdbool.h>

#include "actions/agent/work.h"

/* In the state directory: a whole copy has begun to take the place of the data directory. */
#define PLACE_TAKING_MARK "taking-place"

/* Names beside the directory that really holds the data, or in it, always on the same file system. */
struct place {
        char data[PATH_SIZE];
        char made[PATH_SIZE + 64]; /* the copy in the making */
        /* the complete copy, on file systems without an atomic exchange */
        char arriving[PATH_SIZE + 64];
        char replaced[PATH_SIZE + 64]; /* what it replaces, until the copy streams */
        char old[PATH_SIZE + 64]; /* and afterwards */
        bool stays; /* the directory cannot be renamed: its content is replaced */
};

/* Also replaces what lies outside of the data directory, such as tablespaces. Returns 0, or fails the job. */
typedef int place_rest(struct work *w, const struct place *p);

int place_find(struct work *w, struct place *ret);

/* Removes copies that were never finished. */
int place_clear(struct work *w, const struct place *p);

/* The same after the programs that made one were killed. */
int place_abandon(struct work *w);

/* Fails if a copy could not take the place. After place_clear(); a server may be running. */
int place_check(struct work *w, const struct place *p);

/* Lets the copy in @p->made take the place, and then @rest, unless that is NULL. */
int place_take(struct work *w, const struct place *p, place_rest *rest);

/* Completes a place_take() that was interrupted. Call it before anything else reads the data directory. */
int place_finish(struct work *w, place_rest *rest);

/* Whether a place_take() was interrupted. */
bool place_is_unfinished(const struct work *w);

enum place_kept {
        PLACE_KEPT,
        PLACE_UNWANTED,
        PLACE_NO_WAY, /* errno says why it cannot be renamed */
};

/*
 * Keeps what was replaced in @p->old; unless it is kept, it is still where it was. Nothing that was kept before is touched:
 * @p->old gets the epoch as a suffix then. If that name is taken too, the replaced data are a copy of the present master,
 * and a repair does not keep them, so that one which recurs cannot fill the disk.
 */
enum place_kept place_keep(struct work *w, struct place *p);
