/* What the files of the two handovers share. Functions that return an enum ctl_exit complain if they fail. */
#pragma once

#include "daemon/failoverctl/patroni/formats.h"
#include "daemon/failoverctl/patroni/patroni.h"
#include "daemon/failoverctl/procedure/procedure.h"
#include "daemon/failoverctl/setup/setup.h"

#define LIMITED .limit = (300 * USEC_PER_SEC) /* for a step whose wait needs no operator */
#define ASKING                                                                                     \
        .interval = (250 * USEC_PER_MSEC) /* for one whose look runs a program, or asks Patroni */
#define PATIENT                                                                                    \
        .limit = (3600 * USEC_PER_SEC),                                                            \
        ASKING /* for one that waits for the command on another node */

/* An entry of Patroni's answer to /cluster. */
struct patroni_member {
        struct patroni_member *next;
        const char *name, *role, *state, *host, *api_url;
        int64_t port;
        bool pending_restart;
        json_t *lag; /* bytes, or a word */
        json_t *tags;
};

/* The PostgreSQL of this node. */
struct server {
        struct database db; /* its config_file only if that is outside the data directory */
        const char *file; /* postgresql.conf, wherever it is */
        const char *pending; /* the settings that wait for a restart */
        bool has_citus;
};

struct moved_address {
        struct moved_address *next;
        const char *address, *interface, *label;
        int64_t prefix;
};

struct vip_manager {
        const char *kind; /* "keepalived" or "vip-manager"; "" if there is none to replace */
        struct host_process process;
        struct moved_address *vips;
};

/* What all nodes must agree on. The leader makes them, and the others get them with --join. */
struct terms {
        const char *service, *data_dir;
        int64_t port;
        struct config_member *members;
        struct moved_address *vips;
        const char *replication;
        int64_t count, max_loss; /* the first is that of synchronous standbys */
        bool any; /* they are a quorum */
        const char *etcd_prefix; /* with --keep-etcd */
};

struct handover {
        struct ctl *c;
        struct host *host;
        struct patroni_member *members; /* of @cluster */
        json_t *places; /* of Patroni's local settings */
        struct report_line *notes;

        /*
         * The facts. They are kept in a file for root, because Patroni cannot be asked once it is stopped. A new one
         * needs a field in the tables of handover.c.
         */
        const char *phase; /* "leaving", "left", "returning" or "returned" */
        struct host_process process; /* Patroni's */
        json_t *local; /* its settings from files and variables */
        json_t *config, *cluster, *state; /* its answers to /config, /cluster and /patroni */
        struct server server;
        struct vip_manager mover;
        struct terms terms;
        const char *name; /* of this member */
        const char *token; /* for its certificate, unless it founds the cluster */
        json_t *lines; /* what follows --join, by member */
        const char *primary; /* the name of that node, once roles can no longer change */
        bool is_awaited; /* commits may wait for this standby */
        int64_t step_before; /* the number of the member's last step before the adoption */
        json_t *answers; /* those that the stand-in repeats, by path */
        json_t *baseline; /* PostgreSQL's settings and rules just after the handover */
        bool has_left, is_sync; /* when the way back began */
        json_t *changes; /* since the baseline, as Patroni writes them */

        /* How far this node has come, for the way back from an unfinished handover. */
        bool has_paused, is_pinned, has_stopped_mover, has_stopped, may_adopt;
        const char *
                heir; /* the only standby that can acknowledge a commit behind the pin, if there is one */
        /* The test of the result. */
        json_t *addresses,
                *reached; /* before: those of this machine, and virtual IPs that answered */
        int64_t reaction; /* seconds in which a VIP manager that stays notices another answer */
        const char *finding; /* of this node */
        const char *failure; /* that some node has found */
        /* The way back. */
        bool is_retreat; /* failoverd has never had the database */
        bool has_removed; /* the service */
        bool has_lost; /* this node was the primary, but its database or its role is gone */
        bool has_rescued; /* this node has resumed Patroni, although it is not the primary */

