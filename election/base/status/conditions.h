/*
 * What a node's reasons mean, as a set of flags. Programs decide by these; the texts are for people.
 */
#pragma once

/* Members send these bits to each other, so the numbers are a format. */
enum condition {
        CONDITION_REJOINING = 1 << 0, /* its database has just begun to follow the master */
        CONDITION_AHEAD = 1 << 1, /* its database has data that the master lacks */
        CONDITION_BARRED = 1 << 2, /* no candidate, usually because before_promote failed */
        CONDITION_ADDRESS = 1 << 3, /* it does not have the virtual IPs, or could not take them */
        CONDITION_HOOK_FAILED = 1 << 4,
        CONDITION_CHECK_WARNS = 1 << 5, /* a check passes, but keeps returning WARNING */
        CONDITION_RESTART = 1 << 6, /* an operator's restart of its database is running normally */
        CONDITION_SWITCHOVER = 1 << 7, /* likewise a switchover away from it */
        CONDITION_HOOK_UNUSABLE = 1 << 8, /* the program of a hook cannot be started */
        CONDITION_PROMOTION_WOULD_FAIL = 1 << 9, /* that hook is needed; bars only a switchover */
        CONDITION_NEVER_PROMOTED = 1 << 10, /* by its options, or because it is a delayed standby */
        CONDITION_NEVER_SYNCHRONOUS = 1 << 11, /* likewise */
        CONDITION_LEAVING = 1 << 12, /* failoverd is about to stop there, or the standby restarts */
        CONDITION_NO_WATCHDOG = 1 << 13, /* it is barred because it lacks a required watchdog */
        CONDITION_DIFFERS = 1 << 14, /* "verify" has found that its data are not the master's */
        CONDITION_UNCONFIRMED = 1 << 15, /* its database may have come back with less than it had */
        CONDITION_FOREIGN_ACKS = 1 << 16, /* something that is no standby can acknowledge commits */
        CONDITION_RESTORING = 1 << 17, /* in a pause, a backup takes the place of its database */
        CONDITION_REJOIN_FAILS = 1 << 18, /* again and again */
        CONDITION_MAINTENANCE = 1 << 19, /* comes with CONDITION_NEVER_PROMOTED */
        CONDITION_UPGRADE =
                1 << 20, /* its database pauses for a major upgrade that runs normally */
        CONDITION_PLEDGED = 1 << 21, /* the master may commit without it, whatever etcd says */
        CONDITION_AWAITED = 1 << 22, /* it stops with unlogged tables or logical slots */
        CONDITION_LAST = CONDITION_AWAITED,
};

/* Reasons that go with conditions. */
#define REASON_REJOINING "rejoining"
#define REASON_AHEAD "it has WAL that the master lacks; was the master restored from a backup?"
#define REASON_STALE "its data predates the standby cluster, and must be cloned again"
#define REASON_BARRED_PREFIX "before_promote failed: "
#define REASON_ADDRESS_PREFIX "address "

/* Old entries of the history have the cause of a change of master only in these words. */
#define CHANGE_HANDED_OVER_BY "handed over by "
#define CHANGE_RELEASED " released the lease"
#define CHANGE_LEASE_OF "the lease of "
#define CHANGE_AFTER_RESTART "completed after a restart"

/* Labels of the agent protocol. */
#define REASON_NOTE_PREFIX "note: " /* the reason explains no fault */
#define ERROR_CANCELLED_PREFIX "the operator has cancelled it" /* the step was undone */
#define ERROR_REFUSAL_PREFIX "refused: " /* the checkpoint calls a switchover off */

/* etcd's API has no code for this error. */
#define ERROR_PEER_URL_EXISTS "membership: peerURL exists"

/* The rest of @text if it begins with @prefix, which is one of those above; or NULL. */
const char *text_after(const char *text, const char *prefix);

/* As the status lists it. */
const char *condition_name(enum condition condition);
