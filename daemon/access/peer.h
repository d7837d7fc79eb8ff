/* The other end of a TCP connection. */
#pragma once

#include <sys/types.h>

/*
 * The user who has made its socket, if that is on this machine and still open: what SO_PEERCRED is for
 * Unix sockets. Does not wait. Returns 0, -ENOENT, or another negative errno.
 */
int peer_uid(int fd, uid_t *ret);
