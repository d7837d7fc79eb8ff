/* MariaDB's and MySQL's part of the set-up: failoverd's accounts, the option file, and the server's unit. */
#include <fnmatch.h>
#include <inttypes.h>
#include <string.h>

#include "daemon/failoverctl/machine/manager.h"
#include "daemon/failoverctl/setup/internal.h"
#include "election/base/words.h"
#include "system/distribution.h"
#include "system/files.h"
#include "system/io.h"

#define SERVERS "@(mariadbd|mysqld)"
#define OPTION_FILE "zz-failoverd.cnf" /* the last file of its folder wins */

enum { USUAL_PORT = 3306 };

/* clang-format off */
#define EMBED(name) \
        extern const char setup_example_##name[]; \
        __asm__(".pushsection .rodata\n" \
                "setup_example_" #name ": .incbin \"docs/examples/" #name ".cnf\"\n" \
                ".byte 0\n" \
                ".popsection");
EMBED(mariadb)
EMBED(mysql)
/* clang-format on */

/* --- Finding. A database also has is_mariadb, has_log and has_own_files. */

/* The last value of the option @pattern in what "--print-defaults" says, or @usual. free() it. */
static char *option_in(const char *arguments, const char *pattern, const char *usual)
{
        _cleanup_(freep) char *copy = setup_print("%s", arguments);
        _cleanup_(freep) char *whole = setup_print("--?(loose[-_])%s=*", pattern);
        const char *value = usual;

        for (char *rest = copy, *word; (word = strsep(&rest, " \n"));)
                if (fnmatch(whole, word, FNM_EXTMATCH) == 0)
                        value = strchr(word, '=') + 1;
        return setup_print("%s", value);
}

static void read_tls(json_t *db, const char *arguments)
{
        /* MySQL takes these files from its data directory if no option names others. */
        bool finds = !bool_at(db, "is_mariadb");
        _cleanup_(freep) char *certificate = option_in(arguments, "ssl[-_]cert",
                                                       finds ? "server-cert.pem" : "");
        _cleanup_(freep) char *key = option_in(arguments, "ssl[-_]key",
                                               finds ? "server-key.pem" : certificate);
        _cleanup_(freep) char *ca = option_in(arguments, "ssl[-_]ca", finds ? "ca.pem" : "");

        setup_set_path(db, "ca", ca);
        setup_set_path(db, "certificate", certificate);
        if (!setup_certificate_is_real(text_at(db, "certificate"))) {
                (void)json_object_del(db, "certificate"); /* it is there */
                return;
        }
        setup_set_path(db, "key", key);
}

static void read_options(json_t *db, const char *arguments)
{
        _cleanup_(freep) char *dir = option_in(arguments, "datadir", "/var/lib/mysql");
        _cleanup_(freep) char *port = option_in(arguments, "port", "3306");
        _cleanup_(freep) char *user = option_in(arguments, "user", "mysql");
        _cleanup_(freep) char *socket = option_in(arguments, "socket",
                                                  distribution_find("")->mysql_socket);

        for (size_t n = strlen(dir); n > 1 && dir[n - 1] == '/'; n--)
                dir[n - 1] = '\0';
        setup_set_text(db, "data_dir", dir);
        setup_set_text(db, "user", user);
        setup_set_text(db, "socket", socket);
        (void)json_object_set_new(db, "port", json_integer(strtol(port, NULL, 10)));
        setup_set_bool(db, "has_log", fnmatch("*[-]-log[-_]bin[= ]*", arguments, 0) == 0);
        read_tls(db, arguments);
}

/* Each database is a directory. */
static void read_data(json_t *db)
{
        static const char own[] = "@(.*|#*|lost+found|mysql|performance_schema|sys)";
        _cleanup_(closedirp) DIR *d = opendir(text_at(db, "data_dir"));

        for (const struct dirent *entry; d && (entry = readdir(d));) {
                _cleanup_(freep) char *path = setup_print("%s/%s/", text_at(db, "data_dir"),
                                                          entry->d_name);

                if (strcmp(entry->d_name, "mysql") == 0)
                        setup_set_bool(db, "exists", true);
                if (fnmatch(own, entry->d_name, FNM_EXTMATCH) != 0 && file_exists(path))
                        setup_set_bool(db, "has_data", true);
        }
}

static void note_server(pid_t pid, const char *dir, void *db)
{
        _cleanup_(freep) char *real = realpath(text_at(db, "data_dir"), NULL);
        char file[PATH_MAX];

        setup_argument_of(pid, "--defaults-file=", file);
        if (real && strcmp(real, dir) == 0)
                setup_set_bool(db, "is_running", true);
        if (file[0] || !real || strcmp(real, dir) != 0)
                setup_set_bool(db, "has_own_files", true);
}

