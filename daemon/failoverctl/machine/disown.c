/* The database's agent changes what its user owns. Option files and units need root. */
#include "daemon/failoverctl/machine/disown.h"

#include <errno.h>
#include <fnmatch.h>
#include <glob.h>
#include <limits.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <systemd/sd-daemon.h>
#include <unistd.h>

#include "daemon/executor/member-list.h"
#include "daemon/failoverctl/host/host.h"
#include "election/base/memory.h"
#include "election/base/try.h"
#include "election/base/words.h"
#include "system/files.h"

enum { INCLUDE_DEPTH_MAX = 10 }; /* as in the servers */

#define SERVER_CERTIFICATE "failoverd.pem" /* which the agent puts into MariaDB's data directory */

/* --- The option files of MariaDB and MySQL */

struct edit {
        bool is_primary;
        bool only_reads;
        bool has_server_id;
        unsigned server_id; /* failoverd has given one on the command line */
        struct address listens[1 + CONF_VIPS_MAX]; /* likewise, unless bind_address has them */
        size_t n_listens;
        bool has_certificate;
        char certificate[PATH_MAX]; /* likewise, with its key; or empty */
        char failed[PATH_MAX];
};

/* @names has a space before and after each. */
static bool sets_one_of(const char *line, const char *names)
{
        char name[64] = "", word[sizeof(name) + 2];

        if (sscanf(line, " %63[a-z_-]", name) != 1)
                return false;
        for (char *dash; (dash = strchr(name, '-'));)
                *dash = '_';
        words_print(word, sizeof(word), " %s ", name + (strncmp(name, "loose_", 6) == 0 ? 6 : 0));
        return strstr(names, word) != NULL;
}

/*
 * Appends a comma and @a to @added, unless the value @list of bind_address has it, or may have it:
 * by a wildcard or a host name.
 */
static void add_if_lacking(struct buffer *added, const char *list, const struct address *a)
{
        _cleanup_(freep) char *copy = must_copy(list, strlen(list));
        char text[ADDRESS_SIZE], *rest;
        struct address listed;

        /* The server does not start with an address that the machine lacks. */
        if (a->family == AF_UNSPEC || address_is_loopback(a) || !member_address_is_here(a))
                return;
        for (char *one = strtok_r(copy, ",", &rest); one; one = strtok_r(NULL, ",", &rest))
                if (strcmp(one, "localhost") != 0 &&
                    (address_parse(one, &listed) < 0 || address_equal(&listed, a) ||
                     address_equal(&listed, &(struct address){ .family = listed.family })))
                        return;
        address_print(a, text, sizeof(text));
        buffer_put_text(added, ",");
        buffer_put_text(added, text);
}

/* Without those addresses, the unit's start would cut off the clients and the standbys. */
static void put_bind_address(const struct edit *e, struct buffer *b, const char *line)
{
        _cleanup_(buffer_done) struct buffer added = { 0 };
        size_t end = strcspn(line, "=");
        char list[1024];

        end += strspn(line + end, "= \t\"'");
        if (sscanf(line + end, "%1023[^ \t\r\"'#]", list) == 1) {
                end += strlen(list);
                for (size_t i = 0; i < e->n_listens; i++)
                        add_if_lacking(&added, list, &e->listens[i]);
        }
        buffer_put(b, line, end);
        buffer_put(b, added.bytes, added.n);
        buffer_put_text(b, line + end);
}

/* The standbys go on requiring TLS, and would stop replicating from a server without it. */
static void put_certificate(struct buffer *b, const char *path)
{
        char lines[2 * PATH_MAX + 32];

        words_print(lines, sizeof(lines), "ssl_cert = \"%s\"\nssl_key = \"%s\"\n", path, path);
        buffer_put_text(b, lines);
}

