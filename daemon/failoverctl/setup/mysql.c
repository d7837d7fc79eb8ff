/* MariaDB's and MySQL's part of the set-up: failoverd's accounts, the option file, and the server's unit. */
#include <fnmatch.h>
#include <inttypes.h>
#include <unistd.h>

#include "daemon/failoverctl/setup/internal.h"
#include "system/distribution.h"
#include "system/files.h"

#define OPTION_FILE "zz-failoverd.cnf" /* the last file of its folder wins */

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

/* --- A joining machine */

static bool replicates_from_first(const struct setup *s, const struct database *db)
{
        const struct config_member *first = config_find_member(s->plan.members, s->plan.first);
        const char *status = db->is_running ? mysql_ask(s->host, db, NULL, "SHOW REPLICA STATUS;")
                                            : NULL;
        const char *tab = status ? strchr(status, '\t') : NULL;
        char source[HOST_SIZE];

        /* The source is the second column. */
        return tab && sscanf(tab + 1, "%253[^\t]", source) == 1 &&
               (streq(first->address, source) || streq(first->name, source));
}

static enum ctl_exit match(struct setup *s, struct database *found)
{
        const struct database *first = s->plan.database;
        struct database *here = mysql_read(s->host, first->config_file);

        (void)found; /* a server that does not run is not among them */
        if (!here && first->config_file[0])
                return ctl_fail(
                        s->c, CTL_REFUSED,
                        "the server needs its own option file here, as on %s: create %s as root",
                        s->plan.first, first->config_file);
        if (!here || !streq(here->title, first->title))
                return ctl_fail(s->c, CTL_REFUSED, "this machine has %s, but needs %s like %s",
                                here ? here->title : "no such server", first->title, s->plan.first);
        here->port = first->port;
        s->own.database = here;
        s->own.keeps_data = replicates_from_first(s, here);
        return CTL_YES;
}

/* --- The configuration */

/* A server with its own option file may run beside the usual one, so its further ports follow from its own. */
static bool is_further(const struct database *db)
{
        return db->config_file[0] && db->port != MYSQL_USUAL_PORT;
}

/* 33072 and 33074 for 3307. */
static int64_t further_port(const struct database *db, int64_t digit)
{
        return db->port * 10 + 9 <= UINT16_MAX ? db->port * 10 + digit : db->port - digit;
}

static void describe(struct host *h, const struct database *db, struct setup_text *t)
{
        (void)h;
        if (!streq(db->user, "mysql"))
                setup_text_option(t, "user", db->user);
        if (db->port != MYSQL_USUAL_PORT)
                setup_text_line(t, "port = %" PRId64, db->port);
        if (!streq(db->socket, distribution_find("")->mysql_socket))
                setup_text_option(t, "socket", db->socket);
        setup_text_option(t, "config_file", db->config_file);
        if (db->is_mariadb && is_further(db))
                setup_text_line(t, "copy_port = %" PRId64, further_port(db, 4));
}

/* --- The option file */

static const char *main_option_file(const struct setup *s)
{
        if (s->own.database->config_file[0])
                return s->own.database->config_file;
        return file_exists("/etc/mysql/my.cnf") ? "/etc/mysql/my.cnf" : "/etc/my.cnf";
}

static const char *option_path(const struct setup *s, const char *name)
{
        const struct distribution *d = distribution_find("");

        return host_print(s->host, "%s%s",
                          s->own.database->is_mariadb ? d->mariadb_options : d->mysql_options,
                          name);
}

/* That of a further server has a name that no "!includedir" takes. */
static const char *own_options(const struct setup *s)
{
        const char *config_file = s->own.database->config_file;

        return config_file[0] ? host_print(s->host, "%s-failoverd", config_file)
                              : option_path(s, OPTION_FILE);
}

/* Under a new name for its binary log, MariaDB would forget its GTIDs. */
static bool keeps_own(const struct setup *s, const char *line)
{
        return s->own.database->has_log && fnmatch("log_bin *", line, 0) == 0;
}

