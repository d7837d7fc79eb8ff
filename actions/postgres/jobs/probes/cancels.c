/*
 * Finds cancelled commits in the server's log. A cancel request ends a commit's wait for the standby, and
 * the client is told of success (SyncRepWaitForLSN() in PostgreSQL). No setting prevents that, and the only
 * trace is a warning, which the server logs before it answers. The log is not synced, so the agent reads it
 * as it grows, and saves what it finds.
 */
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>

#include "actions/agent/report/bypass.h"
#include "actions/postgres/jobs/base/base.h"
#include "actions/postgres/jobs/probes/escapes.h"
#include "election/base/cleanup.h"
#include "election/base/words.h"
#include "system/clock.h"
#include "system/files.h"
#include "system/io.h"

#define CANCELLED "a client cancelled a commit's wait for a standby"
#define BOOKMARK_FILE "log-read" /* in the state directory: "INODE OFFSET PATH" */
#define QUIET USEC_PER_SEC /* a job follows a busy log until it pauses for so long */

enum { CHUNK_SIZE = 64 * 1024 };

/* How far the log has been searched. */
struct bookmark {
        bool is_known;
        uintmax_t inode;
        off_t offset;
        char path[PATH_SIZE];
};

/* Our own sessions override lc_messages, and that of the probes log_min_messages too. The files have the server's. */
/* clang-format off */
#define IN_FILES(name) "(SELECT setting FROM pg_file_settings WHERE lower(name) = '" name "' ORDER BY seqno DESC LIMIT 1)"
static const char silence_sql[] =
        "SELECT CASE WHEN current_setting('log_destination') !~* 'stderr|csvlog|jsonlog' THEN 'log_destination'"
        " WHEN coalesce((SELECT setting FROM pg_settings WHERE name = 'log_min_messages' AND source <> 'client'),"
        "  " IN_FILES("log_min_messages") ") ~* '^(error|log|fatal|panic)' THEN 'log_min_messages'"
        " WHEN " IN_FILES("lc_messages") " !~ '^($|C$|C[.]|POSIX$|en)' THEN 'lc_messages' END";
/* clang-format on */

/* The file of the logging collector, or else the standard error of the process @server. */
static bool find_log(const struct work *w, pid_t server, char ret[static PATH_SIZE])
{
        _cleanup_(freep) char *files = NULL;
        char path[PATH_SIZE], link[NAME_SIZE];
        const char *name;
        struct stat st;

        work_path(w, "current_logfiles", path);
        if (file_read(path, &files) == 0 && (name = strchr(files, ' '))) {
                bool is_absolute = *++name == '/';

                words_print(path, sizeof(path), "%s%s%.*s",
                            is_absolute ? "" : w->settings->data_dir, is_absolute ? "" : "/",
                            (int)strcspn(name, "\n"), name);
        } else {
                ssize_t n;

                words_print(link, sizeof(link), "/proc/%d/fd/2", (int)server);
                n = readlink(link, path, sizeof(path) - 1);
                path[MAX(n, 0)] = '\0';
        }
        if (stat(path, &st) < 0 || !S_ISREG(st.st_mode) || access(path, R_OK) < 0)
                return false;
        memcpy(ret, path, sizeof(path));
        return true;
}

static struct bookmark load_bookmark(const struct work *w)
{
        _cleanup_(freep) char *text = NULL;
        struct bookmark p = { 0 };
        char *rest;

        if (file_read(work_state_file(w, BOOKMARK_FILE), &text) < 0)
                return p;
        p.is_known = true;
        p.inode = strtoumax(text, &rest, 10);
        p.offset = (off_t)strtoimax(rest, &rest, 10);
        words_print(p.path, sizeof(p.path), "%s", rest + strspn(rest, " "));
        return p;
}

static void save_bookmark(const struct work *w, const struct bookmark *p)
{
        /* On failure, the same lines are read again. */
        (void)file_write(work_state_file(w, BOOKMARK_FILE),
                         work_text("%ju %jd %s", p->inode, (intmax_t)p->offset, p->path), 0600);
}

/* Moves @p to the end of its file, and returns whether it has passed the warning. An unknown bookmark skips all. */
static bool search(struct bookmark *p)
{
        const char *warning = WORDS_OF(postgres,
                                       "canceling wait for synchronous replication due to");
        _cleanup_(closep) int fd = open(p->path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
        char chunk[CHUNK_SIZE];
        bool is_found = false;
        struct stat st;

        if (fd < 0 || fstat(fd, &st) < 0)
                return false;
        if (!p->is_known)
                p->offset = st.st_size;
        else if (p->inode != st.st_ino || p->offset > st.st_size)
                p->offset = 0;
        p->is_known = true;
        p->inode = st.st_ino;
        while (p->offset < st.st_size) {
                /* The last read may have ended within the warning. */
                off_t from = MAX(p->offset - (off_t)strlen(warning) + 1, 0);
                ssize_t n = pread(fd, chunk, sizeof(chunk), from);

                if (from + n <= p->offset)
                        break;
                is_found = is_found || memmem(chunk, (size_t)n, warning, strlen(warning));
                p->offset = from + n;
        }
        return is_found;
}

static bool is_same(const struct bookmark *a, const struct bookmark *b)
{
        return a->inode == b->inode && a->offset == b->offset && strcmp(a->path, b->path) == 0;
}

int cancels_follow(struct work *w)
{
        const struct bookmark saved = load_bookmark(w);
        struct bookmark p = saved, before;
        struct instant quiet_at = clock_now();
        bool is_found;

        do {
                before = p;
                /* First the rest of the known file, because the server may have left it for another. */
                is_found = search(&p);
                if (!is_found && find_log(w, w->order.server, p.path))
                        is_found = search(&p);
                if (!is_same(&p, &before))
                        quiet_at = instant_after(clock_now(), QUIET);
        } while (!is_found && !instant_reached(quiet_at, clock_now()) &&
                 !instant_reached(w->order.deadline, instant_after(clock_now(), QUIET)) &&
                 work_wait(w));
        w->sync_found.escape[0] = '\0';
        if (is_found) {
                bypass_note(w, CANCELLED);
                escapes_add_note(w, w->sync_found.escape);
        }
        if (!is_same(&p, &saved))
                save_bookmark(w, &p);
        memcpy(w->found->log, p.path, sizeof(p.path));
        return 0;
}

void cancels_catch_up(const struct work *w)
{
        struct bookmark p = load_bookmark(w);

        if (search(&p))
                bypass_note(w, CANCELLED);
}

int cancels_check_log(struct work *w, PGconn *conn)
{
        struct bookmark p = { 0 };
        char setting[TEXT_SIZE];
        const char *why = NULL;

        TRY(work_ask(w, conn, silence_sql, setting));
        if (setting[0] != '\0')
                why = work_text("its %s hides cancelled commits from failoverd", setting);
        else if (!find_log(w, PQbackendPID(conn), p.path))
                why = "it logs to no file, which hides cancelled commits from failoverd";
        bypass_note_unwatched(w, why);
        if (!why && !load_bookmark(w).is_known) {
                (void)search(&p); /* only finds the end */
                save_bookmark(w, &p);
        }
        return 0;
}
