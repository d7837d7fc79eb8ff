/* What the executor itself must know of a database. */
#pragma once

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

#include "system/installations.h"

struct agent;

/* What an agent said of its database, as far as the executor itself must know it. */
struct database {
        bool known; /* by a status of this agent, or the file of an adopted hold */
        bool may_write; /* it is writable, or may become so by what we have asked for */
        bool was_promoted; /* under this hold, and not closed since: it may yet become writable */
        bool is_running; /* something of it is */
        pid_t postmaster; /* 0: none, or its agent does not say */
        uint64_t postmaster_start; /* clock ticks since boot */
        struct installation
                upgraded; /* what is in force after a major upgrade; or its version is 0 */
};

/* What the executor must know from a status of the agent. */
void database_status(struct agent *a, const json_t *status);

/* A step that may make it writable was given to the agent, or is done. */
void database_promoted(struct agent *a);

/* It is proved that nothing of it runs. */
void database_closed(struct agent *a);

/* Whether it may accept writes now or soon. */
bool database_may_serve(const struct agent *a);

/* For the file of the hold. */
int database_save(const struct database *d, json_t *file);
void database_load(struct database *d, const json_t *file);
