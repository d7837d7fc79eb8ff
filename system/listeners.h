/* Where a process accepts TCP connections in our network namespace. */
#pragma once

#include <stddef.h>
#include <sys/types.h>

#include "election/base/endpoint.h"

/*
 * Writes up to @max listeners of @pid to @ret, and returns how many. It looks only at the first
 * few thousand descriptors, and finds nothing if the process belongs to another user.
 */
size_t listeners_of(pid_t pid, struct endpoint *ret, size_t max);
