/* Keeping WAL for the archive, and handing it over as PostgreSQL does. */
#include <dirent.h>
#include <errno.h>
#include <glob.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "actions/postgres/formats/formats.h"
#include "actions/postgres/jobs/base/base.h"
#include "actions/postgres/jobs/wal/wal.h"
#include "election/base/buffer.h"
#include "election/base/cleanup.h"
#include "election/base/words.h"
#include "system/clock.h"
#include "system/files.h"

/* in the state directory; below it a directory for each database system */
#define KEPT "unarchived"
#define MOMENT USEC_PER_SEC
#define ARRIVING ".new" /* a copy that is not whole, or not ours yet */

enum {
        FILE_PATH_SIZE = PATH_SIZE + 300,
        FREE_PART = 10, /* of the disk, one in so many bytes stays free */
        WORDS_MAX = 100, /* characters of what a command says, in a reason */
};

struct places {
        char wal[PATH_SIZE];
        char kept[PATH_SIZE];
};

struct names {
        struct dirent **entries;
        int n;
};

/* How to archive: by command or by library. It is set up for the first file. */
struct archiver {
        const char *scratch; /* the name for library_start(): two jobs may archive at once */
        char *command;
        struct library library;
};

static int archiver_send(struct work *w, struct archiver *x, const char *dir, const char *name);

static void archiver_done(struct archiver *x)
{
        free(x->command);
        library_done(&x->library);
}

static void names_done(struct names *l)
{
        for (int i = 0; i < l->n; i++)
                free(l->entries[i]);
        free(l->entries);
}

/* In the order of PostgreSQL: histories first, then the oldest WAL of the oldest timeline. A missing @dir has none. */
static void names_read(const char *dir, struct names *ret)
{
        ret->n = scandir(dir, &ret->entries, NULL, alphasort);
        if (ret->n < 0)
                *ret = (struct names){ 0 };
}

/* The path includes the system id, because WAL files of an earlier database here have the same names. */
static void find_places(const struct work *w, struct places *ret)
{
        char name[64];

        snprintf(name, sizeof(name), KEPT "/%s", w->found->control.system_id);
        work_path(w, "pg_wal", ret->wal);
        work_state_path(w, name, ret->kept);
}

static void path_of(const char *dir, const char *name, const char *suffix,
                    char ret[static FILE_PATH_SIZE])
{
        snprintf(ret, FILE_PATH_SIZE, "%s/%s%s", dir, name, suffix);
}

static void status_path(const char *dir, const char *name, const char *suffix,
                        char ret[static FILE_PATH_SIZE])
{
        snprintf(ret, FILE_PATH_SIZE, "%s/archive_status/%s%s", dir, name, suffix);
}

static bool has_status(const char *dir, const char *name, const char *suffix)
{
        char path[FILE_PATH_SIZE];

        status_path(dir, name, suffix, path);
        return file_exists(path);
}

/*
 * Whether @name has yet to be archived. A segment without a status file counts if this server wrote it, since
 * a crash can lose that file. Otherwise it came with a clone, and the primary has archived it.
 */
static bool is_waiting(const struct work *w, const struct places *p, const char *name)
{
        uint32_t timeline;

        if (has_status(p->wal, name, ".done"))
                return false;
        return has_status(p->wal, name, ".ready") ||
               (strlen(name) == SEGMENT_NAME && sscanf(name, "%8" SCNx32, &timeline) == 1 &&
                work_wrote_timeline(w, timeline));
}

/* On the disk when it returns. */
static int mark_done(const struct places *p, const char *name)
{
        char ready[FILE_PATH_SIZE], done[FILE_PATH_SIZE];

        status_path(p->wal, name, ".ready", ready);
        status_path(p->wal, name, ".done", done);
        if (rename(ready, done) < 0)
                return errno == ENOENT ? file_touch(done) : -errno;
        return file_sync_parent(done);
}

/* --- What the server's own settings say */

