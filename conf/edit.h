/*
 * Changes options in the files of a configuration, and leaves all other bytes alone. The edits come from the
 * network, so only the options that the table marks as shared can be changed.
 *
 * An option's full name is that of its block and its key: cluster.heartbeat, member.db1.site, service.orders.ttl,
 * service.orders.check.disk.rise. A value is a JSON string, with commas between the elements of a list; null says
 * that the option is not written.
 */
#pragma once

#include <jansson.h>

#include "conf/conf.h"

enum {
        CONF_NAME_SIZE = 4 * NAME_SIZE, /* bytes for a full name, with the final NUL */
        CONF_WHY_SIZE = CONF_PATH_SIZE + CONF_TEXT_SIZE + 16,
};

/* The files in memory. Functions that fail return a negative errno; conf_draft_why() then has the reason. */
struct conf_draft;

struct conf_draft *conf_draft_new(void);
void conf_draft_free(struct conf_draft *d);
DEFINE_CLEANUP(struct conf_draft *, conf_draft_free)

/* It quotes nothing that was in the files before, which may be a secret. */
const char *conf_draft_why(const struct conf_draft *d);

/* Reads @path and conf.d, which must be valid. */
int conf_draft_read(struct conf_draft *d, const char *path);

/* A new object: { "blocks": { NAME: KIND }, "options": { NAME: VALUE } }, with the shared options that are written. */
json_t *conf_draft_describe(const struct conf_draft *d);

/*
 * Applies the object @edits in memory, once, and checks the result. An option of a block that this node lacks is
 * skipped. A member's block comes and goes with its address.
 */
int conf_draft_edit(struct conf_draft *d, const json_t *edits);

/* What the files said when they were read, and what they say after the edits. Both belong to @d. */
struct conf *conf_draft_before(const struct conf_draft *d);
struct conf *conf_draft_after(const struct conf_draft *d);

/* Whether the edited files could be replaced. */
int conf_draft_try(struct conf_draft *d);

/* Replaces each edited file atomically. -ESTALE: somebody else has changed one since it was read, and that stays. */
int conf_draft_write(struct conf_draft *d);

/* The version of the cluster's changes that the files at @path have; 0 if none is noted. */
int64_t conf_version_read(const char *path);
int conf_version_write(const char *path, int64_t version);

/* The key of shared option number @i of the blocks of @kind that an operator may set, or NULL behind the last. */
const char *conf_shared_key(const char *kind, size_t i);

/*
 * copy.c: the @text of a valid file for the node called @node, without the options that describe one machine.
 * free() it.
 */
char *conf_copy_for(const char *text, const char *node);
