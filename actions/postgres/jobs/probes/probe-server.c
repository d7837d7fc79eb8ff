/* Probes for what a running server needs only later: at its next start, promotion or rewind. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "actions/postgres/formats/formats.h"
#include "actions/postgres/jobs/base/base.h"
#include "actions/postgres/jobs/config/config.h"
#include "election/base/cleanup.h"
#include "election/base/words.h"
#include "system/files.h"

enum { SQL_SIZE = 2048 };

/* The value that each setting in the files would have after a restart. */
#define WITH_FILES                                                                                 \
        "WITH files AS (SELECT DISTINCT ON (lower(name)) lower(name) AS name, setting"             \
        "  FROM pg_file_settings ORDER BY lower(name), seqno DESC)"

/* What "postgres -C" does not look at. A line of pg_hba.conf that has a type is only warned about. */
static const char flaws_sql[] = WITH_FILES
        ", libraries AS (SELECT l, CASE WHEN l ~ '/' THEN replace(l, '$libdir', c.setting)"
        "   WHEN current_setting('dynamic_library_path') = '$libdir' THEN c.setting || '/' || l END AS path"
        "  FROM files f, pg_config() c, unnest(string_to_array(f.setting, ',')) word, btrim(word, ' \"') l"
        "  WHERE f.name = 'shared_preload_libraries' AND c.name = 'PKGLIBDIR' AND l <> '')"
        " SELECT format('library %s of shared_preload_libraries is not installed', l) FROM libraries"
        "  WHERE path IS NOT NULL AND (pg_stat_file(path || '.so', true)).size IS NULL"
        "  AND (pg_stat_file(path, true)).size IS NULL"
        " UNION ALL SELECT format('%s %s does not exist', name, path) FROM"
        "  (SELECT name, nullif(coalesce(setting, current_setting(name)), '') AS path"
        "   FROM unnest('{ssl_cert_file,ssl_key_file,ssl_ca_file}'::text[]) name LEFT JOIN files USING (name)"
        "   WHERE EXISTS (SELECT FROM files WHERE name = 'ssl' AND setting ~* '^(on|t|y|1)') OFFSET 0) ssl"
        "  WHERE path IS NOT NULL AND (pg_stat_file(path, true)).size IS NULL"
        " UNION ALL SELECT 'wal_level = minimal allows neither replication nor archiving' FROM files"
        "  WHERE name = 'wal_level' AND lower(setting) = 'minimal'"
        "  AND (NOT EXISTS (SELECT FROM files WHERE name = 'max_wal_senders' AND setting = '0')"
        "   OR EXISTS (SELECT FROM files WHERE name = 'archive_mode' AND setting ~* '^(on|a|t|y|1)'))"
        " UNION ALL SELECT format('pg_hba.conf, line %s: %s', line_number, error)"
        "  FROM pg_hba_file_rules WHERE type IS NULL";

/*
 * Empty if the running server proves that the files work. Otherwise t or f for whether its libraries are to
 * change, and a hash. A setting that needs a restart has an error, and a reload survives bad TLS files.
 */
static const char changes_sql[] =
        "WITH f AS (SELECT lower(name) AS name, setting, error FROM pg_file_settings)"
        " SELECT concat(bool_or(name = 'shared_preload_libraries' AND error IS NOT NULL),"
        "  hashtext(concat(array_agg(f), array(SELECT (pg_stat_file(path, true)).change FROM"
        "   (SELECT setting FROM f WHERE name ~ '^ssl_.*_file$' UNION VALUES ('server.crt'), ('server.key'))"
        "   AS p (path) WHERE path <> '' AND current_setting('ssl')::bool ORDER BY path))))"
        " FROM f WHERE error IS NOT NULL OR name ~ '^(ssl|log_directory)'"
        " HAVING bool_or(error IS NOT NULL OR name IN ('ssl', 'log_directory'))";

