/*
 * Undoing the transactions that the primary never got, which spares a copy. mariadb-binlog turns
 * rows around and is silent about all that it cannot undo, so every event is looked at first.
 */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "actions/mysql/base/base.h"
#include "actions/mysql/formats/formats.h"
#include "actions/mysql/jobs/base/base.h"
#include "actions/mysql/jobs/data/data.h"
#include "actions/mysql/jobs/jobs.h"
#include "actions/mysql/jobs/rejoin/rejoin.h"
#include "election/base/cleanup.h"
#include "election/base/words.h"
#include "system/io.h"

enum {
        RUNS_MAX = 64, /* one for each file of the log */
        BYTES_MAX = 256 << 20, /* mariadb-binlog keeps them in memory */
        QUOTED_SIZE = 2 * TEXT_SIZE + 3,
};

struct flashback {
        struct work *work;
        MYSQL *here;
        struct gtid_set own, theirs, goal;
        struct lost_run runs[RUNS_MAX];
        size_t n_runs, n_bytes;
        uint64_t n_begun, n_committed;
        bool has_begun; /* a mark is this job's own */
        bool may_have_changed; /* the data */
        struct row_table checked; /* last */
};

/* --- Whether it can be done */

/* What a foreign key has done to other tables is in no binary log. */
static int check_table(struct flashback *f, const struct row_table *table)
{
        char database[QUOTED_SIZE], name[QUOTED_SIZE], sql[6 * QUOTED_SIZE], fault[NAME_SIZE];

        if (memcmp(table, &f->checked, sizeof(*table)) == 0)
                return 0;
        f->checked = *table;
        sql_quote(f->here, table->database, database, sizeof(database));
        sql_quote(f->here, table->name, name, sizeof(name));
        snprintf(sql, sizeof(sql),
                 "SELECT 'is no plain InnoDB table' FROM DUAL WHERE NOT EXISTS"
                 " (SELECT * FROM information_schema.tables WHERE table_schema = %s"
                 " AND table_name = %s AND table_type = 'BASE TABLE' AND engine = 'InnoDB')"
                 " UNION SELECT 'changes other rows by a foreign key'"
                 " FROM information_schema.referential_constraints"
                 " WHERE unique_constraint_schema = %s AND referenced_table_name = %s"
                 " AND concat(update_rule, delete_rule) RLIKE 'CASCADE|SET'",
                 database, name, database, name);
        TRY(sql_get(f->work, f->here, sql, fault, sizeof(fault)));
        if (fault[0] == '\0')
                return 0;
        return work_fail(f->work, "%s.%s %s", table->database, table->name, fault);
}

static int check_event(struct log_event *e, void *userdata)
{
        struct flashback *f = userdata;
        struct row_table table = { 0 };

        switch (row_event_read(e, &table)) {
        case ROW_EVENT_OTHER:
                return work_fail(f->work,
                                 "the binary log has more than row changes, for example DDL");
        case ROW_EVENT_PARTIAL_ROWS:
                return work_fail(f->work, "binlog_row_image was not FULL");
        case ROW_EVENT_TABLE:
                return check_table(f, &table);
        case ROW_EVENT_BEGIN:
                f->n_begun++;
                break;
        case ROW_EVENT_COMMIT:
                f->n_committed++;
                break;
        case ROW_EVENT_NOTE:
        case ROW_EVENT_WHOLE_ROWS:
                break;
        }
        return 0;
}

static int take_run(const struct lost_run *run, void *userdata)
{
        struct flashback *f = userdata;

        f->n_bytes += run->end - run->begin;
        if (f->n_runs == RUNS_MAX || f->n_bytes > BYTES_MAX)
                return work_fail(f->work, "there is too much to undo");
        f->runs[f->n_runs++] = *run;
        return lost_each_event(run, check_event, f);
}

