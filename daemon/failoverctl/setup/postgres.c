/* PostgreSQL's part of the set-up. Bootstrap and clone do most of it; what remains is TLS, and the clients' rule. */
#include <inttypes.h>

#include "daemon/failoverctl/setup/internal.h"
#include "system/distribution.h"
#include "system/io.h"
#include "system/proc.h"

enum { QUERIES_MAX = 100 }; /* until a reload must have taken effect */

/* --- A joining machine */

/* The configuration comes with the clone, so the places are those of the first machine. */
static struct database *database_like(struct host *h, const struct database *first)
{
        struct database *db = postgres_new(h, first->version);

        if (!postgres_is_installed(h, db))
                db->bin_dir = first->bin_dir;
        db->user = first->user;
        db->data_dir = first->data_dir;
        db->config_file = first->config_file;
        return db;
}

static enum ctl_exit match(struct setup *s, struct database *found)
{
        const struct database *first = s->plan.database;
        struct database *same = DATABASE_FIND(found, system_id, first->system_id);
        bool is_kept = same && same->is_standby;
        struct database *here = is_kept ? same : DATABASE_FIND(found, data_dir, first->data_dir);
        struct database *db = here && here->exists ? here : database_like(s->host, first);
        char command[DISTRIBUTION_COMMAND_SIZE];

        s->own.database = db;
        s->own.keeps_data = is_kept;
        distribution_install_postgres("", (unsigned)first->version, command);
        if (db->version != first->version)
                return ctl_fail(s->c, CTL_REFUSED,
                                "%s has %s, but needs %s; move it away, and run: %s", db->data_dir,
                                db->title, first->title, command);
        if (!postgres_is_installed(s->host, db))
                return ctl_fail(s->c, CTL_REFUSED, "%s is not installed here; run: %s",
                                first->title, command);
        for (const struct database *other = found; other; other = other->next)
                if (other != here && other->is_running && other->port == first->port)
                        return ctl_fail(s->c, CTL_REFUSED,
                                        "the database in %s has port %" PRId64
                                        ", which the service needs; stop and disable it",
                                        other->data_dir, other->port);
        /* A copy that is no standby would pass for an old primary, and be rewound unasked. */
        if (here && here == same && !is_kept)
                db->has_data = true;
        db->port = first->port;
        if (!is_kept)
                db->socket = first->socket;
        return CTL_YES;
}

/* --- The configuration */

static bool is_inside(const char *path, const char *dir)
{
        return strncmp(path, dir, strlen(dir)) == 0;
}

static void describe(struct host *h, const struct database *db, struct setup_text *t)
{
        const struct database *usual = postgres_new(h, db->version);
        const char *own_file = host_print(h, "%s/postgresql.conf", db->data_dir);

        setup_text_line(t, "version = %" PRId64, db->version);
        if (!streq(db->user, "postgres"))
                setup_text_option(t, "user", db->user);
        if (db->port != POSTGRES_PORT)
                setup_text_line(t, "port = %" PRId64, db->port);
        if (!streq(db->bin_dir, usual->bin_dir))
                setup_text_option(t, "bin_dir", db->bin_dir);
        if (!streq(db->config_file, own_file) &&
            !is_inside(db->config_file, POSTGRES_DEBIAN_CONFIGURATIONS))
                setup_text_option(t, "config_file", db->config_file);
        if (!streq(db->socket, POSTGRES_SOCKET_DIR) && !streq(db->socket, "/run/postgresql"))
                setup_text_option(t, "socket_dir", db->socket);
}

/* --- Testing and changing */

static bool is_under_patroni(struct host *h, const struct database *db)
{
        _cleanup_(closedirp)
        DIR *proc = database_has_file(h, db, "patroni.dynamic.json") ? opendir("/proc") : NULL;
        char name[32];

        for (pid_t pid; proc && (pid = proc_next(proc)) > 0;)
                if (proc_read(pid, "comm", name, sizeof(name)) > 0 &&
                    strcmp(name, "patroni\n") == 0)
                        return true;
        return false;
}

static enum ctl_exit examine(struct setup *s, bool *ret_restart)
{
        const struct database *db = s->own.database;

        if (is_under_patroni(s->host, db))
                return ctl_fail(
                        s->c, CTL_REFUSED,
                        "Patroni manages this database; see \"Coming from Patroni\" in the manual");
        if (setup_is_first(s) && db->is_standby)
                return ctl_fail(s->c, CTL_REFUSED,
                                "this database is a standby; begin on its primary");
        /* The clone tests the rest, against the master. */
        if (setup_clones(s))
                return CTL_YES;
        return setup_preflight(s, NULL, ret_restart);
}

