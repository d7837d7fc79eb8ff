/* The password of the replication account. */
#pragma once

#include "actions/agent/work.h"

enum {
        PASSWORD_SIZE = 128, /* with the final NUL; a server takes no longer one for replication */
};

/*
 * The first line of passfile, or what stands behind "password" in an option file as the server's own programs read it;
 * empty if there is no passfile. Returns 0, or fails the job.
 */
int password_read(struct work *w, char ret[static PASSWORD_SIZE]);