static int read_log(struct flashback *f)
{
        struct work *w = f->work;
        char index[PATH_SIZE];
        const struct log_place log = { .data_dir = w->settings->data_dir, .index = index };
        struct gtid_set lost;
        uint64_t n = 0;
        int r;

        r = sql_get(w, f->here, "SELECT @@global.log_bin_index", index, sizeof(index));
        if (r == 0)
                r = lost_find(&log, &f->theirs, &lost, &n);
        if (r == 0)
                r = lost_each(&log, &lost, take_run, f);
        if (r == 0 && f->n_runs > 0)
                r = lost_read_before(&f->runs[0], &f->goal);
        if (r < 0)
                return w->error[0] ? r : work_fail_errno(w, r, "cannot read the binary log");
        if (f->n_runs == 0 || f->n_begun != n || f->n_committed != n ||
            !gtid_contains(&f->theirs, &f->goal) || gtid_count(&f->own) - gtid_count(&f->goal) != n)
                return work_fail(w, "the binary log does not end with exactly these transactions");
        return 0;
}

static int check_rights(struct work *w, MYSQL *m)
{
        const struct dialect *d = sql_dialect(m);
        char missing[TEXT_SIZE];

        if (!d->rights->flashback)
                return work_fail(w, "%s does not support flashback", d->name);
        TRY(preflight_find_missing(w, m, d->rights->flashback, missing));
        if (missing[0] == '\0')
                return 0;
        return work_fail(w, "%s lacks %s; see: failoverctl grants %s", w->settings->user, missing,
                         w->settings->service);
}

static int compare(struct flashback *f)
{
        struct work *w = f->work;
        _cleanup_(sql_closep) MYSQL *m = NULL;
        struct survey_answer here, there;

        TRY(survey_server(w, f->here, &here));
        TRY(sql_connect_member(w, &w->order.primary, &m));
        TRY(survey_server(w, m, &there));
        if (strcmp(here.system_id, there.system_id) != 0)
                return work_fail(w, "the two servers have different system ids");
        f->own = here.applied;
        f->theirs = there.applied;
        return 0;
}

/* --- Doing it */

/* Writes @text over the first @n bytes of the line at @at, and fills up with spaces. */
static int overwrite(int fd, off_t at, size_t n, const char *text)
{
        char bytes[NAME_SIZE];

        (void)snprintf(bytes, sizeof(bytes), "%-*s", (int)n, text);
        return pwrite(fd, bytes, n, at) == (ssize_t)n ? 0 : -EIO;
}

/*
 * Makes one transaction of the script from @at on, which prints a line before it commits. If the server dies before
 * that line, nothing has changed, and the flashback can begin again.
 */
static int join_transactions(int fd, off_t at)
{
        static const char end[] = WORDS_OF(mariadb_binlog,
                                           "ROLLBACK /* added by mysqlbinlog */;\n");
        FILE *script = fopen(work_text("/proc/self/fd/%d", fd), "re");
        _cleanup_(freep) char *line = NULL;
        bool has_begun = false, has_ended = false;
        int r = !script || fseeko(script, at, SEEK_SET) < 0 ? -errno : 0;
        size_t size = 0;

        for (ssize_t n; r == 0 && script && (n = getline(&line, &size, script)) > 0; at += n) {
                size_t n_word = strcspn(line, "/\n");
                bool is_begin = strcmp(line, WORDS_OF(mariadb_binlog,
                                                      "START TRANSACTION/*!*/;\n")) == 0 ||
                                strcmp(line, "BEGIN/*!*/;\n") == 0;

                if (strcmp(line, end) == 0) {
                        has_ended = true;
                        r = overwrite(fd, at, strlen(end) - 1, "SELECT 'committing'; COMMIT;");
                } else if (is_begin ? has_begun : strcmp(line, "COMMIT\n") == 0) {
                        r = overwrite(fd, at, n_word, "DO 0");
                }
                has_begun = has_begun || is_begin;
        }
        /* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): _cleanup_ frees the line */
        if (script)
                (void)fclose(script); /* read only */
        return r == 0 && !(has_begun && has_ended) ? -EBADMSG : r;
}

