/*
 * What this node remembers of its pool over a restart: where members were, and the clocks, so that old
 * events stay old. A text file in the words of serf's snapshots.
 */
#pragma once

#include "election/base/buffer.h"
#include "election/gossip/gossip.h"

struct gossip_memory {
        struct endpoint members[GOSSIP_SEEDS_MAX];
        size_t n;
        struct gossip_clocks clocks;
};

/* Nothing is remembered if there is no such file; what is not understood in it is left out. */
void gossip_memory_read(const char *path, struct gossip_memory *ret);
/* Appends the content of the file to @b. */
void gossip_memory_print(const struct gossip *g, struct buffer *b);
/* Replaces the file as a whole, and may block. Returns 0 or a negative errno. */
int gossip_memory_write(const char *path, const uint8_t *bytes, size_t n);
