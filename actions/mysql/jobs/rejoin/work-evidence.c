/* Saving the transactions that a server has written and its primary never got, before a copy replaces them. */
#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "actions/agent/jobs/evidence.h"
#include "actions/agent/report/mastership.h"
#include "actions/mysql/jobs/base/base.h"
#include "actions/mysql/jobs/jobs.h"
#include "actions/mysql/jobs/rejoin/rejoin.h"
#include "election/base/cleanup.h"
#include "election/base/words.h"
#include "system/files.h"
#include "system/io.h"

enum {
        NAME_TEXT_SIZE = 100,
        TABLES_SIZE = 120, /* of their names in the journal */
};

struct evidence {
        struct work *work;
        const char *program; /* that reads the log */
        struct log_place log;
        struct gtid_set lost;
        uint64_t n; /* transactions */
        int fd;
};

/* In the words of MariaDB's program, or of MySQL's. */
static bool tells_of_damage(const char *complaint)
{
        return strstr(complaint, "read_log_event") ||
               strstr(complaint, WORDS_OF(mysqlbinlog, "Could not read entry")) ||
               strstr(complaint, "truncated");
}

/* The program writes statements that can be run again, and the rows in words. */
static int save_run(const struct lost_run *run, void *userdata)
{
        const struct evidence *e = userdata;
        char begin[40], end[40];
        const char *const args[] = { "--no-defaults", "--verbose", begin, end, run->path, NULL };
        struct backup b;
        int r;

        snprintf(begin, sizeof(begin), "--start-position=%zu", run->begin);
        snprintf(end, sizeof(end), "--stop-position=%zu", run->end);
        r = backup_begin(e->work, e->program, args, -1, e->fd, &b);
        if (r == 0)
                r = backup_end(e->work, &b);
        if (r == 0 || !run->is_torn || !tells_of_damage(e->work->error))
                return r;
        /*
         * The program reads one event beyond the range, so it fails on a torn end after it has printed
         * everything.
         */
        work_log("warning", "%s is damaged at byte %zu; the rest of it cannot be saved", run->path,
                 run->end);
        e->work->error[0] = '\0';
        return 0;
}

/*
 * Comments out the lines that set server_id. If an operator replayed the file on the master under this
 * server's id, this server, a standby by then, would silently skip those transactions.
 */
static int disown(const char *path, int fd)
{
        static const char words[] = "/*M!100001 SET @@session.server_id=";
        static const char instead[] = "# was written under the server_id: ";
        const size_t n = sizeof(words) - 1;
        FILE *f = fopen(path, "re");
        _cleanup_(freep) char *line = NULL;
        size_t size = 0;
        ssize_t length;
        int r = 0;

        static_assert(sizeof(words) == sizeof(instead), "one is written over the other");
        if (!f)
                return -errno;
        for (off_t at = 0; r == 0 && (length = getline(&line, &size, f)) > 0; at += length)
                if (strncmp(line, words, n) == 0 && pwrite(fd, instead, n, at) != (ssize_t)n)
                        r = -EIO;
        /* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): _cleanup_ frees the line */
        if (r == 0 && !feof(f))
                r = -EIO;
        (void)fclose(f); /* read only */
        return r;
}

/* --- What it is */

static void add_table(char tables[static TABLES_SIZE], const char *name)
{
        size_t n = strlen(tables);

        if (strstr(tables, name))
                return;
        if (n + strlen(name) + 8 < TABLES_SIZE)
                snprintf(tables + n, TABLES_SIZE - n, "%s%s", n > 0 ? ", " : "", name);
        else if (n > 3 && strcmp(tables + n - 3, "...") != 0)
                snprintf(tables + n, TABLES_SIZE - n, " ...");
}

