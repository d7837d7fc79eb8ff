/*
 * Finds "escapes": ways in which commits are acknowledged without a synchronous standby, such as
 * synchronous_commit = local or a cancelled wait. It searches the settings, the sessions and the log.
 */
#include "actions/postgres/jobs/probes/escapes.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "actions/postgres/jobs/base/base.h"
#include "election/base/charset.h"
#include "election/base/cleanup.h"
#include "election/base/words.h"
#include "system/clock.h"
#include "system/files.h"

enum {
        NOTE_SECONDS = 600, /* for how long a past escape is reported */
        LOG_BYTES_MAX = 4 * 1024 * 1024, /* that are read at one look */
};

/* In the state directory: what has happened last, and how far the server's log was read. */
#define NOTE "escaped"
#define LOG_OFFSET_FILE "log-read"

#define BELOW_ON "(off|local|remote_write|false|no|0)"

static const struct commit_search skips_standby = { BELOW_ON, "roles-skip-standby" };
static const struct commit_search skips_disk = { "(off|false|no|0)", "roles-skip-disk" };

/* Our own sessions have another synchronous_commit than the server's, so that is taken from the files. */
#define SETTINGS_SQL                                                                                         \
        "SELECT string_agg(text, '; ') FROM ("                                                               \
        " SELECT 'synchronous_commit = ' || setting || ' for the server' AS text FROM (SELECT setting"       \
        "  FROM pg_file_settings WHERE lower(name) = 'synchronous_commit' ORDER BY seqno DESC LIMIT 1) last" \
        "  WHERE setting ~* '^%s$'"                                                                          \
        " UNION ALL SELECT 'fsync = off' WHERE NOT current_setting('fsync')::bool) escapes"

/* The server shows no settings of other sessions, so this searches their last statements. */
static const char sessions_sql[] =
        "SELECT format('a session of %s in %s lowered synchronous_commit', usename, datname) FROM pg_stat_activity"
        " WHERE application_name <> 'failoverd' AND NOT pg_is_in_recovery() AND query ~*"
        " '((^|;)[[:space:]]*set( local| session)? +|set_config[(].)synchronous_commit[^a-z0-9]+(to[^a-z0-9]+)?" BELOW_ON
        "' LIMIT 1";

void escapes_note(struct work *w, const char *text)
{
        if (file_write(work_state_file(w, NOTE), text, 0600) < 0)
                work_log("warning", "%s", text);
}

static void add_note(const struct work *w, char escape[static TEXT_SIZE])
{
        _cleanup_(freep) char *text = NULL;
        const char *path = work_state_file(w, NOTE);
        size_t n = strlen(escape);
        struct stat st;

        if (stat(path, &st) == 0 &&
            (time_t)(clock_wall() / USEC_PER_SEC) < st.st_mtime + NOTE_SECONDS &&
            file_read(path, &text) == 0)
                snprintf(escape + n, TEXT_SIZE - n, "%s%s (shown for %d minutes)",
                         n > 0 ? "; " : "", text, NOTE_SECONDS / 60);
}

/* Returns where the last search of @log has ended, and saves its present end. The first search reads nothing. */
static off_t advance_offset(const struct work *w, const struct stat *log)
{
        _cleanup_(freep) char *before = NULL;
        const char *path = work_state_file(w, LOG_OFFSET_FILE);
        char now[48], *rest;
        off_t from = log->st_size;

        snprintf(now, sizeof(now), "%ju %jd", (uintmax_t)log->st_ino, (intmax_t)log->st_size);
        if (file_read(path, &before) == 0)
                from = strtoumax(before, &rest, 10) == log->st_ino
                               ? (off_t)strtoimax(rest, NULL, 10)
                               : 0;
        if (!before || strcmp(before, now) != 0)
                (void)file_write(path, now, 0600); /* else the same is read again */
        if (from > log->st_size)
                from = 0;
        return log->st_size - from > LOG_BYTES_MAX ? log->st_size - LOG_BYTES_MAX : from;
}

static bool tells_of_cancel(const struct work *w, const char *path)
{
        char line[1024];
        bool found = false;
        struct stat st;
        FILE *log;

        if (stat(path, &st) < 0 || !S_ISREG(st.st_mode) || !(log = fopen(path, "re")))
                return false;
        if (fseeko(log, advance_offset(w, &st), SEEK_SET) == 0)
                while (!found && ftello(log) < st.st_size && fgets(line, sizeof(line), log))
                        found = strstr(line,
                                       WORDS_OF(
                                               postgres,
                                               "canceling wait for synchronous replication due to")) !=
                                NULL;
        (void)fclose(log); /* read only */
        return found;
}

/* A client that cancels a commit which waits is told that it has succeeded, with a warning. */
static int look_at_log(struct work *w, PGconn *conn)
{
        char name[TEXT_SIZE], path[PATH_SIZE + TEXT_SIZE];

        TRY(work_ask(
                w, conn,
                "SELECT coalesce(pg_current_logfile(), '/proc/' || pg_backend_pid() || '/fd/2')",
                name));
        snprintf(path, sizeof(path), "%s/%s", name[0] == '/' ? "" : w->settings->data_dir, name);
        if (tells_of_cancel(w, path))
                escapes_note(w, "a client cancelled a commit's wait for a standby");
        return 0;
}

void escapes_begin(struct work *w, PGconn *conn)
{
        struct stat st;

        if (stat(work_state_file(w, LOG_OFFSET_FILE), &st) < 0)
                (void)look_at_log(w, conn); /* on failure, the first search saves the offset */
}

static int find_settings(struct work *w, PGconn *conn, const struct commit_search *search,
                         char ret[static TEXT_SIZE])
{
        TRY(work_ask(w, conn, work_text(SETTINGS_SQL, search->values), ret));
        return role_settings_find(w, conn, search, ret);
}

int escapes_find(struct work *w, PGconn *conn)
{
        char *escape = w->sync_found.escape;

        TRY(work_ask(w, conn, sessions_sql, escape));
        if (escape[0] != '\0')
                escapes_note(w, escape);
        TRY(look_at_log(w, conn));
        TRY(find_settings(w, conn, &skips_standby, escape));
        add_note(w, escape);
        charset_make_plain(escape);
        return 0;
}

int escapes_find_unflushed(struct work *w, char ret[static TEXT_SIZE])
{
        _cleanup_(PQfinishp) PGconn *conn = NULL;

        TRY(work_connect_locally(w, NULL, NULL, &conn));
        return find_settings(w, conn, &skips_disk, ret);
}