        /* No facts, but what this process has done and seen. */
        bool has_told; /* its @finding */
        usec_t unadopted_at; /* when it last saw a service without a master; 0: never */
};

/* The variables that tell where Patroni and its VIP managers have their settings. */
#define HANDOVER_VARIABLES "@(PATRONI_|VIP_|PYTHON|PATH=|SSL_CERT_)*"

/* A witness has none. */
static inline bool handover_has_server(const struct handover *h)
{
        return h->server.db.user[0];
}

/* --- handover.c */

extern const struct field terms_fields[];

/* No fact is known yet. */
void handover_init(struct handover *h, struct host *host);
/* Sets @h->cluster, which the host must keep, and @h->members. */
void handover_take_cluster(struct handover *h, json_t *cluster);
const struct patroni_member *handover_member(const struct handover *h, const char *name);
/* NULL if no member has that @role. */
const char *handover_name_by_role(const struct handover *h, const char *role);
size_t handover_count_members(const struct handover *h);
/* Makes failoverd use its changed files. */
enum ctl_exit handover_reload(struct handover *h);
/* A scalar as a text, since YAML makes a number of a name such as 15. */
const char *handover_text(struct handover *h, const json_t *value);
/* A path beside failoverd's configuration. */
const char *handover_path(struct handover *h, const char *name);
bool handover_load(struct handover *h);
enum ctl_exit handover_save(struct handover *h);
enum ctl_exit handover_enter(struct handover *h, const char *phase);
/* How long a node waits for another one while no manager is in charge. */
usec_t handover_patience(const struct handover *h);
/* The first number of Patroni's version; 0 if it does not run. */
long handover_major(const struct handover *h);
/* The setting in effect: the node's own, or else the cluster's. */
const json_t *handover_setting(const struct handover *h, const char *path);

/* For the tables of steps. */
bool handover_has_database(const struct run *r);
bool handover_has_vip_manager(const struct run *r);
bool handover_is_primary(const struct run *r);
bool handover_is_standby(const struct run *r);
/* Waits, because of @h->host->error. */
enum step_state handover_retry(struct run *r);

/* --- notes.c: what the operator must know beforehand */

enum note_kind {
        NOTE_REFUSED,
        NOTE_RISK, /* refused without --force */
        NOTE_CHANGED,
        NOTE_DROPPED,
};

struct note {
        enum note_kind kind;
        const char *subject, *place; /* the second may be NULL or "" */
};

void note_add(struct handover *h, struct note note, const char *format, ...) HOST_PRINTF(3);
#define REFUSE(h, subject, ...)                                                                    \
        note_add(h, (struct note){ NOTE_REFUSED, subject, NULL }, __VA_ARGS__)
#define RISK(h, subject, ...) note_add(h, (struct note){ NOTE_RISK, subject, NULL }, __VA_ARGS__)
bool notes_refuse(const struct handover *h);
/* Prints them after the @configuration, if that is not NULL. Returns CTL_REFUSED if they forbid the handover. */
enum ctl_exit notes_tell(struct handover *h, const char *configuration);

/* --- server.c. Those that return false or NULL have set @h->host->error. */

/* A file of the database's, with the rights of its user. */
const char *server_read_file(struct handover *h, const char *path);
enum ctl_exit server_write_file(struct handover *h, const struct source *file);
const char *server_ask(struct handover *h, const char *format, ...) HOST_PRINTF(2);
/* The same for statements whose answer does not count. It complains. */
#define SERVER_DO(h, ...) host_check((h)->host, server_ask(h, __VA_ARGS__))
/* Finds @h->server where Patroni's settings say, and returns whether it runs and answers. */
bool server_survey(struct handover *h);
/* Whether a server at @host, which may be the directory of a socket, takes connections. */
bool server_is_ready(struct handover *h, const char *host);

enum server_role {
        SERVER_DOWN,
        SERVER_BUSY, /* it runs, but has not told its role */
        SERVER_PRIMARY,
        SERVER_STANDBY,
};

