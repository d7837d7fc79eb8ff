/*
 * A major upgrade of the database as values: what the store says of it, and what an agent is told.
 * docs/design/upgrade.md has the rules, U1 to U9.
 */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "election/base/names.h"
#include "election/base/time.h"
#include "election/failover/sync.h"

enum {
        UPGRADE_VERSIONS_MAX = 16, /* that a record remembers; the oldest makes room */
        UPGRADE_TEXT_SIZE = 160,
};

/* The names are stored. */
enum upgrade_stage {
        UPGRADE_UNHEARD_OF, /* there is no record */
        UPGRADE_ORDERED,
        UPGRADE_STOPPED, /* the master has written its last checkpoint */
        UPGRADE_CONVERTED, /* it has a copy of the new version, which no client has seen */
        UPGRADE_COMMITTED, /* the point of no return */
        UPGRADE_DONE,
        UPGRADE_UNDONE,
        UPGRADE_STAGES,
};

/* Of FAILOVER_STEP_UPGRADE. They travel by name. */
enum failover_phase {
        FAILOVER_PHASE_NONE,
        FAILOVER_PHASE_READY,
        FAILOVER_PHASE_STOP,
        FAILOVER_PHASE_SETTLE,
        FAILOVER_PHASE_CONVERT,
        FAILOVER_PHASE_LINK,
        FAILOVER_PHASE_CONCLUDE,
        FAILOVER_PHASES,
};

struct upgrade_checkpoint {
        uint64_t system_id; /* 0: there is none */
        uint64_t timeline;
        uint64_t lsn;
};

/* Oldest first; the last one is in force. */
struct upgrade_versions {
        uint16_t list[UPGRADE_VERSIONS_MAX];
        unsigned n;
};

/* What the last commit has established. Later upgrades that are undone leave it alone. */
struct upgrade_lineage {
        struct upgrade_versions versions;
        uint64_t id; /* of that upgrade; 0: there was none */
        node_set linked; /* these kept their files, the master among them */
        node_set stragglers; /* these have not streamed since, and are cloned if they lack data */
        /* where the version in force began; none once the operator has replaced the database */
        struct upgrade_checkpoint origin;
};

struct upgrade_record {
        uint64_t version; /* of the key; 0: there is none */
        uint64_t id; /* counts the orders */
        enum upgrade_stage stage;
        uint64_t epoch; /* of the mastership that it belongs to */
        node_id master;
        unsigned from, to;
        bool is_forced;
        node_set standbys; /* that are asked to keep their files; from the commit on, that have */
        struct upgrade_checkpoint last; /* of the old version */
        bool has_ended; /* a master has served since the outcome, */
        uint64_t ended_at; /* at this time since 1970, */
        usec_t pause; /* after so long, if that is known. These two are for people */
        char text[UPGRADE_TEXT_SIZE]; /* why it was undone */
        struct upgrade_lineage lineage;
};

/* What a node tells the others. Its agent's word on the files is among the facts. */
struct upgrade_report {
        uint64_t joined; /* the last upgrade that it has taken up, */
        uint64_t left; /* and the last one in which it has failed */
};

/* The arguments of FAILOVER_STEP_UPGRADE. */
struct upgrade_arguments {
        enum failover_phase phase;
        uint64_t id;
        unsigned from, to;
        bool is_forced;
        struct upgrade_checkpoint last; /* SETTLE, LINK */
        struct upgrade_versions versions; /* the rest is for CONCLUDE */
        bool is_committed, is_linked;
};

/* Whether it has no outcome yet. */
static inline bool upgrade_is_open(const struct upgrade_record *r)
{
        return r->stage >= UPGRADE_ORDERED && r->stage < UPGRADE_COMMITTED;
}

static inline bool upgrade_is_under_way(const struct upgrade_record *r)
{
        return r->stage != UPGRADE_UNHEARD_OF && !r->has_ended;
}

/* 0 if there is no record. */
static inline unsigned upgrade_in_force(const struct upgrade_record *r)
{
        const struct upgrade_versions *versions = &r->lineage.versions;

        return versions->n > 0 ? versions->list[versions->n - 1] : 0;
}

/* The open record @r, undone because of @why. */
struct upgrade_record upgrade_undone(struct upgrade_record r, const char *why);

const char *upgrade_stage_name(enum upgrade_stage stage);
const char *failover_phase_name(enum failover_phase phase);
