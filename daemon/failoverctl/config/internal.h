/* What the files of "failoverctl config" share. */
#pragma once

#include "daemon/failoverctl/config/config.h"

/* --- change.c: the conversation with the cluster. Each function complains if it fails. */

struct change {
        struct ctl *c;
        json_t *state; /* the last answer of /v1/config */
        int64_t proposal, version;
        bool is_following;
};

void change_done(struct change *x);

/* Fills @x->state with a fresh report of each node that is up. */
enum ctl_exit change_survey(struct change *x);

/* After a survey: has the nodes try @edits. */
enum ctl_exit change_try(struct change *x, const json_t *edits, bool undoes);

/* After a trial: stores the change. */
enum ctl_exit change_commit(struct change *x);

/* Waits until each node that is up runs with the newest version, or has said why it does not. */
enum ctl_exit change_follow(struct change *x);

/* What the files of @node have for @name; NULL if it is down or lacks the block. */
const json_t *change_value_on(const json_t *node, const char *name);

/* Whether @edits would alter some node's files, or settle a change that one lacks. */
bool change_is_needed(const struct change *x, const json_t *edits);

/* --- options.c: the shared options, by the nodes' reports */

/* A new object with all that an operator may set: the value that most nodes have, or null. */
json_t *options_in(const json_t *state);

/* The full name that ends with @name; or NULL, after a complaint. It belongs to @options. */
const char *options_resolve(const struct ctl *c, const json_t *options, const char *name);

/* The value that is most frequent in the object @values, or null. */
json_t *options_most_frequent(const json_t *values);

/* A new object with the value of @name on each node that has its block. */
json_t *options_by_node(const json_t *state, const char *name);
bool options_agree(const json_t *values);

/* A line "NAME = VALUE" for each option that is set; with @lists_all, a comment for each of the others. */
void options_print(const json_t *state, bool lists_all, FILE *file);

/* Prints what @edits replace on which nodes. */
void options_print_difference(const json_t *state, const json_t *edits);

/* --- leases.c */

/* Sees to it that each lease gets the configured TTL. */
enum ctl_exit leases_follow(struct ctl *c);