enum server_role server_ask_role(struct handover *h);
/* Refuses unless each standby can get a second slot. Those in the SQL array @theirs count as such, if they exist. */
void server_judge_room(struct handover *h, const char *theirs);
/* The slots that Patroni has for its members, as an array of SQL. */
const char *server_member_slots(struct handover *h);
/*
 * Makes commits wait for the present synchronous standbys, whatever failoverd's engine wants. With @is_exact, no other
 * standby can take their place.
 */
enum ctl_exit server_pin_for_failoverd(struct handover *h, bool is_exact);
/* The same, whatever Patroni wants. */
enum ctl_exit server_pin_for_patroni(struct handover *h);
enum ctl_exit server_unpin_for_failoverd(struct handover *h);
/* Removes Patroni's own lines from postgresql.conf. */
enum ctl_exit server_clean_settings(struct handover *h);
/* The administrator's "parameters" and "pg_hba", as Patroni writes them; a new object, or NULL. */
json_t *server_read_settings(struct handover *h);

/* --- rest.c: Patroni's port, whoever serves it */

/* A new object with "status" (0 without an answer), "body", "type", "json", "stage" and "epoch". No stand-in answers. */
json_t *rest_ask_here(struct handover *h, const char *path);
/* The same for /patroni on the member @name, where a stand-in does answer; or NULL. */
json_t *rest_ask_member(struct handover *h, const char *name);
/* What such an answer says. */
struct rest_state {
        int64_t status; /* 0 without an answer */
        bool is_json, is_patronis, is_paused, is_sync_standby;
        int64_t epoch; /* only failoverd has one */
};

struct rest_state rest_ask_state(struct handover *h, const char *path);
/* What the stand-in of the Patroni member @name announces, or "". */
const char *rest_ask_stage(struct run *r, const char *name);
bool rest_find_endpoint(struct handover *h, struct endpoint *ret);
/* Whether Patroni's port serves only clients with a certificate. */
bool rest_verifies_clients(const struct handover *h);
/* Runs a program with Patroni's user, directory and variables, and @more of those or NULL. Returns its output, or NULL. */
const char *rest_run_as_patroni(struct handover *h, const json_t *more, const char *const *words,
                                const char *input);
/* Runs patronictl as Patroni would see the cluster. Returns its output, or NULL. */
const char *rest_patronictl(struct handover *h, const char *const *words, const char *input);
/* Changes the cluster's settings in Patroni's store, also while no Patroni runs. Takes @patch. */
enum ctl_exit rest_edit_config(struct handover *h, json_t *patch);
/* The same without a complaint. */
bool rest_try_edit(struct handover *h, json_t *patch);

/* --- agreement.c */

#define AGREEMENT "failoverd_handover" /* its key among Patroni's settings */

/* The cluster's settings in Patroni's store; a new object, or NULL. */
json_t *agreement_read_store(struct handover *h);
/* Takes @patch. */
bool agreement_write(struct handover *h, json_t *patch);
/* After this has succeeded, no other node can abandon the handover. */
enum ctl_exit agreement_claim_adoption(struct handover *h);
/* Enters the way back, and returns true, unless the database is adopted or may be. */
bool agreement_abandon(struct handover *h);

/* --- background.c */

/* Returns 0 in a new process that has only the descriptors @kept, 1 in the caller, or a negative errno. */
int background_fork(const char *name, const int *kept, size_t n_kept);

/* --- attendant.c */

enum ctl_exit attendant_start(struct handover *h);
/* The command that must not be left unfinished, or NULL. */
const char *attendant_command(const struct handover *h);
/* Whether this command is such a repetition. */
bool attendant_is_caller(void);

/* --- proof.c */

/* Notes what must still work afterwards. */
void proof_note_before(struct handover *h);
/* Why this node does not replicate under failoverd, or NULL. */
const char *proof_test_stream(struct handover *h);
enum step_state proof_look(struct run *r);
/* Sets @h->failure, and ends the procedure, if any node has found a fault. */
enum step_state proof_look_for_verdict(struct run *r);

