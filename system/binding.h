/* Which addresses a socket on this machine can be bound to. */
#pragma once

#include <stdbool.h>

#include "election/base/endpoint.h"

bool binding_is_possible(const struct address *a);

/* Whether this machine has @a now. A successful bind() does not prove that: see below. */
bool binding_is_local(const struct address *a);

/* Whether it is certain that nobody listens at @at, which this machine need not have. */
bool binding_is_free(const struct endpoint *at);

/* Lets all sockets of @family bind to addresses that the machine lacks. Returns 0 or a negative errno. */
int binding_allow_nonlocal(int family);
bool binding_allows_nonlocal(int family);
