/* Readers for whom a promotion waits. */
#pragma once

#include "actions/agent/agent.h"

enum { READERS_AWAITED_MAX = 16 };

struct readers {
        bool in_the_way;
        bool is_asking;
        unsigned max; /* that are ended next */
        usec_t pause;
        struct instant at; /* they are looked at again */
        pid_t ending[READERS_AWAITED_MAX]; /* were told to end, and may still be there */
        unsigned n_ending;
        struct instant ending_by; /* they are not waited for any longer */
        pid_t recovery; /* the process that waits for them */
        uint64_t naps; /* that it had taken when it was woken; 0: not known */
};

void readers_begin_promotion(struct agent *a);
/* Ends those that are in the way, if the promotion has not come to its end by itself. */
void readers_end(struct agent *a);
