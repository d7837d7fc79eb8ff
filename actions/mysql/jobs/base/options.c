/* Reads the server's options by "mariadbd --verbose --help", which prints each value and starts nothing. */
#include "actions/mysql/jobs/base/base.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "actions/mysql/base/base.h"
#include "actions/mysql/base/dialect.h"
#include "election/base/cleanup.h"
#include "election/base/words.h"
#include "system/files.h"

#define LOG_IN_ENGINE "hides lost transactions, and rules out semi-synchronous replication"

enum {
        VALUE_SIZE = PATH_SIZE / 2,
        ADDRESS_LISTS_VERSION = 101100, /* of MariaDB: bind_address can be a list */
        DEFAULT_TLS_VERSION = 110400, /* of MariaDB: it has TLS unless that is turned off */
        TAGS_VERSION = 80300, /* of MySQL: its GTIDs can have tags */
};

/* The value of @name in lines of a name, blanks, and a value; empty without one. */
static void find_value(const char *output, const char *name, char ret[static VALUE_SIZE])
{
        char line[64];
        const char *at;

        ret[0] = '\0';
        snprintf(line, sizeof(line), "\n%s ", name);
        at = strstr(output, line);
        if (!at)
                return;
        at += strlen(line);
        at += strspn(at, " ");
        if (strncmp(at, WORDS_OF(mysqld, "(No default value)"), strlen("(No default value)")) != 0)
                snprintf(ret, VALUE_SIZE, "%.*s", (int)strcspn(at, "\n"), at);
}

static bool is_on(const char *output, const char *name)
{
        char value[VALUE_SIZE];

        find_value(output, name, value);
        return strcmp(value, "TRUE") == 0 || strcmp(value, "ON") == 0;
}

/* The line for the first required option that is off or empty; or NULL. */
static const char *find_missing(const struct dialect *d, const char *output)
{
        char value[VALUE_SIZE];

        for (size_t i = 0; i < NEEDED_OPTIONS_MAX && d->needed[i].name; i++) {
                find_value(output, d->needed[i].name, value);
                if (value[0] == '\0' || strcmp(value, "FALSE") == 0 ||
                    strncmp(value, "OFF", strlen("OFF")) == 0)
                        return d->needed[i].line;
        }
        return NULL;
}

static void take_advised(const char *output, struct options *o)
{
        const struct advised_option *advised = o->dialect->advised;
        char value[VALUE_SIZE];
        size_t n = 0;

        for (size_t i = 0; i < ADVISED_OPTIONS_MAX && advised[i].name; i++) {
                find_value(output, advised[i].name, value);
                if (strcmp(value, advised[i].value) != 0)
                        o->advised[n++] = &advised[i];
        }
}

static void take_layout(const char *output, struct options *o)
{
        static const char *const names[LAYOUT_OPTIONS] = { "innodb-page-size",
                                                           "innodb-data-file-path",
                                                           "lower-case-table-names" };
        char value[VALUE_SIZE];

        for (size_t i = 0; i < LAYOUT_OPTIONS; i++) {
                find_value(output, names[i], value);
                snprintf(o->layout[i], sizeof(o->layout[i]), "--%s=%s", names[i], value);
        }
}

static void take_listen(const char *output, struct options *o)
{
        char value[VALUE_SIZE];

        find_value(output, "bind-address", value);
        if (strcmp(value, "*") != 0 && strcmp(value, "::") != 0)
                snprintf(o->listen, sizeof(o->listen), "%.*s", TEXT_SIZE - 1, value);
}

static bool has_tls_options(const char *output, unsigned version)
{
        static const char *const names[] = { "ssl-cert", "ssl-key", "ssl-ca", "ssl-capath",
                                             "ssl-crl" };
        char value[VALUE_SIZE];

        for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
                find_value(output, names[i], value);
                if (value[0] != '\0')
                        return true;
        }
        return version >= DEFAULT_TLS_VERSION && !is_on(output, "ssl");
}

bool options_may_extend_listen(const struct work *w, const struct options *o)
{
        return o->listen[0] != '\0' && !strstr(o->listen, "0.0.0.0") &&
               w->settings->start_command.n == 0 &&
               (o->dialect->family == FAMILY_MYSQL || o->version >= ADDRESS_LISTS_VERSION);
}

