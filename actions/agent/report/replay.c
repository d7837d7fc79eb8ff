/*
 * Judges a standby's replay, and estimates its speed. The received log may end in the middle of a record,
 * which cannot be replayed yet. So replay that stands still is a fault only once more has arrived.
 */
#include "actions/agent/report/replay.h"

#define STANDS_STILL (5 * USEC_PER_SEC)
#define SPEED_MEMORY (10 * USEC_PER_SEC)
#define SPEED_KNOWN_AFTER USEC_PER_SEC
#define TIME_LEFT_MAX (USEC_PER_SEC * 3600 * 24)

static bool is_older(const struct replay_mark *m, usec_t age, struct instant now)
{
        return m->received != 0 && instant_reached(instant_after(m->at, age), now);
}

enum replay_pace replay_judge(struct replay *r, const struct replay_sample *s)
{
        const struct replay_mark here = { s->received > s->replayed ? s->received : 0, s->at };
        bool has_moved = r->replayed != s->replayed;
        bool may_lack_data = !has_moved && s->received == r->goal.received;

        r->replayed = s->replayed;
        if (has_moved || r->stop.received == 0)
                r->stop = here;
        if (s->replayed >= r->goal.received || may_lack_data) {
                r->was_late = here.received != 0 && !may_lack_data &&
                              is_older(&r->goal, REPLAY_LAG_MAX, s->at);
                r->goal = here;
        }
        if (s->received != r->stop.received && is_older(&r->stop, STANDS_STILL, s->at))
                return REPLAY_STANDS_STILL;
        return r->was_late || is_older(&r->goal, REPLAY_LAG_MAX, s->at) ? REPLAY_IS_BEHIND
                                                                        : REPLAY_KEEPS_UP;
}

/*
 * Replay was busy all the time between two samples only if it has not reached what had arrived at the first. If it
 * has not moved at all, it waits for something, and a promotion would end that wait.
 */
void replay_measure(struct replay_speed *r, const struct replay_sample *s)
{
        bool is_busy = s->replayed >= r->replayed && s->replayed < r->replayed + r->left;

        if (is_busy && s->replayed == r->replayed) {
                r->left = s->received - s->replayed;
                return;
        }
        if (is_busy) {
                r->done += s->replayed - r->replayed;
                r->took += instant_until(s->at, r->at);
        } else {
                r->done = r->took = 0;
        }
        if (r->took > SPEED_MEMORY) {
                r->done -= r->done / 2;
                r->took /= 2;
        }
        r->replayed = s->replayed;
        r->left = s->received > s->replayed ? s->received - s->replayed : 0;
        r->at = s->at;
}

usec_t replay_time_left(const struct replay_speed *r, uint64_t usual)
{
        double each = r->took >= SPEED_KNOWN_AFTER ? (double)r->took / (double)r->done
                                                   : (double)USEC_PER_SEC / (double)usual;
        double all = each * (double)r->left;

        return all < (double)TIME_LEFT_MAX ? (usec_t)all : TIME_LEFT_MAX;
}