static int write_run(struct flashback *f, const struct lost_run *run, int fd)
{
        char begin[40], end[40];
        const char *const args[] = { "--no-defaults", "--flashback", begin, end, run->path, NULL };
        off_t at = lseek(fd, 0, SEEK_CUR);
        struct backup b;
        int r;

        snprintf(begin, sizeof(begin), "--start-position=%zu", run->begin);
        snprintf(end, sizeof(end), "--stop-position=%zu", run->end);
        TRY(backup_begin(f->work, sql_dialect(f->here)->log_program, args, -1, fd, &b));
        TRY(backup_end(f->work, &b));
        r = join_transactions(fd, at);
        return r < 0 ? work_fail_errno(f->work, r, "cannot prepare the transactions to undo") : 0;
}

static int run_script(struct flashback *f, int fd)
{
        struct work *w = f->work;
        const char *const args[] = {
                "--no-defaults",
                "--binary-mode",
                "--skip-reconnect",
                "--unbuffered",
                "--max-allowed-packet=1G",
                "--init-command=SET sql_log_bin = OFF",
                "--socket",
                w->settings->own->socket,
                "--user",
                w->settings->user,
                NULL,
        };
        _cleanup_(closep) int fd_output = memfd_create("output", MFD_CLOEXEC);
        struct backup b;
        struct stat st;
        int r;

        if (fd_output < 0 || lseek(fd, 0, SEEK_SET) < 0)
                return work_fail_errno(w, -errno, "cannot read the transactions to undo");
        TRY(backup_begin(w, sql_dialect(f->here)->rights->client, args, fd, fd_output, &b));
        r = backup_end(w, &b);
        f->may_have_changed = r == 0 || fstat(fd_output, &st) < 0 || st.st_size > 0;
        return r;
}

static int undo(struct flashback *f)
{
        struct work *w = f->work;
        const char *path = work_state_file(w, "flashback.sql");
        _cleanup_(closep) int fd = -1;
        int r = 0;

        fd = open(path, O_RDWR | O_CREAT | O_TRUNC | O_CLOEXEC | O_NOFOLLOW, 0600);
        if (fd < 0 || unlink(path) < 0)
                return work_fail_errno(w, -errno, "cannot write %s", path);
        for (size_t i = f->n_runs; r == 0 && i > 0; i--)
                r = write_run(f, &f->runs[i - 1], fd);
        if (r == 0)
                r = position_leave(w, &f->goal);
        return r < 0 ? r : run_script(f, fd);
}

/* The binary log is about to be reset, so disconnect its readers, and block writes that would vanish with it. */
static int finish(struct flashback *f)
{
        struct work *w = f->work;
        struct gtid_set own;

        TRY(clients_end_standbys(w, f->here));
        TRY(sql_run(w, f->here, "FLUSH TABLES WITH READ LOCK")); /* until the job ends */
        TRY(replica_get_written(w, f->here, "the local server", &own));
        if (!gtid_contains(&f->own, &own))
                return work_fail(w, "a client wrote to this server during the flashback");
        return position_arrive(w, f->here);
}

static int flash_back(struct work *w, void *flashback)
{
        (void)w;
        TRY(undo(flashback));
        return finish(flashback);
}

static int check_and_flash_back(struct flashback *f)
{
        struct work *w = f->work;

        TRY(check_rights(w, f->here));
        TRY(position_settle(w, f->here));
        TRY(hazards_refuse_torn(w));
        TRY(replica_run(w, f->here, "STOP REPLICA"));
        TRY(compare(f));
        TRY(read_log(f));
        TRY(clients_end(w, f->here));
        f->has_begun = true;
        return lasting_run(w, flash_back, f);
}

int work_flashback(struct work *w)
{
        _cleanup_(sql_closep) MYSQL *m = NULL;
        struct flashback f = { .work = w };
        int r = sql_connect_here(w, &m);

        f.here = m;
        if (r == 0)
                r = check_and_flash_back(&f);
        if (r == 0)
                work_log("info",
                         "a flashback has undone %" PRIu64 " transactions that %s never received",
                         f.n_begun, w->order.primary.name);
        if (r == 0 || f.may_have_changed || (m && mysql_ping(m) == 0))
                return r;
        if (f.has_begun)
                TRY(position_stay(w));
        w->found->is_interrupted = true;
        return r;
}
