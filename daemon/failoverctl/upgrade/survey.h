/*
 * The one way to ask all nodes of a service: a question with a number goes into the store, and each node puts its
 * answer beside it. "settings" only collects answers. The rest is for major upgrades; see daemon/engine/survey.h.
 */
#pragma once

#include "daemon/failoverctl/orders/orders.h"

enum survey_state {
        SURVEY_WAITS,
        SURVEY_COMPLETE,
        SURVEY_FAILED,
        SURVEY_REPLACED, /* by another question; only from survey_collect() */
};

struct survey {
        const char *verb; /* below the service's URL, where a member shows question and answers */
        const char *id_path; /* of the question's number there */
        enum survey_state (*judge)(struct survey *s); /* by @nodes */
        size_t endpoint; /* it stays with one member: the others may not know us, and would refuse */
        json_t *question;
        json_t *shown,
                *nodes; /* what the member has shown last, and in it the nodes with their answers */
        int64_t id; /* 0: it has not been asked yet, or has expired */
        usec_t began, asked, renewed;
        char text[PROBLEM_TEXT_SIZE]; /* what it waits for, or why it has failed */
};

/* Fetches the answers to the question @s->id, and judges them. It waits through an election. */
enum survey_state survey_collect(struct survey *s, struct ctl *c);

/* @version is 0 for an @action that needs none. */
void survey_init(struct survey *s, const struct ctl *c, const char *action, unsigned version);
/* Withdraws the question, so that the agents delete what they have prepared. */
void survey_withdraw(struct survey *s, struct ctl *c);
void survey_done(struct survey *s);

/* To be called again and again, also to keep the answers valid. */
enum survey_state survey_look(struct survey *s, struct ctl *c);

/* A node that has not answered, or NULL. */
const json_t *survey_find_absent(const struct survey *s);
/* A new array of the findings at @level, or of all, each with its "nodes". What several nodes say is there once. */
json_t *survey_findings(const struct survey *s, const char *level);
/* Prints those, unless the output is JSON. Returns how many there are. */
size_t survey_print(const struct survey *s, const struct ctl *c, const char *level);

/* Only an operator at a terminal is asked: a script that names a version, or the old files, means it. */
bool survey_needs_consent(const struct ctl *c);

/* old-files.c */

enum ctl_exit upgrade_remove_old_files(struct ctl *c);