static uint64_t count_rows(const char *path, char ret_tables[static TABLES_SIZE])
{
        FILE *f = fopen(path, "re");
        _cleanup_(freep) char *line = NULL;
        size_t size = 0;
        uint64_t n = 0;
        ssize_t length;

        ret_tables[0] = '\0';
        while (f && (length = getline(&line, &size, f)) > 0) {
                const char *table;

                line[length - 1] = '\0';
                table = lost_rows_table_of(line);
                if (!table)
                        continue;
                add_table(ret_tables, table);
                n++;
        }
        /* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): _cleanup_ frees the line */
        if (f)
                (void)fclose(f); /* read only */
        return n;
}

/* --- Saving */

/* Names the file after the last lost GTID, as in "0-1-505.sql". */
static void name_it(const struct gtid_set *lost, char ret[static NAME_TEXT_SIZE])
{
        struct gtid_range last = { 0 };
        struct gtid_set one = { 0 };
        char text[NAME_TEXT_SIZE - 4];

        for (struct gtid_cursor c = gtid_begin(lost); gtid_next(&c);)
                last = c.range;
        last.first = last.last;
        gtid_add(&one, lost->kind, &last);
        gtid_print(&one, text, sizeof(text));
        for (char *s = text; *s; s++)
                if (*s == ':')
                        *s = '-';
        snprintf(ret, NAME_TEXT_SIZE, "%s.sql", text);
}

/* The file in which an earlier attempt to rejoin has saved these transactions, or NULL. */
static const char *find_saved(const char *dir, const char *name)
{
        const char *path = NULL;
        glob_t found = { 0 };

        if (glob(work_text("%s/*_%s", dir, name), 0, NULL, &found) == 0)
                path = work_text("%s", found.gl_pathv[0]);
        globfree(&found);
        return path;
}

static int write_evidence(struct evidence *e, const char *path)
{
        struct work *w = e->work;
        int r;

        e->fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
        if (e->fd < 0)
                return work_fail_errno(w, -errno, "cannot write %s", path);
        r = lost_each(&e->log, &e->lost, save_run, e);
        if (r == 0)
                r = disown(path, e->fd);
        if (r == 0 && fsync(e->fd) < 0)
                r = -errno;
        (void)close(e->fd); /* synced */
        if (r == 0)
                return 0;
        (void)unlink(path); /* or the next attempt overwrites it */
        return w->error[0] ? r : work_fail_errno(w, r, "cannot read the binary log");
}

/* The job can be killed at any time, so the file gets its name only when it is whole. */
static int create_evidence(struct evidence *e, const char *dir, const char *path)
{
        const char *unfinished = work_text("%s/.new", dir);
        int r = dir_make(dir, 0700);

        if (r < 0)
                return work_fail_errno(e->work, r, "cannot create %s", dir);
        TRY(write_evidence(e, unfinished));
        r = rename(unfinished, path) < 0 ? -errno : file_sync_parent(path);
        return r < 0 ? work_fail_errno(e->work, r, "cannot write %s", path) : 0;
}

static int save(struct evidence *e)
{
        struct work *w = e->work;
        const char *dir = work_state_file(w, EVIDENCE_DIR), *saved;
        char path[PATH_SIZE + NAME_TEXT_SIZE + 32], name[NAME_TEXT_SIZE], tables[TABLES_SIZE];
        uint64_t n_rows;

        if (e->n == 0) {
                loss_tell_none(w);
                return 0;
        }
        name_it(&e->lost, name);
        saved = find_saved(dir, name);
        if (saved) { /* that attempt may have ended before its report */
                TRY(lost_list_tell(w, saved, e->n, lost_is_purged(&e->log, &e->lost)));
                mastership_forget(w);
                return 0;
        }
        snprintf(path, sizeof(path), "%s/%020" PRIu64 "_%s", dir, w->order.epoch, name);
        TRY(create_evidence(e, dir, path));
        TRY(lost_list_tell(w, path, e->n, lost_is_purged(&e->log, &e->lost)));
        if (!w->settings->keep_diverged)
                return file_remove(path);
        n_rows = count_rows(path, tables);
        work_log("warning",
                 "saved the diverged transactions in %s: %" PRIu64 " transactions, %" PRIu64
                 " rows%s%s",
                 path, e->n, n_rows, n_rows > 0 ? " of " : "", tables);
        evidence_forget_old(w);
        return 0;
}