static bool is_setting(struct work *w, const char *name, const char *wanted)
{
        _cleanup_(freep) char *value = NULL;

        return work_get_setting(w, NULL, name, &value) == 0 && strcmp(value, wanted) == 0;
}

/* Only with archive_mode = on. With "always", a standby archives by itself. */
static bool is_left_to_us(struct work *w)
{
        bool is = is_setting(w, "archive_mode", "on");

        w->error[0] = '\0';
        return is;
}

static int archiver_open(struct work *w, struct archiver *x)
{
        _cleanup_(freep) char *library = NULL;

        if (is_setting(w, "archive_mode", "off"))
                return work_fail(w, "archive_mode is off");
        if (w->settings->own->facts->archive_library) {
                TRY(work_get_setting(w, NULL, "archive_library", &library));
                if (library[0] != '\0')
                        return library_start(w, x->scratch, &x->library);
        }
        TRY(work_get_setting(w, NULL, "archive_command", &x->command));
        if (x->command[0] == '\0')
                return work_fail(w, "archive_command is empty");
        return 0;
}

/* --- Keeping */

static bool has_space(const char *dir)
{
        struct statvfs fs;

        return statvfs(dir, &fs) == 0 && fs.f_bavail > fs.f_blocks / FREE_PART;
}

static int make_kept(const struct work *w, const struct places *p)
{
        char top[PATH_SIZE], status_dir[FILE_PATH_SIZE];

        work_state_path(w, KEPT, top);
        path_of(p->kept, "archive_status", "", status_dir);
        TRY(dir_make(top, 0700));
        TRY(dir_make(p->kept, 0700));
        return dir_make(status_dir, 0700);
}

/* Marks our copy as ready for the archive, once the original is marked .done. Two jobs may do this at once. */
static int take_over(const struct places *p, const char *name)
{
        char arriving[FILE_PATH_SIZE], path[FILE_PATH_SIZE], ready[FILE_PATH_SIZE];
        int r;

        path_of(p->kept, name, ARRIVING, arriving);
        path_of(p->kept, name, "", path);
        status_path(p->kept, name, ".ready", ready);
        r = file_touch(ready);
        if (r == 0 && rename(arriving, path) < 0)
                r = -errno;
        if (r == -ENOENT)
                return file_remove(ready);
        return r < 0 ? r : file_sync_parent(path);
}

static int keep(const struct places *p, const char *name)
{
        char from[FILE_PATH_SIZE], arriving[FILE_PATH_SIZE];
        int r;

        path_of(p->wal, name, "", from);
        path_of(p->kept, name, ARRIVING, arriving);
        r = has_space(p->kept) ? file_copy(from, arriving) : -ENOSPC;
        if (r == 0)
                r = mark_done(p, name);
        if (r == 0)
                return take_over(p, name);
        (void)unlink(arriving); /* it may not be there */
        return r;
}

/* Completes copies whose agent exited between mark_done() and take_over(). Their originals may be gone. */
static void finish_keeping(const struct places *p)
{
        _cleanup_(names_done) struct names l = { 0 };

        names_read(p->kept, &l);
        for (int i = 0; i < l.n; i++) {
                char *name = l.entries[i]->d_name;
                char *suffix = strstr(name, ARRIVING);

                if (!suffix)
                        continue;
                *suffix = '\0';
                if (has_status(p->wal, name, ".done"))
                        (void)take_over(p, name); /* tried again next time */
        }
}

/* For a file that cannot be kept, and is about to be destroyed. */
static int send_at_once(struct work *w, struct archiver *x, const struct places *p,
                        const char *name)
{
        int r;

        TRY(archiver_send(w, x, p->wal, name));
        r = mark_done(p, name);
        if (r < 0)
                return work_fail_errno(w, r, "cannot mark %s as archived", name);
        return 0;
}

/*
 * Copies the unarchived files of the history @h, until the time @end. A file that cannot be copied is
 * archived at once by @x, unless that is NULL. Returns how many files are left.
 */
