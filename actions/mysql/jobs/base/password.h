/* The password of the replication account. */
#pragma once

#include "actions/mysql/base/dialect.h"

enum {
        PASSWORD_SIZE = 128, /* with the final NUL */
};

/*
 * The first line of passfile, or what stands behind "password" in an option file as the server's own programs read it;
 * empty if there is no passfile. Returns 0, or fails the job.
 */
int password_read(struct work *w, char ret[static PASSWORD_SIZE]);

/* The same, and fails the job if a replica of @d would not accept it. */
int password_read_for(struct work *w, const struct dialect *d, char ret[static PASSWORD_SIZE]);
