/* Asking the kernel about the TCP sockets of our network namespace: sock_diag(7). */
#pragma once

#include <linux/inet_diag.h>
#include <stdint.h>

#include "election/base/endpoint.h"

typedef void tcp_diag_visitor(const struct inet_diag_msg *found, void *userdata);

/* Calls @visit for each listener of @family. Returns 0 or a negative errno. */
int tcp_diag_list_listeners(uint8_t family, tcp_diag_visitor *visit, void *userdata);

/* The same for each connection of either family whose other end may still be waiting for data. */
int tcp_diag_list_connections(tcp_diag_visitor *visit, void *userdata);

/* Subscribes to the news of each TCP socket that ends. The caller closes @ret_fd. */
int tcp_diag_watch_closed(int *ret_fd);
/* Calls @visit for each that has ended since the last call. Beyond a few hundred, the rest is lost. */
void tcp_diag_read_closed(int fd, tcp_diag_visitor *visit, void *userdata);

/* Of both families. They are much cheaper than a list, and stay the same while no connection comes or goes. */
struct tcp_counters {
        uint64_t n_connected, n_accepted, n_established;
};
int tcp_read_counters(struct tcp_counters *ret);

/* The ends of a connection. An IPv4 client of an IPv6 listener gets IPv4 addresses. */
struct endpoint tcp_diag_local(const struct inet_diag_msg *found);
struct endpoint tcp_diag_remote(const struct inet_diag_msg *found);

/* The socket at @local that is connected to @remote, or else a listener at @local. -ENOENT if there is neither. */
int tcp_diag_find(const struct endpoint *local, const struct endpoint *remote,
                  struct inet_diag_msg *ret);
