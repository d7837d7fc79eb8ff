/* What the lease allows, by what the executor has said. Pure. */
#pragma once

#include "election/base/time.h"

struct lease_state {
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

struct lease_term {
        uint64_t epoch;
        struct instant demote_at;
        struct instant close_by;
        usec_t ttl; /* of this lease, which may be older than the configuration */
};

/* The address is to be here. An older epoch is ignored. */
void lease_state_hold(struct lease_state *m, const struct lease_term *term);

/* No longer; what is under way has until @by. lease_state_end() follows. */
void lease_state_leave(struct lease_state *m, struct instant by);
void lease_state_end(struct lease_state *m);

/* The epoch that is held at @now, or 0. */
uint64_t lease_state_epoch(const struct lease_state *m, struct instant now);

/* Until when work that began under @epoch, or under none, may go on. */
struct instant lease_state_deadline(const struct lease_state *m, uint64_t epoch,
                                    struct instant now);

bool lease_state_allows_write(const struct lease_state *m, uint64_t epoch, struct instant now);
