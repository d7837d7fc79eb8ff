/* What a handover asks of PostgreSQL, by psql as the database's user. */
#include <fnmatch.h>
#include <limits.h>
#include <pwd.h>
#include <stdarg.h>
#include <string.h>
#include <sys/stat.h>

#include "daemon/failoverctl/patroni/internal.h"
#include "election/base/words.h"
#include "system/files.h"
#include "system/proc.h"

static const char options[] = SETUP_PGOPTIONS
        " -c synchronous_commit=local -c statement_timeout=60s";

enum { PIDFILE_PORT = 3, PIDFILE_SOCKET_DIR = 4 }; /* lines of postmaster.pid, from 0 */

const char *database_ask(struct handover *h, const char *format, ...)
{
        _cleanup_(freep) char *sql = NULL;
        const char *const argv[] = {
                options,
                "PGAPPNAME=failoverd handover",
                "PGCLIENTENCODING=UTF8",
                handover_print(h, "%s/psql", handover_fact(h, "server.bin_dir")),
                "-XAtqw",
                "--set=ON_ERROR_STOP=1",
                "--dbname=postgres",
                handover_print(h, "--host=%s", handover_fact(h, "server.socket_dir")),
                handover_print(h, "--port=%d", (int)integer_at(h->facts, "server.port")),
                NULL
        };
        va_list args;

        va_start(args, format);
        sql = setup_vprint(format, args);
        va_end(args);
        return host_run(h, &(struct setup_command){ argv, handover_fact(h, "server.user"), sql });
}

/* --- Finding it */

static const char *absolute(struct handover *h, const char *setting)
{
        const char *path = handover_text(h, handover_setting(h, setting));
        size_t n = strlen(path);

        while (n > 1 && path[n - 1] == '/')
                n--;
        if (n == 0 || path[0] == '/')
                return handover_print(h, "%.*s", (int)n, path);
        return handover_print(h, "%s/%.*s", handover_fact(h, "process.cwd"), (int)n, path);
}

static const char *line_of(struct handover *h, const char *text, unsigned number)
{
        for (; number > 0 && strchr(text, '\n'); number--)
                text = strchr(text, '\n') + 1;
        return handover_print(h, "%.*s", (int)strcspn(text, "\n"), text);
}

/* As far as Patroni's settings tell. */
static json_t *server_by_settings(struct handover *h)
{
        const char *listen = handover_text(h, handover_setting(h, "postgresql.listen"));
        const char *colon = strrchr(listen, ':'), *data_dir = absolute(h, "postgresql.data_dir");
        const char *config_dir = absolute(h, "postgresql.config_dir");
        const char *sockets = text_at(
                handover_setting(h, "postgresql.parameters.unix_socket_directories"), "");
        int n_listen = colon ? (int)(colon - listen) : (int)strlen(listen);
        bool has_brackets = listen[0] == '[' && n_listen > 2;

        return json_pack(
                "{s:s, s:s, s:s, s:s, s:s, s:i, s:s}", "user", "postgres", "data_dir", data_dir,
                "bin_dir", absolute(h, "postgresql.bin_dir"), "socket_dir",
                sockets[0] == '/' ? handover_print(h, "%.*s", (int)strcspn(sockets, ", "), sockets)
                                  : "",
                "listen",
                handover_print(h, "%.*s", n_listen - 2 * has_brackets, listen + has_brackets),
                "port", colon ? (int)strtol(colon + 1, NULL, 10) : 5432, "config_file",
                config_dir[0] && strcmp(config_dir, data_dir) != 0
                        ? handover_print(h, "%s/postgresql.conf", config_dir)
                        : "");
}

