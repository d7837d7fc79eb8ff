/* What the files of the two handovers share. Functions that return an enum ctl_exit complain if they fail. */
#pragma once

#include "daemon/failoverctl/patroni/formats.h"
#include "daemon/failoverctl/patroni/patroni.h"
#include "daemon/failoverctl/procedure/procedure.h"
#include "daemon/failoverctl/setup/setup.h"

#define LIMITED .limit = (300 * USEC_PER_SEC) /* for a step whose wait needs no operator */
#define PATIENT                                                                                    \
        .limit = (3600 * USEC_PER_SEC) /* for one that waits for the command on another node */
#define ASKING_INTERVAL (250 * USEC_PER_MSEC) /* of a look that runs a program, or asks Patroni */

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

struct mover {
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
        struct mover mover;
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
};

/* The variables that tell where Patroni and its movers have their settings. */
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
/* The setting in effect: the node's own, or else the cluster's. */
const json_t *handover_setting(const struct handover *h, const char *path);

/* For the tables of steps. */
bool handover_has_database(const struct run *r);
bool handover_has_mover(const struct run *r);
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
/* Finds @h->server, as far as it runs. */
void server_survey(struct handover *h);
/* The slots that Patroni has for its members, as an array of SQL. */
const char *server_member_slots(struct handover *h);
/* Makes commits wait for the present synchronous standbys, whatever failoverd's engine wants. */
enum ctl_exit server_pin_for_failoverd(struct handover *h);
/* The same, whatever Patroni wants. */
enum ctl_exit server_pin_for_patroni(struct handover *h);
enum ctl_exit server_unpin_for_failoverd(struct handover *h);
/* Removes Patroni's own lines from postgresql.conf. */
enum ctl_exit server_clean_settings(struct handover *h);
/* The administrator's "parameters" and "pg_hba", as Patroni writes them; a new object, or NULL. */
json_t *server_read_settings(struct handover *h);

/* --- rest.c: Patroni's port, whoever serves it */

/* A new object with "status" (0 without an answer), "body", "type", "json" and "stage". No stand-in answers. */
json_t *rest_ask_here(struct handover *h, const char *path);
/* What such an answer says. */
struct rest_state {
        int64_t status; /* 0 without an answer */
        bool is_json, is_patronis, is_paused, is_sync_standby;
        int64_t epoch; /* only failoverd has one */
};

struct rest_state rest_ask_state(struct handover *h, const char *path);
/* What the stand-in of the Patroni member @name announces, or "". */
const char *rest_ask_stage(struct handover *h, const char *name);
bool rest_find_endpoint(struct handover *h, struct endpoint *ret);
/* Runs patronictl as Patroni would see the cluster. Returns its output, or NULL. */
const char *rest_patronictl(struct handover *h, const char *const *words, const char *input);
/* Changes the cluster's settings in Patroni's store, also while no Patroni runs. Takes @patch. */
enum ctl_exit rest_edit_config(struct handover *h, json_t *patch);

/* --- stand-in.c: a process that repeats the answers of Patroni's port while that changes hands */

#define STAND_IN_HEADER "X-Failoverd-Stage"

/* Returns 0, or why the kernel could not divert the port. */
int stand_in_check(struct handover *h);
/* Starts it if necessary, and lets it tell the other nodes how far this one is. Sets @h->host->error. */
bool stand_in_announce(struct handover *h, const char *stage);
/* The look of a step that ends it, as soon as the port itself answers alike. */
enum step_state stand_in_look_for_end(struct run *r);
enum ctl_exit stand_in_end(struct run *r);

/* --- movers.c */

/* Finds @h->mover among the processes, or in @files if there are any. */
void movers_survey(struct handover *h, const char *const *files, size_t n_files);
void movers_append(struct handover *h, struct moved_address **list, struct moved_address vip);
const struct moved_address *movers_find(const struct moved_address *list, const char *address);
/* Whether the address @vip of the terms is on this machine, by whatever hand. */
bool movers_is_here(const struct moved_address *vip);
/* Keeps the addresses in a form that their mover leaves alone, until it has added them itself. */
enum ctl_exit movers_hold(struct run *r);
enum step_state movers_look_for_release(struct run *r);
enum ctl_exit movers_release(struct run *r);
enum step_state movers_look_for_calm(struct run *r);
enum ctl_exit movers_end_bridge(struct run *r);

/* --- survey.c */

/* Finds the facts, and notes what speaks against a handover. Changes nothing. */
enum ctl_exit survey_node(struct handover *h);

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
/* Copies the certificates and passwords that these name. */
enum ctl_exit configuration_copy_secrets(struct handover *h);
/* Adds or removes a line that keeps commits from waiting for this node. */
enum ctl_exit configuration_stand_back(struct handover *h, bool stands_back);