static void put_line(struct edit *e, struct buffer *b, const char *line)
{
        bool closes = sets_one_of(line, " read_only super_read_only ");
        char id[32];

        e->has_server_id |= sets_one_of(line, " server_id ");
        if (closes && !e->has_server_id && !e->only_reads) {
                words_print(id, sizeof(id), "server_id = %u\n", e->server_id);
                buffer_put_text(b, id);
        }
        e->has_certificate |= sets_one_of(line, " ssl_cert ssl_key ");
        if (closes && e->certificate[0] && !e->has_certificate && !e->only_reads)
                put_certificate(b, e->certificate);
        if ((closes && e->is_primary) ||
            sets_one_of(
                    line,
                    " skip_slave_start skip_replica_start rpl_semi_sync_master_enabled rpl_semi_sync_source_enabled "))
                buffer_put_text(b, "# until failoverctl remove: ");
        if (sets_one_of(line, " bind_address "))
                put_bind_address(e, b, line);
        else
                buffer_put_text(b, line);
}

static int rewrite(const char *path, const char *text)
{
        _cleanup_(freep) char *real = realpath(path, NULL);
        struct stat before;

        if (!real || stat(real, &before) < 0)
                return -errno;
        TRY(file_write(real, text, before.st_mode & 07777));
        return lchown(real, before.st_uid, before.st_gid) < 0 ? -errno : 0;
}

static int edit_file(struct edit *e, const char *path, unsigned depth);

static int edit_folder(struct edit *e, const char *path, unsigned depth)
{
        char pattern[PATH_MAX];
        glob_t found;
        int r = 0;

        words_print(pattern, sizeof(pattern), "%s/*.cnf", path);
        if (glob(pattern, 0, NULL, &found) != 0)
                return 0;
        for (size_t i = 0; r == 0 && i < found.gl_pathc; i++)
                r = edit_file(e, found.gl_pathv[i], depth);
        globfree(&found);
        return r;
}

static int edit_file(struct edit *e, const char *path, unsigned depth)
{
        _cleanup_(buffer_done) struct buffer b = { 0 };
        _cleanup_(freep) char *text = NULL;
        char other[PATH_MAX], *rest, *line;
        size_t size;

        if (depth > INCLUDE_DEPTH_MAX || !file_exists(path))
                return 0;
        words_print(e->failed, sizeof(e->failed), "%s", path);
        TRY(file_read(path, &text));
        size = strlen(text) + 1;
        for (rest = text; (line = strsep(&rest, "\n"));) {
                if (sscanf(line, " !includedir %1000s", other) == 1)
                        TRY(edit_folder(e, other, depth + 1));
                else if (sscanf(line, " !include %1000s", other) == 1)
                        TRY(edit_file(e, other, depth + 1));
                put_line(e, &b, line);
                buffer_put_u8(&b, rest ? '\n' : '\0');
        }
        words_print(e->failed, sizeof(e->failed), "%s", path);
        return e->only_reads || b.n == size ? 0 : rewrite(path, (const char *)b.bytes);
}

static int edit_all(struct edit *e, const struct conf_mysql *m)
{
        if (m->config_file[0])
                return edit_file(e, m->config_file, 0);
        TRY(edit_file(e, "/etc/my.cnf", 0));
        return edit_file(e, "/etc/mysql/my.cnf", 0);
}

/* --- Units */

/* A terminal or a login that ends, or timeout(1), must not leave the database stopped. */
static enum ctl_exit restart_under(struct ctl *c, const char *unit, bool is_primary)
{
        json_auto_t *lines = json_array();
        enum ctl_exit exit_status;
        sighandler_t on_interrupt, on_termination;

        if (!unit_is_loaded(unit))
                return ctl_fail(
                        c, CTL_NO,
                        "%s is masked, missing or invalid, so the database is left as it is; repair the unit, and repeat this command",
                        unit);
        (void)signal(SIGHUP, SIG_IGN);
        (void)signal(SIGPIPE, SIG_IGN);
        on_interrupt = signal(SIGINT, SIG_IGN);
        on_termination = signal(SIGTERM, SIG_IGN);
        exit_status = ctl_run_agent_job(c, "stop", is_primary, lines);
        if (exit_status == CTL_YES && !unit_start(unit))
                exit_status = ctl_fail(
                        c, CTL_NO,
                        "the database is down, because its unit does not start; see \"journalctl -u %s\"",
                        unit);
        (void)signal(SIGINT, on_interrupt);
        (void)signal(SIGTERM, on_termination);
        return exit_status;
}

