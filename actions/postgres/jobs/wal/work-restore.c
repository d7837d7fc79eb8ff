/* Recovers a restored backup as far as the administrator wants. */
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "actions/postgres/formats/formats.h"
#include "actions/postgres/jobs/base/base.h"
#include "actions/postgres/jobs/config/config.h"
#include "actions/postgres/jobs/wal/wal.h"
#include "election/base/cleanup.h"
#include "system/files.h"

int restore_move_command(struct work *w)
{
        static const char *const names[] = { "restore_command", NULL };
        _cleanup_(buffer_done) struct buffer b = { 0 };
        _cleanup_(freep) char *automatic = NULL;
        _cleanup_(freep) char *shared = NULL;
        _cleanup_(freep) char *lines = NULL;
        _cleanup_(freep) char *rest = NULL;
        const char *path = work_file(w, WORK_SHARED_CONF);

        if (file_read(work_file(w, AUTO_CONF), &automatic) < 0)
                return 0;
        lines = text_settings(automatic, names);
        if (lines[0] == '\0')
                return 0;
        TRY(work_read_or_empty(w, path, &shared));
        rest = text_without_settings(shared, names);
        buffer_put_text(&b, rest);
        buffer_put_text(&b, lines);
        buffer_put_text(&b, lines[strlen(lines) - 1] == '\n' ? "" : "\n");
        buffer_put_u8(&b, '\0');
        TRY(work_write(w, path, (const char *)b.bytes));
        work_log("info", "moved restore_command from postgresql.auto.conf to %s", path);
        return work_clean_auto_conf(w, w->settings->data_dir, names);
}

int restore_prepare(struct work *w)
{
        if (!work_has_file(w, "recovery.signal"))
                return work_fail(w, "%s has no recovery.signal: restore a backup there first",
                                 w->settings->data_dir);
        TRY(work_write_restore_conf(w));
        TRY(work_check_conf(w));
        for (const char *const *name = restore_targets; *name; name++) {
                _cleanup_(freep) char *value = NULL;

                TRY(work_get_setting(w, NULL, *name, &value));
                if (value[0] == '\0')
                        continue;
                w->found->has_target = true;
                work_log("info", "recovering to %s = '%s'", *name, value);
        }
        if (!w->found->has_target)
                work_log("info",
                         "no recovery target is set, so recovery replays all WAL in the archive");
        return 0;
}

int work_tell_recovered(struct work *w)
{
        _cleanup_(PQfinishp) PGconn *conn = NULL;
        char place[TEXT_SIZE];

        TRY(work_connect_locally(w, NULL, NULL, &conn));
        TRY(work_ask(
                w, conn,
                "SELECT concat(pg_last_wal_replay_lsn(), ', after the commit of ' || pg_last_xact_replay_timestamp())",
                place));
        work_log(
                "info",
                "recovery has paused at %s; the database is read-only, and you can inspect it on port %u",
                place, w->settings->port);
        return 0;
}

/* A single-user server lets no client in, so it may write the new timeline without the lease. */
int work_end_recovery(struct work *w)
{
        const struct settings *s = w->settings;
        const bool has_config = s->own->config_file[0] != '\0';
        const char *config = work_text("config_file=%s", s->own->config_file);
        const char *args[] = { "--single",
                               "-D",
                               s->data_dir,
                               "-c",
                               "lc_messages=C",
                               "-c",
                               "recovery_target_action=promote",
                               "-c",
                               "hot_standby=off", /* with it, PostgreSQL 17 fails in this mode */
                               has_config ? "-c" : "template1", /* the database comes last */
                               has_config ? config : NULL,
                               "template1",
                               NULL };
        int r, marked;

        if (!work_has_file(w, "recovery.signal") && !restore_has_begun(w))
                return work_fail(
                        w,
                        "no restore is waiting on this node; to use its database as it is, run: failoverctl bootstrap %s --adopt",
                        s->service);
        if (!work_has_file(w, "recovery.signal"))
                return 0; /* an earlier attempt has come so far */
        TRY(work_renew_includes(w));
        TRY(restore_prepare(w));
        TRY(work_remove(w, work_file(w, "standby.signal")));
        work_log("info", "ending the recovery, and starting a new timeline");
        work_release_stale_locks(w);
        r = work_run(w, "postgres", args, "", NULL);
        marked = work_mark_standby(w, s->data_dir);
        if (r < 0 || marked < 0)
                return r < 0 ? r : marked;
        return restore_move_command(w);
}