/* The manual's example, without its heading. */
static void put_options(const struct setup *s, struct setup_text *t)
{
        const char *line = strchr(
                s->own.database->is_mariadb ? setup_example_mariadb : setup_example_mysql, '[');

        for (const char *end; (end = strchr(line, '\n')); line = end + 1)
                if (!keeps_own(s, line))
                        setup_text_line(t, "%.*s", (int)(end - line), line);
        if (is_further(s->own.database))
                setup_text_line(t, "\n# The usual server has that port.\n%s = %" PRId64,
                                s->own.database->is_mariadb ? "extra_port" : "admin_port",
                                further_port(s->own.database, 2));
        /* A database that is in use goes on listening where it did. Its agent adds the addresses that failoverd needs. */
        if (!s->plan.database->has_data)
                setup_text_line(t, "\nbind_address = *");
}

/* The my.cnf of Oracle's RPM includes no folder, and neither need that of a further server. */
static enum ctl_exit include_options(struct setup *s, const char *path)
{
        _cleanup_(freep) char *before = NULL;
        const char *after;

        if (file_read(main_option_file(s), &before) == 0 &&
            ((!s->own.database->config_file[0] && strstr(before, "!includedir")) ||
             strstr(before, path)))
                return CTL_YES;
        after = host_print(s->host, "%s\n!include %s\n", before ? before : "", path);
        if (file_write(main_option_file(s), after, 0644) < 0)
                return ctl_fail(s->c, CTL_NO, "cannot write %s", main_option_file(s));
        return CTL_YES;
}

/* MySQL reloads only a certificate that it can verify. */
static void put_tls(const struct setup *s, struct setup_text *t)
{
        const struct conf_path certificate = setup_tls_in_use(s, SETUP_CERTIFICATE);

        if (!setup_certifies(s) || streq(s->own.database->certificate, certificate.s))
                return;
        setup_text_line(t, "\n# For clients and standbys that use TLS.");
        setup_text_line(t, "ssl_cert = %s", certificate.s);
        setup_text_line(t, "ssl_key = %s", setup_tls_in_use(s, SETUP_KEY).s);
        if (!s->own.database->is_mariadb)
                setup_text_line(t, "ssl_ca = %s",
                                setup_tls_path(&setup_mysql, s->plan.service, SETUP_AUTHORITIES).s);
}

static enum ctl_exit write_options(struct setup *s)
{
        _cleanup_(setup_text_done) struct setup_text t = { 0 };
        const char *path = own_options(s);

        setup_text_line(&t,
                        "# The settings that failoverd needs. Written by \"failoverctl setup\".");
        put_options(s, &t);
        put_tls(s, &t);
        CTL_TRY(host_write_file(s->c, &(struct host_file){ path, setup_text_get(&t), NULL, 0644 }));
        return include_options(s, path);
}

/* --- Testing and changing */

/* No server reads a file of this name, but AppArmor lets it read this folder. */
static enum ctl_exit try_options(struct setup *s)
{
        const char *path = option_path(s, "failoverd.trial");
        _cleanup_(setup_text_done) struct setup_text t = { 0 };
        enum ctl_exit exit_status;
        bool ignored;

        setup_text_line(&t, "!include %s", main_option_file(s));
        put_options(s, &t);
        CTL_TRY(host_write_file(s->c, &(struct host_file){ path, setup_text_get(&t), NULL, 0644 }));
        exit_status = setup_preflight(s, path, &ignored);
        (void)unlink(path); /* it does no harm */
        return exit_status;
}

/* Debian's MariaDB has an account for its own user, with which failoverd can keep its other accounts up to date. */
static bool has_all_privileges(const struct setup *s)
{
        const struct database *db = s->own.database;
        const char *grants = mysql_ask(s->host, db, db->user, "SHOW GRANTS;");

        return grants &&
               fnmatch("GRANT ALL PRIVILEGES ON [*].[*] *WITH GRANT OPTION*", grants, 0) == 0;
}

static enum ctl_exit examine_first(struct setup *s)
{
        const struct database *db = s->own.database;
        const char *said;

