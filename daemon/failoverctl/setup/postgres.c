/* PostgreSQL's part of the set-up. Bootstrap and clone do most of it; what remains is TLS, and the clients' rule. */
#include <fcntl.h>
#include <glob.h>
#include <inttypes.h>
#include <libgen.h>
#include <pwd.h>
#include <string.h>
#include <sys/stat.h>

#include "daemon/failoverctl/setup/internal.h"
#include "election/base/memory.h"
#include "election/base/words.h"
#include "system/distribution.h"
#include "system/files.h"
#include "system/io.h"
#include "system/proc.h"

#define DEBIANS_CONFIGURATIONS "/etc/postgresql/"
#define USUAL_SOCKET_DIR "/var/run/postgresql"

enum {
        USUAL_PORT = 5432,
        FIRST_USERS_OID = 16384,
        QUERIES_MAX = 100, /* until a reload must have taken effect */
};

/* --- Finding. A database also has version, bin_dir, config_file, listen, system_id and is_standby. */

/* What the server would start with. free() it. */
static char *read_setting(const json_t *db, const char *name)
{
        _cleanup_(freep) char *program = setup_print("%s/postgres", text_at(db, "bin_dir"));
        _cleanup_(freep) char *file = setup_print("config_file=%s", text_at(db, "config_file"));
        _cleanup_(freep) char *dir = setup_print("%s", text_at(db, "config_file"));
        const char *data_dir = has_text(db, "data_dir") ? text_at(db, "data_dir") : dirname(dir);
        char *value;

        if (!setup_run(&(struct setup_command){ SETUP_ARGV(program, "-D", data_dir, "-c", file,
                                                           "-C", name),
                                                text_at(db, "user"), NULL },
                       &value))
                value[0] = '\0';
        return value;
}

static bool has_file(const json_t *db, const char *name)
{
        _cleanup_(freep) char *path = setup_print("%s/%s", text_at(db, "data_dir"), name);

        return file_exists(path);
}

/* Files of databases and of tables are named by their OIDs, and those of initdb are the low ones. */
static bool has_data(const json_t *db)
{
        _cleanup_(freep) char *pattern = setup_print("%s/{base,base/*,pg_tblspc}/[0-9]*",
                                                     text_at(db, "data_dir"));
        glob_t found = { 0 };
        bool has = false;

        (void)glob(pattern, GLOB_BRACE | GLOB_NOSORT, NULL, &found); /* or the list is empty */
        for (size_t i = 0; !has && i < found.gl_pathc; i++)
                has = strtoul(strrchr(found.gl_pathv[i], '/') + 1, NULL, 10) >= FIRST_USERS_OID;
        globfree(&found);
        return has;
}

/* It is the first field of the control file in every version. */
static void read_system_id(json_t *db)
{
        _cleanup_(freep) char *path = setup_print("%s/global/pg_control", text_at(db, "data_dir"));
        _cleanup_(closep) int fd = open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK);
        uint64_t id;

        if (fd >= 0 && read(fd, &id, sizeof(id)) == (ssize_t)sizeof(id))
                (void)json_object_set_new(db, "system_id", json_sprintf("%" PRIu64, id));
}

static void set_port(json_t *db, const char *text)
{
        unsigned long port = strtoul(text, NULL, 10);

        (void)json_object_set_new(db, "port", json_integer(port ? (json_int_t)port : USUAL_PORT));
}

static void read_tls(json_t *db)
{
        _cleanup_(freep) char *certificate = read_setting(db, "ssl_cert_file");
        _cleanup_(freep) char *key = read_setting(db, "ssl_key_file");
        _cleanup_(freep) char *ca = read_setting(db, "ssl_ca_file");

        setup_set_path(db, "certificate", certificate);
        if (!setup_certificate_is_real(text_at(db, "certificate"))) {
                (void)json_object_del(db, "certificate"); /* it is there */
                return;
        }
        setup_set_path(db, "key", key);
        setup_set_path(db, "ca", ca);
}

