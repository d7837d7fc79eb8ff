/* The addresses of a host name. The resolver can block for any time, so a thread asks it. */
#pragma once

#include "election/base/cleanup.h"
#include "election/base/endpoint.h"
#include "election/base/time.h"

enum { LOOKUP_ADDRESSES_MAX = 16 }; /* further ones are dropped */

/* Enough for the resolver to give up one name server and to ask the next. */
#define LOOKUP_PATIENCE (7 * USEC_PER_SEC)

struct lookup_answer {
        /* IPv4 first, then ascending, so that all machines choose the same. */
        struct address list[LOOKUP_ADDRESSES_MAX];
        size_t n;
        const char *error; /* static; why there is none */
};

struct lookup;

struct lookup *lookup_new(const char *host);

/* Returns whether it has ended within @timeout. If not, @ret says that. */
bool lookup_wait(struct lookup *l, usec_t timeout, struct lookup_answer *ret);

/* Never waits. Accepts NULL. */
void lookup_free(struct lookup *l);

DEFINE_CLEANUP(struct lookup *, lookup_free)

bool lookup_has(const struct lookup_answer *a, const struct address *address);

/* Drops what other machines cannot reach. Returns whether that was all, as with "127.0.1.1 db1". */
bool lookup_drop_loopback(struct lookup_answer *a);
