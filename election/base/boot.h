/*
 * Which machine a process runs on. A copied disk has everything that identifies a member, so only a
 * number that is kept in memory can tell two machines apart: the *boot*. It is drawn once after the
 * machine has started, and is the upper half of the incarnation of each process there.
 */
#pragma once

#include <stdint.h>

enum {
        BOOT_UNKNOWN = 0, /* earlier versions name none in their greeting */
        BOOT_MAX = INT32_MAX,
};

/* Whether another machine runs as the same member. */
enum twin {
        TWIN_NONE,
        TWIN_POSSIBLE, /* another boot was heard a moment ago, as after a quick reboot */
        TWIN_CERTAIN,
};

static inline uint32_t boot_of(uint64_t incarnation)
{
        return (uint32_t)(incarnation >> 32);
}

static inline uint64_t boot_incarnation(uint32_t boot, uint64_t random)
{
        return (uint64_t)boot << 32 | (random & UINT32_MAX);
}
