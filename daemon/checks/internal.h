/* The parts of a check. */
#pragma once

#include <stdbool.h>
#include <stddef.h>

#include "conf/conf.h"
#include "election/failover/failover.h"

/* --- perfdata.c: The performance data in a plugin's output. Pure. */

enum { PERFDATA_MAX = 32, PERFDATA_LABEL_SIZE = 96, PERFDATA_UNIT_SIZE = 8 };

struct perfdata_value {
        char label[PERFDATA_LABEL_SIZE]; /* printable ASCII */
        char unit[PERFDATA_UNIT_SIZE];
        double number; /* finite */
};

struct perfdata {
        struct perfdata_value values[PERFDATA_MAX]; /* no label twice */
        size_t n;
};

/* Whatever is malformed, too long or too much is left out. */
void perfdata_parse(const char *output, struct perfdata *ret);

/* --- result.c: What one look of a check has found, in the terms of Nagios. Pure. */

enum { RESULT_TEXT_SIZE = 160 };

/* The values are the exit statuses of a plugin. */
enum result_status {
        RESULT_OK,
        RESULT_WARNING,
        RESULT_CRITICAL,
        RESULT_UNKNOWN,
};

struct result {
        enum result_status status;
        char text[RESULT_TEXT_SIZE]; /* printable ASCII */
};

struct plugin_end {
        int status; /* -1: it did not exit by itself, */
        const char *reason; /* but so */
        const char *output; /* any bytes */
        size_t n_output;
        bool has_only_errors; /* the output is that of standard error: there was no other */
};

__attribute__((format(printf, 2, 3))) struct result result_of(enum result_status status,
                                                              const char *format, ...);
struct result result_of_plugin(const struct plugin_end *end);
/* By the beginning of a server's answer. */
struct result result_of_http(const char *answer);
const char *result_status_name(enum result_status status);

/*
 * --- probe.c: One look of a built-in check. Resolver, file system and bus may block for any time,
 * so it has a thread, which shares nothing with the loop but a socket.
 */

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

/*
 * --- counter.c: From results to a colour, by rise and fall; and from colours to the verdict on a
 * node. Pure.
 */

/* All zero but @conf before the first result. */
struct counter {
        const struct conf_check *conf;
        bool has_result;
        struct result last;
        bool is_green, is_red; /* neither: the votes have not decided yet */
        unsigned n_good, n_bad; /* in a row, as far as they are needed */
        unsigned n_warnings; /* likewise, of those that count as good */
};

/* With @is_excused a bad result does not vote. */
void counter_add(struct counter *t, const struct result *result, bool is_excused);
bool counter_is_bad(const struct counter *t, const struct result *result);
enum failover_color counter_color(const struct counter *t);

/* What @n checks say together. */
struct failover_checks counter_sum(const struct counter *const *list, size_t n);