static bool find_running(struct handover *h, json_t *server)
{
        const char *data_dir = text_at(server, "data_dir"), *pidfile, *socket_dir;
        const struct passwd *owner;
        char program[PATH_MAX];
        struct stat st;

        owner = stat(data_dir, &st) == 0 && st.st_uid != 0 ? getpwuid(st.st_uid) : NULL;
        if (owner)
                json_object_set_new(server, "user", json_string(owner->pw_name));
        pidfile = host_read_theirs(h, handover_print(h, "%s/postmaster.pid", data_dir));
        proc_read_link(pidfile ? (pid_t)strtol(pidfile, NULL, 10) : 0, "exe", program,
                       sizeof(program));
        if (!pidfile || !strchr(program, '/'))
                return false;
        *strrchr(program, '/') = '\0';
        socket_dir = line_of(h, pidfile, PIDFILE_SOCKET_DIR);
        json_object_update_new(
                server,
                json_pack("{s:s, s:i, s:s}", "bin_dir", program, "port",
                          (int)strtol(line_of(h, pidfile, PIDFILE_PORT), NULL, 10), "socket_dir",
                          socket_dir[0] == '/' ? socket_dir
                          : strcmp(socket_dir, ".") == 0
                                  ? data_dir
                                  : handover_print(h, "%s/%s", data_dir, socket_dir)));
        return true;
}

void database_survey(struct handover *h)
{
        json_t *server = server_by_settings(h);
        const char *user, *answer;

        handover_set(h, "server", server);
        if (!has_value(h->facts, "state"))
                return;
        if (!find_running(h, server)) {
                REFUSE(h, "PostgreSQL", "no server runs in %s", text_at(server, "data_dir"));
                return;
        }
        user = text_at(server, "user");
        answer = database_ask(
                h,
                "SELECT json_build_object('version', current_setting('server_version_num')::int / 10000,"
                " 'listen', current_setting('listen_addresses'), 'file', current_setting('config_file'),"
                " 'pending', (SELECT string_agg(name, ', ') FROM pg_settings WHERE pending_restart"
                " AND name !~ '^recovery_target'),"
                " 'has_citus', current_setting('shared_preload_libraries') ~ '\\mcitus\\M')");
        if (answer)
                json_object_update_new(server, json_loads(answer, 0, NULL));
        else
                REFUSE(h, "PostgreSQL",
                       "failoverd must log in as the superuser %s through the socket, without a password; put \"local all %s peer\" first in pg_hba. psql says: %s",
                       user, user, h->error);
}

/* --- Slots */

/* As slot_name_from_member_name() in Patroni, for the characters that our names can have. */
const char *database_member_slots(struct handover *h)
{
        const char *list = "";
        const json_t *member;
        size_t i;

        json_array_foreach(value_at(h->facts, "cluster.members"), i, member)
                list = handover_print(h, "%s%stranslate(lower('%s'), '-.', '__')", list,
                                      i > 0 ? ", " : "", text_at(member, "name"));
        return handover_print(h, "ARRAY[%s]", list);
}

/* --- Commits that keep waiting */

/*
 * The present synchronous standbys come first, and the others stand by. A quorum also has a name that is no member's,
 * or Patroni would find nothing to change, and would never write its own value.
 */
static const char *pinned_value(struct handover *h)
{
        const struct conf_service *s = conf_service_by_name(h->c->conf,
                                                            handover_fact(h, "terms.service"));
        const char *names = "", *value;
        const json_t *member;
        size_t i;

        json_array_foreach(value_at(h->facts, "cluster.members"), i, member)
                if (!document_is_on(value_at(member, "tags.nosync")))
                        names = handover_print(h, "%s%s'%s'", names, names[0] ? ", " : "",
                                               text_at(member, "name"));
        value = database_ask(
                h,
                "SELECT '%s ' || least(%u, count(*)) || ' (' || string_agg('\"' || application_name || '\"', ', '"
                " ORDER BY sync_state IN ('sync', 'quorum') DESC, application_name) || '%s)'"
                " FROM pg_stat_replication WHERE application_name = ANY (ARRAY[%s]::text[])",
                s->sync_standbys.any ? "ANY" : "FIRST", s->sync_standbys.number,
                s->sync_standbys.any ? ", \"handover pin\"" : "", names);
        if (value && !value[0])
                h->error = "no standby is connected for which commits could wait";
        return value && value[0] ? value : NULL;
}

static const char *pin_path(struct handover *h)
{
        return handover_print(h, "%s/agents/%s/keep-waiting", h->c->conf->node.data_dir,
                              handover_fact(h, "terms.service"));
}

