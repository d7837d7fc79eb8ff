/* What a handover asks of PostgreSQL, by psql as the database's user. */
#include <fnmatch.h>
#include <pwd.h>
#include <stdarg.h>
#include <sys/stat.h>

#include "daemon/failoverctl/patroni/internal.h"
#include "election/base/words.h"
#include "system/files.h"
#include "system/pidfile.h"

static const char options[] = POSTGRES_OPTIONS
        " -c synchronous_commit=local -c statement_timeout=60s";

const char *server_ask(struct handover *h, const char *format, ...)
{
        _cleanup_(freep) char *sql = NULL;
        va_list args;

        va_start(args, format);
        sql = host_format(format, args);
        va_end(args);
        return postgres_ask(h->host, &h->server.db,
                            ARGV(options, "PGAPPNAME=failoverd handover", "PGCLIENTENCODING=UTF8"),
                            sql);
}

const char *server_read_file(struct handover *h, const char *path)
{
        const char *text = HOST_RUN(h->host, h->server.db.user, "env", "-C", h->process.cwd, "cat",
                                    "--", path);

        return text ? host_print(h->host, "%s\n", text) : NULL;
}

enum ctl_exit server_write_file(struct handover *h, const struct source *file)
{
        return host_write_as_owner(
                h->c, &(struct host_file){ file->name, file->text, h->server.db.user, 0600 });
}

/* --- Finding it */

static const char *absolute(struct handover *h, const char *setting)
{
        const char *path = handover_text(h, handover_setting(h, setting));
        size_t n = strlen(path);

        while (n > 1 && path[n - 1] == '/')
                n--;
        if (n == 0 || path[0] == '/')
                return host_print(h->host, "%.*s", (int)n, path);
        return host_print(h->host, "%s/%.*s", h->process.cwd, (int)n, path);
}

/* As far as Patroni's settings tell. */
static void find_by_settings(struct handover *h, struct database *db)
{
        const char *listen = handover_text(h, handover_setting(h, "postgresql.listen"));
        const char *colon = strrchr(listen, ':'), *data_dir = absolute(h, "postgresql.data_dir");
        const char *config_dir = absolute(h, "postgresql.config_dir");
        const char *sockets = text_at(
                handover_setting(h, "postgresql.parameters.unix_socket_directories"), "");
        int n_listen = colon ? (int)(colon - listen) : (int)strlen(listen);
        bool has_brackets = listen[0] == '[' && n_listen > 2;

        db->user = "postgres";
        db->data_dir = data_dir;
        db->config_file = "";
        db->bin_dir = absolute(h, "postgresql.bin_dir");
        db->listen = host_print(h->host, "%.*s", n_listen - 2 * has_brackets,
                                listen + has_brackets);
        db->port = colon ? (int)strtol(colon + 1, NULL, 10) : POSTGRES_PORT;
        if (sockets[0] == '/')
                db->socket = host_print(h->host, "%.*s", (int)strcspn(sockets, ", "), sockets);
        if (config_dir[0] && !streq(config_dir, data_dir))
                db->config_file = host_print(h->host, "%s/postgresql.conf", config_dir);
}

static bool find_running(struct handover *h, struct database *db)
{
        const struct passwd *owner;
        const char *text, *bin_dir;
        struct pidfile file;
        struct stat st;

        owner = stat(db->data_dir, &st) == 0 && st.st_uid != 0 ? getpwuid(st.st_uid) : NULL;
        if (owner)
                db->user = host_print(h->host, "%s", owner->pw_name);
        text = server_read_file(h, database_path(h->host, db, "postmaster.pid"));
        if (!text || pidfile_parse(text, &file) < 0 || file.single_user)
                return false;
        bin_dir = host_bin_dir_of(h->host, file.pid);
        if (!bin_dir[0])
                return false;
        db->bin_dir = bin_dir;
        db->port = file.port;
        db->socket = !file.socket_dir[0] || streq(file.socket_dir, ".")
                             ? db->data_dir
                             : database_path(h->host, db, file.socket_dir);
        return true;
}

