/* What the files of the guided set-up share. */
#pragma once

#include <limits.h>

#include "daemon/failoverctl/procedure/procedure.h"
#include "daemon/failoverctl/setup/setup.h"
#include "daemon/tls/authority.h"

#define SETUP_UNIT                                                                                 \
        "failoverd-setup.service" /* goes on with the first machine's part when the others join */
#define SETUP_MONITORING_TOKEN "monitoring.token"
/* Root acts on what it says, so it is beside the configuration, and not in the directory of the engine's user. */
#define SETUP_STATE "setup.state"
#define SETUP_TOKENS "setup.tokens" /* those that were printed, by member */
/* Replication is left to the agents, or to the operator: the set-up makes neither certificates nor a password. */
#define SETUP_SSLMODE_AUTO "auto"
/* Until a standby has been cloned, strict would stop all commits of an existing database. */
#define SETUP_NOT_STRICT_YET                                                                       \
        "replication = sync # the set-up makes this strict once two standbys stream"

/* The same on all machines. The first one makes it, and the others fetch it. It has no secret. */
struct setup_plan {
        const char *cluster, *service, *first; /* names */
        struct config_member *members;
        const char *vip, *clients; /* or "" */
        struct database *database; /* that of the first machine; NULL for an address alone */
        const char *sslmode; /* how replication is verified */
        const char *authorities; /* the CAs besides the cluster's, in PEM format */
};

/* What concerns this machine. */
struct setup_own {
        const char *node; /* its name */
        struct database *database; /* NULL if it runs none */
        const char *token; /* that by which it joins */
        bool restarts, moves_data; /* the operator has consented to that */
        bool keeps_data; /* its database is a standby of the first one already */
        bool has_invited, is_released, is_bound, is_open, is_finished; /* how far it has come */
        const char *failure;
};

/*
 * One machine's set-up. @plan and @own are saved before the first change, so that a repeated command goes on with the
 * same answers. A new member of theirs needs a field in the tables of state.c, or it is silently not saved. FIELD()
 * takes a const char *, a bool or an int64_t. In a state that an earlier version has saved, it is "", false or 0.
 */
struct setup {
        struct ctl *c;
        struct host *host;
        struct setup_plan plan;
        struct setup_own own;
        const struct setup_kind *kind; /* of the plan's database; NULL for an address alone */
        /* The service that "failoverctl add" brings to a running cluster; or NULL. */
        const char *added;
        bool is_newcomer; /* one of the services of an invited machine, whose configuration is given */

        /* What a joining machine sees at its end. */
        const char *missing; /* the members that have yet to run their line */
        bool is_protected;
};

static inline bool setup_is_postgres(const struct setup *s)
{
        return s->plan.database && streq(s->plan.database->kind, "postgres");
}

static inline bool setup_is_first(const struct setup *s)
{
        return streq(s->plan.first, s->own.node);
}

static inline bool setup_certifies(const struct setup *s)
{
        return !streq(s->plan.sslmode, SETUP_SSLMODE_AUTO);
}

/* What follows "failoverctl" to repeat it. */
static inline const char *setup_command(const struct setup *s)
{
        return s->added ? host_print(s->host, "add %s", s->added) : "setup";
}

/* Whether the database here, if there is one, is to be replaced by a clone. */
static inline bool setup_clones(const struct setup *s)
{
        return !setup_is_first(s) && !s->own.keeps_data;
}

/* Only after the configuration was tried. */
static inline const struct conf_service *setup_service(const struct setup *s)
{
        return conf_service_by_name(s->c->conf, s->plan.service);
}

/* --- postgres.c, mysql.c: what differs between the databases. */

struct setup_kind {
        const char *name; /* of its block */
        const char *passfile;
        const char *tls_dir; /* outlives failoverd's package, as the database does */

        /* Appends the databases of this machine to @list. */
        void (*find)(struct host *h, struct database **list);
        /* What a joining machine has in place of the first one's database, or will have. */
        enum ctl_exit (*match)(struct setup *s, struct database *found);
        void (*describe)(struct host *h, const struct database *db, struct setup_text *t);
        /* Tests it without a change. @ret_restart: failoverd cannot take it over while it runs. */
        enum ctl_exit (*examine)(struct setup *s, bool *ret_restart);
        /* On the first machine, while the operator is there; it disturbs no client. May be NULL. */
        enum ctl_exit (*prepare)(struct setup *s);
        bool (*needs_preparation)(struct setup *s); /* or that does nothing */
        /* Just before bootstrap or clone, and just after. The second may be NULL. */
        enum ctl_exit (*release)(struct setup *s);
        enum ctl_exit (*complete)(struct setup *s);
        /* Has a running server read its certificate again, or sets @h->error. */
        bool (*reload_tls)(struct host *h, const struct conf_service *service);
};

