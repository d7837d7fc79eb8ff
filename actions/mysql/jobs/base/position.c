/*
 * Gives a cloned or flashed-back MariaDB its GTID position. Its binary log begins anew, so the position waits
 * in a file until the server has it. Otherwise the server would replicate from the wrong place.
 */
#include "actions/mysql/jobs/base/base.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "election/base/cleanup.h"
#include "election/base/gtid.h"
#include "system/files.h"

#define CLONED "failoverd.cloned" /* the position of a clone, until its server is seen to have it */
#define NOTE "failoverd.position" /* one that a running server has to be given */
#define GOAL "failoverd.flashback" /* renamed to NOTE when the flashback is complete */

/* Where the primary was at the end of a copy. */
struct info {
        char file[TEXT_SIZE]; /* of its binary log */
        unsigned long long offset;
        char gtids[GTID_TEXT_SIZE];
};

/* "mysql-bin.000002 1234 0-1-5", with tabs; in the file's newer name, or the older one. */
static int read_info(const char *dir, struct info *ret)
{
        static const char *const names[] = { "mariadb_backup_binlog_info",
                                             "xtrabackup_binlog_info" };
        char path[PATH_SIZE + 64];
        int r = -ENOENT;

        for (size_t i = 0; i < sizeof(names) / sizeof(names[0]) && r == -ENOENT; i++) {
                _cleanup_(freep) char *text = NULL;
                const char *gtids;

                snprintf(path, sizeof(path), "%s/%s", dir, names[i]);
                r = file_read(path, &text);
                if (r < 0)
                        continue;
                gtids = strrchr(text, '\t');
                if (!gtids || gtids == strchr(text, '\t'))
                        return -EBADMSG;
                snprintf(ret->file, sizeof(ret->file), "%.*s", (int)strcspn(text, "\t"), text);
                ret->offset = strtoull(text + strcspn(text, "\t"), NULL, 10);
                snprintf(ret->gtids, sizeof(ret->gtids), "%.*s", (int)strcspn(gtids + 1, "\n"),
                         gtids + 1);
        }
        return r;
}

/*
 * The backup program notes gtid_current_pos. After a RESET MASTER that may be what the primary once
 * had as a standby, and is in no log. Only then the primary is asked, since it reads the whole file.
 */
static int correct_info(struct work *w, MYSQL *there, struct info *info)
{
        char why[GTID_ERROR_SIZE], file[2 * TEXT_SIZE + 3], sql[3 * TEXT_SIZE];
        struct gtid_set noted, written;

        TRY(replica_get_written(w, there, w->order.primary.name, &written));
        if (gtid_parse(info->gtids, &noted, why) >= 0 && gtid_contains(&written, &noted))
                return 0;
        sql_quote(there, info->file, file, sizeof(file));
        snprintf(sql, sizeof(sql), "SELECT binlog_gtid_pos(%s, %llu)", file, info->offset);
        TRY(sql_get(w, there, sql, info->gtids, sizeof(info->gtids)));
        if (info->gtids[0] != '\0')
                return 0;
        return work_fail(w, "%s no longer has the binary log at which the clone ends",
                         w->order.primary.name);
}

int position_note(struct work *w, MYSQL *there, const char *dir, const char *before)
{
        char path[PATH_SIZE + 64], both[2 * GTID_TEXT_SIZE + 1];
        struct info info;
        const char *reached = info.gtids;
        int r;

        r = read_info(dir, &info);
        if (r < 0)
                return work_fail_errno(w, r,
                                       "the clone does not record which transactions it contains");
        TRY(correct_info(w, there, &info));
        /* The order matters: for each server and each domain, MariaDB takes the last GTID in the list. */
        snprintf(both, sizeof(both), "%s%s%s", before, before[0] && reached[0] ? "," : "", reached);
        snprintf(path, sizeof(path), "%s/" CLONED, dir);
        return work_write(w, path, both);
}

