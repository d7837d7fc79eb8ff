/*
 * Whether a standby still hears from its master. An idle master sends heartbeats, so a receiver that
 * is connected and gets nothing has a dead link. Pure: the caller brings the time.
 */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "election/base/time.h"

/* On a channel that failoverd has set up. */
enum {
        HEARTBEAT_PERIOD_SECONDS = 1,
        HEARTBEAT_TIMEOUT_SECONDS = 4, /* of silence, after which the receiver connects again */
};

/* What the server says of its receiver. Both counters can start again from zero. */
struct heartbeat_sample {
        uint64_t count; /* of heartbeats */
        uint64_t place; /* in the master's log file; a busy master sends no heartbeats */
        usec_t period; /* 0: there are none */
};

struct heartbeat {
        bool has_sample;
        struct heartbeat_sample last;
        struct instant heard; /* when a counter last changed, or was first read */
};

enum heartbeat_verdict {
        HEARTBEAT_HEARD, /* something has arrived since the previous sample */
        HEARTBEAT_AWAITED, /* too soon to tell */
        HEARTBEAT_RARE, /* the silence is long, but the period allows it */
        HEARTBEAT_LOST,
};

/* @h starts zeroed. */
enum heartbeat_verdict heartbeat_judge(struct heartbeat *h, const struct heartbeat_sample *sample,
                                       struct instant now);
