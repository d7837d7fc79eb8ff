/*
 * A clock of the pool (Lamport 1978), and what was heard of its last ticks: so each member takes an
 * event or a query once, however often it comes.
 */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "election/base/buffer.h"
#include "election/gossip/wire/msgpack.h"

enum {
        SEEN_MAX = 512, /* ticks that are remembered */
        SEEN_BYTES_MAX = 1 << 20, /* of all that was heard in them */
};

/* What was heard of one tick. */
struct seen {
        uint64_t time;
        struct buffer list; /* one encoded value behind the other */
        uint64_t *marks; /* one for each, by which it is found */
        size_t n, n_max;
};

struct lamport {
        uint64_t now;
        uint64_t since; /* what is older is not heard any more */
        uint64_t secret; /* without which nobody finds two values with one mark */
        size_t n_bytes; /* in all lists */
        struct seen seen[SEEN_MAX]; /* by time */
};

/* Behind @last, the newest tick of an earlier process; 0: there was none. */
void lamport_init(struct lamport *l, uint64_t last, uint64_t secret);
void lamport_done(struct lamport *l);

/*
 * What was heard of @time is in the past of @clock from now on. False if it is from too far a
 * future: then it would make the events of all others too old.
 */
bool lamport_witness(uint64_t *clock, uint64_t time);

enum lamport_verdict {
        LAMPORT_NEW, /* it is remembered now */
        LAMPORT_KNOWN,
        LAMPORT_OLD, /* too old to tell */
        LAMPORT_NO_ROOM,
};

/* Whether @what, an encoded value, is heard for the first time. */
enum lamport_verdict lamport_hear(struct lamport *l, uint64_t time, struct raw what);
