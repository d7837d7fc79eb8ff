/* The grip on a service: whether it is held, and until when; and how far letting go has come. */
#pragma once

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>

#include "election/base/chain.h"

struct service;

/* What the engine says of a lease. */
struct hold {
        uint64_t epoch;
        uint64_t incarnation;
        struct instant demote_at;
        struct instant close_by;
        usec_t ttl; /* as it was configured then: close_by is no further away, or lasts */
        usec_t lease_ttl; /* shorter, if the lease is older than the configuration; 0: not known */
        struct instant suspend_until; /* NEVER: the service is released at demote_at */
        uint64_t resumes; /* the suspended epoch that this one continues, or 0 */
        bool is_respite; /* it may be longer than the TTL by LEASE_RESPITE */
};

static inline bool hold_is_too_long(const struct hold *h, usec_t ttl, struct instant now)
{
        if (lease_lasts(h->close_by, now))
                ttl += LEASE_LASTING;
        else if (h->is_respite)
                ttl += LEASE_RESPITE;
        return instant_until(h->close_by, now) > ttl;
}

/* Whether more than a TTL is left of @h, so that it relies on the key kept/SERVICE. */
static inline bool hold_is_extended(const struct hold *h, struct instant now)
{
        return lease_lasts(h->close_by, now) ||
               (h->is_respite && instant_until(h->close_by, now) > h->ttl);
}

/* Whether a service is held, and how far letting go has come. */
enum grip {
        GRIP_NONE, /* not held; nothing to let go of */
        GRIP_HELD, /* until demote_at */
        GRIP_SUSPENDING, /* the gate is closed, the agent freezes the database */
        GRIP_SUSPENDED, /* nothing serves, until a newer hold or suspend_until */
        GRIP_SOFT, /* addresses taken away, the agent closes the database in good order */
        GRIP_HARD, /* the agent kills it */
        GRIP_KILL, /* we kill it */
        GRIP_UNPROVED, /* the time is over, and something may still serve */
};

static inline bool grip_is_suspended(enum grip grip)
{
        return grip == GRIP_SUSPENDING || grip == GRIP_SUSPENDED;
}

int grip_new(struct service *s);
void grip_done(struct service *s);

/* Adopts what an earlier executor held, or continues its letting go. After the addresses exist. */
void grip_adopt(struct service *s);

/* Whether the service is held, under @epoch, and may still act for @budget. */
bool grip_allows(const struct service *s, uint64_t epoch, usec_t budget);

/* From the engine. */
void grip_hold(struct service *s, const json_t *message);
void grip_release(struct service *s, uint64_t epoch);
/* A database that is held goes on without us, with its addresses. Other services are released. */
void grip_remove(struct service *s);

/* Whether the service would be suspended at demote_at, or may stay so. */
bool grip_may_suspend(const struct service *s);
/* No suspension follows the present hold. One that has begun ends in a release, because of @why. */
void grip_end_suspension(struct service *s, const char *why);
/* Call it periodically. It keeps up a suspension, or ends it if it is no longer safe. */
void grip_check(struct service *s);

/* The machine goes down: what is held is let go of now. */
void grip_let_go(struct service *s);

/* Something that letting go waits for may have happened. */
void grip_reconsider(struct service *s);

/* Tells a new engine how letting go ended. */
void grip_tell_closed(struct service *s);
