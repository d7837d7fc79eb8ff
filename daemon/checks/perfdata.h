/* The performance data in a plugin's output. Pure. */
#pragma once

#include <stddef.h>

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
