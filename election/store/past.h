/*
 * What the tree no longer has: keys that were removed, with all below them, and what others were before
 * they changed. Listings that began earlier still show it, and it is released bit by bit, so that a million
 * keys can go by one command without a pause. There are limits: then the oldest listing is lost.
 */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct past_version;
struct store_node;
struct store_scan;
struct store_view;
struct tree;

enum {
        PAST_BYTES_MAX = 128 * 1024 * 1024, /* of single keys that are kept for listings */
        /* beside the nodes of a tree twice as large as a listing found it */
        PAST_NODES_FREE = 100000,
};

/* In the order of their ends. */
struct past_item {
        uint64_t ended; /* etcd index of the change */
        struct store_node *node;
        uint32_t n_bytes;
        bool is_removed; /* the node itself; else what it was */
        bool is_linked; /* it still stands among the children of its directory */
        bool is_tree; /* what was below it is still in the table */
};

struct past {
        struct past_item *items; /* from @first on */
        size_t first, n, n_max;
        size_t n_bytes;
        struct past_version *versions; /* by node, the oldest first */
        struct store_scan *scans; /* open ones, the oldest first */
        size_t n_ordered; /* keys that they have collected to sort them */
};

/* Before the change with @index of a node that stays. */
void past_keep_version(struct tree *t, struct store_node *n, uint64_t index);
/* The change with @index removes @n, which is found no more by its path, with all below it. */
void past_keep_removed(struct tree *t, struct store_node *n, uint64_t index);
/* What @n was when the last change was that with @index; false if it was not there. */
bool past_view(const struct past *p, const struct store_node *n, uint64_t index,
               struct store_view *ret);

/* Releases up to @n nodes. Returns whether more can be released now. */
bool past_release(struct tree *t, size_t n);
/* All listings are lost. */
void past_end_scans(struct past *p);