static void read_settings(json_t *db)
{
        _cleanup_(freep) char *port = read_setting(db, "port");
        _cleanup_(freep) char *listen = read_setting(db, "listen_addresses");
        _cleanup_(freep) char *sockets = read_setting(db, "unix_socket_directories");

        set_port(db, port);
        setup_set_text(db, "listen", listen);
        *strchrnul(sockets, ',') = '\0';
        setup_set_text(db, "socket", sockets[0] == '/' ? sockets : USUAL_SOCKET_DIR);
        read_tls(db);
}

/* A running server may have got these on its command line. */
static void read_pid_file(json_t *db)
{
        _cleanup_(freep) char *path = setup_print("%s/postmaster.pid", text_at(db, "data_dir"));
        _cleanup_(freep) char *text = NULL;
        char port[6], socket[CONF_VALUE_MAX];

        if (file_read(path, &text) < 0 ||
            sscanf(text, "%*[^\n] %*[^\n] %*[^\n] %5[0-9] %1023[^\n]", port, socket) != 2)
                return;
        set_port(db, port);
        if (socket[0] == '/')
                setup_set_text(db, "socket", socket);
}

static json_t *database_new(unsigned version)
{
        char bin_dir[PATH_MAX];

        distribution_find_postgres("", version, bin_dir, sizeof(bin_dir));
        return json_pack("{s:s, s:o, s:s, s:i, s:s, s:i, s:s}", "kind", "postgres", "title",
                         json_sprintf("PostgreSQL %u", version), "user", "postgres", "version",
                         (int)version, "bin_dir", bin_dir, "port", USUAL_PORT, "socket",
                         USUAL_SOCKET_DIR);
}

struct sighting {
        const char *data_dir;
        const char *config_file, *bin_dir; /* "": the usual ones */
        bool is_running;
};

static void add(json_t *list, const struct sighting *seen)
{
        _cleanup_(freep) char *path = setup_print("%s/PG_VERSION", seen->data_dir), *version = NULL;
        _cleanup_(freep) char *real = realpath(seen->data_dir, NULL);
        const struct passwd *owner;
        struct stat st;
        json_t *db;

        if (!real || find_by(list, "real_dir", real) || file_read(path, &version) < 0 ||
            stat(real, &st) < 0 || !(owner = getpwuid(st.st_uid)))
                return;
        db = database_new((unsigned)strtoul(version, NULL, 10));
        setup_set_text(db, "user", owner->pw_name);
        setup_set_text(db, "data_dir", seen->data_dir);
        setup_set_text(db, "real_dir", real);
        setup_set_path(db, "config_file",
                       seen->config_file[0] ? seen->config_file : "postgresql.conf");
        if (seen->bin_dir[0])
                setup_set_text(db, "bin_dir", seen->bin_dir);
        setup_set_bool(db, "exists", true);
        setup_set_bool(db, "has_data", has_data(db));
        setup_set_bool(db, "is_running", seen->is_running);
        setup_set_bool(db, "is_standby", has_file(db, "standby.signal"));
        read_system_id(db);
        read_settings(db);
        if (seen->is_running)
                read_pid_file(db);
        (void)json_array_append_new(list, db); /* fails only without memory */
}

/* The working directory has its links resolved; the pid file names it as the configuration does. */
static void add_running(pid_t pid, const char *dir, void *list)
{
        _cleanup_(freep) char *path = setup_print("%s/postmaster.pid", dir), *text = NULL;
        char config_file[PATH_MAX], program[PATH_MAX], named[CONF_VALUE_MAX];

        if (file_read(path, &text) < 0 || sscanf(text, "%*[0-9] %1023[^\n]", named) != 1)
                return;
        setup_argument_of(pid, "config_file=", config_file);
        if (!config_file[0])
                setup_argument_of(pid, "--config-file=", config_file);
        proc_read_link(pid, "exe", program, sizeof(program));
        add(list, &(struct sighting){ named, config_file, dirname(program), true });
}

static void add_debians(json_t *list, const char *config_file)
{
        json_auto_t *db = database_new(
                (unsigned)strtoul(config_file + strlen(DEBIANS_CONFIGURATIONS), NULL, 10));
        _cleanup_(freep) char *data_dir = NULL;

        setup_set_text(db, "config_file", config_file);
        data_dir = read_setting(db, "data_directory");
        add(list, &(struct sighting){ data_dir, config_file, "", false });
}