/* clang-format off */
static const struct field answer_fields[] = {
        FIELD_AS(struct server, db.version, "version"), FIELD_AS(struct server, db.listen, "listen"),
        FIELD_AS(struct server, db.system_id, "system_id"),
        FIELD(struct server, file), FIELD(struct server, pending), FIELD(struct server, has_citus), { 0 },
};
/* clang-format on */

bool server_survey(struct handover *h)
{
        struct database *db = &h->server.db;
        const char *answer;

        find_by_settings(h, db);
        if (!h->state)
                return false;
        if (!find_running(h, db)) {
                REFUSE(h, "postgresql.data_dir",
                       "no server runs in %s; if the database has moved, as in a major upgrade, correct this in %s",
                       db->data_dir, h->process.file);
                return false;
        }
        answer = server_ask(
                h,
                "SELECT json_build_object('version', current_setting('server_version_num')::int / 10000,"
                " 'listen', current_setting('listen_addresses'), 'file', current_setting('config_file'),"
                " 'pending', (SELECT string_agg(name, ', ') FROM pg_settings WHERE pending_restart"
                " AND name !~ '^recovery_target'),"
                " 'system_id', (SELECT system_identifier::text FROM pg_control_system()),"
                " 'has_citus', current_setting('shared_preload_libraries') ~ '\\mcitus\\M')");
        if (answer)
                fields_read(h->host, answer_fields, host_keep(h->host, json_loads(answer, 0, NULL)),
                            &h->server);
        else
                REFUSE(h, "PostgreSQL",
                       "failoverd must log in as the superuser %s through the socket, without a password; put \"local all %s peer\" first in pg_hba. psql says: %s",
                       db->user, db->user, h->host->error);
        return answer != NULL;
}

bool server_is_ready(struct handover *h, const char *host)
{
        const struct database *db = &h->server.db;

        return HOST_RUN(h->host, db->user, host_print(h->host, "%s/pg_isready", db->bin_dir),
                        "--timeout=5", "--dbname=postgres", "--host", host, "--port",
                        host_print(h->host, "%d", (int)db->port)) != NULL;
}

enum server_role server_ask_role(struct handover *h)
{
        const char *recovers = server_ask(h, "SELECT pg_is_in_recovery()");

        if (recovers)
                return streq(recovers, "t") ? SERVER_STANDBY : SERVER_PRIMARY;
        return server_is_ready(h, h->server.db.socket) ? SERVER_BUSY : SERVER_DOWN;
}

/* --- Slots */

/* As slot_name_from_member_name() in Patroni, for the characters that our names can have. */
const char *server_member_slots(struct handover *h)
{
        const char *list = "";

        for (const struct patroni_member *m = h->members; m; m = m->next)
                list = host_print(h->host, "%s%stranslate(lower('%s'), '-.', '__')", list,
                                  list[0] ? ", " : "", m->name);
        return host_print(h->host, "ARRAY[%s]", list);
}

static void judge_limit(struct handover *h, const char *setting, const char *used)
{
        const char *needed = server_ask(
                h,
                "SELECT n FROM (SELECT count(*) + %zu AS n FROM %s) s WHERE n > current_setting('%s')::int",
                handover_count_members(h) - 1, used, setting);

        if (!needed)
                REFUSE(h, "PostgreSQL", "%s", h->host->error);
        else if (needed[0])
                REFUSE(h, setting,
                       "while the standbys change over, each needs a second one; raise it to %s and restart, or free some",
                       needed);
}

void server_judge_room(struct handover *h, const char *theirs)
{
        judge_limit(h, "max_replication_slots",
                    host_print(h->host,
                               "pg_replication_slots WHERE slot_name::text <> ALL (%s::text[])",
                               theirs));
        judge_limit(h, "max_wal_senders", "pg_stat_replication");
}

/* --- Commits that keep waiting */

/*
 * The present synchronous standbys come first, and the others stand by. A quorum also has a name that is no member's,
 * or Patroni would find nothing to change, and would never write its own value.
 */
