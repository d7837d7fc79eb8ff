/*
 * A connection between the agents of two members, for a clone or the tail of a log. Both sides show
 * that they know the secret of this one transfer. What follows are parts with type and length, so
 * that the end of the data differs from the end of the connection. All calls but
 * transfer_listen() block, so they are for jobs.
 */
#pragma once

#include <stdbool.h>
#include <stddef.h>

/* The letters are a format. */
enum transfer_type {
        TRANSFER_BEGIN = 'b',
        TRANSFER_DATA = 'd',
        TRANSFER_END = 'e', /* all of it was sent */
        TRANSFER_FAILED = 'f', /* the sender has failed; with the reason */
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

/* What both sides must know before they meet. */
struct transfer_terms {
        char secret[SECRET_SIZE];
        bool requires_tls;
        int silence_sec; /* for how long the other side may be silent; 0: as long as its machine answers */
};

struct transfer {
        int fd;
        struct ssl_st *tls; /* or NULL */
};

void transfer_done(struct transfer *t);

/* Makes a secret of @bytes. It also tells the other side whether we speak TLS. */
void transfer_spell_secret(const unsigned char bytes[static SECRET_SIZE / 2], bool offers_tls,
                           char ret[static SECRET_SIZE]);
/* The same of random bytes. Returns 0 or a negative errno. */
int transfer_make_secret(bool offers_tls, char ret[static SECRET_SIZE]);

/* Returns a socket on @address and @port, or a negative errno. */
int transfer_listen(const char *address, unsigned port);

/* Returns 0 unless a firewall is in front of that port, whose machine must be up. */
int transfer_test_way(const char *address, unsigned port);

/* Takes a connection of somebody who knows the secret; -EAGAIN if nobody came within a second. */
int transfer_accept(int fd, struct transfer_terms *terms, struct transfer *ret);
/* The same for a connection that has been accepted. Takes @fd, on failure too. */
int transfer_admit(int fd, struct transfer_terms *terms, struct transfer *ret);

/*
 * Connects to whoever listens there. Returns 0, -EKEYREJECTED if that one does not know the secret,
 * -EPROTONOSUPPORT if it lacks TLS that is required, or the error of the connection.
 */
int transfer_connect(const char *address, unsigned port, struct transfer_terms *terms,
                     struct transfer *ret);

/* Return 0 or a negative errno; -ECONNRESET if nothing more comes. */
int transfer_send(const struct transfer *t, enum transfer_type type, const void *bytes, size_t n);
int transfer_receive(const struct transfer *t, struct transfer_part *ret);
