/* What the files of the two handovers share. Functions that return an enum ctl_exit complain if they fail. */
#pragma once

#include "daemon/failoverctl/patroni/formats.h"
#include "daemon/failoverctl/patroni/patroni.h"
#include "daemon/failoverctl/procedure/procedure.h"
#include "daemon/failoverctl/setup/internal.h"

#define HANDOVER_PRINTF(at) __attribute__((format(printf, at, (at) + 1)))
#define LIMITED .limit = (300 * USEC_PER_SEC) /* for a step whose wait needs no operator */
#define PATIENT                                                                                    \
        .limit = (3600 * USEC_PER_SEC) /* for one that waits for the command on another node */
#define ASKING_INTERVAL (250 * USEC_PER_MSEC) /* of a look that runs a program, or asks Patroni */

/*
 * @facts is kept in a file for root, because Patroni cannot be asked once it is stopped. It is a format:
 *
 *   phase     "leaving", "left", "returning" or "returned"
 *   process   Patroni's: see host_find_processes(); "file" is its configuration
 *   local     its settings from files and variables
 *   config, cluster, state    its answers to /config, /cluster and /patroni
 *   server    what PostgreSQL is: user, data_dir, bin_dir, socket_dir, port, version, config_file
 *   mover     keepalived or vip-manager: kind, unit and vips; absent if there is none to replace
 *   terms     what all nodes must agree on; the leader makes them, and the others get them with --join
 *   name      of this member; token: for its certificate, unless it founds the cluster
 *   primary   the name of that node, once roles can no longer change
 *   answers   those that the stand-in repeats
 *   baseline  PostgreSQL's settings and rules just after the handover
 */
struct handover {
        struct ctl *c;
        json_t *facts;
        json_t *places; /* of Patroni's local settings */
        json_t *notes;
        json_t *texts; /* see handover_print() */
        const char *error; /* of the last program that has failed */
};

/* --- handover.c */

void handover_init(struct handover *h, struct ctl *c);
void handover_done(struct handover *h);
/* The text lives as long as @h. */
const char *handover_print(struct handover *h, const char *format, ...) HANDOVER_PRINTF(2);
/* A scalar as a text, since YAML makes a number of a name such as 15. */
const char *handover_text(struct handover *h, const json_t *value);
const char *handover_fact(const struct handover *h, const char *path);
/* Takes @value. */
void handover_set(struct handover *h, const char *key, json_t *value);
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
/* Waits, because of @h->error. */
enum step_state handover_retry(struct run *r);
/* Returns CTL_YES if @has_succeeded, and else complains with @h->error. */
enum ctl_exit handover_check(struct handover *h, bool has_succeeded);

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

void note_add(struct handover *h, struct note note, const char *format, ...) HANDOVER_PRINTF(3);
#define REFUSE(h, subject, ...)                                                                    \
        note_add(h, (struct note){ NOTE_REFUSED, subject, NULL }, __VA_ARGS__)
#define RISK(h, subject, ...) note_add(h, (struct note){ NOTE_RISK, subject, NULL }, __VA_ARGS__)
bool notes_refuse(const struct handover *h);
/* Prints them after the @configuration, if that is not NULL. Returns CTL_REFUSED if they forbid the handover. */
enum ctl_exit notes_tell(struct handover *h, const char *configuration);

/* --- host.c: processes, units and files. Those that return false or NULL have set @h->error. */

/*
 * A new array of the processes in our network namespace that run @program, without their children. Each has pid, user,
 * cwd, unit ("" unless it is the main process of one), program, arguments and variables.
 */
json_t *host_find_processes(struct handover *h, const char *program);
/* Returns the output. */
const char *host_run(struct handover *h, const struct setup_command *command);
#define HOST_SYSTEMCTL(h, ...)                                                                     \
        host_run(h, &(struct setup_command){                                                       \
                            .argv = (const char *const[]){ "systemctl", __VA_ARGS__, NULL } })
/* Stops @unit, and keeps it from starting. With @is_abrupt, it gets no chance to clean up. */
enum ctl_exit host_retire_unit(struct handover *h, const char *unit, bool is_abrupt);
/* Undoes that. @process says whether it was enabled. */
enum ctl_exit host_restore_unit(struct handover *h, const json_t *process);
/* Makes failoverd use its changed files. */
enum ctl_exit host_reload(struct handover *h);
/* A file of the database's, with the rights of its user. */
const char *host_read_theirs(struct handover *h, const char *path);
enum ctl_exit host_write_theirs(struct handover *h, const struct source *file);

/* --- database.c. Likewise. */

const char *database_ask(struct handover *h, const char *format, ...) HANDOVER_PRINTF(2);
/* Finds the fact "server", as far as it runs. */
void database_survey(struct handover *h);
/* The slots that Patroni has for its members, as an array of SQL. */
const char *database_member_slots(struct handover *h);
/* Makes commits wait for the present synchronous standbys, whatever failoverd's engine wants. */
enum ctl_exit database_pin_for_failoverd(struct handover *h);
/* The same, whatever Patroni wants. */
enum ctl_exit database_pin_for_patroni(struct handover *h);
enum ctl_exit database_unpin_for_failoverd(struct handover *h);
/* Removes Patroni's own lines from postgresql.conf. */
enum ctl_exit database_clean_settings(struct handover *h);
/* The administrator's "parameters" and "pg_hba", as Patroni writes them; a new object, or NULL. */
json_t *database_read_settings(struct handover *h);

/* --- rest.c: Patroni's port, whoever serves it */

/* A new object with "status" (0 without an answer), "body", "type", "json" and "stage". No stand-in answers. */
json_t *rest_ask_here(struct handover *h, const char *path);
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
/* Starts it if necessary, and lets it tell the other nodes how far this one is. Sets @h->error. */
bool stand_in_announce(struct handover *h, const char *stage);
/* The look of a step that ends it, as soon as the port itself answers alike. */
enum step_state stand_in_look_for_end(struct run *r);
enum ctl_exit stand_in_end(struct run *r);

/* --- movers.c */

/* Finds the fact "mover" among the processes, or in @files if there are any. */
void movers_survey(struct handover *h, const char *const *files, size_t n_files);
/* Whether the address @vip of the terms is on this machine, by whatever hand. */
bool movers_is_here(const json_t *vip);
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
/* Takes the facts "terms", "token" and "name" from it. */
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
