/*
 * Data directories that do not begin as that of a new cluster: of a member that joins one, and of the
 * first member of a cluster that is restored from a backup. Both run by hand, before the service.
 */
#pragma once

#include <jansson.h>

#include "conf/conf.h"
#include "daemon/arguments.h"

/* Becomes the engine's user, whose the data are, in a data directory that exists; or says why not. */
int founding_enter(const struct conf *conf);

/* Prints the result for -o json; @tokens may be NULL. */
void founding_print_json(bool has_changed, json_t *tokens);

/* Each says on stdout what it has done, or in the journal why not, and returns an exit status. */
int founding_join(struct conf *conf, const struct arguments *a);
int founding_restore(const struct conf *conf, const char *backup);
