/* What is promised of commits, in words. @service is one of the status, or the answer of why-not. */
#pragma once

#include <jansson.h>

/* A line on the promise and one on the possible loss, as far as there is something to say. */
void ctl_print_replication(const json_t *service, const char *indent);

/* Adds what is wrong to the list of strings @problems. */
void ctl_find_replication_problems(const json_t *service, const char *name, json_t *problems);

/* Prints both, for why-not. */
void ctl_explain_replication(const json_t *service);
