/*
 * What was received may end in the middle of a record, which cannot be replayed yet. So replay that
 * does not move is at fault only once still more has arrived.
 */
#include "actions/agent/report/replay.h"

#define STANDS_STILL (5 * USEC_PER_SEC)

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
