/* The transfer server: its creation, its start, and both ends of its queries. */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <netdb.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "actions/postgres/jobs/config/config.h"
#include "actions/postgres/jobs/upgrade/conversion.h"
#include "election/base/words.h"
#include "system/binding.h"
#include "system/files.h"
#include "system/io.h"

/* Of its superuser, and of its only open database. So nobody who looks for the real server gets in. */
#define NAME "failoverd_courier"
#define CHUNK "4194304" /* bytes of an archive in one answer */

static const char plain_settings[] = "unix_socket_directories = '/proc/self/cwd'\n"
                                     "wal_level = minimal\n"
                                     "max_wal_senders = 0\n"
                                     "max_worker_processes = 0\n"
                                     "autovacuum = off\n"
                                     "fsync = off\n"
                                     "jit = off\n"
                                     "shared_buffers = 4MB\n"
                                     "huge_pages = off\n"
                                     "dynamic_shared_memory_type = mmap\n";

/* How the real server secures a connection. A relative path starts at its data directory. */
static const char security_sql[] =
        "SELECT name, CASE WHEN name ~ '_(file|dir)$' AND setting ~ '^[^/]'"
        " THEN current_setting('data_directory') || '/' ELSE '' END || setting"
        " FROM pg_settings WHERE name ~ '^(ssl|krb_|ident_file$)' AND context <> 'internal'";

/*
 * The real server's rules for the replication of the user $1, rewritten for our database. Whoever passes them could
 * copy the whole database anyway. The view spells a few options differently from the file.
 */
static const char rules_sql[] =
        "SELECT concat_ws(' ', type, '" NAME
        "', '\"' || replace($1, '\"', '\"\"') || '\"', address, netmask, auth_method,"
        "  (SELECT string_agg('\"' || replace(regexp_replace(o, '=true$', '=1'), '\"', '\"\"') || '\"', ' ')"
        "   FROM unnest(options) o WHERE o !~ '^ldapscope='))"
        " FROM pg_hba_file_rules WHERE type <> 'local' AND error IS NULL AND 'replication' = ANY (database)"
        " AND EXISTS (SELECT FROM unnest(user_name) u WHERE u IN ('all', $1)"
        "  OR CASE WHEN u LIKE '/%' THEN $1 ~ substr(u, 2) END"
        "  OR u IN (SELECT '+' || rolname FROM pg_roles WHERE pg_has_role($1::name, oid, 'member')))";

static const char role_sql[] =
        "SELECT format('CREATE ROLE %I LOGIN PASSWORD %L', rolname, rolpassword)"
        " FROM pg_authid WHERE rolname = $1::name";

static const char schema_sql[] =
        "CREATE TABLE conversion (old_system_id text, old_checkpoint bigint, old_timeline bigint, new_system_id text,"
        "  new_checkpoint bigint, new_catalog_version bigint, new_checksums bool);"
        "CREATE TABLE pieces (name text, bytes bigint);"
        "CREATE TABLE relations (piece text, database oid, number oid);"
        "GRANT SELECT ON conversion, pieces, relations TO PUBLIC;"
        "CREATE FUNCTION read_piece(text, bigint) RETURNS bytea LANGUAGE sql SECURITY DEFINER"
        "  SET search_path = pg_catalog, pg_temp AS $$ SELECT pg_read_binary_file('bundle/' || name || '.tar.gz', $2,"
        "  " CHUNK ") FROM public.pieces WHERE name = $1 $$";

static const char *file_of(const struct layout *l, const char *name)
{
        return work_text("%s/%s", upgrade_transfer_server_dir(l), name);
}

const char *transfer_server_bundle_dir(const struct layout *l)
{
        return file_of(l, "bundle");
}

/* With @parameter as $1. Returns 0, or fails the job. */
static int ask(struct work *w, PGconn *conn, const char *sql, const char *parameter, PGresult **ret)
{
        _cleanup_(PQclearp) PGresult *result = PQexecParams(conn, sql, parameter ? 1 : 0, NULL,
                                                            &parameter, NULL, NULL, 0);

        if (PQresultStatus(result) != PGRES_TUPLES_OK)
                return work_fail(w, "a query for the transfer of the new files failed: %s",
                                 PQerrorMessage(conn));
        *ret = TAKE_PTR(result);
        return 0;
}

static int check(struct work *w, PGconn *conn, PGresult *result, ExecStatusType wanted)
{
        ExecStatusType status = PQresultStatus(result);

        PQclear(result);
        if (status != wanted)
                return work_fail(w, "the server that hands out the new files reports: %s",
                                 PQerrorMessage(conn));
        return 0;
}

