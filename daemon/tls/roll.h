/*
 * A set of words that only grows, and outlasts a restart in a file, one a line. It is written on
 * the loop and therefore not synced: what a power failure takes is learned again.
 */
#pragma once

#include <limits.h>
#include <stdbool.h>

struct roll {
        char path[PATH_MAX];
        void *words; /* a tree of tsearch(3) */
};

/* Reads the file @name in @dir, if it is there. */
void roll_init(struct roll *roll, const char *dir, const char *name);
void roll_done(struct roll *roll);

bool roll_has(const struct roll *roll, const char *word);
/* Returns whether @word is new. */
bool roll_add(struct roll *roll, const char *word);