        if (!db->exists)
                return CTL_YES;
        /* Clients may have certificates from the CA that the server has had so far. */
        if (!db->is_mariadb && file_exists(db->ca))
                CTL_TRY(setup_add_authorities(s, db->ca));
        if (!db->is_running)
                return ctl_fail(s->c, CTL_REFUSED,
                                "start %s first, so that failoverd can get its accounts",
                                db->title);
        said = mysql_ask(s->host, db, NULL, "SHOW REPLICA STATUS;");
        if (said)
                return said[0] ? ctl_fail(s->c, CTL_REFUSED,
                                          "this database is a replica; begin on its primary")
                               : CTL_YES;
        said = s->host->error;
        if (has_all_privileges(s))
                return CTL_YES;
        return ctl_fail(
                s->c, CTL_REFUSED,
                "cannot create failoverd's accounts: %s. For the time of the set-up, put the database's root password "
                "below [client] in /root/.my.cnf",
                said);
}

static enum ctl_exit examine(struct setup *s, bool *ret_restart)
{
        const struct database *db = s->own.database;
        const char *path = own_options(s);

        if (db->has_own_files)
                CTL_TRY(setup_object(
                        s,
                        "a server runs here with other option files than the usual ones, so it must be set up by hand"));
        if (file_exists(path))
                return ctl_fail(s->c, CTL_REFUSED,
                                "%s exists, and is never replaced; move it away first", path);
        if (db->config_file[0] && db->is_running && !db->unit[0])
                return ctl_fail(
                        s->c, CTL_REFUSED,
                        "no unit of systemd has the server of %s as its main process, so it cannot be taken over; %s",
                        db->config_file, setup_is_first(s) ? "start it by one" : "stop it");
        if (setup_is_first(s))
                CTL_TRY(examine_first(s));
        *ret_restart = db->is_running && !setup_clones(s);
        /* What is wrong with data that are moved away does not count. */
        return db->has_data && setup_clones(s) ? CTL_YES : try_options(s);
}

static bool needs_preparation(struct setup *s)
{
        return s->own.database->exists && !has_all_privileges(s);
}

static enum ctl_exit prepare(struct setup *s)
{
        _cleanup_(freep) char *self = realpath("/proc/self/exe", NULL);
        const char *statements;

        if (!needs_preparation(s))
                return CTL_YES;
        statements = HOST_RUN(s->host, NULL, self, "-c", s->c->options.config, "grants",
                              s->plan.service);
        CTL_TRY(host_check(s->host, statements));
        if (!mysql_ask(s->host, s->own.database, NULL, statements))
                return ctl_fail(s->c, CTL_NO, "cannot create failoverd's accounts: %s",
                                s->host->error);
        return CTL_YES;
}

/*
 * The socket would start the server when a client connects. Whenever MySQL's unit ends, even after a failed start, systemd
 * deletes the socket of the running server, so that unit is masked.
 */
static enum ctl_exit release(struct setup *s)
{
        static const char *const mariadbs[] = { "mariadb.socket", "mariadb.service", NULL };
        static const char *const mysqls[] = { "mysql.service", "mysqld.service", NULL };
        const struct database *db = s->own.database;
        const char *const own[] = { db->unit[0] ? db->unit : NULL, NULL };
        const char *const *units = db->config_file[0] ? own : db->is_mariadb ? mariadbs : mysqls;

        CTL_TRY(write_options(s));
        for (const char *const *unit = units; *unit; unit++) {
                if (!unit_is_loaded(*unit))
                        continue;
                if (!unit_stop(*unit))
                        return ctl_fail(s->c, CTL_NO, "%s does not stop", *unit);
                CTL_TRY(unit_control(s->host, "disable", *unit));
                if (units == mysqls)
                        CTL_TRY(unit_control(s->host, "mask", *unit));
        }
        return CTL_YES;
}

static bool reload_tls(struct host *h, const struct conf_service *service)
{
        struct database *db = database_new(h, "mysql");

        db->socket = ((const struct conf_mysql *)service->database)->socket;
        /* Neither goes into the binary log, where it would be an errant transaction. */
        return mysql_ask(h, db, NULL,
                         "/*M! FLUSH LOCAL SSL */; /*!80016 ALTER INSTANCE RELOAD TLS */;");
}

const struct setup_kind setup_mysql = {
        .name = "mysql",
        .passfile = "replication",
        .tls_dir = "/etc/mysql/failoverd", /* where AppArmor lets the server read */
        .find = mysql_find,
        .match = match,
        .describe = describe,
        .examine = examine,
        .needs_preparation = needs_preparation,
        .prepare = prepare,
        .release = release,
        .reload_tls = reload_tls,
};