/* A server whose data go may have another port and socket than the service. The agent has not started yet. */
static enum ctl_exit release(struct setup *s)
{
        const struct database *db = s->own.database;
        const char *pg_ctl = host_print(s->host, "%s/pg_ctl", db->bin_dir), *said;

        if (!setup_clones(s) || HOST_RUN(s->host, db->user, pg_ctl, "stop", "-m", "fast", "-t",
                                         "110", "-D", db->data_dir))
                return CTL_YES;
        said = s->host->error;
        /* It is asked afterwards, because a server that an interrupted command has stopped can end at any moment. */
        if (!HOST_RUN(s->host, db->user, pg_ctl, "status", "-D", db->data_dir))
                return CTL_YES;
        return ctl_fail(s->c, CTL_NO, "cannot stop PostgreSQL: %s", said);
}

/* As the configuration has it, which the operator may have edited. */
static struct database *database_of(struct host *h, const struct conf_service *service)
{
        const struct conf_postgres *pg = conf_service_postgres(service);
        struct database *db = database_new(h, "postgres");

        db->user = pg->database.user;
        db->bin_dir = pg->bin_dir;
        db->socket = pg->socket_dir;
        db->port = pg->database.port;
        return db;
}

static enum ctl_exit ask(struct setup *s, const char *sql, const char **ret)
{
        struct database *db = database_of(s->host, setup_service(s));

        db->certificate = host_print(s->host, "%s", setup_tls_in_use(s, SETUP_CERTIFICATE).s);
        db->key = host_print(s->host, "%s", setup_tls_in_use(s, SETUP_KEY).s);
        *ret = postgres_ask(s->host, db, NULL, sql);
        return *ret ? CTL_YES : ctl_fail(s->c, CTL_NO, "PostgreSQL says: %s", s->host->error);
}

static enum ctl_exit admit_clients(struct setup *s)
{
        const char *rule = host_print(s->host, "%s all all %s scram-sha-256",
                                      setup_certifies(s) ? "hostssl" : "host", s->plan.clients),
                   *path;

        if (!s->plan.clients[0])
                return CTL_YES;
        CTL_TRY(ask(s, "SHOW hba_file", &path));
        /* The database's user has chosen the path, so root does not write to it. */
        if (!HOST_RUN(s->host, s->own.database->user, "sh", "-c",
                      "grep -qxF \"$1\" \"$0\" || printf '\\n%s\\n' \"$1\" >>\"$0\"", path, rule))
                return ctl_fail(s->c, CTL_NO, "cannot add the clients' rule: %s", s->host->error);
        return CTL_YES;
}

#define HAS_CERTIFICATE                                                                            \
        "current_setting('ssl')::bool AND :'certificate' IN (current_setting('ssl_cert_file'),"    \
        " current_setting('data_directory') || '/' || current_setting('ssl_cert_file'))"

/* ALTER SYSTEM wins over every other file, and each node keeps its own through rewinds and clones. */
static enum ctl_exit complete(struct setup *s)
{
        static const char sql[] = "SELECT " HAS_CERTIFICATE " AS done \\gset\n"
                                  "\\if :done\n\\else\n"
                                  "ALTER SYSTEM SET ssl_cert_file = :'certificate';\n"
                                  "ALTER SYSTEM SET ssl_key_file = :'key';\n"
                                  "ALTER SYSTEM SET ssl = on;\n"
                                  "\\endif\n"
                                  "SELECT pg_reload_conf();\n";
        const char *said;

        CTL_TRY(admit_clients(s));
        if (!setup_certifies(s))
                return ask(s, "SELECT pg_reload_conf()", &said);
        CTL_TRY(ask(s, sql, &said));
        for (unsigned i = 0; i < QUERIES_MAX; i++, ctl_pause(100 * USEC_PER_MSEC)) {
                const char *answer;

                CTL_TRY(ask(s, "SELECT " HAS_CERTIFICATE, &answer));
                if (strcmp(answer, "t") == 0)
                        return CTL_YES;
        }
        return ctl_fail(s->c, CTL_NO, "PostgreSQL does not take up its certificate; see its log");
}

static bool reload_tls(struct host *h, const struct conf_service *service)
{
        return postgres_ask(h, database_of(h, service), NULL, "SELECT pg_reload_conf()");
}

const struct setup_kind setup_postgres = {
        .name = "postgres",
        .passfile = "pgpass",
        .tls_dir = "/etc/ssl/failoverd",
        .find = postgres_find,
        .match = match,
        .describe = describe,
        .examine = examine,
        .release = release,
        .complete = complete,
        .reload_tls = reload_tls,
};
