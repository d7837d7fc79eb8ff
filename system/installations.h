/*
 * Where PostgreSQL is on this node after major upgrades. Nobody rewrites the operator's configuration, so the agent
 * notes each version's paths in its directory, and a configured path of a former version is read as today's. Paths
 * are compared whole, so a number that one has by accident means nothing here.
 */
#pragma once

#include <jansson.h>
#include <stdbool.h>
#include <stddef.h>

#define INSTALLATIONS_FILE "installations"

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
        char kept[INSTALLATION_PATH_SIZE]; /* of a former one: where its data were left; or empty */
};

/* The oldest first. The last one is in force. */
struct installations {
        struct installation list[INSTALLATIONS_MAX];
        size_t n;
};

json_t *installation_to_json(const struct installation *i);
/* Returns 0, or -EBADMSG. */
int installation_from_json(const json_t *object, struct installation *ret);

/* The major version of the data in @data_dir, or 0. */
unsigned installation_version_of(const char *data_dir);

/*
 * Reads the list in @state_dir, which is empty if there is none. If the database of the last version is gone, and an
 * earlier one can be started again, then an operator has gone back to that, and the list ends there.
 * Returns 0 or a negative errno.
 */
int installations_load(const char *state_dir, struct installations *ret);

/* Notes an upgrade. Can be repeated. */
int installations_add(const char *state_dir, const struct installation *old,
                      const struct installation *new);

/* A server of @version runs here: forgets any later ones for good. */
int installations_end_with(const char *state_dir, unsigned version);

/*
 * Turns @i, as it is configured, into what is in force. Returns whether it is the database that was upgraded, and not
 * another one or one of another version.
 */
bool installations_apply(const struct installations *all, struct installation *i);
