/* Asks all nodes of a service about a major upgrade, and waits for their answers; see daemon/engine/survey.h. */
#pragma once

#include "daemon/failoverctl/orders/orders.h"

struct survey {
        json_t *question;
        json_t *nodes; /* with their answers so far */
        int64_t id; /* 0: it has not been asked yet, or has expired */
        usec_t began, asked, renewed;
        char text[PROBLEM_TEXT_SIZE]; /* what it waits for, or why it has failed */
};

enum survey_state {
        SURVEY_WAITS,
        SURVEY_COMPLETE,
        SURVEY_FAILED,
};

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