static const char key_sql[] = WITH_FILES
        " SELECT coalesce((SELECT setting FROM files WHERE name = 'ssl_key_file'), current_setting('ssl_key_file'))"
        " FROM files WHERE name = 'ssl' AND setting ~* '^(on|t|y|1)'";

/*
 * The method of the first line of pg_hba.conf for a member's replication. Host names, groups and
 * TLS cannot be judged from here, so such a line counts if it lets in, and not if it rejects.
 */
static const char admission_sql[] =
        "SELECT auth_method FROM pg_hba_file_rules, inet('%s') member, text(%s) who"
        " WHERE type LIKE 'host%%' AND 'replication' = ANY (database)"
        " AND CASE WHEN netmask IS NULL THEN true WHEN family(address::inet) = family(member)"
        "  THEN member & netmask::inet = address::inet & netmask::inet END"
        " AND CASE WHEN auth_method = 'reject' THEN type = 'host' AND user_name && ARRAY['all', who]"
        "   AND (netmask IS NOT NULL OR address = 'all')"
        "  ELSE EXISTS (SELECT FROM unnest(user_name) u WHERE u IN ('all', who) OR u ~ '^[+/]') END"
        " LIMIT 1";

/* Our session overrides this setting, so only the files tell what clients would get. */
static const char read_only_sql[] =
        "SELECT 1 FROM (SELECT setting FROM pg_file_settings"
        "  WHERE lower(name) = 'default_transaction_read_only' ORDER BY seqno DESC LIMIT 1) latest"
        " WHERE setting ~* '^(on|t|y|1)' AND pg_is_in_recovery()";

/* The replication user sees no state. */
static const char streaming_sql[] =
        "SELECT application_name FROM pg_stat_replication WHERE state = 'streaming' OR state IS NULL";

static const char stamp_sql[] =
        "SELECT hashtext(concat(pg_conf_load_time(), (pg_stat_file(current_setting('hba_file'), true)).change,"
        " array(SELECT pg_show_all_file_settings()), array(SELECT xmin FROM pg_db_role_setting),"
        " array(SELECT xmin FROM pg_authid WHERE rolreplication OR rolsuper),"
        " array(SELECT xmin FROM pg_database WHERE datname = current_database()),"
        " array(SELECT xmin FROM pg_proc WHERE proname IN ('settings', 'pg_read_binary_file')),"
        " array(SELECT pid FROM pg_stat_get_wal_senders() WHERE state = 'streaming'),"
        " array(SELECT xmax FROM pg_am WHERE amname = '" WORK_CHANGE_ROW
        "' AND pg_is_in_recovery())))";

/* A column with all that can close a server to replication while it allows our ordinary login. */
static const char remote_stamp_sql[] =
        ", concat(pg_conf_load_time(), (SELECT rolreplication FROM pg_roles WHERE rolname = session_user),"
        " (SELECT count(*) < current_setting('max_wal_senders')::int FROM pg_stat_get_wal_senders()))";

/* PostgreSQL refuses a TLS key that others can access, except that root's key may be readable by its group. */
static int find_open_key(struct work *w, PGconn *conn, char ret[static TEXT_SIZE])
{
        char name[TEXT_SIZE], path[PATH_SIZE + TEXT_SIZE];
        struct stat st;

        TRY(work_ask(w, conn, key_sql, name));
        if (name[0] == '\0')
                return 0;
        snprintf(path, sizeof(path), "%s/%s", name[0] == '/' ? "" : w->settings->data_dir, name);
        if (stat(path, &st) == 0 && (st.st_mode & (st.st_uid == 0 ? 0037 : 0077)))
                words_print(ret, TEXT_SIZE,
                            "ssl_key_file has group or world access; run: chmod %s %s",
                            st.st_uid == 0 ? "640" : "600", name[0] == '/' ? name : path);
        return 0;
}

/*
 * Each new state of the files is rehearsed until it has passed. A restart trusts no earlier result,
 * because the machine may have changed since, and has its own folder, because a probe may be running.
 */
