/*
 * Changes of the configuration for all nodes, as keys of the store. This is a format; to members that do not know it
 * they are keys like any other. The values are JSON; conf/edit.h has the names and values in EDITS.
 *
 *      current         {"version": N, "changes": [CHANGE], "forgotten": N}, the oldest change first
 *      proposed        {"edits": EDITS, "replaces": N, "undoes": BOOLEAN}, with a TTL; its id is the key's index
 *      node-NAME       that node's report; see openapi.json
 *      restart         the name of the node whose engine may restart, with a TTL
 *
 * A CHANGE is {"version": N, "proposal": ID, "edits": EDITS, "before": {NAME: {NODE: VALUE}}, "undoes": BOOLEAN}.
 * Versions grow, and are times in milliseconds, so that a node's note from an earlier cluster is older than any.
 */
#pragma once

#include "daemon/engine/engine.h"

/* No version of failoverd serves a key that begins like that of the access policy. */
#define CONFIG_DIRECTORY STORE_SYSTEM_DIRECTORY "/_access.config"
#define CONFIG_CURRENT_KEY CONFIG_DIRECTORY "/current"
#define CONFIG_PROPOSED_KEY CONFIG_DIRECTORY "/proposed"

/* Both must fit into one message to the executor. */
enum { CONFIG_CURRENT_BYTES_MAX = 48000, CONFIG_PROPOSED_BYTES_MAX = 8000 };

/* A new object with the index of the key as "id", or NULL. */
json_t *config_value(const struct engine *e, const char *path);

/* A new object, or NULL if @node has never reported. */
json_t *config_report(const struct engine *e, const char *node);
