/* The cluster's own list of members, as the engine tells it and as it is noted in run_dir. */
#pragma once

#include "conf/conf.h"

struct json_t;

/* Returns how many members @list has; what is malformed is left out. */
size_t member_list_parse(const struct json_t *list, struct conf_place ret[static MEMBERS_MAX]);

/*
 * Where the members of @conf's cluster are by the list that failoverd here goes by. Returns how
 * many; 0: it has never run since the machine's start.
 */
size_t member_list_read(const struct conf *conf, struct conf_place ret[static MEMBERS_MAX]);