static int execute(struct work *w, PGconn *conn, const char *sql)
{
        return check(w, conn, PQexec(conn, sql), PGRES_COMMAND_OK);
}

/* --- Starting it */

/* Its process if that accepts connections, or else 0. */
static pid_t find_ready(const struct layout *l)
{
        _cleanup_(freep) char *text = NULL;
        struct pidfile p;

        if (file_read(file_of(l, "postmaster.pid"), &text) < 0 || pidfile_parse(text, &p) < 0)
                return 0;
        return p.state == PIDFILE_READY && kill(p.pid, 0) == 0 ? p.pid : 0;
}

static int open_log(const struct layout *l)
{
        return open(file_of(l, "server.log"), O_RDWR | O_CREAT | O_TRUNC | O_APPEND | O_CLOEXEC,
                    0600);
}

int transfer_server_launch(struct work *w, const struct layout *l, pid_t *ret)
{
        const struct settings *own = w->settings;
        struct installation i = l->old;
        const char *const argv[] = { work_text("%s/postgres", i.bin_dir), "-D",
                                     upgrade_transfer_server_dir(l), NULL };
        _cleanup_(closep) int fd = -1;
        int r;

        *ret = find_ready(l);
        if (*ret > 0)
                return 0;
        fd = open_log(l);
        if (fd < 0)
                return work_fail_errno(w, -errno, "cannot write in %s", argv[2]);
        words_print(i.data_dir, sizeof(i.data_dir), "%s", argv[2]);
        w->settings = layout_settings(w, &i);
        r = work_launch(w, argv, fd, ret);
        w->settings = own;
        return r;
}

int transfer_server_await(struct work *w, const struct layout *l, pid_t pid)
{
        char reason[TEXT_SIZE];

        while (find_ready(l) != pid) {
                if (waitpid(pid, NULL, WNOHANG) == 0 && work_wait(w))
                        continue;
                server_log_reason(file_of(l, "server.log"), 0, reason);
                return work_fail(w, "the server that hands out the new files did not start: %s",
                                 reason);
        }
        return 0;
}

static int connect_as_owner(struct work *w, const struct layout *l, const char *dbname,
                            PGconn **ret)
{
        return work_connect(w, "the server that hands out the new files",
                            work_text("host=/proc/%d/cwd port=%u user=" NAME, (int)find_ready(l),
                                      w->settings->port),
                            dbname, NULL, ret);
}

/* --- Creating it */

/* It is not behind NAT. */
static bool is_local_address(const char *text)
{
        struct address a;

        return address_parse(text, &a) == 0 && binding_is_local(&a);
}

/* Clients of the virtual IP are better off with a closed port, which they try again, than with a refusal. */
static int write_settings(struct work *w, const struct layout *l, PGconn *conn)
{
        const struct member *self = settings_self(w->settings);
        _cleanup_(buffer_done) struct buffer b = { 0 };
        _cleanup_(PQclearp) PGresult *result = NULL;
        _cleanup_(freep) char *listen = NULL;

        TRY(ask(w, conn, security_sql, NULL, &result));
        TRY(work_get_setting(w, conn, "listen_addresses", &listen));
        buffer_put_text(&b, plain_settings);
        text_setting_put(&b, "port", work_text("%u", w->settings->port));
        text_setting_put(&b, "listen_addresses",
                         self && is_local_address(self->address) ? self->address : listen);
        for (int i = 0; i < PQntuples(result); i++)
                text_setting_put(&b, PQgetvalue(result, i, 0), PQgetvalue(result, i, 1));
        buffer_put_u8(&b, '\0');
        return work_write(w, file_of(l, "postgresql.conf"), (const char *)b.bytes);
}

static int write_rules(struct work *w, const struct layout *l, PGconn *conn)
{
        _cleanup_(PQclearp) PGresult *result = NULL;
        const char *text = "local all " NAME " trust\n";

        TRY(ask(w, conn, rules_sql, w->settings->replication_user, &result));
        for (int i = 0; i < PQntuples(result); i++)
                text = work_text("%s%s\n", text, PQgetvalue(result, i, 0));
        return work_write(w, file_of(l, "pg_hba.conf"), text);
}

