/*
 * One look of a built-in check. Resolver, file system and bus may block for any time, so it has a
 * thread, which shares nothing with the loop but a socket.
 */
#pragma once

#include "conf/conf.h"
#include "daemon/checks/result.h"

/* A copy, because a reload frees the configuration. */
struct probe_hook {
        char name[NAME_SIZE];
        char command[CONF_VALUE_MAX + 1];
        char user[CONF_VALUE_MAX + 1];
        bool guards_promotion;
};

struct probe {
        struct result (*look)(const struct probe *p);
        char subject[CONF_VALUE_MAX + 1];
        usec_t max_age;
        usec_t timeout;
        int fd;
        size_t n_hooks;
        struct probe_hook hooks[];
};

/* Returns a socket on which one struct result arrives, or -errno. It may be closed at any time. */
int probe_start(const struct conf_check *conf);

/*
 * Likewise, for whether the programs of the hooks could be started. If one could not, the result is
 * CRITICAL if no promotion succeeds without it, and WARNING otherwise.
 */
int probe_start_hooks(const struct conf_service *service);

struct result probe_tcp(const struct probe *p); /* probe-net.c */
struct result probe_http(const struct probe *p);
struct result probe_unit(const struct probe *p); /* probe-unit.c */
struct result probe_process(const struct probe *p); /* probe-host.c */
struct result probe_interface(const struct probe *p);
