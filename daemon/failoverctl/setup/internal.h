/* What the files of the guided set-up share. */
#pragma once

#include <limits.h>
#include <stdarg.h>

#include "daemon/executor/privileges.h"
#include "daemon/failoverctl/setup/setup.h"
#include "daemon/tls/authority.h"

#define SETUP_DAEMON_UNIT "failoverd.service"
#define SETUP_UNIT                                                                                 \
        "failoverd-setup.service" /* goes on with the first machine's part when the others join */
#define SETUP_MONITORING_TOKEN "monitoring.token"
/* Root acts on what it says, so it is beside the configuration, and not in the directory of the engine's user. */
#define SETUP_STATE "setup.state"
#define SETUP_TOKENS "setup.tokens" /* those that were printed, by member */
/* Until a standby has been cloned, strict would stop all commits of an existing database. */
#define SETUP_NOT_STRICT_YET                                                                       \
        "replication = sync # the set-up makes this strict once two standbys stream"

/* Like TRY(), for exit statuses. */
#define SETUP_TRY(call)                                                                            \
        do {                                                                                       \
                enum ctl_exit tried_ = (call);                                                     \
                if (tried_ != CTL_YES)                                                             \
                        return tried_;                                                             \
        } while (0)

/*
 * One machine's set-up. Both objects are saved before the first change, so that a repeated command goes on with the same
 * answers.
 *
 * @plan is the same on all machines. The first one makes it, and the others fetch it. It has no secret.
 *
 *   cluster, service, first   names
 *   members                   each with name, address (which may be a host name) and witness
 *   vip, clients              or ""
 *   database                  that of the first machine, as below; missing for an address alone
 *   sslmode, authorities      how replication is verified, and the CAs besides the cluster's, in PEM format
 *
 * @own has what concerns this machine.
 *
 *   node                      its name
 *   database                  missing on a witness
 *   token                     that by which it joins
 *   restarts, moves_data      the operator has consented to that
 *   keeps_data                its database is a standby of the first one already
 *   has_invited, is_released, is_bound, is_open, is_finished, failure   how far it has come
 *
 * A database has kind, title, user, data_dir, port, socket, exists, has_data and is_running. If it has a real
 * certificate, certificate, key and ca name the files. Each kind adds what it needs.
 */
struct setup {
        struct ctl *c;
        json_t *plan, *own;
        const struct setup_kind *kind; /* of the plan's database; NULL for an address alone */
};

static inline bool setup_is_postgres(const struct setup *s)
{
        return is_at(s->plan, "database.kind", "postgres");
}

static inline bool setup_is_first(const struct setup *s)
{
        return is_at(s->plan, "first", text_at(s->own, "node"));
}

/* NULL if this machine runs none. */
static inline json_t *setup_database(const struct setup *s)
{
        return value_at(s->own, "database");
}

/* Only after the configuration was tried. */
static inline const struct conf_service *setup_service(const struct setup *s)
{
        return conf_service_by_name(s->c->conf, text_at(s->plan, "service"));
}

/* --- postgres.c, mysql.c: what differs between the databases. */

struct setup_kind {
        const char *name; /* of its block */
        const char *passfile;
        const char *tls_dir; /* outlives failoverd's package, as the database does */

        /* Appends the databases of this machine to @list. */
        void (*find)(json_t *list);
        /* What a joining machine has in place of the first one's database, or will have. */
        enum ctl_exit (*match)(struct setup *s, const json_t *found);
        void (*describe)(const json_t *database, struct setup_text *t);
        /* Tests it without a change. @ret_restart: failoverd cannot take it over while it runs. */
        enum ctl_exit (*examine)(struct setup *s, bool *ret_restart);
        /* On the first machine, while the operator is there; it disturbs no client. May be NULL. */
        enum ctl_exit (*prepare)(struct setup *s);
        /* Just before bootstrap or clone, and just after. The second may be NULL. */
        enum ctl_exit (*release)(struct setup *s);
        enum ctl_exit (*complete)(struct setup *s);
        /* Has a running server read its certificate again. @ret as in setup_run(). */
        bool (*reload_tls)(const struct conf_service *service, char **ret);
};

extern const struct setup_kind setup_postgres, setup_mysql;

/* --- kinds.c */

/* NULL if there is none of that @name. */
const struct setup_kind *setup_kind_find(const char *name);
/* Sets @s->kind by the plan. Returns false if that names an unknown one. */
bool setup_take_kind(struct setup *s);
/* A new array. */
json_t *setup_find_databases(void);

/* --- databases.c: what they have in common. */

/* Calls @found for each main process whose program matches @pattern, with its working directory. */
void setup_each_server(const char *pattern,
                       void (*found)(pid_t pid, const char *dir, void *userdata), void *userdata);
/* The value in the argument of @pid that begins with @prefix, or "". */
void setup_argument_of(pid_t pid, const char *prefix, char ret[static PATH_MAX]);
/* Sets @key of @database to @path, which may be relative to its data_dir. */
void setup_set_path(json_t *database, const char *key, const char *path);
/* Runs the agent's preflight, and refuses what it finds missing. @config_file replaces the server's, unless NULL. */
enum ctl_exit setup_preflight(struct setup *s, const char *config_file, bool *ret_restart);
/* Where the data of a joining machine go. free() it. */
char *setup_aside(const struct setup *s);
/* The server must be down. */
enum ctl_exit setup_move_data(struct setup *s);

