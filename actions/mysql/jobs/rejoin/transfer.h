/*
 * A copy on its way. The member that wants it listens, and the primary connects: both show that they know the secret of
 * this one copy, which only the database has told them. What follows are parts with type and length, so that the end of
 * a copy differs from the end of a connection.
 */
#pragma once

#include <stddef.h>
#include <stdint.h>

#include "actions/agent/work.h"

enum transfer_type {
        /* how large the database is, and the transactions that it has already */
        TRANSFER_BEGIN = 'b',
        TRANSFER_DATA = 'd',
        /* all of it was sent; with databases_list(), which earlier versions leave out */
        TRANSFER_END = 'e',
        TRANSFER_FAILED = 'f', /* it will not be; and why */
};

enum {
        SECRET_SIZE = 65, /* with the final NUL: one half for each side */
        TRANSFER_BYTES_MAX = 256 * 1024, /* of one part */
};

struct transfer_part {
        enum transfer_type type;
        size_t n;
        char bytes[TRANSFER_BYTES_MAX + 1]; /* a received one has a NUL behind it */
};

/* Makes a new secret. Returns 0, or fails the job. */
int transfer_make_secret(struct work *w, char ret[static SECRET_SIZE]);

/* Returns a socket on @address and @port, or fails the job. */
int transfer_listen(struct work *w, const char *address, unsigned port);

/* Returns a connection of somebody who knew @secret; -EAGAIN if nobody came within a second. */
int transfer_accept(int fd, const char *secret);

/* Returns a connection to the one who listens there and knows @secret, or fails the job. */
int transfer_connect(struct work *w, const char *address, unsigned port, const char *secret);

/* Return 0 or a negative errno; -ECONNRESET if nothing more comes. */
int transfer_send(int fd, enum transfer_type type, const void *bytes, size_t n);
int transfer_receive(int fd, struct transfer_part *ret);
