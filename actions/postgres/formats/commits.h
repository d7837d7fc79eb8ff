/* Commits that were found in WAL, and what each of them has changed: first come all commits, then the changes. */
#pragma once

#include <stddef.h>

#include "actions/postgres/formats/waldump.h"

enum { COMMITS_XIDS_MAX = 2000000 }; /* transactions and subtransactions: about 200 MB */

struct commit_change {
        struct wal_relation relation;
        uint64_t n_rows;
};

struct commit {
        uint32_t xid;
        uint64_t wall;
        struct commit_change *changes; /* one for each relation */
        size_t n_changes;
        bool is_test; /* see WAL_TEST_COMMIT */
};

struct commits {
        struct commit *list; /* in the order of the WAL */
        size_t n, n_max;
        struct commit_xid *xids; /* which commit a transaction or subtransaction belongs to */
        size_t n_xids, n_xids_max;
        bool is_sorted; /* @xids */
        size_t n_tests;
        uint32_t oldest_xid;
};

void commits_done(struct commits *c);

/* Of a WAL_COMMIT. False if there are too many. */
bool commits_add(struct commits *c, const struct wal_record *record);

/* Of a WAL_CHANGE. False if it belongs to none of them. */
bool commits_add_change(struct commits *c, const struct wal_record *record);

/* Of a WAL_TEST_COMMIT. */
void commits_mark_test(struct commits *c, const struct wal_record *record);

/* Whether none of them is older than @xid. */
bool commits_begin_from(const struct commits *c, uint32_t xid);