static bool add(json_t *list, const char *server)
{
        _cleanup_(freep) char *version = NULL, *arguments = NULL;
        unsigned major, minor;
        bool is_mariadb;
        json_t *db;

        if (!file_exists(server) ||
            !setup_run(&(struct setup_command){ .argv = SETUP_ARGV(server, "--version") },
                       &version) ||
            !setup_run(&(struct setup_command){ .argv = SETUP_ARGV(server, "--print-defaults") },
                       &arguments) ||
            sscanf(version, "%*s Ver %4u.%4u", &major, &minor) != 2) /* NOLINT: four digits fit */
                return false;
        is_mariadb = strstr(version, WORDS_OF(mariadbd, "MariaDB"));
        db = json_pack("{s:s, s:o, s:b}", "kind", "mysql", "title",
                       json_sprintf("%s %u.%u", is_mariadb ? "MariaDB" : "MySQL", major, minor),
                       "is_mariadb", is_mariadb);
        read_options(db, arguments);
        read_data(db);
        setup_each_server(SERVERS, note_server, db);
        return json_array_append_new(list, db) == 0;
}

static void find(json_t *list)
{
        static const char *const servers[] = { "/usr/sbin/mariadbd", "/usr/libexec/mariadbd",
                                               "/usr/sbin/mysqld", "/usr/libexec/mysqld" };

        for (size_t i = 0; i < sizeof(servers) / sizeof(servers[0]); i++)
                if (add(list, servers[i]))
                        return;
}

/* --- Asking the server */

struct session {
        const char *socket;
        const char *user; /* NULL: root, with the password in its ~/.my.cnf if it needs one */
};

static bool query(const struct session *session, const char *sql, char **ret)
{
        const char *client = file_exists("/usr/bin/mariadb") ? "mariadb" : "mysql";
        _cleanup_(freep) char *user = setup_print("--user=%s",
                                                  session->user ? session->user : "root");
        _cleanup_(freep) char *input = setup_print("%s\n", sql);

        return setup_run(&(struct setup_command){ SETUP_ARGV(client, "-NB", user, "--socket",
                                                             session->socket),
                                                  session->user, input },
                         ret);
}

static bool replicates_from_first(const struct setup *s, const json_t *db)
{
        const struct session root = { .socket = text_at(db, "socket") };
        const json_t *first = find_by(value_at(s->plan, "members"), "name",
                                      text_at(s->plan, "first"));
        _cleanup_(freep) char *status = NULL;
        char source[HOST_SIZE];
        const char *tab;

        /* The source is the second column. */
        return bool_at(db, "is_running") && query(&root, "SHOW REPLICA STATUS;", &status) &&
               (tab = strchr(status, '\t')) && sscanf(tab + 1, "%253[^\t]", source) == 1 &&
               (is_at(first, "address", source) || is_at(first, "name", source));
}

static enum ctl_exit match(struct setup *s, const json_t *found)
{
        const json_t *first = value_at(s->plan, "database"),
                     *here = find_by(found, "kind", "mysql");
        json_t *db;

        if (!is_at(here, "title", text_at(first, "title")))
                return ctl_fail(s->c, CTL_REFUSED, "this machine has %s, but needs %s like %s",
                                here ? text_at(here, "title") : "no such server",
                                text_at(first, "title"), text_at(s->plan, "first"));
        db = json_deep_copy(here);
        (void)json_object_set(db, "port",
                              value_at(first, "port")); /* these fail only without memory */
        (void)json_object_set_new(s->own, "database", db);
        setup_set_bool(s->own, "keeps_data", replicates_from_first(s, db));
        return CTL_YES;
}

static void describe(const json_t *db, struct setup_text *t)
{
        if (!is_at(db, "user", "mysql"))
                setup_text_option(t, "user", text_at(db, "user"));
        if (integer_at(db, "port") != USUAL_PORT)
                setup_text_line(t, "port = %" PRId64, integer_at(db, "port"));
        if (!is_at(db, "socket", distribution_find("")->mysql_socket))
                setup_text_option(t, "socket", text_at(db, "socket"));
        setup_text_option(t, "config_file", text_at(db, "config_file"));
}

/* --- The option file */

static const char *main_option_file(void)
{
        return file_exists("/etc/mysql/my.cnf") ? "/etc/mysql/my.cnf" : "/etc/my.cnf";
}

