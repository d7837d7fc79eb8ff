/* Numbers with units. */
#include "election/base/units.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#define MILLION UINT64_C(1000000)
#define USEC_PER_DAY (86400 * USEC_PER_SEC)

struct unit {
        const char *name;
        uint64_t factor;
};

/* Ascending, so that printing may look from the end. */
static const struct unit durations[] = {
        { "us", 1 },
        { "ms", USEC_PER_MSEC },
        { "s", USEC_PER_SEC },
        { "m", 60 * USEC_PER_SEC }, /* never printed, because the next one wins */
        { "min", 60 * USEC_PER_SEC },
        { "h", 3600 * USEC_PER_SEC },
        { "d", USEC_PER_DAY },
        { NULL, 0 },
};

static const struct unit sizes[] = {
        { "", 1 },
        { "B", 1 },
        { "kB", 1000 },
        { "KiB", 1024 },
        { "MB", MILLION },
        { "MiB", UINT64_C(1024) * 1024 },
        { "GB", 1000 * MILLION },
        { "GiB", UINT64_C(1024) * 1024 * 1024 },
        { "TB", MILLION *MILLION },
        { "TiB", UINT64_C(1024) * 1024 * 1024 * 1024 },
        { NULL, 0 },
};

/* Digits only; returns where they end, or NULL if there are none or too many. */
static const char *read_digits(const char *s, uint64_t *ret)
{
        uint64_t value = 0;

        if (*s < '0' || *s > '9')
                return NULL;
        for (; *s >= '0' && *s <= '9'; s++) {
                if (__builtin_mul_overflow(value, 10u, &value) ||
                    __builtin_add_overflow(value, (uint64_t)(*s - '0'), &value))
                        return NULL;
        }
        *ret = value;
        return s;
}

int number_parse(const char *s, uint64_t *ret)
{
        uint64_t value;

        s = read_digits(s, &value);
        if (!s || *s)
                return -EINVAL;
        *ret = value;
        return 0;
}

/* What follows the point in "1.5s", as millionths. */
static const char *read_fraction(const char *s, uint64_t *ret)
{
        uint64_t part = MILLION / 10;

        *ret = 0;
        if (*s != '.')
                return s;
        for (s++; *s >= '0' && *s <= '9'; s++, part /= 10)
                *ret += (uint64_t)(*s - '0') * part;
        return part == MILLION / 10 ? NULL : s;
}

static uint64_t factor_of(const struct unit *units, const char *name, bool any_case)
{
        for (; units->name; units++)
                if ((any_case ? strcasecmp : strcmp)(name, units->name) == 0)
                        return units->factor;
        return 0;
}

static int parse(const struct unit *units, const char *s, uint64_t bare, bool any_case,
                 uint64_t *ret)
{
        uint64_t whole, millionths, factor, value;

        s = read_digits(s, &whole);
        if (s)
                s = read_fraction(s, &millionths);
        if (!s)
                return -EINVAL;
        if (*s == ' ')
                s++;
        factor = *s ? factor_of(units, s, any_case) : bare;
        if (factor == 0)
                return -EINVAL;
        if (__builtin_mul_overflow(whole, factor, &value) ||
            __builtin_add_overflow(
                    value, factor / MILLION * millionths + factor % MILLION * millionths / MILLION,
                    &value))
                return -ERANGE;
        *ret = value;
        return 0;
}

int duration_parse(const char *s, usec_t bare, usec_t *ret)
{
        return parse(durations, s, bare, false, ret);
}

int size_parse(const char *s, uint64_t *ret)
{
        return parse(sizes, s, 1, true, ret);
}

static void print(const struct unit *units, uint64_t value, char *ret, size_t size)
{
        const struct unit *best = units;

        for (const struct unit *u = units; u->name; u++)
                /* Earlier versions cannot read days. */
                if (value > 0 && value % u->factor == 0 && u->factor != USEC_PER_DAY)
                        best = u;
        (void)snprintf(ret, size, "%" PRIu64 "%s", value / best->factor, best->name);
}

void duration_print(usec_t length, char *ret, size_t size)
{
        print(durations, length, ret, size);
}

void size_print(uint64_t n, char *ret, size_t size)
{
        print(sizes, n, ret, size);
}

void size_print_rounded(uint64_t n, char *ret, size_t size)
{
        static const char *const units[] = { "KiB", "MiB", "GiB", "TiB" };
        double value = (double)n / 1024;
        size_t unit = 0;

        for (; value >= 1024 && unit + 1 < sizeof(units) / sizeof(units[0]); unit++)
                value /= 1024;
        snprintf(ret, size, unit == 0 ? "%.0f %s" : "%.1f %s", value, units[unit]);
}