static unsigned keep_all(struct work *w, const struct places *p, const struct history *h,
                         struct instant end, struct archiver *x)
{
        _cleanup_(names_done) struct names l = { 0 };
        unsigned n_seen = 0, n_kept = 0, n_lost = 0;
        int r;

        finish_keeping(p);
        names_read(p->wal, &l);
        for (int i = 0; i < l.n && !instant_reached(end, clock_now()); i++) {
                const char *name = l.entries[i]->d_name;

                if (!history_has_file(h, name, w->found->control.segment_size) ||
                    !is_waiting(w, p, name))
                        continue;
                if (n_seen++ == 0 && !is_left_to_us(w))
                        return 0;
                r = make_kept(w, p);
                if (r == 0)
                        r = keep(p, name);
                if (r == 0)
                        n_kept++;
                else if (n_lost > 0)
                        n_lost++;
                else if (x)
                        n_lost = send_at_once(w, x, p, name) < 0;
                else
                        n_lost = work_fail_errno(w, r, "cannot keep %s in %.150s", name, p->kept) <
                                 0;
        }
        if (n_kept > 0)
                work_log(
                        "info",
                        "keeping %u WAL file%s in %s: written by this server as the primary, and not archived yet",
                        n_kept, n_kept == 1 ? "" : "s", p->kept);
        return n_lost;
}

static unsigned save(struct work *w, const struct source *s, struct instant end, struct archiver *x)
{
        struct places p;

        /* After an interrupted rewind, the WAL here is the source's. */
        if (!w->found->has_control || w->found->control.segment_size == 0 || s->is_other ||
            file_exists(work_state_file(w, WORK_REWIND_MARK)))
                return 0;
        find_places(w, &p);
        return keep_all(w, &p, &s->history, end, x);
}

void archive_save_some(struct work *w, const struct source *s)
{
        (void)save(w, s, instant_after(clock_now(), MOMENT), NULL); /* again when it streams */
        w->error[0] = '\0';
}

int archive_save(struct work *w, const struct source *s)
{
        _cleanup_(archiver_done) struct archiver x = { .scratch = "archiver-of-rejoin" };
        unsigned n_left = save(w, s, INSTANT_FOREVER, &x);
        char why[TEXT_SIZE];

        memcpy(why, w->error, sizeof(why));
        w->error[0] = '\0';
        if (n_left == 0)
                return 0;
        w->found->cause = CAUSE_HERE;
        return work_fail(
                w,
                "%u unarchived WAL file%s would be lost: repair the archive, or make room in %.80s (%s)",
                n_left, n_left == 1 ? "" : "s", w->settings->state_dir, why);
}

void archive_leave_to_source(struct work *w)
{
        _cleanup_(names_done) struct names l = { 0 };
        struct places p;

        find_places(w, &p);
        names_read(p.wal, &l);
        if (!is_left_to_us(w))
                return;
        for (int i = 0; i < l.n; i++) {
                const char *name = l.entries[i]->d_name;

                if (strspn(name, "0123456789ABCDEF") >= 8 && is_waiting(w, &p, name))
                        (void)mark_done(&p, name); /* at worst it is archived twice */
        }
}

/*
 * On a standby that follows @timeline. WAL beyond the end of an earlier timeline is never archived. WAL of a
 * later timeline must wait until we know whether it becomes history.
 */
static void look_at_rest(struct work *w, const struct places *p, uint32_t timeline)
{
        _cleanup_(names_done) struct names l = { 0 };
        bool is_ours = false;
        uint32_t other;

        names_read(p->wal, &l);
        for (int i = 0; i < l.n; i++) {
                const char *name = l.entries[i]->d_name;

                if (sscanf(name, "%8" SCNx32, &other) != 1 || !has_status(p->wal, name, ".ready"))
                        continue;
                if (!is_ours && !is_left_to_us(w))
                        return;
                is_ours = true;
                if (other >= timeline)
                        w->found->wal_waits = true;
                else
                        (void)mark_done(p, name); /* else at the next look */
        }
}

