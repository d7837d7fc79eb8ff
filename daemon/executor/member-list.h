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

/* member-names.c */

bool member_names_are_used(const struct conf *conf);

enum member_names_use {
        NAMES_FOR_DAEMON, /* a new cluster needs all members */
        NAMES_FOR_SELF, /* only this node is needed */
        NAMES_FOR_CLIENT, /* as failoverd here knows them; does not look whether this node has moved */
};

/*
 * Gives an address to each member of a freshly read @conf that has only a host name. One that the
 * cluster's list lacks stays without. @running is the configuration in force at a reload or restart,
 * or NULL. May block. Returns 0, or -ENXIO and a complaint that lacks its file.
 */
int member_names_resolve(struct conf *conf, enum member_names_use use, const struct conf *running,
                         struct conf_complaint *ret_complaint);

/* member-mistaken.c */

bool member_address_is_here(const struct address *a);
/* Whether this machine has another member's address instead of its own. @ret lacks its file. */
bool member_is_mistaken(const struct conf *conf, struct conf_complaint *ret);
