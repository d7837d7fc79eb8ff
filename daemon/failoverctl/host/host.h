/*
 * This machine, as the commands that set it up see it: its files, processes, units and databases, and failoverd's
 * configuration. Nothing here knows a command or its steps.
 *
 * Functions that return an enum ctl_exit have complained if it is not CTL_YES. Those that take a struct host and return
 * false or NULL have only set its @error. Texts are never NULL in a struct; one that is not known is "".
 */
#pragma once

#include <stdarg.h>
#include <stddef.h>
#include <string.h>
#include <utlist.h>

#include "daemon/executor/privileges.h"
#include "daemon/failoverctl/ctl.h"

#define HOST_PRINTF(at) __attribute__((format(printf, at, (at) + 1)))
#define ARGV(...) ((const char *const[]){ __VA_ARGS__, NULL })

static inline bool streq(const char *a, const char *b)
{
        return strcmp(a, b) == 0;
}

/* --- host.c: a command runs once, so all that it finds lives until host_done(). */

/* Set @c and @error; release with host_done(). */
struct host {
        struct ctl *c;
        const char *error; /* of the last thing that has failed */

        json_t *texts, *trees;
        void **blocks;
        size_t n_blocks, n_blocks_max;
};

void host_done(struct host *h);
const char *host_print(struct host *h, const char *format, ...) HOST_PRINTF(2);
/* The same for the caller to free(). */
char *host_format(const char *format, va_list args) __attribute__((format(printf, 1, 0)));
/* A copy of a @text that is to be stored. One that is not UTF-8 becomes "", and is missed by whoever needs it. */
const char *host_text(struct host *h, const char *text);
/* Takes @tree, which may be NULL, and returns it. */
json_t *host_keep(struct host *h, json_t *tree);
void *host_alloc(struct host *h, size_t size);
#define HOST_COPY(h, type, ...)                                                                    \
        ((type *)memcpy(host_alloc(h, sizeof(type)), __VA_ARGS__, sizeof(type)))
/* Returns CTL_YES if @has_succeeded, and else complains with @h->error. */
enum ctl_exit host_check(struct host *h, bool has_succeeded);

/* --- fields.c: between a struct and the JSON in which it is stored or sent. */

enum field_type {
        FIELD_TEXT,
        FIELD_FLAG,
        FIELD_NUMBER,
        FIELD_TREE, /* stays JSON, because its keys are another program's */
        FIELD_OBJECT, /* a pointer to a struct, or NULL */
        FIELD_LIST, /* a pointer to the first of structs that begin with their member "next" */
        FIELD_STRUCT, /* a struct inside another one; it is left out while it is empty */
        FIELD_PART, /* a struct whose keys stand among those of the one that contains it */
};

/* A table of these ends with { 0 }. The name of a member is its key, and so a format: rename one with FIELD_AS(). */
struct field {
        const char *key;
        enum field_type type;
        size_t offset;
        const struct field *fields; /* of the other struct */
        size_t size; /* likewise */
};

/* clang-format off */
#define FIELD_AS(type, member, key) \
        { key, _Generic(((type *)0)->member, const char *: FIELD_TEXT, bool: FIELD_FLAG, int64_t: FIELD_NUMBER, \
                        json_t *: FIELD_TREE), offsetof(type, member), NULL, 0 }
#define FIELD(type, member) FIELD_AS(type, member, #member)
/* The first is for the two kinds of pointers, the second for the two kinds of inner structs. */
#define FIELD_OF(type, member, how, fields) { #member, how, offsetof(type, member), fields, sizeof(*((type *)0)->member) }
#define FIELD_IN(type, member, how, fields) { #member, how, offsetof(type, member), fields, 0 }
/* clang-format on */

/* Sets each field of @ret. What @json lacks, or has with another type, becomes "", false, 0 or NULL. */
void fields_read(struct host *h, const struct field *fields, const json_t *json, void *ret);
/* A new object, without the fields that have those values. */
json_t *fields_write(const struct field *fields, const void *object);

/* --- files.c */

struct host_file {
        const char *path, *text;
        const char *owner; /* NULL: root */
        unsigned mode;
};

/* Replaces the file at once and durably, and creates its directory if that is missing. */
enum ctl_exit host_write_file(struct ctl *c, const struct host_file *file);
/* A file for root alone. Takes @json. */
enum ctl_exit host_write_json(struct ctl *c, const char *path, json_t *json);
/* In a directory of the owner's, where root must follow no link: so it has only that user's rights. */
enum ctl_exit host_write_as_owner(struct ctl *c, const struct host_file *file);
int host_make_parent(const char *path);
/* Takes on the rights of @user to files, or with NULL those of root again. */
void host_act_as(const struct user *user);

/* --- process.c */

