/*
 * Where PostgreSQL is on this node after major upgrades. Nobody rewrites the operator's configuration, so the agent
 * notes each version's paths in its directory, and a configured path of a former version is read as today's.
 */
#pragma once

#include <jansson.h>
#include <stdbool.h>
#include <stddef.h>

enum {
        INSTALLATION_PATH_SIZE = 1024,
        INSTALLATIONS_MAX = 16, /* beyond that, the second oldest is forgotten */
};

/* The four options that depend on the major version. */
struct installation {
        unsigned version; /* 0: not configured */
        char data_dir[INSTALLATION_PATH_SIZE];
        char bin_dir[INSTALLATION_PATH_SIZE]; /* empty: the distribution's */
        char config_file[INSTALLATION_PATH_SIZE]; /* empty: in the data directory */
};

json_t *installation_to_json(const struct installation *i);
/* Returns 0, or -EBADMSG. */
int installation_from_json(const json_t *object, struct installation *ret);
