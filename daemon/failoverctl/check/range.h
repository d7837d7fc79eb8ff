/* Thresholds as monitoring plugins write them: [@][START:][END]. */
#pragma once

#include <stdbool.h>

enum { RANGE_TEXT_SIZE = 64 };

/* Which suffixes a number may have. */
enum range_unit {
        RANGE_COUNT,
        RANGE_SECONDS, /* 500ms, 10s, 2min, 1h */
        RANGE_PERCENT, /* 10% */
};

/* All zero never alerts. */
struct range {
        bool is_set;
        bool alerts_inside; /* otherwise outside; both ends are inside */
        double start, end;
};

/* The empty text is no threshold. Returns 0 or -EINVAL. */
int range_parse(const char *text, enum range_unit unit, struct range *ret);
bool range_alerts(const struct range *r, double value);
/* Without suffixes, as performance data have it. */
void range_print(const struct range *r, char ret[static RANGE_TEXT_SIZE]);
