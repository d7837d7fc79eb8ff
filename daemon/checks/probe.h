/*
 * One look of a built-in check. Resolver, file system and bus may block for any time, so it has a
 * thread, which shares nothing with the loop but a socket.
 */
#pragma once

#include "conf/conf.h"
#include "daemon/checks/result.h"

struct probe {
        struct result (*look)(const struct probe *p);
        char subject[CONF_VALUE_MAX + 1];
        usec_t max_age;
        usec_t timeout;
        int fd;
};

/* Returns a socket on which one struct result arrives, or -errno. It may be closed at any time. */
int probe_start(const struct conf_check *conf);

struct result probe_tcp(const struct probe *p); /* probe-net.c */
struct result probe_http(const struct probe *p);
struct result probe_unit(const struct probe *p); /* probe-unit.c */
