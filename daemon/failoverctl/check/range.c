/* Thresholds as monitoring plugins write them. */
#include <errno.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "daemon/failoverctl/check/plugin.h"
#include "election/base/units.h"

static bool parse_bound(const char *text, enum range_unit unit, double *ret)
{
        size_t n = strspn(text, "+-.0123456789");
        usec_t length;
        char *end;

        *ret = strtod(text, &end);
        if (n == 0 || end != text + n)
                return false;
        if (*end == '\0' || (unit == RANGE_PERCENT && strcmp(end, "%") == 0))
                return true;
        if (unit != RANGE_SECONDS || duration_parse(text, USEC_PER_SEC, &length) < 0)
                return false;
        *ret = (double)length / USEC_PER_SEC;
        return true;
}

int range_parse(const char *text, enum range_unit unit, struct range *ret)
{
        struct range r = { .is_set = text[0] != '\0',
                           .alerts_inside = text[0] == '@',
                           .end = INFINITY };
        char copy[RANGE_TEXT_SIZE], *end = copy;
        const char *start = "";

        if (snprintf(copy, sizeof(copy), "%s", text + r.alerts_inside) >= (int)sizeof(copy))
                return -EINVAL;
        if (strchr(copy, ':'))
                start = strsep(&end, ":");
        if (r.is_set && !start[0] && !end[0])
                return -EINVAL;
        if (strcmp(start, "~") == 0)
                r.start = -INFINITY;
        else if (start[0] && !parse_bound(start, unit, &r.start))
                return -EINVAL;
        if ((end[0] && !parse_bound(end, unit, &r.end)) || r.start > r.end)
                return -EINVAL;
        *ret = r;
        return 0;
}

bool range_alerts(const struct range *r, double value)
{
        return r->is_set && (value >= r->start && value <= r->end) == r->alerts_inside;
}

void range_print(const struct range *r, char ret[static RANGE_TEXT_SIZE])
{
        char start[RANGE_TEXT_SIZE / 2 - 1] = "", end[RANGE_TEXT_SIZE / 2 - 1] = "";

        ret[0] = '\0';
        if (!r->is_set)
                return;
        if (isinf(r->start))
                (void)snprintf(start, sizeof(start), "~:");
        else if (r->start != 0 || isinf(r->end) || r->alerts_inside)
                (void)snprintf(start, sizeof(start), "%.15g:", r->start);
        if (!isinf(r->end))
                (void)snprintf(end, sizeof(end), "%.15g", r->end);
        (void)snprintf(ret, RANGE_TEXT_SIZE, "%s%s%s", r->alerts_inside ? "@" : "", start, end);
}
