/*
 * The settings that all databases of a service share, as keys of the store. This is a format; to members that do not
 * know it they are keys like any other. The values are JSON.
 *
 *      SERVICE/current         {"postgresql.conf": TEXT, "pg_hba.conf": TEXT}, or for MariaDB and MySQL {"mysqld": TEXT}
 *      SERVICE/proposed        the same, while the members try it
 *      SERVICE/node-NAME       {"current": VERDICT, "proposed": VERDICT, "pending_restart": TEXT}, written by that node
 *
 * A version's revision is the index of its key. A VERDICT is {"revision": N, "error": TEXT}.
 */
#pragma once

#include "daemon/engine/engine.h"

/* Settings may hold passwords. No version of failoverd serves a key that begins like that of the access policy. */
#define SETTINGS_DIRECTORY STORE_SYSTEM_DIRECTORY "/_access.settings"

enum {
        SETTINGS_PATH_SIZE = 256,
        SETTINGS_BYTES_MAX = 30000, /* of a value: two must fit into one message to the agent */
};

/* The keys of the texts in a version, with NULL at the end; NULL if the service has no such settings. */
const char *const *settings_sections(const struct conf_service *service);
/* @name is "current" or "proposed". */
void settings_path_of(const char *service, const char *name, char ret[static SETTINGS_PATH_SIZE]);
/* A new object with the texts and "revision", or NULL. */
json_t *settings_version(const struct engine *e, const char *service, const char *name);
/* A new object, or NULL if @node has never said anything. */
json_t *settings_report(const struct engine *e, const char *service, const char *node);
