/*
 * A set of words that outlasts a restart in a file, one a line. It is written on the loop and
 * therefore not synced: what a power failure takes is learned again.
 */
#pragma once

#include <limits.h>
#include <stdbool.h>
#include <stddef.h>

struct roll {
        char path[PATH_MAX];
        size_t limit;
        void *words; /* a tree of tsearch(3) */
        size_t n_words;
        void *older; /* the words until they last reached the limit */
};

/*
 * Reads the file @name in @dir, if it is there. A word is kept until at least @limit others have been
 * added since it was last added, and the file has at most twice as many. With SIZE_MAX, all are kept.
 */
void roll_init(struct roll *roll, const char *dir, const char *name, size_t limit);
void roll_done(struct roll *roll);

bool roll_has(const struct roll *roll, const char *word);
/* Returns whether @word is new, or was about to be forgotten. */
bool roll_add(struct roll *roll, const char *word);
