/* What is promised of commits, in words. @service is one of the status, or the answer of why-not. */
#pragma once

#include <jansson.h>
#include <stdio.h>

/* A line on a service's "possible_loss". */
void ctl_print_loss(FILE *file, const json_t *loss, const char *indent);

/* A line on the promise and one on the possible loss, as far as there is something to say. */
void ctl_print_replication(const json_t *service, const char *indent);

/* The same, and the problems of replication, for why-not. */
void ctl_explain_replication(const json_t *service);