static const char *pinned_value(struct handover *h)
{
        const struct conf_service *s = conf_service_by_name(h->c->conf, h->terms.service);
        const char *names = "", *value;

        for (const struct patroni_member *m = h->members; m; m = m->next)
                if (!document_is_on(json_object_get(m->tags, "nosync")))
                        names = host_print(h->host, "%s%s'%s'", names, names[0] ? ", " : "",
                                           m->name);
        if (!names[0])
                return "";
        value = server_ask(
                h,
                "SELECT '%s ' || least(%u, count(*)) || ' (' || string_agg('\"' || application_name || '\"', ', '"
                " ORDER BY sync_state IN ('sync', 'quorum') DESC, application_name) || '%s)'"
                " FROM pg_stat_replication WHERE application_name = ANY (ARRAY[%s]::text[])",
                s->sync_standbys.any ? "ANY" : "FIRST", s->sync_standbys.number,
                s->sync_standbys.any ? ", \"handover pin\"" : "", names);
        if (value && !value[0])
                h->host->error = "no standby is connected for which commits could wait";
        return value && value[0] ? value : NULL;
}

static const char *pin_path(struct handover *h)
{
        return host_print(h->host, "%s/agents/%s/keep-waiting", h->c->conf->node.data_dir,
                          h->terms.service);
}

enum ctl_exit server_pin_for_failoverd(struct handover *h, bool is_exact)
{
        const char *value;

        if (file_exists(pin_path(h)))
                return CTL_YES;
        value = is_exact ? server_ask(h, "SHOW synchronous_standby_names") : pinned_value(h);
        if (!value || !value[0])
                return host_check(h->host, value);
        return server_write_file(h, &(struct source){ pin_path(h), value });
}

enum ctl_exit server_pin_for_patroni(struct handover *h)
{
        const char *value;

        if (!file_exists(pin_path(h)))
                return CTL_YES;
        h->is_pinned = true;
        CTL_TRY(handover_save(h));
        value = server_read_file(h, pin_path(h));
        return host_check(
                h->host,
                value && server_ask(h,
                                    "ALTER SYSTEM SET synchronous_standby_names = $pin$%.*s$pin$;\n"
                                    "SELECT pg_reload_conf()",
                                    (int)strcspn(value, "\n"), value));
}

enum ctl_exit server_unpin_for_failoverd(struct handover *h)
{
        CTL_TRY(host_check(h->host, HOST_RUN(h->host, h->server.db.user, "rm", "-f", pin_path(h))));
        h->is_pinned = false; /* the agent has cleaned postgresql.auto.conf */
        return handover_save(h);
}

/* --- Settings */

static bool is_patronis_own(const struct handover *h, const char *line)
{
        if (fnmatch("synchronous_standby_names *", line, 0) == 0)
                return !streq(h->terms.replication, "async"); /* or the administrator's */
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

enum ctl_exit server_clean_settings(struct handover *h)
{
        const char *path = h->server.file, *text = server_read_file(h, path);
        _cleanup_(buffer_done) struct buffer b = { 0 };
        bool is_among_settings = false;

        if (!text)
                return host_check(h->host, false);
        for (const char *next = text; *next; next += strcspn(next, "\n") + 1) {
                const char *line = host_print(h->host, "%.*s", (int)strcspn(next, "\n"), next);

                /* Patroni's settings begin after the include of the base file, which they override. */
                if (!is_among_settings && fnmatch("?(#*|include *)", line, FNM_EXTMATCH) != 0) {
                        is_among_settings = true;
                        put_restore_command(h, text, &b);
                }
                if (!is_patronis_own(h, line))
                        buffer_put(&b, next, strlen(line) + 1);
        }
        buffer_put_u8(&b, '\0');
        CTL_TRY(server_write_file(h, &(struct source){ path, (const char *)b.bytes }));
        return SERVER_DO(h, "SELECT pg_reload_conf()");
}

json_t *server_read_settings(struct handover *h)
{
        const char *answer = server_ask(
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
