/* Jobs that tell a running standby whom to follow, or nobody. */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>

#include "actions/postgres/formats/lsn.h"
#include "actions/postgres/jobs/wal/work-restore.h"
#include "actions/postgres/jobs/wal/work-timeline.h"
#include "actions/postgres/jobs/work-files.h"
#include "actions/postgres/jobs/work-source.h"
#include "election/base/cleanup.h"

/* A standby that diverged would try for ever, or worse, so it is not even pointed there. */
static int compare(struct work *w, const struct source *s)
{
        enum ancestry a = source_compare(s, w->settings->data_dir, w->order.details->timeline, w->order.details->lsn);
        char lsn[LSN_SIZE];

        bool twin = work_wrote_timeline(w, s->timeline);

        if (!twin && (w->order.details->timeline == 0 || a == ANCESTRY_SAME || a == ANCESTRY_CHILD_FOLLOWS))
                return 0;
        w->diverged = true;
        if (twin)
                return work_fail(w, "both this server and %s have written timeline %" PRIu32,
                                 w->order.primary.name, s->timeline);
        lsn_print(w->order.details->lsn, lsn);
        return work_fail(w,
                         "this server (timeline %" PRIu32 ", %s) is not part of the history of %s "
                         "(timeline %" PRIu32 ")",
                         w->order.details->timeline, lsn, w->order.primary.name, s->timeline);
}

/* Its receiver would ask again and again. */
static int check_wal(struct work *w, struct source *s)
{
        char lsn[LSN_SIZE];

        if (!w->order.details->stuck || source_has_wal(w, s, w->order.details->timeline, w->order.details->lsn))
                return 0;
        w->found->wal_is_gone = true;
        lsn_print(w->order.details->lsn, lsn);
        return work_fail(w, "%s no longer has the WAL that this server needs, starting at %s",
                         w->order.primary.name, lsn);
}

int work_follow(struct work *w)
{
        _cleanup_(source_done)
        struct source s = { 0 };
        int r;

        if (!w->order.has_primary && work_read_upstream(w, &w->order.primary) < 0)
                return work_fail(w, "the previous primary of this server is unknown");
        r = work_look(w, w->settings->data_dir);
        if (r == 0)
                r = restore_refuse_targeted(w);
        if (r < 0)
                return r;
        r = source_open(w, &s);
        if (r == 0)
                r = compare(w, &s);
        if (r == 0)
                r = source_make_slot(w, &s);
        if (r == 0)
                r = check_wal(w, &s);
        if (r < 0)
                return r;
        r = work_admit_members_once(w);
        if (r == 0)
                r = work_include_conf(w, w->settings->data_dir);
        /* Others may have started a primary of before: from now on it is a standby. */
        if (r == 0 && work_is_guarded(w))
                r = work_mark_standby(w, w->settings->data_dir);
        return r < 0 ? r : work_write_replication_conf(w, w->settings->data_dir, &w->order.primary, ARCHIVE_ON);
}

int work_freeze(struct work *w)
{
        return work_write_replication_conf(w, w->settings->data_dir, NULL, ARCHIVE_AS_IT_WAS);
}