static int read_history(struct work *w, uint32_t timeline, struct history *ret)
{
        _cleanup_(freep) char *text = NULL;
        char name[32], path[PATH_SIZE];

        snprintf(name, sizeof(name), "pg_wal/%08" PRIX32 ".history", timeline);
        work_path(w, name, path);
        TRY(file_read(path, &text));
        return history_parse(text, ret);
}

int work_keep_unarchived(struct work *w)
{
        _cleanup_(history_done) struct history h = { 0 };
        struct places p;
        int r;

        r = read_history(w, w->order.details->timeline, &h);
        if (r == -ENOENT && w->order.details->timeline <= 1)
                return 0;
        if (r < 0)
                return work_fail_errno(w, r, "unknown history of timeline %" PRIu32,
                                       w->order.details->timeline);
        TRY(work_look(w, w->settings->data_dir));
        find_places(w, &p);
        if (keep_all(w, &p, &h, INSTANT_FOREVER, NULL) > 0)
                return -EIO;
        look_at_rest(w, &p, w->order.details->timeline);
        return 0;
}

/* --- Handing over */

/* Appends @path relative to the data directory, because some commands put that directory in front of %p. */
static void put_path(struct buffer *b, const char *data_dir, const char *path)
{
        for (const char *s = data_dir; *s; s++)
                if (*s == '/')
                        buffer_put(b, "../", 3);
        buffer_put_text(b, path + 1);
}

/* @command with what its placeholders stand for; others stay as they are. */
static char *expand(const char *command, const char *data_dir, const char *path, const char *name)
{
        struct buffer b = { 0 };

        for (const char *s = command; *s; s++) {
                if (*s != '%' || !s[1] || !strchr("pf%", s[1])) {
                        buffer_put_u8(&b, (uint8_t)*s);
                        continue;
                }
                s++;
                if (*s == 'p')
                        put_path(&b, data_dir, path);
                else if (*s == 'f')
                        buffer_put_text(&b, name);
                else
                        buffer_put_u8(&b, '%');
        }
        buffer_put_u8(&b, '\0');
        return (char *)b.bytes;
}

/* Why it failed: its last error, which hints may follow, or else its last line. */
static const char *last_words(char *output)
{
        char *rest = output, *line;
        const char *last = "no output", *error = NULL;

        while (rest && (line = strsep(&rest, "\n"))) {
                const char *label = strstr(line, WORDS_OF(archive_command, "ERROR: "));

                line += strspn(line, " \t");
                if (*line != '\0')
                        last = line;
                if (label)
                        error = label + strlen("ERROR: ");
        }
        return error ? error : last;
}

/*
 * In the data directory, by a shell, and in the environment of the server. Only a command that ends with 0
 * has archived the file.
 */
static int run_command(struct work *w, const char *data_dir, const char *command)
{
        const char *const args[] = { "-C", data_dir, "/bin/sh", "-c", command, NULL };
        _cleanup_(freep) char *output = NULL;
        int r = work_run_command(w, "/usr/bin/env", args, &output);

        if (r < 0 && output)
                return work_fail(w, "archive_command failed: %.*s", WORDS_MAX, last_words(output));
        return r;
}

static int archiver_send(struct work *w, struct archiver *x, const char *dir, const char *name)
{
        _cleanup_(freep) char *real = realpath(w->settings->data_dir, NULL);
        _cleanup_(freep) char *command = NULL;
        char path[FILE_PATH_SIZE];

        if (!real)
                return work_fail_errno(w, -errno, "cannot enter %s", w->settings->data_dir);
        if (!x->command && x->library.pid <= 0)
                TRY(archiver_open(w, x));
        path_of(dir, name, "", path);
        if (!x->command)
                return library_archive(w, &x->library, path, name);
        command = expand(x->command, real, path, name);
        return run_command(w, real, command);
}