static bool is_installed(const json_t *db)
{
        _cleanup_(freep) char *program = setup_print("%s/postgres", text_at(db, "bin_dir"));

        return file_exists(program);
}

/* Red Hat's packages create no database, so the newest installed version stands for one that is yet to be made. */
static void add_installed(json_t *list)
{
        enum { VERSION_FIRST = 13, VERSION_LAST = 40 };

        for (unsigned version = VERSION_LAST; version >= VERSION_FIRST; version--) {
                json_auto_t *db = database_new(version);
                const char *bin_dir = text_at(db, "bin_dir");
                _cleanup_(freep) char *dir = NULL;

                if (!is_installed(db))
                        continue;
                if (strstr(bin_dir, "/usr/lib/postgresql/"))
                        dir = setup_print("/var/lib/postgresql/%u/main", version);
                else if (strstr(bin_dir, "/usr/pgsql-"))
                        dir = setup_print("/var/lib/pgsql/%u/data", version);
                setup_set_text(db, "data_dir", dir ? dir : "/var/lib/pgsql/data");
                (void)json_array_append(list, db); /* fails only without memory */
                return;
        }
}

static void find(json_t *list)
{
        size_t n_before = json_array_size(list);
        glob_t found = { 0 };

        setup_each_server("@(postgres|postmaster)", add_running, list);
        (void)glob(DEBIANS_CONFIGURATIONS "*/*/postgresql.conf", 0, NULL, &found); /* or none */
        for (size_t i = 0; i < found.gl_pathc; i++)
                add_debians(list, found.gl_pathv[i]);
        globfree(&found);
        (void)glob("/var/lib/{pgsql/data,pgsql/*/data,postgresql/*/*}", GLOB_BRACE, NULL, &found);
        for (size_t i = 0; i < found.gl_pathc; i++)
                add(list, &(struct sighting){ found.gl_pathv[i], "", "", false });
        globfree(&found);
        if (json_array_size(list) == n_before)
                add_installed(list);
}

/* The configuration comes with the clone, so the places are those of the first machine. */
static json_t *database_like(const json_t *first)
{
        json_t *db = database_new((unsigned)integer_at(first, "version"));

        if (!is_installed(db))
                setup_set_text(db, "bin_dir", text_at(first, "bin_dir"));
        setup_set_text(db, "user", text_at(first, "user"));
        setup_set_text(db, "data_dir", text_at(first, "data_dir"));
        setup_set_text(db, "config_file", text_at(first, "config_file"));
        return db;
}

static enum ctl_exit match(struct setup *s, const json_t *found)
{
        const json_t *first = value_at(s->plan, "database"), *other;
        const json_t *same = find_by(found, "system_id", text_at(first, "system_id"));
        bool is_kept = bool_at(same, "is_standby");
        const json_t *here = is_kept ? same
                                     : find_by(found, "data_dir", text_at(first, "data_dir"));
        json_t *db = bool_at(here, "exists") ? json_deep_copy(here) : database_like(first);
        char command[DISTRIBUTION_COMMAND_SIZE];
        size_t i;

        (void)json_object_set_new(s->own, "database", db); /* fails only without memory */
        setup_set_bool(s->own, "keeps_data", is_kept);
        distribution_install_postgres("", (unsigned)integer_at(first, "version"), command);
        if (integer_at(db, "version") != integer_at(first, "version"))
                return ctl_fail(s->c, CTL_REFUSED,
                                "%s has %s, but needs %s; move it away, and run: %s",
                                text_at(db, "data_dir"), text_at(db, "title"),
                                text_at(first, "title"), command);
        if (!is_installed(db))
                return ctl_fail(s->c, CTL_REFUSED, "%s is not installed here; run: %s",
                                text_at(first, "title"), command);
        json_array_foreach(found, i, other)
                if (other != here && bool_at(other, "is_running") &&
                    integer_at(other, "port") == integer_at(first, "port"))
                        return ctl_fail(s->c, CTL_REFUSED,
                                        "the database in %s has port %" PRId64
                                        ", which the service needs; stop and disable it",
                                        text_at(other, "data_dir"), integer_at(other, "port"));
        /* A copy that is no standby would pass for an old primary, and be rewound unasked. */
        if (here && here == same && !is_kept)
                setup_set_bool(db, "has_data", true);
        (void)json_object_set(db, "port", value_at(first, "port"));
        if (!is_kept) {
                setup_set_text(db, "socket", text_at(first, "socket"));
                setup_set_text(db, "listen", text_at(first, "listen"));
        }
        return CTL_YES;
}