static int rehearse(struct work *w, bool is_restart, const char *changes)
{
        const char *note = work_state_file(w, "rehearsed");
        _cleanup_(freep) char *passed = NULL;
        int r;

        if (changes[0] == '\0' ||
            (!is_restart && file_read(note, &passed) == 0 && strcmp(passed, changes) == 0))
                return 0;
        TRY(work_check_conf(w));
        r = rehearse_start(w, is_restart ? "rehearsal-of-restart" : "rehearsal", changes[0] == 't');
        if (r > 0)
                (void)file_write(note, changes, 0600); /* or it is rehearsed again */
        else
                (void)file_remove(note); /* or only restarts see the flaw */
        return r < 0 ? r : 0;
}

/* @ret is empty if there is none. */
static int find_flaw(struct work *w, PGconn *conn, bool is_restart, char ret[static TEXT_SIZE])
{
        char changes[TEXT_SIZE];

        TRY(work_ask(w, conn, flaws_sql, ret));
        if (ret[0] == '\0')
                TRY(find_open_key(w, conn, ret));
        TRY(work_ask(w, conn, changes_sql, changes));
        if (ret[0] == '\0' && rehearse(w, is_restart, changes) < 0)
                memcpy(ret, w->error, TEXT_SIZE);
        return 0;
}

static int check_settings(struct work *w, PGconn *conn)
{
        char text[TEXT_SIZE];

        TRY(work_check_selinux(w));
        TRY(find_flaw(w, conn, false, text));
        return text[0] == '\0' ? 0 : work_fail(w, "%s", text);
}

/* Failed queries do not prevent the restart: it may be the cure for them. */
int work_check_restart(struct work *w)
{
        _cleanup_(PQfinishp) PGconn *conn = NULL;
        char flaw[TEXT_SIZE];

        TRY(work_check_conf(w));
        if (work_connect_locally(w, NULL, NULL, &conn) == 0 &&
            find_flaw(w, conn, true, flaw) == 0 && flaw[0] != '\0')
                return work_fail(w, WORK_WOULD_NOT_START "%s", flaw);
        w->error[0] = '\0';
        return 0;
}

static int check_admission(struct work *w, PGconn *conn, const struct member *m)
{
        _cleanup_(freep) char *user = text_sql_quote(w->settings->replication_user);
        char sql[SQL_SIZE], address[ADDRESS_SIZE], method[TEXT_SIZE];

        /* Without the zone of a link-local address. */
        snprintf(address, sizeof(address), "%.*s", (int)strcspn(m->address, "%"), m->address);
        snprintf(sql, sizeof(sql), admission_sql, address, user);
        TRY(work_ask(w, conn, sql, method));
        if (method[0] != '\0' && strcmp(method, "reject") != 0)
                return 0;
        return work_fail(w, "its pg_hba.conf would not let %s replicate from it", m->name);
}

static void keep_first(const char *text, void *userdata)
{
        char *first = userdata;

        if (first[0] == '\0')
                snprintf(first, TEXT_SIZE, "%s", text);
}

static int check_promotion(struct work *w, PGconn *conn)
{
        const struct settings *s = w->settings;
        char found[TEXT_SIZE];

        TRY(work_ask(w, conn, read_only_sql, found));
        if (found[0] != '\0')
                return work_fail(w, "default_transaction_read_only is on in its configuration");
        for (size_t i = 0; i < s->n_members; i++)
                if (&s->members[i] != settings_self(s))
                        TRY(check_admission(w, conn, &s->members[i]));
        if (!w->order.is_routine) /* it costs the primary a login */
                differences_find(w, conn, keep_first, found);
        return found[0] == '\0' ? 0 : work_fail(w, "%s", found);
}

static void check_program(struct work *w, const char *program)
{
        char path[PATH_SIZE + 32];

        snprintf(path, sizeof(path), "%s/%s", w->settings->bin_dir, program);
        if (access(path, X_OK) < 0)
                words_print(w->found->doubt, sizeof(w->found->doubt),
                            "cannot execute %s, which is needed to rejoin after a failover", path);
}