static char *option_path(const json_t *db, const char *name)
{
        const struct distribution *d = distribution_find("");

        return setup_print("%s%s",
                           bool_at(db, "is_mariadb") ? d->mariadb_options : d->mysql_options, name);
}

/* The manual's example, without its heading. Under a new name for its binary log, MariaDB would forget its GTIDs. */
static void put_options(const json_t *db, struct setup_text *t)
{
        const char *line = strchr(
                bool_at(db, "is_mariadb") ? setup_example_mariadb : setup_example_mysql, '[');

        for (const char *end; (end = strchr(line, '\n')); line = end + 1)
                if (!bool_at(db, "has_log") || fnmatch("log_bin *", line, 0) != 0)
                        setup_text_line(t, "%.*s", (int)(end - line), line);
}

/* The my.cnf of Oracle's RPM includes no folder. */
static enum ctl_exit include_options(struct setup *s, const char *path)
{
        _cleanup_(freep) char *before = NULL, *after = NULL;

        if (file_read(main_option_file(), &before) == 0 &&
            (strstr(before, "!includedir") || strstr(before, path)))
                return CTL_YES;
        after = setup_print("%s\n!include %s\n", before ? before : "", path);
        if (file_write(main_option_file(), after, 0644) < 0)
                return ctl_fail(s->c, CTL_NO, "cannot write %s", main_option_file());
        return CTL_YES;
}

/* MySQL reloads only a certificate that it can verify. */
static void put_tls(const struct setup *s, struct setup_text *t)
{
        const struct conf_path certificate = setup_tls_in_use(s, SETUP_CERTIFICATE);

        if (is_at(s->own, "database.certificate", certificate.s))
                return;
        setup_text_line(t, "\n# For clients and standbys that use TLS.");
        setup_text_line(t, "ssl_cert = %s", certificate.s);
        setup_text_line(t, "ssl_key = %s", setup_tls_in_use(s, SETUP_KEY).s);
        if (!bool_at(s->own, "database.is_mariadb"))
                setup_text_line(
                        t, "ssl_ca = %s",
                        setup_tls_path(&setup_mysql, text_at(s->plan, "service"), SETUP_AUTHORITIES)
                                .s);
}

static enum ctl_exit write_options(struct setup *s)
{
        const json_t *db = setup_database(s);
        _cleanup_(setup_text_done) struct setup_text t = { 0 };
        _cleanup_(freep) char *path = option_path(db, OPTION_FILE);

        setup_text_line(&t,
                        "# The settings that failoverd needs. Written by \"failoverctl setup\".");
        put_options(db, &t);
        put_tls(s, &t);
        SETUP_TRY(setup_write_file(s->c,
                                   &(struct setup_file){ path, setup_text_get(&t), NULL, 0644 }));
        return include_options(s, path);
}

/* --- Testing and changing */

/* No server reads a file of this name, but AppArmor lets it read this folder. */
static enum ctl_exit try_options(struct setup *s)
{
        _cleanup_(freep) char *path = option_path(setup_database(s), "failoverd.trial");
        _cleanup_(setup_text_done) struct setup_text t = { 0 };
        enum ctl_exit exit_status;
        bool ignored;

        setup_text_line(&t, "!include %s", main_option_file());
        put_options(setup_database(s), &t);
        SETUP_TRY(setup_write_file(s->c,
                                   &(struct setup_file){ path, setup_text_get(&t), NULL, 0644 }));
        exit_status = setup_preflight(s, path, &ignored);
        (void)unlink(path); /* it does no harm */
        return exit_status;
}

/* Debian's MariaDB has an account for its own user, with which failoverd can keep its other accounts up to date. */
static bool has_all_privileges(const json_t *db)
{
        const struct session own = { text_at(db, "socket"), text_at(db, "user") };
        _cleanup_(freep) char *grants = NULL;

        return query(&own, "SHOW GRANTS;", &grants) &&
               fnmatch("GRANT ALL PRIVILEGES ON [*].[*] *WITH GRANT OPTION*", grants, 0) == 0;
}

static enum ctl_exit examine_first(struct setup *s)
{
        const json_t *db = setup_database(s);
        const struct session root = { .socket = text_at(db, "socket") };
        _cleanup_(freep) char *said = NULL;