static void take_admin(const struct work *w, const char *output, struct options *o)
{
        const struct member *self = settings_self(w->settings);
        char value[VALUE_SIZE];

        if (!self)
                return;
        o->admin = *self;
        if (o->dialect->admin_address) {
                find_value(output, o->dialect->admin_address, value);
                /* For "localhost", the client library would use the Unix socket. */
                snprintf(o->admin.address, sizeof(o->admin.address), "%.*s", ADDRESS_SIZE - 1,
                         strcmp(value, "localhost") == 0 ? "127.0.0.1" : value);
        }
        find_value(output, o->dialect->admin_port, value);
        o->admin.port = o->admin.address[0] != '\0' ? (uint16_t)strtoul(value, NULL, 10) : 0;
}

static void locate(const struct work *w, const char *name, const char *end,
                   char ret[static PATH_SIZE])
{
        if (name[0] == '/')
                snprintf(ret, PATH_SIZE, "%s%s", name, end);
        else
                snprintf(ret, PATH_SIZE, "%.*s/%.100s%s", PATH_MAX_GIVEN, w->settings->data_dir,
                         name, end);
}

bool options_is_in_data(const struct work *w, const char *path)
{
        const char *dir = w->settings->data_dir;

        return strncmp(path, dir, strlen(dir)) == 0 && path[strlen(dir)] == '/';
}

/* By default an index is beside its log. MySQL prints that default without the directory. */
static void find_index(const struct work *w, const char *output, const char *option,
                       char ret[static PATH_SIZE])
{
        char log[VALUE_SIZE], index[VALUE_SIZE], name[NAME_SIZE], usual[VALUE_SIZE + 8];

        snprintf(name, sizeof(name), "%s-index", option);
        find_value(output, option, log);
        find_value(output, name, index);
        if (log[0] == '\0')
                return;
        snprintf(usual, sizeof(usual), "%s.index", basename(log));
        if (index[0] == '\0' || strcmp(index, usual) == 0)
                locate(w, log, ".index", ret);
        else
                locate(w, index, strchr(basename(index), '.') ? "" : ".index", ret);
}

static void take_logs(const struct work *w, const char *output, struct options *o)
{
        char value[VALUE_SIZE];

        find_value(output, "log-bin", value);
        o->has_log = value[0] != '\0';
        locate(w, value, "", o->log_base);
        find_index(w, output, "log-bin", o->log_index);
        find_index(w, output, "relay-log", o->relay_index);
        find_value(output, "sync-binlog", value);
        o->syncs_log = strcmp(value, "1") == 0;
        find_value(output, "binlog-storage-engine", value);
        o->has_log_in_engine = value[0] != '\0';
        find_value(output, "slave-parallel-mode", value);
        snprintf(o->parallel_mode, sizeof(o->parallel_mode), "%.30s", value);
}

static const struct refused_option *find_refused_by_mysql(const char *output, unsigned version)
{
        static const struct refused_option small_packets = {
                "max-allowed-packet", "is below the 2M that the clone plugin needs"
        };
        static const struct refused_option binary = {
                "character-set-server",
                "is binary, with which MySQL cannot read its GTIDs at the next start"
        };
        char value[VALUE_SIZE];

        find_value(output, small_packets.name, value);
        if (value[0] != '\0' && strtoul(value, NULL, 10) < 2 << 20)
                return &small_packets;
        find_value(output, binary.name, value);
        return version >= TAGS_VERSION && strcmp(value, "binary") == 0 ? &binary : NULL;
}

static const struct refused_option *find_refused(const struct options *o, const char *output)
{
        /* clang-format off */
        static const struct refused_option options[] = {
                { "skip-networking",       "keeps the other members from connecting" },
                { "skip-grant-tables",     "disables the accounts that replication needs" },
                { "slave-skip-errors",     "lets a standby drop changes without notice" },
                { "replica-skip-errors",   "lets a standby drop changes without notice" },
                { "innodb-read-only",      "keeps the server from applying or accepting writes" },
                { "innodb-force-recovery", "is only for rescuing damaged data" },
                { "binlog-storage-engine", LOG_IN_ENGINE },
        };
        /* clang-format on */
        char value[VALUE_SIZE];

        for (size_t i = 0; i < sizeof(options) / sizeof(options[0]); i++) {
                find_value(output, options[i].name, value);
                if (value[0] != '\0' && strcmp(value, "0") != 0 && strcmp(value, "FALSE") != 0 &&
                    strcasecmp(value, "OFF") != 0)
                        return &options[i];
        }
        return o->dialect->family == FAMILY_MYSQL ? find_refused_by_mysql(output, o->version)
                                                  : NULL;
}