/* The index is empty for a moment while a server starts with a binary log for the first time. */
static bool lists_logs(const char *index)
{
        struct stat st;

        return stat(index, &st) == 0 && st.st_size > 0;
}

/* --- If they cannot be counted */

/* Whether the server runs, and shows by its GTIDs that the primary has all its transactions. */
static bool has_lost_nothing(const struct work *w, MYSQL *there)
{
        _cleanup_(sql_closep) MYSQL *here = NULL;
        struct work aside = *w; /* its failure is not the job's */
        struct gtid_set lost;
        uint64_t n;

        return sql_connect_here(&aside, &here) == 0 &&
               replica_get_surplus(&aside, here, there, &lost, &n) == 0 && n == 0;
}

/*
 * Silence would be taken for proof that nothing was lost. It is told once for each new master. Fails the job unless
 * nothing was lost, or nothing is to be kept.
 */
static int tell_uncounted(struct work *w, MYSQL *there, const char *why)
{
        char name[NAME_TEXT_SIZE];
        struct loss loss;

        if (has_lost_nothing(w, there))
                return 0;
        snprintf(name, sizeof(name), "uncounted-%" PRIu64, w->order.epoch);
        if (!loss_is_told(w, name)) {
                loss_init(&loss, w, name);
                loss.incomplete = why;
                loss_tell(&loss);
                loss_done(&loss);
        }
        return w->settings->keep_diverged ? work_fail(w, "%s", why) : 0;
}

/* --- Finding */

/* For a history with more UUIDs than a set can hold. */
static int ask_server(struct evidence *e, MYSQL *there)
{
        _cleanup_(sql_closep) MYSQL *here = NULL;

        if (sql_connect_here(e->work, &here) < 0) {
                work_log("warning", "cannot identify the diverged transactions: %s",
                         e->work->error);
                if (e->n > 0 || e->lost.partial)
                        return tell_uncounted(e->work, there, "the GTIDs could not be compared");
                return 0;
        }
        TRY(replica_get_surplus(e->work, here, there, &e->lost, &e->n));
        return save(e);
}

static int find_and_save(struct work *w, const struct options *o, MYSQL *there)
{
        struct evidence e = { .work = w,
                              .program = o->dialect->log_program,
                              .log = { w->settings->data_dir, o->log_index } };
        struct gtid_set theirs = { 0 };
        int r;

        TRY(replica_get_written(w, there, w->order.primary.name, &theirs));
        r = lost_find(&e.log, &theirs, &e.lost, &e.n);
        if (r == -EACCES) {
                work_log("warning",
                         "cannot save the diverged transactions: the binary log is encrypted");
                return tell_uncounted(w, there, "the binary log is encrypted");
        }
        if (r < 0)
                return work_fail_errno(
                        w, r,
                        "cannot identify the diverged transactions: the binary log cannot be read");
        if (!theirs.partial && !e.lost.partial)
                return save(&e);
        return ask_server(&e, there);
}

int work_evidence(struct work *w)
{
        _cleanup_(sql_closep) MYSQL *there = NULL;
        struct options o;
        int r;

        /* What fails here fails a copy too, and the next attempt counts again. */
        TRY(options_read(w, &o));
        if (!o.has_log || !lists_logs(o.log_index))
                return 0;
        TRY(sql_connect_member(w, &w->order.primary, &there));
        TRY(identity_check(w, there));
        r = find_and_save(w, &o, there);
        if (r == 0)
                return 0;
        if (w->settings->keep_diverged)
                return evidence_refuse_repair(w);
        work_log("warning", "cannot count the diverged transactions: %s", w->error);
        return tell_uncounted(w, there, "counting failed; see the journal");
}
