/*
 * The settings that all nodes of the service share. The agent may not write the option files, so a server gets them
 * as arguments at its start, and by SET GLOBAL while it runs. "Settings" are objects as of service_lines_parse().
 */
#pragma once

#include "actions/mysql/jobs/base/base.h"

#define SERVICE_SECTION "mysqld"

/* --- arguments.c */

enum { ARGUMENTS_MAX = 2 * SERVICE_LINES_MAX + 40 };

struct arguments {
        const char *list[ARGUMENTS_MAX + 1]; /* NULL at the end */
        size_t n;
};

void arguments_add(struct arguments *a, const char *argument);
/* An argument for each of @settings, which may be NULL, whose name matches @pattern. */
void arguments_add_settings(struct arguments *a, json_t *settings, const char *pattern);
/* The settings that the process @server has got in that way, as a new object. */
json_t *arguments_read(pid_t server);

/* What the server's program lists for the node's option files and @settings; free() it. Returns 0, or fails the job. */
int arguments_list(struct work *w, json_t *settings, char **ret);
/* The value of @name in such a list, as a variable would show it; NULL if the server has no such option. */
const char *arguments_listed(const char *listing, const char *name);

/* --- kept.c: The lines in the state directory, for a start before the cluster has told them. */

/* Keeps w->service_settings. Returns 0, or fails the job. */
int kept_save(struct work *w);
bool kept_are(const struct work *w, const char *lines);
/* The newest settings that have passed their trial here, as a new object; or NULL. */
json_t *kept_settings(const struct work *w);

/* The same for the next start: NULL if the last one has failed with them. */
json_t *kept_for_start(struct work *w);
/* A start has failed for @reason. Returns whether the next one will go without the settings that it had. */
bool kept_withhold(const struct work *w, const char *reason);
/* A server runs, so the next one gets them again. */
void kept_offer_again(const struct work *w);