static int forget(const struct places *p, const char *name)
{
        char path[FILE_PATH_SIZE], ready[FILE_PATH_SIZE];

        path_of(p->kept, name, "", path);
        status_path(p->kept, name, ".ready", ready);
        TRY(file_remove(path));
        return file_remove(ready);
}

static bool is_kept(const char *name)
{
        return strspn(name, "0123456789ABCDEF") >= 8 && !strstr(name, ARRIVING);
}

static unsigned count_kept(const struct names *l)
{
        unsigned n = 0;

        for (int i = 0; i < l->n; i++)
                n += is_kept(l->entries[i]->d_name);
        return n;
}

static int hand_over(struct work *w, const struct places *p, const struct names *l)
{
        _cleanup_(archiver_done) struct archiver x = { .scratch = "archiver" };
        int r;

        for (int i = 0; i < l->n; i++) {
                const char *name = l->entries[i]->d_name;

                if (!is_kept(name))
                        continue;
                if (instant_reached(w->order.deadline, clock_now()))
                        return 0;
                TRY(archiver_send(w, &x, p->kept, name));
                w->found->has_archived = true;
                r = forget(p, name);
                if (r < 0)
                        return work_fail_errno(w, r, "cannot remove %s", name);
        }
        return 0;
}

/* Whether any WAL waits for the archive. This cheap test is all that most runs do. */
static bool is_any_kept(const struct work *w)
{
        glob_t found = { 0 };
        bool any;

        any = glob(work_state_file(w, KEPT "/*/0*"), GLOB_NOSORT, NULL, &found) == 0;
        globfree(&found);
        return any;
}

int work_archive(struct work *w)
{
        _cleanup_(names_done) struct names l = { 0 };
        char why[TEXT_SIZE];
        struct places p;
        unsigned n;
        int r;

        if (!is_any_kept(w))
                return 0;
        if (w->order.details->only_looks) {
                w->found->wal_waits = true;
                return 0;
        }
        TRY(work_look(w, w->settings->data_dir));
        if (!w->found->has_control)
                return 0;
        find_places(w, &p);
        finish_keeping(&p);
        names_read(p.kept, &l);
        if (count_kept(&l) == 0)
                return 0;
        r = hand_over(w, &p, &l);
        names_done(&l);
        names_read(p.kept, &l); /* other jobs may have added files meanwhile */
        n = count_kept(&l);
        if (r == 0) {
                w->found->wal_waits = n > 0;
                return 0;
        }
        memcpy(why, w->error, sizeof(why));
        return work_fail(w, "%u WAL %s waiting for the archive in %.100s: %s", n,
                         n == 1 ? "file is" : "files are", work_state_file(w, KEPT), why);
}

/* --- The last WAL of a major version */

/* A history file or a label has no position. */
static bool is_rest(const struct work *w, const struct places *p, const char *name)
{
        const struct controldata *c = &w->found->control;

        return has_status(p->wal, name, ".ready") &&
               lsn_of_segment(name, c->segment_size) + c->segment_size <= c->checkpoint;
}

const char *archive_last_of_rest(const struct work *w)
{
        _cleanup_(names_done) struct names l = { 0 };
        struct places p;

        find_places(w, &p);
        names_read(p.wal, &l);
        for (int i = l.n - 1; i >= 0; i--)
                if (is_rest(w, &p, l.entries[i]->d_name))
                        return work_text("%s", l.entries[i]->d_name);
        return NULL;
}

int archive_send_rest(struct work *w)
{
        _cleanup_(archiver_done) struct archiver x = { .scratch = "archiver-of-upgrade" };
        _cleanup_(names_done) struct names l = { 0 };
        struct places p;

        find_places(w, &p);
        names_read(p.wal, &l);
        for (int i = 0; i < l.n; i++)
                if (is_rest(w, &p, l.entries[i]->d_name))
                        TRY(send_at_once(w, &x, &p, l.entries[i]->d_name));
        return 0;
}
