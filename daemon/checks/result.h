/* What one look of a check has found, in the terms of Nagios. Pure. */
#pragma once

#include <stdbool.h>
#include <stddef.h>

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
