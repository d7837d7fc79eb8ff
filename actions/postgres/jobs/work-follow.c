/* Jobs that tell a running standby whom to follow, or nobody. */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "actions/postgres/formats/formats.h"
#include "actions/postgres/jobs/base/base.h"
#include "actions/postgres/jobs/config/config.h"
#include "election/base/cleanup.h"
#include "system/files.h"

#define WAL_IS_GONE "%s no longer has the WAL that this server needs, starting at %s"

/* A standby that diverged would try for ever, or worse, so it is not even pointed there. */
static int compare(struct work *w, const struct source *s)
{
        enum ancestry a = source_compare(s, w->settings->data_dir, w->order.details->timeline, w->order.details->lsn);
        char lsn[LSN_SIZE];

        bool twin = work_wrote_timeline(w, s->timeline);

        if (!twin && (w->order.details->timeline == 0 || a == ANCESTRY_SAME || a == ANCESTRY_CHILD_FOLLOWS))
                return 0;
        if (!twin && source_may_catch_up(w, s, w->order.details->timeline, w->order.details->lsn))
                return work_fail(w, "this server has more WAL than %s, and waits for it to catch up", w->order.primary.name);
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
        return work_fail(w, WAL_IS_GONE, w->order.primary.name, lsn);
}

int work_check_source(struct work *w)
{
        _cleanup_(source_done)
        struct source s = { 0 };
        int r;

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
        return r < 0 ? r : check_wal(w, &s);
}

int work_check_wal(struct work *w)
{
        _cleanup_(source_done) struct source s = { 0 };
        char text[LSN_SIZE];
        uint32_t timeline;
        uint64_t lsn;

        TRY(work_look(w, w->settings->data_dir));
        TRY(source_open(w, &s));
        lsn = lsn_of_segment(w->order.details->segment, w->found->control.segment_size);
        if (lsn == 0)
                lsn = w->found->control.redo;
        timeline = s.timeline;
        for (size_t i = s.history.n; i > 0 && lsn < s.history.entries[i - 1].end; i--)
                timeline = s.history.entries[i - 1].timeline;
        if (source_has_wal(w, &s, timeline, lsn))
                return 0;
        w->found->wal_is_gone = true;
        lsn_print(lsn, text);
        return work_fail(w, WAL_IS_GONE, w->order.primary.name, text);
}

int work_follow(struct work *w)
{
        int r;

        if (!w->order.has_primary && work_read_upstream(w, &w->order.primary) < 0)
                return work_fail(w, "the previous primary of this server is unknown");
        r = work_check_source(w);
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

/* It does not ask the upstream, which may be gone. A copy of the upstream lets in that one's members, and not ours. */
int work_lead(struct work *w)
{
        _cleanup_(freep) char *hba = NULL;
        int r;

        r = work_get_setting(w, NULL, "hba_file", &hba);
        if (r == 0)
                r = work_write_hba(w, hba);
        if (r == 0)
                r = work_include_conf(w, w->settings->data_dir);
        return r < 0 ? r : work_write_replication_conf(w, w->settings->data_dir, &w->order.primary, ARCHIVE_AS_IT_WAS);
}

int work_adopt_backup(struct work *w)
{
        const char *dir = w->settings->data_dir;
        _cleanup_(freep) char *command = NULL;
        char label[PATH_SIZE];
        int r;

        r = work_look(w, dir);
        if (r < 0)
                return r;
        work_path(w, "backup_label", label);
        /* What has been a primary may have written WAL that the archive lacks. */
        if (w->found->absent || (!file_exists(label) && (controldata_was_primary(&w->found->control) || work_is_guarded(w))))
                return work_fail(w, "%.150s holds neither a standby nor a restored backup; restore one, or set upstream", dir);
        if (w->order.details->is_stale && !file_exists(label))
                return work_fail(w, "%.150s may hold commits that the archive lacks; restore a backup, or set upstream", dir);
        TRY(work_check_trust(w));
        r = work_renew_includes(w);
        if (r == 0)
                r = work_write_replication_conf(w, dir, &w->order.primary, ARCHIVE_ON);
        if (r == 0)
                r = work_get_setting(w, NULL, "restore_command", &command);
        if (r == 0 && command[0] == '\0')
                return work_fail(w, "there is nothing to follow: set upstream, or the database's restore_command");
        return r;
}