struct setup_command {
        const char *const *
                argv; /* as for env(1): variables may come first, and the program is searched for */
        const char *user; /* NULL: root */
        const char *input; /* or NULL */
};

/*
 * Returns whether it has exited with 0. @ret gets its output in that case, and otherwise its complaint, without the
 * final newline; free() it.
 */
bool setup_run(const struct setup_command *command, char **ret);
/* The same, but returns the output. */
const char *host_run(struct host *h, const char *user, const char *const *argv, const char *input);
#define HOST_RUN(h, user, ...) host_run(h, user, ARGV(__VA_ARGS__), NULL)
/* Runs failoverctl itself, which prints and complains as usual. @h->error gets its last lines. */
enum ctl_exit host_run_self(struct host *h, const char *const *argv);

/* --- programs.c: finding those that run. */

struct host_process {
        struct host_process *next;
        int64_t pid;
        const char *user, *cwd, *program;
        const char *unit; /* if it is the main process of one */
        bool is_enabled; /* that unit */
        const char *file; /* its configuration, which only the caller can tell */
        json_t *arguments, *variables; /* arrays of strings */
};

extern const struct field host_process_fields[];

/*
 * Those in our network namespace whose program or Python script matches @pattern, without their children. They have
 * the variables that match @variables.
 */
struct host_process *host_find_processes(struct host *h, const char *pattern,
                                         const char *variables);
/* Calls @found for each main process whose executable matches @pattern, with its working directory. */
void host_each_server(struct host *h, const char *pattern,
                      void (*found)(struct host *h, pid_t pid, const char *dir, void *userdata),
                      void *userdata);
/* The value in the last argument of @pid that begins with @prefix, or "". */
const char *host_argument_of(struct host *h, pid_t pid, const char *prefix);
/* The directory of its executable, or "". */
const char *host_bin_dir_of(struct host *h, pid_t pid);

/* --- unit.c: systemd. Units go by their full names. */

#define DAEMON_UNIT "failoverd.service"

/* These are false if systemd cannot be asked. */
bool unit_exists(const char *unit); /* even a masked one */
bool unit_is_loaded(const char *unit);
bool unit_is_active(const char *unit);
bool unit_is_enabled(const char *unit); /* permanently */

/* Like the verbs of systemctl. They return whether they have succeeded. */
bool unit_unmask(const char *unit);
bool unit_enable(const char *unit);
bool unit_disable(const char *unit);
bool unit_start(const char *unit); /* waits as long as the unit's own timeout allows */
bool unit_stop(const char *unit); /* likewise */
/* Takes back that @unit has failed, if it has. Without root, or without systemd, nothing happens. */
void unit_forget_failure(const char *unit);

/* For the other verbs, and where the operator is to see systemd's reason. Returns the output. */
#define SYSTEMCTL(h, ...) HOST_RUN(h, NULL, "systemctl", __VA_ARGS__)
/* Complains with "cannot @verb @unit". */
enum ctl_exit unit_control(struct host *h, const char *verb, const char *unit);
/* The unit whose main process is @pid, or "". */
const char *unit_of_process(struct host *h, pid_t pid);
/* Stops @unit, but not what it has started, and keeps it from starting. With @is_abrupt, it kills them all instead. */
enum ctl_exit unit_retire(struct host *h, const char *unit, bool is_abrupt);
/* Undoes that for the unit that @process has had. */
enum ctl_exit unit_restore(struct host *h, const struct host_process *process);
/* Enables and starts failoverd's unit. */
enum ctl_exit unit_start_daemon(struct ctl *c);

/* --- config.c: a configuration as a person would write it. */

/* Zero-initialise; release with setup_text_done(). */
struct setup_text {
        struct buffer lines;
        unsigned depth;
};

void setup_text_done(struct setup_text *t);
/* An indented line. One that ends with "{" opens a block, and "}" closes it. */
void setup_text_line(struct setup_text *t, const char *format, ...) HOST_PRINTF(2);
/* NAME = "VALUE", quoted so that any value is read back as it is. Nothing for "". */
void setup_text_option(struct setup_text *t, const char *name, const char *value);
/* All lines so far. Valid until the next one. */
const char *setup_text_get(struct setup_text *t);

/*
 * Makes @c->conf what @text would give as the file of --config, and finds the members to ask. It installs nothing.
 */
enum ctl_exit setup_config_try(struct ctl *c, const char *text);
/* Writes the file of --config, unless it has @text already. Refuses to replace any other. */
enum ctl_exit setup_config_install(struct ctl *c, const char *text);

/* A file of the configuration, or one that the configuration names. */
struct config_file {
        struct config_file *next;
        const char *path, *text;
        const char *owner; /* "": root */
        int64_t mode;
};

