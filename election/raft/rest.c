/*
 * An idle leader sends fewer heartbeats. Its appends announce the pause, and the followers add it
 * to their timeouts. It pauses only while all members have answered and have its whole log, so any
 * trouble meets the usual pace. Safety depends on none of these times.
 */
#include <assert.h>

#include "election/raft/raft-internal.h"

/* Whether every other member is in contact, has answered @round, and has all entries. */
static bool all_follow(const struct raft *r, uint64_t round)
{
        for (unsigned i = 0; i < r->n_targets; i++) {
                const struct raft_peer *p = &r->peers[r->targets[i]];

                if (!raft_answers(r, r->targets[i]) || p->round < round || p->leaving ||
                    p->match != raft_log_last(&r->log))
                        return false;
        }
        return r->n_targets > 0 && !r->transfer.target;
}

static usec_t pause_max(const struct raft *r)
{
        return (RAFT_REST_TIMEOUTS + 1) * r->config.election_timeout;
}

void raft_rest_begin(struct raft *r)
{
        bool is_idle = r->rest.interval > 0 && instant_reached(r->rest.busy_until, r->now) &&
                       all_follow(r, 0);

        r->rest.round = r->round;
        r->rest.until = is_idle ? instant_after(r->now, r->rest.interval - r->config.heartbeat)
                                : INSTANT_NEVER;
}

void raft_rest_end(struct raft *r)
{
        r->rest.until = INSTANT_NEVER;
        r->rest.busy_until = instant_after(r->now, r->rest.interval);
}

void raft_rest_requested(struct raft *r)
{
        if (!instant_reached(instant_after(r->rest.requested, r->rest.interval), r->now))
                raft_rest_end(r);
        r->rest.requested = r->now;
}

void raft_on_rest(struct raft *r, const struct raft_event *event)
{
        assert(event->interval <= r->config.heartbeat + pause_max(r));
        r->rest.interval = event->interval > r->config.heartbeat ? event->interval : 0;
        if (r->rest.interval == 0 || r->role != RAFT_LEADER) {
                r->rest.until = INSTANT_NEVER;
        } else if (r->rest.until.usec != INSTANT_NEVER.usec &&
                   instant_until(instant_after(r->rest.until, r->config.heartbeat), r->now) <
                           r->rest.interval / 2) {
                r->heartbeat_deadline = r->now;
                raft_heartbeat(r);
        }
}

void raft_rest_look(struct raft *r)
{
        if (!instant_reached(r->rest.until, r->now) && all_follow(r, r->rest.round)) {
                r->heartbeat_deadline = instant_after(r->rest.until, r->config.heartbeat);
                r->rest.excused = r->rest.until;
                raft_update_quorum(r);
        } else if (r->n_targets > 0) {
                r->heartbeat_deadline = instant_earlier(r->heartbeat_deadline,
                                                        instant_after(r->now, r->config.heartbeat));
        }
}

void raft_rest_follow(struct raft *r, usec_t pause)
{
        if (pause > pause_max(r))
                pause = pause_max(r);
        r->contact = instant_after(r->contact, pause);
        r->election_deadline = instant_after(r->election_deadline, pause);
}
