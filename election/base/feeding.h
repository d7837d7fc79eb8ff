/* When a watchdog is fed, starved or disarmed: rules W1 to W3 of docs/design/fencing.md. */
#pragma once

#include "election/base/time.h"

/* A device resets the machine between timeout and timeout + lateness after it was last fed. */
struct feeding_times {
        usec_t timeout;
        usec_t lateness;
};

enum feeding_action {
        FEEDING_DISARM,
        FEEDING_FEED, /* and arm it first, if need be */
        FEEDING_STARVE, /* leave it as it is */
};

struct feeding {
        enum feeding_action action;
        struct instant again_at; /* INSTANT_FOREVER: only when the deadline changes */
};

/*
 * The deadline that a hold sets for the watchdog: @close_by, or INSTANT_FOREVER if the device would
 * have to starve before @demote_at, and so could reset a master whose lease is valid.
 */
struct instant feeding_deadline(const struct feeding_times *t, struct instant demote_at,
                                struct instant close_by);

/* @deadline is the earliest one of all services that may still serve, or INSTANT_FOREVER. */
struct feeding feeding_decide(const struct feeding_times *t, struct instant deadline,
                              struct instant now);
