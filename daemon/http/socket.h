/* The sockets of the HTTP server: how they listen, and who is at the other end. */
#pragma once

#include <stdbool.h>

#include "election/base/endpoint.h"

/* Returns a listening socket that does not block, or a negative errno. The caller closes it. */
int http_socket_listen(const struct endpoint *at);

/*
 * Whether the other end of the connection @fd is on this machine: it comes from loopback, or from the
 * very address it talks to. The kernel routes neither from outside.
 */
bool http_socket_is_local(int fd, struct address *ret_peer);
