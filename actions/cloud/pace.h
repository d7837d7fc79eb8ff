/* When the next round comes, and when the budget for a move is used up. Pure. */
#pragma once

#include "election/base/random.h"
#include "election/base/time.h"

enum whereabouts {
        NOT_HELD,
        HELD,
        UNKNOWN,
};

/* How a round has ended. */
struct outcome {
        struct instant now;
        enum whereabouts whereabouts;
        int error; /* 0, or as in cloud.h */
        bool has_written;
        usec_t retry_after; /* what the cloud asks for */
};

struct pace {
        usec_t interval;
        usec_t budget;
        struct random random;

        uint64_t epoch; /* 0: a standby */
        struct instant next; /* round */
        unsigned n_failures; /* rounds in a row, */
        unsigned n_calm; /* or those that found nothing to do */
        bool is_missing; /* the master has not seen it here, or has seen it elsewhere, */
        struct instant missing_since;
        struct instant stuck_until; /* a former master remembers that it could not get it */
};

/* The lease has come, or with @epoch 0 gone. */
void pace_change(struct pace *p, uint64_t epoch, struct instant now);

void pace_note(struct pace *p, const struct outcome *o);

/* Whether another node had better have the service. */
bool pace_is_stuck(const struct pace *p, struct instant now);

/* The pause before question number @attempt about something that is under way. */
usec_t pace_poll(struct pace *p, unsigned attempt);
