/*
 * Tests whether a TCP port is open, without the server noticing. Only the SYN is sent. A filter on the
 * socket discards the answer, so the handshake never ends, however long this process stands still.
 * The server's accept() never returns that connection: there is no log line, no process, and no
 * abandoned handshake for MariaDB and MySQL to count towards max_connect_errors.
 */
#pragma once

#include "election/base/endpoint.h"

enum syn_probe_result {
        SYN_PROBE_SILENT, /* so far */
        SYN_PROBE_OPEN,
        SYN_PROBE_CLOSED, /* refused, or there is no way there */
        SYN_PROBE_UNTRIED, /* the trouble is on this machine */
};

/*
 * Sends the SYN. If the result is SYN_PROBE_SILENT, @ret_fd is a socket that the caller closes. Recent
 * kernels allow the filter only with CAP_NET_ADMIN; without the filter, nothing is sent.
 */
enum syn_probe_result syn_probe_begin(const struct endpoint *at, int *ret_fd);

/* A discarded packet wakes nobody, so the caller has to ask from time to time. */
enum syn_probe_result syn_probe_look(int fd);