/* --- The configuration */

static bool is_inside(const char *path, const char *dir)
{
        return strncmp(path, dir, strlen(dir)) == 0;
}

static bool listens_everywhere(const json_t *db)
{
        return strchr(text_at(db, "listen"), '*') || strstr(text_at(db, "listen"), "0.0.0.0");
}

static void describe(const json_t *db, struct setup_text *t)
{
        json_auto_t *usual = database_new((unsigned)integer_at(db, "version"));
        _cleanup_(freep) char *own_file = setup_print("%s/postgresql.conf",
                                                      text_at(db, "data_dir"));

        setup_text_line(t, "version = %" PRId64, integer_at(db, "version"));
        if (!is_at(db, "user", "postgres"))
                setup_text_option(t, "user", text_at(db, "user"));
        if (integer_at(db, "port") != USUAL_PORT)
                setup_text_line(t, "port = %" PRId64, integer_at(db, "port"));
        if (!is_at(db, "bin_dir", text_at(usual, "bin_dir")))
                setup_text_option(t, "bin_dir", text_at(db, "bin_dir"));
        if (!is_at(db, "config_file", own_file) &&
            !is_inside(text_at(db, "config_file"), DEBIANS_CONFIGURATIONS))
                setup_text_option(t, "config_file", text_at(db, "config_file"));
        if (!is_at(db, "socket", USUAL_SOCKET_DIR) && !is_at(db, "socket", "/run/postgresql"))
                setup_text_option(t, "socket_dir", text_at(db, "socket"));
        /* Another spelling of the same would ask for a restart. */
        if (listens_everywhere(db) && !is_at(db, "listen", "*"))
                setup_text_option(t, "listen", text_at(db, "listen"));
}

/* --- Testing and changing */

static bool is_under_patroni(const json_t *db)
{
        _cleanup_(closedirp) DIR *proc = has_file(db, "patroni.dynamic.json") ? opendir("/proc")
                                                                              : NULL;
        char name[32];

        for (pid_t pid; proc && (pid = proc_next(proc)) > 0;)
                if (proc_read(pid, "comm", name, sizeof(name)) > 0 &&
                    strcmp(name, "patroni\n") == 0)
                        return true;
        return false;
}

static enum ctl_exit examine(struct setup *s, bool *ret_restart)
{
        const json_t *db = setup_database(s);

        if (is_under_patroni(db))
                return ctl_fail(
                        s->c, CTL_REFUSED,
                        "Patroni manages this database; see \"Coming from Patroni\" in the manual");
        if (setup_is_first(s) && bool_at(db, "is_standby"))
                return ctl_fail(s->c, CTL_REFUSED,
                                "this database is a standby; begin on its primary");
        /* The clone tests the rest, against the master. */
        if (!setup_is_first(s) && !bool_at(s->own, "keeps_data"))
                return CTL_YES;
        SETUP_TRY(setup_preflight(s, NULL, ret_restart));
        *ret_restart |= bool_at(db, "is_running") && !listens_everywhere(db);
        return CTL_YES;
}

/* A server whose data go may have another port and socket than the service. The agent has not started yet. */
static enum ctl_exit release(struct setup *s)
{
        const json_t *db = setup_database(s);
        _cleanup_(freep) char *pg_ctl = setup_print("%s/pg_ctl", text_at(db, "bin_dir"));
        _cleanup_(freep) char *said = NULL;
        _cleanup_(freep) char *state = NULL;
        const char *dir = text_at(db, "data_dir"), *user = text_at(db, "user");
        const struct setup_command stop = {
                SETUP_ARGV(pg_ctl, "stop", "-m", "fast", "-t", "110", "-D", dir), user, NULL
        };
        const struct setup_command status = { SETUP_ARGV(pg_ctl, "status", "-D", dir), user, NULL };

