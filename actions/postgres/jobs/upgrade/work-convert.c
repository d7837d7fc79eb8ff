/* The master's phases of an upgrade: "ready", the end of "stop", and "convert". */
#include <errno.h>
#include <poll.h>
#include <string.h>
#include <unistd.h>

#include "actions/postgres/jobs/upgrade/inventory.h"
#include "actions/postgres/jobs/upgrade/prepare.h"
#include "actions/postgres/jobs/wal/wal.h"
#include "election/base/status/conditions.h"
#include "system/clock.h"
#include "system/files.h"

#define BACKLOG_SMALL (UINT64_C(16) << 20) /* bytes of WAL that are replayed beside pg_upgrade */
#define BACKLOG_STANDS_STILL (2 * USEC_PER_SEC)
#define BACKLOG_TIMEOUT (30 * USEC_PER_SEC)
#define BEGUN "begun" /* in the scratch directory: pg_upgrade has had the prepared cluster */

enum { BACKLOG_LOOK_MSEC = 100 };

/* --- Before the pause */

/*
 * pg_upgrade would begin with timeline 1 again, and later promotions would then repeat the names of history files that
 * are in the archive. It never lowers a timeline, though, so the prepared cluster gets ours.
 */
static int keep_timeline(struct work *w, const struct layout *l, PGconn *conn)
{
        uint32_t timeline = w->order.details->timeline;
        const char *history = work_text("pg_wal/%08X.history", timeline);
        char segment[TEXT_SIZE], position[TEXT_SIZE];
        uint32_t size;
        const char *const args[] = { "-l", segment, l->built, NULL };
        int r;

        /* By the history file, a checkpoint before the last promotion would be on an earlier timeline. */
        TRY(work_ask(w, conn, "SELECT (pg_current_wal_insert_lsn() - '0/0')::bigint", position));
        TRY(work_inspect(w));
        size = w->found->control.segment_size;
        if (size == 0)
                return work_fail(w, "there is no database in %s", l->real);
        lsn_name_segment(timeline, strtoull(position, NULL, 10) + size, size, segment);
        TRY(work_run_path(w, work_text("%s/pg_resetwal", l->new.bin_dir), args, NULL, NULL));
        if (!work_has_file(w, history))
                return 0;
        r = file_copy(work_file(w, history), work_text("%s/%s", l->built, history));
        return r < 0 ? work_fail_errno(w, r, "cannot copy %s", work_file(w, history)) : 0;
}

static void fail_at_first(const char *text, const char *remedy, void *userdata)
{
        struct work *w = userdata;

        if (w->error[0] == '\0')
                (void)work_fail(w, "%s: %s", text, remedy);
}

static int refuse_by(struct work *w, PGconn *conn, const char *sql)
{
        char reason[TEXT_SIZE];

        TRY(work_ask(w, conn, sql, reason));
        return reason[0] != '\0' ? work_fail(w, ERROR_REFUSAL_PREFIX "%s", reason) : 0;
}

/* Clients and operators have gone on since the checks. */
int work_upgrade_last_look(struct work *w)
{
        _cleanup_(PQfinishp) PGconn *conn = NULL;
        struct layout l;

        TRY(layout_find(w, w->order.details->upgrade.to, &l));
        TRY(work_inspect(w));
        TRY(trial_repeat(w, &l));
        TRY(work_connect_locally(w, NULL, NULL, &conn));
        TRY(refuse_by(w, conn, UPGRADE_FEW_STANDBYS_SQL));
        TRY(refuse_by(w, conn,
                      "SELECT format('pg_upgrade cannot keep the prepared transaction %L', gid)"
                      " FROM pg_prepared_xacts WHERE prepared < now() - interval '1 s'"));
        if (l.old.version >= UPGRADE_KEEPS_LOGICAL)
                return 0;
        if (!w->order.is_forced)
                TRY(refuse_by(
                        w, conn,
                        "SELECT format('the logical slot %s would be lost', slot_name)"
                        " FROM pg_replication_slots WHERE slot_type = 'logical' AND NOT temporary"));
        return refuse_by(w, conn,
                         "SELECT format('the subscription %I would be disabled', subname)"
                         " FROM pg_subscription WHERE subenabled");
}

int work_upgrade_ready(struct work *w)
{
        _cleanup_(PQfinishp) PGconn *conn = NULL;
        char superuser[DBNAME_SIZE];
        struct layout l;

        TRY(layout_find(w, w->order.details->upgrade.to, &l));
        if (layout_check(w, &l, fail_at_first, w) > 0)
                return -EIO;
        TRY(upgrade_find_prepared(w, &l, superuser));
        TRY(bundle_find_tools(w));
        TRY(work_connect_locally(w, NULL, NULL, &conn));
        work_log("progress", "preparing the transfer to the standbys");
        TRY(keep_timeline(w, &l, conn));
        TRY(transfer_server_prepare(w, &l, conn));
        /* What is written now need not be during the pause. */
        return bundle_sync_dir(w, l.built);
}

