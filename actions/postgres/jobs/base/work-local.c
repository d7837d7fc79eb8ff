/* The server that runs here, as jobs ask it. */
#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>

#include "actions/postgres/formats/formats.h"
#include "actions/postgres/jobs/base/base.h"
#include "election/base/cleanup.h"
#include "election/base/memory.h"
#include "election/base/words.h"
#include "system/files.h"

struct login {
        const char *name, *options, *dbname;
        bool is_for_replication;
};

/* libpq names only the socket that it misses. Returns @error. */
static int blame_other_port(struct work *w, int error)
{
        _cleanup_(freep) char *text = NULL;
        char path[PATH_SIZE];
        struct pidfile p;

        work_path(w, "postmaster.pid", path);
        if (file_read(path, &text) >= 0 && pidfile_parse(text, &p) >= 0 && p.port != 0 &&
            p.port != w->settings->port && kill(p.pid, 0) == 0)
                (void)work_fail(w, PIDFILE_OTHER_PORT, p.port, w->settings->port);
        return error;
}

static int connect_as(struct work *w, const struct login *login, enum refusal *ret_refusal,
                      PGconn **ret)
{
        const struct settings *s = w->settings;
        _cleanup_(buffer_done) struct buffer b = { 0 };
        char port[8];
        int r;

        if (w->order.loan.connection && !login->dbname && !login->is_for_replication) {
                *ret = TAKE_PTR(w->order.loan.connection);
                return 0;
        }
        snprintf(port, sizeof(port), "%u", s->port);
        text_conninfo_put(&b, "host", s->own->socket_dir);
        text_conninfo_put(&b, "port", port);
        text_conninfo_put(&b, "user", s->user);
        text_conninfo_put(
                &b, "options",
                work_text("%s%s", login->options, version_session_options(s->own->facts)));
        text_conninfo_put(&b, "application_name", login->name);
        if (login->is_for_replication)
                text_conninfo_put(&b, "replication", "database");
        buffer_put_u8(&b, '\0');
        if (login->dbname)
                r = work_connect(w, "the server", (const char *)b.bytes, login->dbname, ret_refusal,
                                 ret);
        else
                r = work_connect_any(w, "the server", (const char *)b.bytes,
                                     w->settings->own->dbname, ret_refusal, ret);
        return r < 0 ? blame_other_port(w, r) : r;
}

int work_connect_locally(struct work *w, const char *dbname, enum refusal *ret_refusal,
                         PGconn **ret)
{
        const struct login login = {
                .name = "failoverd",
                .options = "-c search_path=pg_catalog -c synchronous_commit=local -c lc_messages=C"
                           " -c default_transaction_read_only=off",
                .dbname = dbname,
        };

        return connect_as(w, &login, ret_refusal, ret);
}

int work_connect_as_probe(struct work *w, PGconn **ret)
{
        const struct login login = {
                .name = "failoverd",
                .options =
                        "-c search_path=pg_catalog -c lc_messages=C -c statement_timeout=0" SESSION_PROBE_OPTIONS,
        };

        return connect_as(w, &login, NULL, ret);
}

int work_connect_as_stand_in(struct work *w, PGconn **ret)
{
        const struct login login = { .name = WORK_STAND_IN_NAME,
                                     .options = "-c lc_messages=C",
                                     .is_for_replication = true };

        return connect_as(w, &login, NULL, ret);
}

/* The value is the last line. Log messages may precede it, as about a missing include_if_exists. */
static void keep_last_line(char *output)
{
        char *end = strrchr(output, '\n'), *before;

        if (end)
                *end = '\0';
        before = strrchr(output, '\n');
        if (before)
                memmove(output, before + 1, strlen(before + 1) + 1);
}

int work_ask(struct work *w, PGconn *conn, const char *sql, char ret[static TEXT_SIZE])
{
        _cleanup_(PQclearp) PGresult *result = PQexec(conn, sql);

        snprintf(ret, TEXT_SIZE, "%s", PQntuples(result) > 0 ? PQgetvalue(result, 0, 0) : "");
        return PQresultStatus(result) == PGRES_TUPLES_OK ? 0
                                                         : work_fail(w, "%s", PQerrorMessage(conn));
}

int work_get_setting(struct work *w, PGconn *conn, const char *name, char **ret)
{
        const struct settings *s = w->settings;
        char sql[64], config[PATH_SIZE + 32];
        const char *args[] = { "-C", name, "-D", s->data_dir, NULL, NULL, NULL };
        _cleanup_(PQclearp) PGresult *result = NULL;

        if (conn) {
                snprintf(sql, sizeof(sql), "SHOW %s", name);
                result = PQexec(conn, sql);
                if (PQresultStatus(result) != PGRES_TUPLES_OK || PQntuples(result) != 1)
                        return work_fail(w, "the server did not report %s", name);
                *ret = must_copy(PQgetvalue(result, 0, 0), (size_t)PQgetlength(result, 0, 0));
                return 0;
        }
        if (s->own->config_file[0] != '\0') {
                snprintf(config, sizeof(config), "config_file=%s", s->own->config_file);
                args[4] = "-c";
                args[5] = config;
        }
        TRY(work_run(w, "postgres", args, NULL, ret));
        keep_last_line(*ret);
        return 0;
}

/* The cause is in a LOG line before the server's final refusal. */
int work_check_conf(struct work *w)
{
        _cleanup_(freep) char *output = NULL;
        int r = work_get_setting(w, NULL, "data_directory", &output);
        const char *why = r < 0 && output ? strstr(output, WORDS_OF(postgres, "LOG:  ")) : NULL;

        if (!why)
                return r;
        why += strlen("LOG:  ");
        return work_fail(w, WORK_WOULD_NOT_START "%.*s", (int)strcspn(why, "\n"), why);
}
