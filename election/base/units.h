/* Numbers, lengths of time and sizes as people write them: "500ms", "1.5 GiB". */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "election/base/time.h"

/* Digits alone. Returns 0 or -EINVAL, also for more than 64 bits. */
int number_parse(const char *s, uint64_t *ret);

/*
 * A number, which may have a fraction, and its unit: us, ms, s, min, h or d. Without a unit it
 * counts as so many times @bare, and is refused if that is 0. Returns 0, -EINVAL, or -ERANGE if it is too
 * much for @ret.
 */
int duration_parse(const char *s, usec_t bare, usec_t *ret);

/*
 * The same for bytes, with kB, MB, GB and TB, or KiB, MiB, GiB and TiB. "mb" is as good as "MB".
 */
int size_parse(const char *s, uint64_t *ret);

/* Prints it with the largest unit that needs no fraction. */
void duration_print(usec_t length, char *ret, size_t size);
void size_print(uint64_t n, char *ret, size_t size);

/* For people: "1.5 GiB". */
void size_print_rounded(uint64_t n, char *ret, size_t size);