/* "mariadbd  Ver 10.11.19-MariaDB for debian-linux-gnu" is in the first line. */
static unsigned find_version(const char *output)
{
        const char *at = strstr(output, WORDS_OF(mysqld, " Ver "));

        return at ? dialect_version_number(at + strlen(" Ver ")) : 0;
}

/* "mariadbd" has these relative to the data directory, or absolute. */
static const char *find_elsewhere(const struct work *w, const char *output)
{
        static const char *const names[] = { "innodb-data-home-dir", "innodb-log-group-home-dir",
                                             "innodb-undo-directory", "innodb-doublewrite-dir",
                                             "aria-log-dir-path" };
        const char *dir = w->settings->data_dir;
        char value[VALUE_SIZE];

        for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
                find_value(output, names[i], value);
                for (size_t n = strlen(value); n > 0 && strchr("/.", value[n - 1]); n--)
                        value[n - 1] = '\0';
                if (value[0] != '\0' && strcmp(value, dir) != 0)
                        return names[i];
        }
        return NULL;
}

/* The option or the file that puts keys of encrypted tables, or the way to them, into the data directory. */
static const char *find_keys(const struct work *w, const char *output)
{
        static const char *const names[] = { "file-key-management-filename", "keyring-file-data" };
        static const char *const files[] = { "mysqld.my", "component_keyring_file.cnf",
                                             "component_keyring_file" };
        char value[VALUE_SIZE], path[PATH_SIZE];

        for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
                find_value(output, names[i], value);
                locate(w, value, "", path);
                if (value[0] != '\0' && options_is_in_data(w, path))
                        return names[i];
        }
        for (size_t i = 0; i < sizeof(files) / sizeof(files[0]); i++) {
                locate(w, files[i], "", path);
                if (file_exists(path))
                        return files[i];
        }
        return NULL;
}

static void take_unclonable(const struct work *w, const char *output, struct options *o)
{
        const char *elsewhere = find_elsewhere(w, output), *keys = find_keys(w, output);

        if (elsewhere)
                snprintf(
                        o->unclonable, sizeof(o->unclonable),
                        "a clone restores only the data directory: remove %s from the server's option files",
                        elsewhere);
        else if (keys)
                snprintf(
                        o->unclonable, sizeof(o->unclonable),
                        "a clone replaces the data directory, and would lose the encryption keys: move %s out of it",
                        keys);
}

static int run(struct work *w, const char *const *args, char **ret_output)
{
        if (w->settings->own->server[0] == '\0')
                return work_fail(
                        w,
                        "no database server is installed: install mariadb-server or mysql-server, or set bin_dir");
        return work_run_path(w, w->settings->own->server, args, NULL, ret_output);
}

static int find_dialect(struct work *w, const char *output, const struct dialect **ret)
{
        *ret = output ? dialect_of_program(output) : NULL;
        return *ret ? 0
                    : work_fail(w, "%s is too old or not recognized: " DIALECTS,
                                w->settings->own->server);
}

int options_find_dialect(struct work *w, const struct dialect **ret)
{
        const char *const args[] = { "--version", NULL };
        _cleanup_(freep) char *output = NULL;

        TRY(run(w, args, &output));
        return find_dialect(w, output, ret);
}

/* With the server's option files, and @first and @second behind them; @second may be NULL. */
static int run_with_files(struct work *w, const char *first, const char *second, char **ret_output)
{
        const struct own_settings *own = w->settings->own;
        char file[PATH_SIZE + 20];
        /*
         * --defaults-file must come first. --datadir=/ keeps the program out of our data directory, where the
         * agent would take it for the server.
         */
        const char *const args[] = { file, "--datadir=/", first, second, NULL };

        snprintf(file, sizeof(file), "--defaults-file=%s", own->config_file);
        return run(w, args + (own->config_file[0] != '\0' ? 0 : 1), ret_output);
}

/* Other errors come from the missing data directory. */
static void take_flaw(const char *output, struct options *o)
{
        const char *at = strstr(output, WORDS_OF(mysqld, "Can't open shared library"));

        if (!at)
                at = strstr(output, WORDS_OF(mysqld, "Error while setting value"));
        if (at)
                snprintf(o->flaw, sizeof(o->flaw), "%.*s", (int)strcspn(at, "\n"), at);
}

int options_validate(struct work *w, const struct dialect *d)
{
        return d->validate ? run_with_files(w, d->validate, NULL, NULL) : 0;
}

