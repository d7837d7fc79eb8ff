/*
 * Finds the last commit in the WAL of a crashed primary. A standby that lacks only what follows it,
 * such as open transactions, a vacuum or our test commits, can take over without loss.
 */
#include <errno.h>
#include <sys/param.h>

#include "actions/postgres/formats/formats.h"
#include "actions/postgres/jobs/rejoin/rejoin.h"

struct search {
        uint32_t test_xid;
        bool has_found;
        bool is_open; /* the next record begins where that commit ends */
        uint64_t end;
};

static void take(const struct wal_record *record, void *userdata)
{
        struct search *s = userdata;

        if (s->is_open)
                s->end = record->lsn;
        if (record->type == WAL_TEST_COMMIT)
                s->test_xid = record->xid;
        s->is_open = record->type == WAL_PREPARE ||
                     (record->type == WAL_COMMIT && record->xid != s->test_xid);
        s->has_found |= s->is_open;
}

int work_find_last_commit(struct work *w)
{
        /* Reading is slow, and a busy server has committed since it last reported its position. */
        static const uint64_t distances[] = { 0, UINT64_C(1) << 20, UINT64_C(64) << 20 };
        const struct details *crash = w->order.details;

        TRY(work_look(w, w->settings->data_dir));
        if (w->found->control.segment_size == 0)
                return -EIO;
        for (size_t i = 0; i < sizeof(distances) / sizeof(distances[0]); i++) {
                struct wal_span span = { crash->timeline,
                                         crash->lsn - MIN(crash->lsn, distances[i]), WAL_END };
                struct search s = { .is_open = true }; /* a commit may precede the span */

                while (span.begin < crash->lsn && !wal_has_begin(w, &span))
                        span.begin = MIN(crash->lsn, span.begin + w->found->control.segment_size);
                if (!wal_read(w, &span, &(struct wal_reader){ NULL, take, &s, w->order.deadline }))
                        continue;
                w->found->commits_end = s.is_open ? 0 : s.end;
                if (s.has_found)
                        break;
        }
        return 0;
}