int work_stamp_server(struct work *w)
{
        _cleanup_(PQfinishp) PGconn *conn = NULL;
        char stamp[TEXT_SIZE];

        work_stamp_file(w, work_text("%s/pg_rewind", w->settings->bin_dir));
        work_stamp_file(w, work_text("%s/pg_basebackup", w->settings->bin_dir));
        TRY(work_connect_locally(w, NULL, NULL, &conn));
        TRY(work_ask(w, conn, stamp_sql, stamp));
        work_stamp(w, stamp);
        return 0;
}

int work_probe_server(struct work *w)
{
        _cleanup_(PQfinishp) PGconn *conn = NULL;
        int r = work_connect_locally(w, NULL, NULL, &conn);

        if (r == 0) {
                work_prove(w, PROOF_SETTINGS, check_settings(w, conn),
                           "the configuration files load, and their libraries exist");
                w->found->has_stale_overrides = overrides_are_stale(w, conn);
                r = work_list_pending_restart(w, conn);
        }
        if (r == 0)
                r = check_promotion(w, conn);
        work_prove(w, PROOF_PROMOTION, r,
                   "failoverd can log in, and the members could replicate from here");
        if (w->settings->may_clone)
                check_program(w, "pg_basebackup");
        if (w->settings->may_rewind) {
                check_program(w, "pg_waldump"); /* Red Hat has it in another package */
                check_program(w, "pg_rewind");
        }
        return 0;
}

static void assume_same_database(struct work *w)
{
        struct own_settings *own = w->settings->own;

        /* A standby has the same databases, so this spares the primary a refused login. */
        snprintf(own->primary_dbname, sizeof(own->primary_dbname), "%s", own->dbname);
}

static int check_rewind_rights(struct work *w)
{
        _cleanup_(buffer_done) struct buffer sql = { 0 };
        _cleanup_(PQclearp) PGresult *result = NULL;

        assume_same_database(w);
        work_put_access_question(&sql, w->settings);
        buffer_put_text(&sql, remote_stamp_sql);
        buffer_put_u8(&sql, '\0');
        TRY(source_ask(w, (const char *)sql.bytes, 2, &result));
        work_stamp(w, PQgetvalue(result, 0, PQnfields(result) - 1));
        if (strcmp(PQgetvalue(result, 0, 1), "t") != 0)
                return 0;
        return work_fail(w, "%s lacks privileges for pg_rewind on %s",
                         w->settings->replication_user, w->order.primary.name);
}

int work_try_login(struct work *w)
{
        if (!w->order.is_routine)
                TRY(source_try_replication(w));
        return check_rewind_rights(w);
}

static bool lists(const PGresult *names, const char *name)
{
        for (int i = 0; i < PQntuples(names); i++)
                if (strcmp(PQgetvalue(names, i, 0), name) == 0)
                        return true;
        return false;
}

/* A standby that catches up may not be open yet. Only the master can tell that by the state. */
static bool is_starting(const struct work *w, const struct member *m)
{
        _cleanup_(freep) char *conninfo = work_conninfo(w, m, w->settings->own->dbname);

        return w->order.has_primary && m != settings_self(w->settings) &&
               PQping(conninfo) == PQPING_REJECT;
}

int work_find_streaming(struct work *w, bool *ret)
{
        _cleanup_(PQfinishp) PGconn *conn = NULL;
        _cleanup_(PQclearp) PGresult *streaming = NULL;

        assume_same_database(w);
        TRY(w->order.has_primary ? source_connect(w, &conn)
                                 : work_connect_locally(w, NULL, NULL, &conn));
        streaming = PQexec(conn, streaming_sql);
        if (PQresultStatus(streaming) != PGRES_TUPLES_OK)
                return work_fail(w, "%s", PQerrorMessage(conn));
        for (size_t i = 0; i < w->settings->n_members; i++)
                ret[i] = lists(streaming, w->settings->members[i].name) &&
                         !is_starting(w, &w->settings->members[i]);
        return 0;
}