static int fill(struct work *w, const struct layout *l, PGconn *real)
{
        _cleanup_(PQfinishp) PGconn *first = NULL;
        _cleanup_(PQfinishp) PGconn *conn = NULL;
        _cleanup_(PQclearp) PGresult *role = NULL;

        TRY(ask(w, real, role_sql, w->settings->replication_user, &role));
        TRY(connect_as_owner(w, l, "template1", &first));
        TRY(execute(w, first, "ALTER DATABASE postgres RENAME TO " NAME));
        if (PQntuples(role) > 0)
                TRY(execute(w, first, PQgetvalue(role, 0, 0)));
        TRY(connect_as_owner(w, l, NAME, &conn));
        return execute(w, conn, schema_sql);
}

/* It has the old version, which is known to work with the node's TLS settings. Its port is still taken. */
int transfer_server_prepare(struct work *w, const struct layout *l, PGconn *conn)
{
        const char *dir = upgrade_transfer_server_dir(l);
        const char *const create[] = { "--no-sync",    "--no-locale", "--wal-segsize=1",
                                       "--auth=trust", "--username",  NAME,
                                       "-D",           dir,           NULL };
        const char *const start[] = { "-D", dir, "--listen_addresses=", NULL };
        _cleanup_(closep) int fd = -1;
        pid_t pid = 0;
        int r;

        TRY(upgrade_kill_server(w, dir));
        r = dir_remove(dir);
        if (r < 0)
                return work_fail_errno(w, r, "cannot remove %s", dir);
        TRY(work_run(w, "initdb", create, NULL, NULL));
        TRY(write_settings(w, l, conn));
        TRY(write_rules(w, l, conn));
        fd = open_log(l);
        if (fd < 0)
                return work_fail_errno(w, -errno, "cannot write in %s", dir);
        TRY(work_begin_program(w, work_text("%s/postgres", l->old.bin_dir), start,
                               (const int[]){ fd, fd, fd }, &pid));
        TRY(transfer_server_await(w, l, pid));
        r = fill(w, l, conn);
        if (kill(pid, SIGINT) < 0 || waitpid(pid, NULL, 0) < 0)
                return work_fail_errno(w, -errno, "cannot stop the server in %s", dir);
        return r;
}

/* --- Loading it */

static int copy_relations(struct work *w, PGconn *conn, const struct buffer *lines)
{
        TRY(check(w, conn, PQexec(conn, "COPY relations FROM STDIN"), PGRES_COPY_IN));
        if ((lines->n > 0 && PQputCopyData(conn, (const char *)lines->bytes, (int)lines->n) != 1) ||
            PQputCopyEnd(conn, NULL) != 1)
                return check(w, conn, NULL, PGRES_COMMAND_OK);
        return check(w, conn, PQgetResult(conn), PGRES_COMMAND_OK);
}

int transfer_server_load(struct work *w, const struct layout *l, const struct conversion *c,
                         const struct bundle *b)
{
        _cleanup_(PQfinishp) PGconn *conn = NULL;

        TRY(connect_as_owner(w, l, NAME, &conn));
        TRY(execute(w, conn, "BEGIN"));
        TRY(execute(w, conn,
                    work_text("INSERT INTO conversion VALUES (%s, %" PRIu64 ", %u, %s, %" PRIu64
                              ", %u, %s)",
                              c->old.system_id, c->old.checkpoint, c->old.timeline,
                              c->new.system_id, c->new.checkpoint, c->new.catalog_version,
                              c->new.checksums ? "true" : "false")));
        for (const struct piece *p = b->pieces; p < b->pieces + b->n; p++)
                TRY(execute(
                        w, conn,
                        work_text(
                                "INSERT INTO pieces SELECT '%s', size FROM pg_stat_file('bundle/%s.tar.gz')",
                                p->name, p->name)));
        TRY(copy_relations(w, conn, &b->relations));
        return execute(w, conn, "COMMIT");
}

/* --- A standby's side */

/* While the members change their password, the one that has worked for streaming is in an earlier file. */
static const char *find_streaming_passfile(const struct work *w)
{
        _cleanup_(freep) char *conf = NULL;
        _cleanup_(freep) char *conninfo = NULL;
        const char *ret = w->settings->passfile;
        PQconninfoOption *options;

        if (file_read(work_file(w, WORK_REPLICATION_CONF), &conf) == 0)
                conninfo = text_setting_value(conf, "primary_conninfo");
        options = conninfo ? PQconninfoParse(conninfo, NULL) : NULL;
        for (const PQconninfoOption *o = options; o && o->keyword; o++)
                if (strcmp(o->keyword, "passfile") == 0 && o->val && file_exists(o->val))
                        ret = work_text("%s", o->val);
        PQconninfoFree(options);
        return ret;
}

