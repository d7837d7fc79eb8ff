/*
 * The chain of deadlines of one lease: until when its holder may act, and when it must begin to
 * let go so that it has let go before anybody else may take over. The cores, the executor and the
 * check of the configuration all count with this one.
 */
#pragma once

#include "election/base/time.h"

/* All lengths count from the stamp of the renewal: the reading of the lease clock before it was
 * sent, not after it was answered. */
struct lease_chain {
        /* the holder believes in its lease so long: TTL less twice the drift */
        usec_t holder_valid;
        usec_t guard; /* for wake-ups and rounding, at the end of the validity */
        usec_t end; /* all acting is over: holder_valid less guard */
        usec_t demote; /* the soft demotion begins; 0 if the TTL has no room for the demotion */
};

/*
 * The chain for a TTL. @demote_soft is what a clean release may take, @demote_hard what a forced
 * one may take after that; both must fit between `demote` and `end`. A watchdog's timeout must
 * fit into the two together: see feeding.h.
 */
struct lease_chain lease_chain_of(usec_t ttl, usec_t demote_soft, usec_t demote_hard);

/* G1: when the kernel's gate must close, for a hold with these deadlines. */
struct instant lease_gate_closes_at(usec_t ttl, struct instant demote_at, struct instant close_by);

/* The hold of a kept master ends this much later than others, which no boot lives to see (K2). */
#define LEASE_LASTING (USEC_PER_SEC * 3600 * 24 * 365 * 20)

/* The hold of a master that restarts failoverd ends this much later (K7). */
#define LEASE_RESPITE (15 * USEC_PER_SEC)

static inline bool lease_lasts(struct instant end, struct instant now)
{
        return instant_until(end, now) > LEASE_LASTING / 2;
}