/* The file in which a shutdown leaves the GTIDs, one to a line. */
int position_install(struct work *w, const char *log_base)
{
        _cleanup_(freep) char *state = NULL;
        char path[PATH_SIZE + 8], lines[2 * GTID_TEXT_SIZE + 2];
        int r;

        work_path(w, CLONED, path);
        r = file_read(path, &state);
        if (r < 0)
                return r == -ENOENT ? 0 : work_fail_errno(w, r, "cannot read %s", path);
        snprintf(lines, sizeof(lines), "%s%s", state, state[0] ? "\n" : "");
        for (char *comma = lines; (comma = strchr(comma, ','));)
                *comma = '\n';
        snprintf(path, sizeof(path), "%s.state", log_base);
        r = file_write(path, lines, 0660);
        return r < 0 ? work_fail_errno(w, r, "cannot write %s", path) : 0;
}

/* A server that was started with another name for its log has not found that file. */
static int confirm_installed(struct work *w, MYSQL *m)
{
        const char *path = work_file(w, CLONED);
        _cleanup_(freep) char *state = NULL;
        struct gtid_set noted, written;
        char why[GTID_ERROR_SIZE];
        int r;

        r = file_read(path, &state);
        if (r < 0)
                return r == -ENOENT ? 0 : work_fail_errno(w, r, "cannot read %s", path);
        TRY(replica_get_written(w, m, "the local server", &written));
        if (gtid_parse(state, &noted, why) < 0 || gtid_subtract(&noted, &written, NULL) > 0) {
                w->diverged = true;
                return work_fail(
                        w,
                        "the server has not read the position of its clone: check that it starts with the log_bin of its option files");
        }
        return work_remove(w, path);
}

int position_settle(struct work *w, MYSQL *m)
{
        _cleanup_(freep) char *state = NULL;
        char path[PATH_SIZE];
        int r;

        work_path(w, GOAL, path);
        if (file_exists(path)) {
                w->diverged = true;
                return work_fail(w, "a flashback on this node did not finish");
        }
        work_path(w, NOTE, path);
        r = file_read(path, &state);
        if (r == -ENOENT)
                return confirm_installed(w, m);
        if (r < 0)
                return work_fail_errno(w, r, "cannot read %s", path);
        TRY(sql_run(w, m, "RESET MASTER"));
        TRY(sql_run(w, m, "SET GLOBAL gtid_binlog_state = '%s'", state));
        return work_remove(w, path);
}

static int compare_numbers(const void *a, const void *b)
{
        const struct gtid_range *x = a, *y = b;

        return (x->last > y->last) - (x->last < y->last);
}

/* Of each domain, the server takes the one that comes last for the newest. */
int position_leave(struct work *w, const struct gtid_set *goal)
{
        const char *path = work_file(w, GOAL);
        struct gtid_range ranges[GTID_SET_BYTES_MAX]; /* each takes more than a byte there */
        char text[GTID_TEXT_SIZE] = "";
        size_t n = 0, length = 0;
        int r;

        for (struct gtid_cursor c = gtid_begin(goal); gtid_next(&c);)
                ranges[n++] = c.range;
        qsort(ranges, n, sizeof(ranges[0]), compare_numbers);
        for (size_t i = 0; i < n && length < sizeof(text); i++)
                length += (size_t)snprintf(text + length, sizeof(text) - length,
                                           "%s%" PRIu32 "-%" PRIu32 "-%" PRIu64, i > 0 ? "," : "",
                                           gtid_domain(&ranges[i]), gtid_server(&ranges[i]),
                                           ranges[i].last);
        r = length < sizeof(text) ? file_write(path, text, 0600) : -EFBIG;
        return r < 0 ? work_fail_errno(w, r, "cannot write %s", path) : 0;
}

int position_stay(struct work *w)
{
        return work_remove(w, work_file(w, GOAL));
}

int position_arrive(struct work *w, MYSQL *m)
{
        const char *note = work_file(w, NOTE);
        int r;

        TRY(sql_run(w, m, "FLUSH LOCAL ENGINE LOGS"));
        r = rename(work_file(w, GOAL), note) < 0 ? -errno : file_sync_parent(note);
        return r < 0 ? work_fail_errno(w, r, "cannot write %s", note) : position_settle(w, m);
}