int options_read(struct work *w, struct options *ret)
{
        _cleanup_(freep) char *output = NULL;
        char id[VALUE_SIZE];
        int r;

        *ret = (struct options){ 0 };
        r = run_with_files(w, "--verbose", "--help", &output);
        if (r == 0)
                r = find_dialect(w, output, &ret->dialect);
        if (r < 0 || !output || !ret->dialect)
                return r < 0 ? r
                             : work_fail(w, "%s does not report its version",
                                         w->settings->own->server);
        take_logs(w, output, ret);
        find_value(output, "server-id", id);
        ret->has_general_log = is_on(output, "general-log");
        ret->resolves_names = !is_on(output, "skip-name-resolve");
        ret->runs_events = is_on(output, "event-scheduler");
        ret->waits_for_standbys = is_on(output, "rpl-semi-sync-master-enabled") ||
                                  is_on(output, "rpl-semi-sync-source-enabled");
        ret->has_server_id = strtoul(id, NULL, 10) > 1;
        take_advised(output, ret);
        take_flaw(output, ret);
        take_layout(output, ret);
        take_listen(output, ret);
        ret->has_tls_options = has_tls_options(output, find_version(output));
        take_admin(w, output, ret);
        ret->missing = find_missing(ret->dialect, output);
        ret->version = find_version(output);
        ret->refused = find_refused(ret, output);
        take_unclonable(w, output, ret);
        return 0;
}

const char *options_next(char **list, const char **ret_value)
{
        char *word, *name;

        do
                word = strsep(list, " \n");
        while (word && strncmp(word, "--", 2) != 0);
        if (!word)
                return NULL;
        name = strsep(&word, "=") + 2;
        *ret_value = word ? word : "ON";
        for (char *dash = name; (dash = strchr(dash, '-'));)
                *dash = '_';
        return strncmp(name, "loose_", strlen("loose_")) == 0 ? name + strlen("loose_") : name;
}

/* Finds a filter among the options, which "--help" does not show. A named channel's filter contains that name. */
static const char *find_filter(char *arguments)
{
        static const char *const names[] = {
                "binlog_do_db",
                "binlog_ignore_db",
                "replicate_do_db",
                "replicate_ignore_db",
                "replicate_do_table",
                "replicate_ignore_table",
                "replicate_wild_do_table",
                "replicate_wild_ignore_table",
                "replicate_rewrite_db",
        };
        const char *word, *value;

        while ((word = options_next(&arguments, &value))) {
                if (value[0] == '\0' || (value[0] != ':' && strchr(value, ':')))
                        continue;
                for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++)
                        if (strcmp(word, names[i]) == 0)
                                return names[i];
        }
        return NULL;
}

int options_list(struct work *w, char **ret)
{
        const struct own_settings *own = w->settings->own;
        char file[PATH_SIZE + 20];
        const char *const args[] = { file, "--print-defaults", NULL };

        snprintf(file, sizeof(file), "--defaults-file=%s", own->config_file);
        return work_run_path(w, own->server, args + (own->config_file[0] != '\0' ? 0 : 1), NULL,
                             ret);
}

int options_find_filter(struct work *w, const char **ret)
{
        _cleanup_(freep) char *output = NULL;

        TRY(options_list(w, &output));
        *ret = output ? find_filter(output) : NULL;
        return 0;
}

/* MySQL's "--help" shows "stderr", whatever is configured. Without a name, the log has that of the host. */
int options_find_error_log(struct work *w, char ret[static PATH_SIZE])
{
        _cleanup_(freep) char *output = NULL;
        char host[HOST_NAME_MAX + 1] = "", *rest;
        const char *name, *value, *file = "stderr";

        TRY(options_list(w, &output));
        (void)gethostname(host, sizeof(host)); /* or no file is found */
        host[strcspn(host, ".")] = '\0';
        for (rest = output; (name = options_next(&rest, &value));)
                if (strcmp(name, "log_error") == 0)
                        file = value[0] == '\0' || strcmp(value, "ON") == 0 ? host : value;
                else if (strcmp(name, "skip_log_error") == 0)
                        file = "stderr";
        ret[0] = '\0';
        if (strcmp(file, "stderr") != 0)
                locate(w, file, strchr(basename(file), '.') ? "" : ".err", ret);
        return 0;
}

int options_check(struct work *w)
{
        struct options o;

        TRY(options_read(w, &o));
        if (o.has_log_in_engine)
                return work_fail(w, "binlog_storage_engine " LOG_IN_ENGINE
                                    ": remove it from the server's option files");
        if (!o.missing)
                return 0;
        return work_fail(w, "%s is missing in the server's option files; run: %s", o.missing,
                         option_files_example_command(w->settings, o.dialect));
}
