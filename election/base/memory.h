/*
 * Memory for the pure cores. A core that has begun to change its state must not fail in the
 * middle, so what it needs while it steps is allocated here: when the machine has no memory left
 * the process ends at once, which costs a lease and a failover, never two masters. All that grows
 * by messages or requests is bounded by limits of its owner before it comes here.
 */
#pragma once

#include <stddef.h>

/*
 * How a process ends that did not get @size bytes, or 0 if that is not known. Each program has its own, which says so;
 * that of this room, in memory-end.c, is for tests.
 */
_Noreturn void memory_end(size_t size);

enum { MEMORY_EXIT_STATUS = 86 }; /* of our programs, after those words; otherwise used by nobody */

/* @n zeroed objects of @size bytes; never NULL, released by free(). */
void *must_alloc(size_t n, size_t size);

/* Resizes @p to @n objects of @size bytes; new memory is not zeroed; never NULL. */
void *must_resize(void *p, size_t n, size_t size);

/* A copy of @n bytes, with a NUL byte behind them that is not counted. */
void *must_copy(const void *bytes, size_t n);

/* malloc() and realloc() of the same kind, for libraries that can be given such functions. */
void *must_malloc(size_t size);
void *must_realloc(void *p, size_t size);

/* Makes room for at least one more element in an array that grows by doubling. */
#define MUST_GROW(array, n, n_max)                                                                 \
        do {                                                                                       \
                if ((n) == (n_max)) {                                                              \
                        (n_max) = (n_max) ? (n_max) * 2 : 8;                                       \
                        (array) = must_resize((array), (n_max), sizeof(*(array)));                 \
                }                                                                                  \
        } while (0)

/* Exchanges @size bytes between two objects that do not overlap. */
void memory_swap(void *a, void *b, size_t size);