extern const struct setup_kind setup_postgres, setup_mysql;

/* --- kinds.c */

/* NULL if there is none of that @name. */
const struct setup_kind *setup_kind_find(const char *name);
/* Sets @s->kind by the plan. Returns false if that names an unknown one. */
bool setup_take_kind(struct setup *s);
struct database *setup_find_databases(struct host *h);
/* Without those that another service has here. */
struct database *setup_find_free_databases(const struct setup *s);

/* --- databases.c: what they have in common. */

/* Runs the agent's preflight, and refuses what it finds missing. @config_file replaces the server's, unless NULL. */
enum ctl_exit setup_preflight(struct setup *s, const char *config_file, bool *ret_restart);
/* Where the data of a joining machine go. */
const char *setup_aside(const struct setup *s);
/* The server must be down. */
enum ctl_exit setup_move_data(struct setup *s);

/* --- certificates.c: those of the databases. */

enum setup_tls_file { SETUP_CERTIFICATE, SETUP_KEY, SETUP_AUTHORITIES };

struct conf_path setup_tls_path(const struct setup_kind *kind, const char *service,
                                enum setup_tls_file file);
/* The certificate or the key that this machine's server is to use. */
struct conf_path setup_tls_in_use(const struct setup *s, enum setup_tls_file file);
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
enum ctl_exit setup_provide(struct host *h, struct setup_issuing *i, const char *authorities);

/* --- questions.c */

/* Makes the plan of the first machine from the options, from answers, and from what it finds. */
enum ctl_exit setup_ask(struct setup *s);
/* Whether the operator has given @option, or says yes to @question now. */
bool setup_consents(const struct setup *s, bool option, const char *question);

/* --- layout.c: the plan, and the configuration that follows from it. */

/* A file beside the configuration. */
struct conf_path setup_path(const struct ctl *c, const char *name);
/* Whether a plan that has come from elsewhere can be used. */
bool setup_plan_is_valid(const struct setup_plan *plan, const char *node);
bool setup_has_address(const struct setup_plan *plan, const char *address);
size_t setup_count_members(const struct setup_plan *plan);
size_t setup_count_candidates(const struct setup_plan *plan);
bool setup_wants_strict(const struct setup_plan *plan);

enum setup_stage {
        SETUP_TRIAL, /* names no file that is yet to be written */
        SETUP_REAL,
};

/* The file that the set-up writes: the main one, or that of an added service. */
struct config_file setup_configuration(const struct setup *s, enum setup_stage stage);
/* Makes @c->conf what that would give. */
enum ctl_exit setup_try(const struct setup *s, struct ctl *c, enum setup_stage stage);
const char *setup_passfile(const struct setup *s);
/* The cluster's members, by its @status. An observer counts as a witness. */
struct config_member *setup_members_of(struct host *h, const json_t *status);

/* --- examine.c */

struct setup_preview {
        const json_t *plan;
        const json_t *joined; /* its keys are the members that have a machine */
        int64_t offset_ms; /* how far our clock is ahead of the other machine's, at least */
};

/* Tests this machine, and its way to the others. Changes nothing, and gets the operator's consent. */
enum ctl_exit setup_examine(struct setup *s);
/* Its parts, for a machine with several services. They go by @s->c->conf. */
enum ctl_exit setup_examine_host(struct setup *s);
enum ctl_exit setup_examine_service(struct setup *s);
enum ctl_exit setup_examine_unit(struct setup *s);
/* Fetches what @invitation has to say, and leaves it open. @advice says where to get a new line. */
enum ctl_exit setup_preview(struct host *h, const struct tls_invitation *invitation,
                            const char *advice, struct setup_preview *ret);
enum ctl_exit setup_examine_clock(struct setup *s, const struct setup_preview *preview);

/* --- notes.c */

/* Prints a line about a test that has passed, or of which the operator should know. */
void setup_note(const struct setup *s, bool is_good, const char *format, ...)
        __attribute__((format(printf, 3, 4)));
/* Objects to going on: refuses for that reason. With --force, it only warns. */
enum ctl_exit setup_object(const struct setup *s, const char *format, ...)
        __attribute__((format(printf, 2, 3)));

/* --- state.c */

extern const struct field setup_plan_fields[], setup_own_fields[], setup_member_fields[];

