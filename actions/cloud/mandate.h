/* What the lease allows, by what the executor has said. Pure. */
#pragma once

#include "election/base/time.h"

struct mandate {
        /* a change is sent only while so much of the lease is left: the cloud's time to act on
         * it */
        usec_t margin;
        uint64_t epoch; /* the highest one */
        struct instant ends_at; /* every call is over by then */
        struct instant close_by; /* no other node has the lease before */
        bool is_leaving; /* the executor waits to give the lease back, */
        bool is_releasing; /* and the address is being detached for that */
        bool is_orphan; /* the executor is gone */
};

struct mandate_term {
        uint64_t epoch;
        struct instant demote_at;
        struct instant close_by;
        usec_t ttl; /* of this lease, which may be older than the configuration */
};

/* The address is to be here. An older epoch is ignored. */
void mandate_hold(struct mandate *m, const struct mandate_term *term);

/* No longer; what is under way has until @by. mandate_end() follows. */
void mandate_leave(struct mandate *m, struct instant by);
void mandate_end(struct mandate *m);

/* The epoch that is held at @now, or 0. */
uint64_t mandate_epoch(const struct mandate *m, struct instant now);

/* Until when work that began under @epoch, or under none, may go on. */
struct instant mandate_deadline(const struct mandate *m, uint64_t epoch, struct instant now);

bool mandate_allows_write(const struct mandate *m, uint64_t epoch, struct instant now);