extern const struct field config_file_fields[];

/* The same two for the main file, or for one in conf.d. */
enum ctl_exit config_try_file(struct ctl *c, const struct config_file *file);
enum ctl_exit config_install_file(struct ctl *c, const struct config_file *file);
/* Like setup_config_try(), for a machine that has only these @files. The first is the main one. */
enum ctl_exit config_try_files(struct host *h, const struct config_file *files);
/* Writes them as if @root were the root directory. @ret is where the main one is. */
enum ctl_exit config_write_below(struct host *h, const char *root, const struct config_file *files,
                                 const char **ret);
/* The files that make up this machine's configuration. */
enum ctl_exit config_read_files(struct host *h, struct config_file **ret);
/* The value of an option of @database that is a text or a word, or "". */
const char *config_setting(const struct conf_database *database, const char *name);

/* A member of a cluster that is yet to be configured. */
struct config_member {
        struct config_member *next;
        const char *name, *address; /* the second may be a host name */
        bool witness;
        bool is_first; /* it has an address of the machine on which the set-up began */
};

const struct config_member *config_find_member(const struct config_member *list, const char *name);
void config_put_members(struct setup_text *t, const struct config_member *list);

struct config_edit {
        const char *before, *after;
        const char *unless; /* the file has this anywhere; or NULL */
};

/* Replaces the first @edit->before in the file of --config, if there is one. All else stays, comments too. */
enum ctl_exit config_edit(struct host *h, const struct config_edit *edit);
enum ctl_exit config_edit_file(struct host *h, const char *path, const struct config_edit *edit);

/* --- database.c */

struct database {
        struct database *next;
        const char *kind; /* the name of its block in the configuration */
        const char *title; /* such as "MariaDB 10.11" */
        const char *user, *data_dir, *config_file;
        const char *socket; /* for PostgreSQL, its directory */
        int64_t port;
        bool exists, has_data, is_running;
        const char *certificate, *key; /* only if somebody has chosen them */
        const char *ca;

        /* PostgreSQL */
        int64_t version;
        const char *bin_dir, *listen, *system_id;
        const char *real_dir; /* @data_dir without links */
        bool is_standby;

        /* MariaDB and MySQL */
        bool is_mariadb, has_log;
        bool has_own_files; /* a server runs here whose option files are not known */
        const char *unit; /* of a running server that has its own @config_file */
};

extern const struct field database_fields[];

/* One of which nothing else is known. */
struct database *database_new(struct host *h, const char *kind);
/* The first one in @list that has @text as its @member, or NULL. */
#define DATABASE_FIND(list, member, text)                                                          \
        database_find(list, offsetof(struct database, member), text)
struct database *database_find(struct database *list, size_t offset, const char *text);
/* Makes a @path absolute that may be relative to the data directory. "" stays. */
const char *database_path(struct host *h, const struct database *db, const char *path);
bool database_has_file(struct host *h, const struct database *db, const char *name);
/* Sets the certificate and the key, and returns true, unless a package or the server has made them by itself. */
bool database_take_certificate(struct host *h, struct database *db, const char *certificate,
                               const char *key);

/* --- postgres.c */

#define POSTGRES_DEBIAN_CONFIGURATIONS "/etc/postgresql/"
#define POSTGRES_SOCKET_DIR "/var/run/postgresql"
/* For psql, whatever the server's defaults are. A standby refuses every serializable transaction. */
#define POSTGRES_OPTIONS                                                                           \
        "PGOPTIONS=-c default_transaction_isolation=read\\ committed -c default_transaction_read_only=off -c search_path=pg_catalog"

enum { POSTGRES_PORT = 5432 };

/* Appends those of this machine to @list; if there is none, one that could be created. */
void postgres_find(struct host *h, struct database **list);
/* One with the usual settings, and no data directory yet. */
struct database *postgres_new(struct host *h, int64_t version);
bool postgres_is_installed(struct host *h, const struct database *db);
/*
 * Runs psql as the database's user, with these further variables in its @environment, or NULL. @sql may use
 * :'certificate' and :'key', which are those of @db.
 */
const char *postgres_ask(struct host *h, const struct database *db, const char *const *environment,
                         const char *sql);

/* --- mysql.c: MariaDB too. */

enum { MYSQL_USUAL_PORT = 3306 };

/* If a server is installed, appends to @list what the usual option files describe, and each that runs with its own. */
void mysql_find(struct host *h, struct database **list);
/* The one that @config_file describes, or with "" the usual option files; or NULL. */
struct database *mysql_read(struct host *h, const char *config_file);
/* @user NULL is root, with the password in its ~/.my.cnf if it needs one. */
const char *mysql_ask(struct host *h, const struct database *db, const char *user, const char *sql);
