/* What has happened to a service since this engine started, counted for monitoring. */
#pragma once

#include <jansson.h>

#include "daemon/api/monitoring/exposition.h"
#include "daemon/api/monitoring/trail.h"
#include "election/node.h"

enum { COUNTERS_CLOCK_SAMPLES = 3 };

/* How far a node's wall clock was ahead of ours in its last reports. */
struct counters_clock {
        int64_t offsets_msec[COUNTERS_CLOCK_SAMPLES]; /* a ring */
        uint64_t n;
        uint64_t heard_wall; /* of the newest */
};

/* All zero at first. */
struct counters {
        bool has_read_history; /* what it held at the start is not counted */
        uint64_t epoch_read; /* the newest one in it */
        uint64_t n_changes[FAILOVER_CAUSES];
        struct histogram changes; /* their outages */
        struct {
                uint64_t index; /* of a change whose first commit is awaited; or 0 */
                usec_t outage; /* at least */
        } pending;
        uint64_t failover_wall; /* of the last change that was not planned; 0: none is known */
        char failover_text[NAME_SIZE + FAILOVER_REASON_SIZE + 16];
        uint64_t n_crashes;
        int64_t crash_msec; /* since 1970: the newest that is counted */
        struct histogram steps[FAILOVER_STEPS];
        uint64_t n_steps_failed[FAILOVER_STEPS];
        uint64_t n_splits; /* times that there were, or may have been, two masters */
        struct instant split_at;
        struct trail trail;
        struct counters_clock clocks[MEMBERS_MAX + 1];
        struct standstill {
                uint64_t position;
                struct instant since;
        } standstills[MEMBERS_MAX + 1]; /* where each node's database is, and since when */
};

void tally_note(struct counters *t, const struct node_note *note, struct instant now);
/* Takes in what no note tells: the history, the clocks, the master's position. About once a second. */
void tally_look(struct counters *t, const struct node *n, size_t service, struct instant now);
/* Counts those of @crashes, a service's "recent.crashes", that are new since the engine has started. */
void counters_count_crashes(struct counters *t, const json_t *crashes, int64_t started_msec);
/* Needs at least one sample of @id. */
int64_t counters_clock_offset_msec(const struct counters *t, node_id id);
