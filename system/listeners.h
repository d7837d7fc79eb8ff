/* Where a process accepts TCP connections in our network namespace. */
#pragma once

#include <stddef.h>
#include <sys/types.h>

#include "election/base/endpoint.h"

/*
 * Writes up to @max listeners of @pid to @ret, and returns how many, or a negative errno. If there
 * are more, the list has as many different ports as possible. It looks only at the first few
 * thousand descriptors, and finds nothing if the process belongs to another user.
 */
int listeners_of(pid_t pid, struct endpoint *ret, size_t max);
