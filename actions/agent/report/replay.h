/* Judges how a standby's replay gets on, from its positions over time. Pure. */
#pragma once

#include <stdint.h>

#include "election/base/time.h"

enum replay_pace {
        REPLAY_KEEPS_UP,
        REPLAY_IS_BEHIND, /* it moves, but needs more than REPLAY_LAG_MAX for what arrives */
        REPLAY_STANDS_STILL,
};

#define REPLAY_LAG_MAX (10 * USEC_PER_SEC)

/* What had been received at some time. A position of 0 means that all of it was replayed. */
struct replay_mark {
        uint64_t received;
        struct instant at;
};

/* All zero at first. */
struct replay {
        uint64_t replayed;
        struct replay_mark stop; /* since when @replayed has not moved */
        struct replay_mark goal; /* stays until replay has reached it */
        bool was_late; /* the previous goal took longer than REPLAY_LAG_MAX */
};

/* How fast replay is while it has work to do. All zero at first. */
struct replay_speed {
        uint64_t replayed, left; /* at the last sample */
        struct instant at;
        uint64_t done; /* in @took; older samples count less */
        usec_t took;
};

struct replay_sample {
        uint64_t received, replayed;
        struct instant at;
};

enum replay_pace replay_judge(struct replay *r, const struct replay_sample *s);

void replay_measure(struct replay_speed *r, const struct replay_sample *s);
/* How long the backlog of the last sample takes. Until there is a measurement, the speed is @usual in a second. */
usec_t replay_time_left(const struct replay_speed *r, uint64_t usual);