enum ctl_exit database_pin_for_failoverd(struct handover *h)
{
        const char *value;

        if (file_exists(pin_path(h)))
                return CTL_YES;
        value = pinned_value(h);
        SETUP_TRY(handover_check(h, value));
        return host_write_theirs(h, &(struct source){ pin_path(h), value });
}

enum ctl_exit database_pin_for_patroni(struct handover *h)
{
        const char *value = host_read_theirs(h, pin_path(h));

        return handover_check(
                h, value && database_ask(
                                    h,
                                    "ALTER SYSTEM SET synchronous_standby_names = $pin$%.*s$pin$;\n"
                                    "SELECT pg_reload_conf()",
                                    (int)strcspn(value, "\n"), value));
}

enum ctl_exit database_unpin_for_failoverd(struct handover *h)
{
        const char *const argv[] = { "rm", "-f", pin_path(h), NULL };

        return handover_check(
                h, host_run(h, &(struct setup_command){ argv, handover_fact(h, "server.user"),
                                                        NULL }));
}

/* --- Settings */

static bool is_patronis_own(const struct handover *h, const char *line)
{
        if (fnmatch("synchronous_standby_names *", line, 0) == 0)
                return !is_at(h->facts, "terms.replication", "async"); /* or the administrator's */
        return fnmatch("@(primary_conninfo|primary_slot_name|recovery_target*) *", line,
                       FNM_EXTMATCH) == 0 ||
               fnmatch(WORDS_OF(
                               patroni,
                               "# @(Do not edit this file manually!|It will be overwritten by Patroni!|recovery.conf)"),
                       line, FNM_EXTMATCH) == 0;
}

/* Patroni writes it only on standbys, but any node can become one. */
static void put_restore_command(struct handover *h, const char *text, struct buffer *b)
{
        const char *command = text_at(
                handover_setting(h, "postgresql.recovery_conf.restore_command"), "");

        if (!command[0] || fnmatch("?(*\n)restore_command*", text, FNM_EXTMATCH) == 0)
                return;
        buffer_put_text(b, "restore_command = '");
        for (; *command; command++) {
                if (strchr("'\\", *command))
                        buffer_put(b, command, 1);
                buffer_put(b, *command == '\n' ? " " : command, 1);
        }
        buffer_put_text(b, "'\n");
}

enum ctl_exit database_clean_settings(struct handover *h)
{
        const char *path = handover_fact(h, "server.file"), *text = host_read_theirs(h, path);
        _cleanup_(buffer_done) struct buffer b = { 0 };

        if (!text)
                return handover_check(h, false);
        put_restore_command(h, text, &b);
        for (const char *next = text; *next; next += strcspn(next, "\n") + 1)
                if (!is_patronis_own(h, line_of(h, next, 0)))
                        buffer_put(&b, next, strcspn(next, "\n") + 1);
        buffer_put_u8(&b, '\0');
        SETUP_TRY(host_write_theirs(h, &(struct source){ path, (const char *)b.bytes }));
        return handover_check(h, database_ask(h, "SELECT pg_reload_conf()"));
}

json_t *database_read_settings(struct handover *h)
{
        const char *answer = database_ask(
                h,
                "SELECT json_build_object('parameters', (SELECT json_object_agg(name, setting) FROM ("
                "  SELECT DISTINCT ON (lower(name)) lower(name) AS name, setting FROM pg_file_settings"
                "  WHERE sourcefile !~ '(postgresql.auto.conf|failoverd.replication.conf)$'"
                "  AND sourcefile NOT LIKE $dir$%s/%%$dir$ ORDER BY lower(name), seqno DESC) s),"
                " 'pg_hba', (SELECT json_agg(l) FROM regexp_split_to_table(pg_read_file(current_setting('hba_file')), '\\n') l"
                "  WHERE l !~ '^\\s*(#|$)' AND l !~ '\\s\"?failoverd\"?\\s'))",
                h->c->conf->node.data_dir);

        return answer ? json_loads(answer, 0, NULL) : NULL;
}
