/* What the commands for a service share. */
#pragma once

#include <jansson.h>
#include <stdio.h>

#include "daemon/failoverctl/ctl.h"

/* --- problems.c */

enum ctl_color ctl_severity_color(const json_t *problem);
enum ctl_color ctl_headline_color(const json_t *headline);

/* --- status.c */

/* Whether the last report of @node no longer tells how it is. */
bool ctl_is_unheard(const json_t *service, const json_t *node);
/* A standby takes long to notice that its upstream has died, and says until then that it streams. */
bool ctl_has_silent_upstream(const json_t *service, const json_t *node);

/* --- history.c */

/* Whether an event says who has sent a command or was refused, and not what has happened. */
bool ctl_is_audit(const json_t *event);
enum ctl_color ctl_loss_color(const json_t *change);

/* "3.4 s", or "over 314 ms" if only the takeover was timed, or "" for the first master. */
const char *ctl_print_outage(const json_t *change, char ret[static 40]);

/*
 * --- replication.c: What is promised of commits, in words. @service is one of the status, or the
 * answer of why-not.
 */

/* A line on a service's "possible_loss". */
void ctl_print_loss(FILE *file, const json_t *loss, const char *indent);

/* A line on the promise and one on the possible loss, as far as there is something to say. */
void ctl_print_replication(const json_t *service, const char *indent);

/* The same, and the problems of replication, for why-not. */
void ctl_explain_replication(const json_t *service);

/*
 * --- safety.c: What each kind of failure would do to a service, judged by a member's status alone.
 */

/* Returns a new object: the report on @service of @status, as docs/design/rehearsals.md describes it. */
json_t *ctl_safety_report(const json_t *status, const json_t *service);

/* --- settings-change.c: Carries a change of a service's settings through the cluster. */

/* Asks for the settings of the service that the first argument names. Complains; @ret is a new object. */
enum ctl_exit settings_ask(struct ctl *c, json_t **ret);

/* Says what is left to do on each node. Returns CTL_NO if a running database lacks the settings. */
enum ctl_exit settings_tell_nodes(const struct ctl *c, const json_t *settings);

struct settings_change {
        const json_t *wanted; /* NULL: only wait until the running databases have @revision */
        int64_t revision; /* the current one; the change fails if another has replaced it */
        bool applies; /* or the members only try it */
        char *draft; /* a path, or ""; the file is removed, and this emptied, once the change is stored */
};

/* Has the members try the change, stores it, and says how it went on each node. */
enum ctl_exit settings_carry_out(struct ctl *c, struct settings_change change);

/*
 * --- settings-text.c: The settings of a service as one text with two sections, and edits of single
 * settings. Results are to be freed.
 */

enum { SETTINGS_SECTIONS_MAX = 2 };

/* How a database's settings are written. */
struct settings_form {
        const char *sections[SETTINGS_SECTIONS_MAX + 1]; /* set and unset change the first */
        const char *headings; /* for messages */
        bool is_option_file; /* a dash in a name is an underscore, and a backslash protects a quote */
};

/* By an answer of the API, or NULL. */
const struct settings_form *settings_text_form(const json_t *settings);

/* @version has a string for each section, or is NULL. */
char *settings_text_print(const struct settings_form *f, const json_t *version);

/* A new version, or NULL with the number of the first line that is wrong in @ret_line; 0: it is not UTF-8. */
json_t *settings_text_parse(const struct settings_form *f, const char *text, unsigned *ret_line);

/* @conf with one line for @name, in place of the first that it had. Without @value, it has none. */
char *settings_text_set(const struct settings_form *f, const char *conf, const char *name,
                        const char *value);

/* --- lost-sql.c */

/* Opens a file of an agent for reading; NULL if it is no plain file. */
FILE *lost_open_file(const char *path);

/* Marks this machine's losses as acknowledged, so that the agent may remove their files in time. */
void lost_release_files(const struct ctl *c);

enum ctl_exit lost_print_sql(struct ctl *c);