        /* It is asked afterwards, because a server that an interrupted command has stopped can end at any moment. */
        if (setup_is_first(s) || bool_at(s->own, "keeps_data") || setup_run(&stop, &said) ||
            !setup_run(&status, &state))
                return CTL_YES;
        return ctl_fail(s->c, CTL_NO, "cannot stop PostgreSQL: %s", said);
}

/* @sql may use :'certificate' and :'key', which psql quotes. */
static bool query(const struct conf_service *service, const struct setup *s, const char *sql,
                  char **ret)
{
        const struct conf_postgres *pg = conf_service_postgres(service);
        _cleanup_(freep) char *psql = setup_print("%s%spsql", pg->bin_dir,
                                                  pg->bin_dir[0] ? "/" : "");
        _cleanup_(freep) char *port = setup_print("%u", pg->database.port);
        _cleanup_(freep) char *certificate = setup_print(
                "certificate=%s", s ? setup_tls_in_use(s, SETUP_CERTIFICATE).s : "");
        _cleanup_(freep) char *key = setup_print("key=%s",
                                                 s ? setup_tls_in_use(s, SETUP_KEY).s : "");

        return setup_run(&(struct setup_command){ SETUP_ARGV(SETUP_PGOPTIONS, psql, "-XAtqw", "-v",
                                                             "ON_ERROR_STOP=1", "-v", certificate,
                                                             "-v", key, "-h", pg->socket_dir, "-p",
                                                             port, "-d", "postgres"),
                                                  pg->database.user, sql },
                         ret);
}

static enum ctl_exit ask(struct setup *s, const char *sql, char **ret)
{
        return query(setup_service(s), s, sql, ret)
                       ? CTL_YES
                       : ctl_fail(s->c, CTL_NO, "PostgreSQL says: %s", *ret);
}

static enum ctl_exit admit_clients(struct setup *s)
{
        _cleanup_(freep) char *rule = setup_print("hostssl all all %s scram-sha-256",
                                                  text_at(s->plan, "clients"));
        _cleanup_(freep) char *path = NULL;

        if (!has_text(s->plan, "clients"))
                return CTL_YES;
        SETUP_TRY(ask(s, "SHOW hba_file", &path));
        /* The database's user has chosen the path, so root does not write to it. */
        return setup_do(
                s->c, "add the clients' rule",
                &(struct setup_command){
                        SETUP_ARGV("sh", "-c",
                                   "grep -qxF \"$1\" \"$0\" || printf '\\n%s\\n' \"$1\" >>\"$0\"",
                                   path, rule),
                        text_at(s->own, "database.user"), NULL });
}

/* Bootstrap leaves a server alone that the standbys can reach, but it must listen on the virtual IP, too. */
static enum ctl_exit restart_to_listen(struct setup *s)
{
        _cleanup_(freep) char *listens = NULL;

        if (!bool_at(s->own, "restarts"))
                return CTL_YES;
        SETUP_TRY(ask(s, "SELECT current_setting('listen_addresses') ~ '[*]|0[.]0[.]0[.]0'",
                      &listens));
        return strcmp(listens, "t") == 0 ? CTL_YES : setup_order(s, SETUP_ARGV("restart"));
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
        _cleanup_(freep) char *said = NULL;

        SETUP_TRY(admit_clients(s));
        SETUP_TRY(restart_to_listen(s));
        SETUP_TRY(ask(s, sql, &said));
        for (unsigned i = 0; i < QUERIES_MAX; i++, ctl_pause(100 * USEC_PER_MSEC)) {
                _cleanup_(freep) char *answer = NULL;

                SETUP_TRY(ask(s, "SELECT " HAS_CERTIFICATE, &answer));
                if (strcmp(answer, "t") == 0)
                        return CTL_YES;
        }
        return ctl_fail(s->c, CTL_NO, "PostgreSQL does not take up its certificate; see its log");
}

static bool reload_tls(const struct conf_service *service, char **ret)
{
        return query(service, NULL, "SELECT pg_reload_conf()", ret);
}

const struct setup_kind setup_postgres = {
        .name = "postgres",
        .passfile = "pgpass",
        .tls_dir = "/etc/ssl/failoverd",
        .find = find,
        .match = match,
        .describe = describe,
        .examine = examine,
        .release = release,
        .complete = complete,
        .reload_tls = reload_tls,
};