/* The password file may have lines only for the databases that the members use. */
int transfer_server_connect(struct work *w, PGconn **ret)
{
        _cleanup_(buffer_done) struct buffer b = { 0 };
        _cleanup_(freep) char *conninfo = NULL;
        _cleanup_(freep) char *password = NULL;
        struct settings s = *w->settings;

        w->passfile = find_streaming_passfile(w);
        words_print(s.passfile, sizeof(s.passfile), "%s", w->passfile);
        conninfo = work_conninfo_for_program(w, NULL);
        buffer_put_text(&b, conninfo);
        password = s.passfile[0] ? passfile_password(&s, &w->order.primary, "replication") : NULL;
        if (password)
                text_conninfo_put(&b, "password", password);
        buffer_put_u8(&b, '\0');
        return work_connect(w, w->order.primary.name, (const char *)b.bytes, NAME, NULL, ret);
}

static uint64_t number_at(const PGresult *result, const char *column)
{
        const char *value = PQgetvalue(result, 0, PQfnumber(result, column));

        return value ? strtoull(value, NULL, 10) : 0;
}

int transfer_server_ask_conversion(struct work *w, PGconn *conn, struct conversion *ret)
{
        _cleanup_(PQclearp) PGresult *result = NULL;
        struct conversion c = { 0 };

        TRY(ask(w, conn, "SELECT *, new_checksums::int AS checksums FROM conversion", NULL,
                &result));
        if (PQntuples(result) != 1)
                return work_fail(w, "%s has not converted its database", w->order.primary.name);
        words_print(c.old.system_id, sizeof(c.old.system_id), "%" PRIu64,
                    number_at(result, "old_system_id"));
        c.old.checkpoint = number_at(result, "old_checkpoint");
        c.old.timeline = (uint32_t)number_at(result, "old_timeline");
        words_print(c.new.system_id, sizeof(c.new.system_id), "%" PRIu64,
                    number_at(result, "new_system_id"));
        c.new.checkpoint = number_at(result, "new_checkpoint");
        c.new.catalog_version = (uint32_t)number_at(result, "new_catalog_version");
        c.new.checksums = number_at(result, "checksums") != 0;
        *ret = c;
        return 0;
}

int transfer_server_check_pieces(struct work *w, PGconn *conn, const struct bundle *b)
{
        _cleanup_(PQclearp) PGresult *result = NULL;

        /* transfer_server_fetch() finds out whether they are the same ones. */
        TRY(ask(w, conn, "SELECT FROM pieces", NULL, &result));
        if ((size_t)PQntuples(result) != b->n)
                return work_fail(w, "%s has other tablespaces than this node",
                                 w->order.primary.name);
        return 0;
}

int transfer_server_fetch(struct work *w, PGconn *conn, const struct piece *p, const char *path,
                          uint64_t *bytes)
{
        _cleanup_(closep) int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
        _cleanup_(PQclearp) PGresult *size = NULL;
        char offset[24];
        const char *const values[] = { p->name, offset };

        if (fd < 0)
                return work_fail_errno(w, -errno, "cannot write %s", path);
        TRY(ask(w, conn, "SELECT bytes FROM pieces WHERE name = $1", p->name, &size));
        if (PQntuples(size) != 1)
                return work_fail(w, "%s has no tablespace %s", w->order.primary.name, p->name);
        for (uint64_t n = 0; n < number_at(size, "bytes");) {
                _cleanup_(PQclearp) PGresult *chunk = NULL;
                int r;

                words_print(offset, sizeof(offset), "%" PRIu64, n);
                chunk = PQexecParams(conn, "SELECT read_piece($1, $2)", 2, NULL, values, NULL, NULL,
                                     1);
                if (PQresultStatus(chunk) != PGRES_TUPLES_OK || PQgetlength(chunk, 0, 0) == 0)
                        return work_fail(w, "the new files from %s are incomplete%s%s",
                                         w->order.primary.name, *PQerrorMessage(conn) ? ": " : "",
                                         PQerrorMessage(conn));
                r = write_all(fd, PQgetvalue(chunk, 0, 0), (size_t)PQgetlength(chunk, 0, 0));
                if (r < 0)
                        return work_fail_errno(w, r, "cannot write %s", path);
                n += (uint64_t)PQgetlength(chunk, 0, 0);
                work_log("progress", "fetching the new files, %" PRIu64 " kB", (*bytes + n) >> 10);
        }
        *bytes += number_at(size, "bytes");
        return 0;
}

int transfer_server_ask_relations(struct work *w, PGconn *conn, const struct piece *p,
                                  PGresult **ret)
{
        return ask(w, conn, "SELECT database, number FROM relations WHERE piece = $1", p->name,
                   ret);
}