/* --- certificates.c: those of the databases. */

enum setup_tls_file { SETUP_CERTIFICATE, SETUP_KEY, SETUP_AUTHORITIES };

struct conf_path setup_tls_path(const struct setup_kind *kind, const char *service,
                                enum setup_tls_file file);
/* The certificate or the key that this machine's server is to use. */
struct conf_path setup_tls_in_use(const struct setup *s, enum setup_tls_file file);
/* Whether somebody has chosen the certificate in @path. Packages and servers make some by themselves. */
bool setup_certificate_is_real(const char *path);
/* Adds the CAs in the file @path to the plan. */
enum ctl_exit setup_add_authorities(struct setup *s, const char *path);
/* On the first machine: sets sslmode and authorities of the plan. */
enum ctl_exit setup_choose_sslmode(struct setup *s);
/* On another: whether the others could verify its real certificate, if it has one. */
enum ctl_exit setup_check_certificate(struct setup *s);
enum ctl_exit setup_write_certificate(struct setup *s);

struct setup_issuing {
        const struct setup_kind *kind;
        const struct conf_service *service;
        const char *watched; /* the certificate of whose expiry failoverd is to warn */
        bool issues; /* a new one from the cluster's CA */
        struct tls_bundle bundle; /* the result */
};

static inline void setup_issuing_done(struct setup_issuing *i)
{
        tls_bundle_done(&i->bundle);
}

/* Writes a database's files. Its standbys will trust the cluster's CA, and @authorities. */
enum ctl_exit setup_provide(struct ctl *c, struct setup_issuing *i, const char *authorities);

/* --- questions.c */

/* Makes the plan of the first machine from the options, from answers, and from what it finds. */
enum ctl_exit setup_ask(struct setup *s);
/* Whether the operator has given @option, or says yes to @question now. */
bool setup_consents(const struct setup *s, bool option, const char *question);

/* --- layout.c: the plan, and the configuration that follows from it. */

/* Whether a plan that has come from elsewhere can be used. */
bool setup_plan_is_valid(const json_t *plan, const char *node);
size_t setup_count_candidates(const json_t *plan);
bool setup_wants_strict(const json_t *plan);

enum setup_stage {
        SETUP_TRIAL, /* names no file that is yet to be written */
        SETUP_REAL,
};

/* free() it. */
char *setup_configuration(const struct setup *s, enum setup_stage stage);

/* --- examine.c */

/* Tests this machine, and its way to the others. Changes nothing, and gets the operator's consent. */
enum ctl_exit setup_examine(struct setup *s);
/* @offset_ms: how far our clock is ahead of the first machine's, at least. */
enum ctl_exit setup_examine_clock(struct setup *s, int64_t offset_ms);

/* --- notes.c */

/* Prints a line about a test that has passed, or of which the operator should know. */
void setup_note(const struct setup *s, bool is_good, const char *format, ...)
        __attribute__((format(printf, 3, 4)));
/* Refuses for that reason. With --force, it only warns. */
enum ctl_exit setup_object(const struct setup *s, const char *format, ...)
        __attribute__((format(printf, 2, 3)));

/* --- state.c */

/* Returns false if no set-up has begun here. */
bool setup_load(struct setup *s);
enum ctl_exit setup_save(const struct setup *s);
/* Sets a flag of @s->own, and saves. */
enum ctl_exit setup_mark(struct setup *s, const char *mark);
/* Takes back a set-up that has not touched the database. */
enum ctl_exit setup_discard(struct setup *s);

/* --- steps.c */

struct procedure;
extern const struct procedure setup_first, setup_joining;

/* Lets the machines that wait for the first one know its failure, or that it tries again. */
void setup_tell_others(struct setup *s);

/* --- host.c */

/* Runs failoverctl with these @words, and the service after the first. Notes its complaint as the failure. */
enum ctl_exit setup_order(struct setup *s, const char *const *words);

#define SETUP_ARGV(...) ((const char *const[]){ __VA_ARGS__, NULL })

/* Takes on the rights of @user to files, or with NULL those of root again. */
void setup_act_as(const struct user *user);
/* A file beside the configuration. */
struct conf_path setup_path(const struct ctl *c, const char *name);
int setup_make_parent(const char *path);
/* Runs @command, and complains with its words after "cannot @what". */
enum ctl_exit setup_do(struct ctl *c, const char *what, const struct setup_command *command);
void setup_set_text(json_t *object, const char *key, const char *text);
void setup_set_bool(json_t *object, const char *key, bool value);
/* A new string; free() it. */
char *setup_print(const char *format, ...) __attribute__((format(printf, 1, 2)));
char *setup_vprint(const char *format, va_list args) __attribute__((format(printf, 1, 0)));

/* --- trust.c */

typedef int setup_work(const struct conf *conf, void *userdata,
                       char problem[static TLS_PROBLEM_SIZE]);
/* Runs @work with the rights of the engine's user, who then has its data directory. */
enum ctl_exit setup_as_engine(struct ctl *c, setup_work *work, void *userdata);