static enum ctl_exit disown_mysql(struct ctl *c, const struct conf_service *s, bool is_primary,
                                  char *ret_unit)
{
        const struct conf_mysql *m = (const struct conf_mysql *)s->database;
        const struct conf_member *self = conf_member_by_id(c->conf, c->conf->self);
        struct edit e = { .is_primary = is_primary,
                          .only_reads = true,
                          .server_id = 7000U + c->conf->self };
        const char *unit = "mariadb.service";
        int r;

        if (self)
                e.listens[e.n_listens++] = self->address;
        for (size_t i = 0; i < s->n_vips; i++)
                e.listens[e.n_listens++] = s->vips[i]->address;
        words_print(e.certificate, sizeof(e.certificate), "%s/" SERVER_CERTIFICATE,
                    m->database.data_dir);
        if (!file_exists(e.certificate))
                e.certificate[0] = '\0';
        r = edit_all(&e, m);
        e.only_reads = false;
        if (r == 0)
                r = edit_all(&e, m);
        if (r < 0)
                return ctl_fail(c, CTL_NO, "cannot edit %s: %s", e.failed, strerror(-r));
        /* The distribution's unit would start another server. */
        if (m->config_file[0] || m->bin_dir[0] || m->database.port != 3306 ||
            strcmp(m->database.data_dir, "/var/lib/mysql") != 0 || sd_booted() <= 0)
                return CTL_YES;
        if (!unit_exists(unit))
                unit = unit_exists("mysqld.service") ? "mysqld.service" : "mysql.service";
        if (unit_unmask(unit) && unit_enable(unit))
                words_print(ret_unit, CTL_URL_SIZE, "%s", unit);
        return CTL_YES;
}

/* The database's user can tamper with the agent, and must not choose what root enables or starts. */
static bool names_postgres_units(const json_t *line)
{
        static const char pattern[] = "postgresql?(-+([0-9])|@*).service";

        return fnmatch(pattern, text_at(line, "unit"), FNM_EXTMATCH | FNM_PATHNAME) == 0 &&
               fnmatch(pattern, text_at(line, "starter"), FNM_EXTMATCH | FNM_PATHNAME) == 0;
}

static enum ctl_exit disown_postgres(struct ctl *c, bool is_primary, char *ret_unit)
{
        json_auto_t *lines = json_array();
        enum ctl_exit exit_status = ctl_run_agent_job(c, "disown", is_primary, lines);
        const json_t *line;
        size_t i;

        json_array_foreach(lines, i, line)
                if (names_postgres_units(line) && sd_booted() > 0 &&
                    unit_enable(text_at(line, "starter")))
                        words_print(ret_unit, CTL_URL_SIZE, "%s", text_at(line, "unit"));
        return exit_status;
}

void disown_relieve_unit(struct ctl *c, bool disables)
{
        const struct conf_service *s = c->conf ? conf_service_by_name(c->conf,
                                                                      c->options.arguments[0])
                                               : NULL;
        json_auto_t *lines = json_array();
        const json_t *line;
        size_t i;

        if (!s || !conf_service_postgres(s) || geteuid() != 0 || sd_booted() <= 0)
                return;
        (void)ctl_run_agent_job(c, "unit", false, lines); /* it complains, and names none */
        json_array_foreach(lines, i, line) {
                const char *unit = text_at(line, "unit");

                if (!names_postgres_units(line))
                        continue;
                unit_forget_failure(unit);
                /* Debian's is only "enabled-runtime", by its start.conf. */
                if (disables && unit_is_enabled(unit) && unit_disable(unit) && !c->options.json)
                        printf("%s is now disabled: failoverd starts the database at boot\n", unit);
        }
}

enum ctl_exit disown_database(struct ctl *c, const struct conf_service *s, bool is_primary,
                              char ret_unit[static CTL_URL_SIZE])
{
        enum ctl_exit exit_status;

        ret_unit[0] = '\0';
        if (!conf_database_is_ours(s->database))
                return CTL_YES;
        exit_status = conf_service_postgres(s) ? disown_postgres(c, is_primary, ret_unit)
                                               : disown_mysql(c, s, is_primary, ret_unit);
        if (exit_status != CTL_YES || !ret_unit[0] || unit_is_active(ret_unit))
                return exit_status;
        return restart_under(c, ret_unit, is_primary);
}