/* --- fitness.c */

/* Notes what would keep Patroni from working, and finds @h->changes. */
void fitness_judge(struct handover *h);

/* --- stand-in.c: a process that repeats the answers of Patroni's port while that changes hands */

#define STAND_IN_HEADER "X-Failoverd-Stage"

/* Returns 0, or why the kernel could not divert the port. */
int stand_in_check(struct handover *h);
/* Starts it if necessary, and lets it tell the other nodes how far this one is. Sets @h->host->error. */
bool stand_in_announce(struct handover *h, const char *stage);
/* Whether the port itself answers a check differently. */
bool stand_in_is_outdated(struct handover *h);
/* The look of a step that ends it, as soon as the port itself answers alike. */
enum step_state stand_in_look_for_end(struct run *r);
enum ctl_exit stand_in_end(struct run *r);

/* --- vip-managers.c */

/* Finds @h->mover among the processes, or in @files if there are any. */
void vip_managers_survey(struct handover *h, const char *const *files, size_t n_files);
void vip_managers_append(struct handover *h, struct moved_address **list, struct moved_address vip);
const struct moved_address *vip_managers_find(const struct moved_address *list,
                                              const char *address);
/* Whether the address @vip of the terms is on this machine, by whatever hand. */
bool vip_managers_is_here(const struct moved_address *vip);
/* Keeps the addresses in a form that their VIP manager leaves alone, until it has added them itself. */
enum ctl_exit vip_managers_hold(struct run *r);
enum step_state vip_managers_look_for_release(struct run *r);
enum ctl_exit vip_managers_release(struct run *r);
enum step_state vip_managers_look_for_calm(struct run *r);
enum ctl_exit vip_managers_end_bridge(struct run *r);
/* Removes the addresses from a node that is no longer the primary. */
enum ctl_exit vip_managers_drop(struct run *r);

/* --- survey.c */

/* Finds the facts, and notes what speaks against a handover. Changes nothing. */
enum ctl_exit survey_node(struct handover *h);
/* Reads Patroni's files into @h->local. */
enum ctl_exit survey_settings(struct handover *h);
bool survey_is_same_file(const char *a, const char *b);

/* --- translation.c */

/* Notes each setting that is dropped, changes its meaning, or is refused. */
void translation_note(struct handover *h);
/* Whether @value, an entry of Patroni's "slots", is that of a logical one. */
bool translation_is_logical_slot(struct handover *h, const json_t *value);

/* --- terms.c */

/* Makes the terms from the facts and the options. */
enum ctl_exit terms_make(struct handover *h);
/* What follows --join for @token. */
const char *terms_encode(struct handover *h, const char *token);
/* Takes the terms, the token and the name from it. */
bool terms_decode(struct handover *h, const char *text);
/* Notes where this node differs from them. */
void terms_compare(struct handover *h);

/* --- configuration.c */

#define CONFIGURATION_PORT_FILE "conf.d/patroni-api.conf"

/* With @is_trial, it names Patroni's files instead of our copies of them. */
const char *configuration_main(struct handover *h, bool is_trial);
const char *configuration_port(struct handover *h);
/* Only one program can open the watchdog, so failoverd begins without it, and gets it when Patroni has stopped. */
const char *configuration_without_watchdog(struct handover *h);
enum ctl_exit configuration_add_watchdog(struct handover *h);
/* The device that Patroni uses, or NULL. */
const char *configuration_watchdog(struct handover *h);
bool configuration_requires_watchdog(struct handover *h);
/* Whether a tag can be one of the gossip block. */
bool configuration_can_copy_tag(struct handover *h, const json_t *value);
/* Copies the certificates and passwords that these name. */
enum ctl_exit configuration_copy_secrets(struct handover *h);
/* Adds or removes a line that keeps commits from waiting for this node. */
enum ctl_exit configuration_stand_back(struct handover *h, bool stands_back);