        if (!bool_at(db, "exists"))
                return CTL_YES;
        /* Clients may have certificates from the CA that the server has had so far. */
        if (!bool_at(db, "is_mariadb") && file_exists(text_at(db, "ca")))
                SETUP_TRY(setup_add_authorities(s, text_at(db, "ca")));
        if (!bool_at(db, "is_running"))
                return ctl_fail(s->c, CTL_REFUSED,
                                "start %s first, so that failoverd can get its accounts",
                                text_at(db, "title"));
        if (query(&root, "SHOW REPLICA STATUS;", &said))
                return said[0] ? ctl_fail(s->c, CTL_REFUSED,
                                          "this database is a replica; begin on its primary")
                               : CTL_YES;
        if (has_all_privileges(db))
                return CTL_YES;
        return ctl_fail(
                s->c, CTL_REFUSED,
                "cannot create failoverd's accounts: %s. For the time of the set-up, put the database's root password "
                "below [client] in /root/.my.cnf",
                said);
}

static enum ctl_exit examine(struct setup *s, bool *ret_restart)
{
        const json_t *db = setup_database(s);
        _cleanup_(freep) char *path = option_path(db, OPTION_FILE);

        if (bool_at(db, "has_own_files"))
                SETUP_TRY(setup_object(
                        s,
                        "a server runs here with other option files than the usual ones, so it must be set up by hand"));
        if (file_exists(path))
                return ctl_fail(s->c, CTL_REFUSED,
                                "%s exists, and is never replaced; move it away first", path);
        if (setup_is_first(s))
                SETUP_TRY(examine_first(s));
        *ret_restart = bool_at(db, "is_running") &&
                       (setup_is_first(s) || bool_at(s->own, "keeps_data"));
        /* What is wrong with data that are moved away does not count. */
        return bool_at(db, "has_data") && !setup_is_first(s) && !bool_at(s->own, "keeps_data")
                       ? CTL_YES
                       : try_options(s);
}

static enum ctl_exit prepare(struct setup *s)
{
        const json_t *db = setup_database(s);
        const struct session root = { .socket = text_at(db, "socket") };
        _cleanup_(freep) char *self = realpath("/proc/self/exe", NULL), *statements = NULL,
                              *said = NULL;

        if (!bool_at(db, "exists") || has_all_privileges(db))
                return CTL_YES;
        if (!setup_run(&(struct setup_command){ .argv = SETUP_ARGV(self, "-c", s->c->options.config,
                                                                   "grants",
                                                                   text_at(s->plan, "service")) },
                       &statements))
                return ctl_fail(s->c, CTL_NO, "%s", statements);
        return query(&root, statements, &said)
                       ? CTL_YES
                       : ctl_fail(s->c, CTL_NO, "cannot create failoverd's accounts: %s", said);
}

static enum ctl_exit systemctl(struct setup *s, const char *verb, const char *unit)
{
        _cleanup_(freep) char *what = setup_print("%s %s", verb, unit);

        return setup_do(s->c, what,
                        &(struct setup_command){ .argv = SETUP_ARGV("systemctl", verb, unit) });
}

/*
 * The socket would start the server when a client connects. Whenever MySQL's unit ends, even after a failed start, systemd
 * deletes the socket of the running server, so that unit is masked.
 */
static enum ctl_exit release(struct setup *s)
{
        static const char *const mariadbs[] = { "mariadb.socket", "mariadb.service", NULL };
        static const char *const mysqls[] = { "mysql.service", "mysqld.service", NULL };
        bool is_mariadb = bool_at(s->own, "database.is_mariadb");

        SETUP_TRY(write_options(s));
        for (const char *const *unit = is_mariadb ? mariadbs : mysqls; *unit; unit++) {
                if (!manager_is_loaded(*unit))
                        continue;
                if (!manager_stop(*unit))
                        return ctl_fail(s->c, CTL_NO, "%s does not stop", *unit);
                SETUP_TRY(systemctl(s, "disable", *unit));
                if (!is_mariadb)
                        SETUP_TRY(systemctl(s, "mask", *unit));
        }
        return CTL_YES;
}

static bool reload_tls(const struct conf_service *service, char **ret)
{
        const struct session root = {
                .socket = ((const struct conf_mysql *)service->database)->socket
        };

        /* Neither goes into the binary log, where it would be an errant transaction. */
        return query(&root, "/*M! FLUSH LOCAL SSL */; /*!80016 ALTER INSTANCE RELOAD TLS */;", ret);
}

const struct setup_kind setup_mysql = {
        .name = "mysql",
        .passfile = "replication",
        .tls_dir = "/etc/mysql/failoverd", /* where AppArmor lets the server read */
        .find = find,
        .match = match,
        .describe = describe,
        .examine = examine,
        .prepare = prepare,
        .release = release,
        .reload_tls = reload_tls,
};