/* Nothing is known yet. */
struct setup setup_empty(struct host *h);
const char *setup_state_path(const struct setup *s);
/* Returns false if no set-up has begun here. */
bool setup_load(struct setup *s);
enum ctl_exit setup_save(const struct setup *s);
/* Sets a flag of @s->own, and saves. */
enum ctl_exit setup_mark(struct setup *s, bool *mark);
/* Renews the run's status. */
bool setup_has_quorum(struct run *r);
/* Runs failoverctl with these @words, and the service after the first. Notes its complaint as the failure. */
enum ctl_exit setup_order(struct setup *s, const char *const *words);
/* Takes back a set-up that has not touched the database. */
enum ctl_exit setup_discard(struct setup *s);

void setup_remove_database_files(const struct setup *s);
/* Stops failoverd, and removes its log and its certificate. */
enum ctl_exit setup_forget_cluster(struct host *h);

/* --- addition.c: a further service of a running cluster. */

/* Fills in the cluster and its members, on the machine that has the database. */
enum ctl_exit setup_take_cluster(struct setup *s);
/* Whether failoverd can be restarted here. */
enum ctl_exit setup_examine_cluster(struct setup *s);
/* Puts the plan into the store, and sets the token of each other member in @tokens. */
enum ctl_exit setup_publish_addition(struct setup *s, json_t *tokens);
/* Gets the plan for which @token vouches. */
enum ctl_exit setup_fetch_addition(struct setup *s, const char *token);
/* Prints a line for each added service that this node lacks. */
void setup_tell_lacked(struct host *h);
/* The step that restarts failoverd, on one node at a time. */
enum step_state setup_look_at_restart(struct run *r);
enum ctl_exit setup_restart(struct run *r);

/* --- welcome.c, newcomer.c, former.c, sealing.c: a further member. */

struct welcome_service {
        struct welcome_service *next;
        struct setup_plan plan;
        struct setup_own own; /* filled in by the new machine */
        bool is_plain; /* the set-up does not know such a server, so it is only cloned */
};

/* What an invited machine is told. It has secrets, so it is sealed until it arrives. */
struct welcome {
        const char *inviter;
        int64_t version; /* of the configuration */
        const char *membership; /* the token for "failoverd --join" */
        struct config_member *members; /* those that are up, and the new one */
        struct config_file *configuration; /* the main file comes first */
        struct config_file *secrets; /* and other files that the databases' blocks name */
        struct welcome_service *services; /* those with a database that it will run */
};

extern const struct field welcome_fields[];

/* A token of the set-up, a slash, and the key of the welcome. */
bool welcome_token_parse(const char *token, struct tls_invitation *ret,
                         char ret_key[static TLS_SECRET_SIZE]);
/* Encrypts and authenticates @plain. */
const char *setup_seal(struct host *h, const json_t *plain, const char key[static TLS_SECRET_SIZE]);
/* NULL unless it was sealed with @key. */
json_t *setup_unseal(struct host *h, const json_t *sealed, const char key[static TLS_SECRET_SIZE]);
/* Refuses a good line on a machine that has a member's configuration, and says how it can begin anew if it is none now. */
enum ctl_exit setup_refuse_former(struct host *h, const struct setup_preview *preview);
/* Whether failoverd runs here, as a member that is in touch with its cluster. */
bool setup_is_in_cluster(struct ctl *c);
/* Whether "failoverctl setup" is about an invitation: by its @token, which may be NULL, or else by what has begun here. */
bool setup_is_invited(const struct ctl *c, const char *token);
enum ctl_exit setup_arrive(struct host *h, const char *token);

/* --- steps.c */

extern const struct procedure setup_first, setup_joining, addition_first, addition_joining;

/* Carries @p out for @service. With -o json, it prints only a failure. */
enum ctl_exit setup_run_procedure(struct ctl *c, const struct procedure *p, const char *service,
                                  void *userdata);
void setup_show_steps(struct ctl *c, const struct procedure *p, void *userdata);
/* Whether the database here is a copy of the master's, or streams from it. @service is from the status. */
enum step_state setup_look_for_copy(struct run *r, const json_t *service);
enum step_state setup_look_for_stream(struct run *r, const json_t *service);

/* Lets the machines that wait for the first one know its failure, or that it tries again. */
void setup_tell_others(struct setup *s);

/* --- trust.c */

typedef int setup_work(const struct conf *conf, void *userdata,
                       char problem[static TLS_PROBLEM_SIZE]);
/* Runs @work with the rights of the engine's user, who then has its data directory. */
enum ctl_exit setup_as_engine(struct ctl *c, setup_work *work, void *userdata);
