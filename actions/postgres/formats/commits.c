/*
 * Matches changes in the WAL to commits. A commit record lists its surviving subtransactions, so a change
 * that was rolled back to a savepoint matches none.
 */
#include <stdlib.h>
#include <string.h>

#include "actions/postgres/formats/formats.h"
#include "election/base/memory.h"

struct commit_xid {
        uint32_t xid;
        uint32_t commit; /* its place in the list */
};

void commits_done(struct commits *c)
{
        for (size_t i = 0; i < c->n; i++)
                free(c->list[i].changes);
        free(c->list);
        free(c->xids);
}

bool commits_begin_from(const struct commits *c, uint32_t xid)
{
        return c->oldest_xid - xid <= INT32_MAX; /* they wrap around */
}

bool commits_add(struct commits *c, const struct wal_record *record)
{
        const char *subxids = record->subxids;
        uint32_t xid = record->xid;

        if (c->n_xids >= COMMITS_XIDS_MAX)
                return false;
        if (c->n == 0 || commits_begin_from(c, xid))
                c->oldest_xid = xid;
        do {
                MUST_GROW(c->xids, c->n_xids, c->n_xids_max);
                c->xids[c->n_xids++] = (struct commit_xid){ xid, (uint32_t)c->n };
        } while (waldump_next_xid(&subxids, &xid));
        c->is_sorted = false;
        MUST_GROW(c->list, c->n, c->n_max);
        c->list[c->n++] = (struct commit){ .xid = record->xid, .wall = record->wall };
        return true;
}

static int compare_xids(const void *a, const void *b)
{
        const struct commit_xid *x = a, *y = b;

        return (x->xid > y->xid) - (x->xid < y->xid);
}

struct commit *commits_find(struct commits *c, uint32_t xid)
{
        const struct commit_xid wanted = { .xid = xid }, *found;

        if (c->n == 0)
                return NULL;
        if (!c->is_sorted)
                qsort(c->xids, c->n_xids, sizeof(*c->xids), compare_xids);
        c->is_sorted = true;
        found = bsearch(&wanted, c->xids, c->n_xids, sizeof(*c->xids), compare_xids);
        return found ? &c->list[found->commit] : NULL;
}

void commits_mark_test(struct commits *c, const struct wal_record *record)
{
        struct commit *commit = commits_find(c, record->xid);

        if (!commit || commit->is_test)
                return;
        commit->is_test = true;
        c->n_tests++;
}

bool commits_add_change(struct commits *c, const struct wal_record *record)
{
        struct commit *commit = commits_find(c, record->xid);

        if (!commit)
                return false;
        for (size_t i = commit->n_changes; i-- > 0;) {
                if (memcmp(&commit->changes[i].relation, &record->relation,
                           sizeof(record->relation)) == 0) {
                        commit->changes[i].n_rows += record->n_rows;
                        return true;
                }
        }
        commit->changes = must_resize(commit->changes, commit->n_changes + 1,
                                      sizeof(*commit->changes));
        commit->changes[commit->n_changes++] = (struct commit_change){ record->relation,
                                                                       record->n_rows };
        return true;
}