int work_upgrade_await_standbys(struct work *w)
{
        static const char sql[] =
                "SELECT max(pg_current_wal_flush_lsn() - replay_lsn) FROM pg_stat_replication"
                " JOIN pg_replication_slots ON active_pid = pid WHERE starts_with(slot_name, 'failoverd_')";
        _cleanup_(PQfinishp) PGconn *conn = NULL;
        struct instant begun = clock_now(), shrunk = begun;
        uint64_t least = UINT64_MAX;

        TRY(work_connect_locally(w, NULL, NULL, &conn));
        for (;;) {
                struct instant now = clock_now();
                char text[TEXT_SIZE];
                uint64_t backlog;

                TRY(work_ask(w, conn, sql, text));
                backlog = text[0] == '-' ? 0 : strtoull(text, NULL, 10);
                if (backlog < least) {
                        least = backlog;
                        shrunk = now;
                }
                if (backlog <= BACKLOG_SMALL || instant_until(now, begun) >= BACKLOG_TIMEOUT ||
                    instant_until(now, shrunk) >= BACKLOG_STANDS_STILL)
                        return 0;
                work_log("progress", "a standby has %u MB of WAL to replay",
                         (unsigned)(backlog >> 20));
                (void)poll(NULL, 0, BACKLOG_LOOK_MSEC);
        }
}

/* --- The shutdown */

static int look_at_old(struct work *w)
{
        TRY(work_inspect(w));
        if (!w->found->has_control || w->found->control.state != CONTROL_SHUT_DOWN ||
            work_finds_server(w))
                return work_fail(w, "the database was not shut down cleanly as the primary");
        return 0;
}

int work_upgrade_stopped(struct work *w)
{
        TRY(marker_bar_starts(w));
        return look_at_old(w);
}

/* --- The conversion */

static int hand_out(struct work *w, const struct layout *l, const struct conversion *c)
{
        _cleanup_(bundle_done) struct bundle b = { 0 };
        const char *dir = transfer_server_bundle_dir(l);
        pid_t transfer_server = 0;

        work_log("progress", "packing the new catalogs");
        TRY(bundle_find_pieces(w, l, c, &b));
        TRY(bundle_begin(w, &b, dir, work_text("%s/" BEGUN, l->scratch)));
        TRY(transfer_server_launch(w, l, &transfer_server));
        TRY(trial_repeat(w, l));
        /* The bundle has been listed, so it gets none of this node's own files. */
        TRY(upgrade_configure(w, l, l->built));
        TRY(work_mark_standby(w, l->built));
        TRY(bundle_sync(w, &b));
        TRY(bundle_finish(w, &b, dir));
        TRY(transfer_server_await(w, l, transfer_server));
        return transfer_server_load(w, l, c, &b);
}

/*
 * The shutdown has not waited for a slow archive, and the new version will not have the old one's last WAL. So a child
 * archives it beside pg_upgrade. Nobody waits for that one either; it ends with the job.
 */
static void begin_archiving(const struct work *w)
{
        struct findings found = *w->found; /* ours are in shared memory */
        struct work child = *w;

        child.found = &found;
        if (!archive_last_of_rest(w) || fork() != 0)
                return;
        if (archive_send_rest(&child) < 0)
                work_log("warning", "%s", child.error);
        _exit(0);
}

/* Without the note, --remove-old would delete that WAL. */
static int note_unarchived(struct work *w, const struct controldata *old)
{
        struct work before = *w;
        const char *last;

        before.found = &(struct findings){ .control = *old };
        last = archive_last_of_rest(&before);
        if (!last)
                return 0;
        work_log("warning",
                 "the archive lacks the old version's WAL up to %s, which stays in its pg_wal",
                 last);
        return work_write(w, work_file(w, "pg_wal/" LAST_UNARCHIVED), last);
}

static int repeat(struct work *w, const struct layout *l)
{
        pid_t transfer_server = 0;

        TRY(upgrade_look_at_new(w, l));
        TRY(transfer_server_launch(w, l, &transfer_server));
        return transfer_server_await(w, l, transfer_server);
}

int work_upgrade_convert(struct work *w)
{
        char superuser[DBNAME_SIZE];
        struct marker m = { 0 };
        const struct layout *l = &m.layout;
        struct conversion c;

        TRY(marker_read(w, &m));
        if (m.phase == UPGRADE_CONVERT)
                return repeat(w, l);
        if (m.phase != UPGRADE_STOP)
                return work_fail(w, "the database has not been stopped as the master");
        if (file_exists(work_text("%s/" BEGUN, l->scratch)))
                return work_fail(w, "an earlier run of pg_upgrade was interrupted");
        TRY(upgrade_find_prepared(w, l, superuser));
        TRY(look_at_old(w));
        c.old = w->found->control;
        TRY(work_touch(w, work_text("%s/" BEGUN, l->scratch)));
        begin_archiving(w);
        TRY(pg_upgrade_run(w, l, superuser));
        TRY(upgrade_look_at_new(w, l));
        c.new = w->found->control;
        TRY(hand_out(w, l, &c));
        return note_unarchived(w, &c.old);
}
