/* The number by which servers tell each other apart. */
#pragma once

#include "actions/mysql/jobs/base/sql.h"

/* One that only this machine has. */
unsigned server_id_make(const struct settings *s);

/*
 * Gives the server one that only this machine has, unless its administrator did: 1 is what all have. Sessions that are
 * there keep the old one: @ret_changed, unless NULL, becomes true if there may be some.
 */
int server_id_settle(struct work *w, MYSQL *m, bool *ret_changed);
