/* The hold: until when the database may be writable. */
#pragma once

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>

#include "election/base/time.h"
#include "system/timer.h"

struct agent;

struct hold {
        bool armed;
        uint64_t epoch;
        struct instant demote_at;
        struct instant close_by;
        struct instant suspend_until; /* NEVER: the server is shut down at demote_at */
        struct timer *timer;
};

int hold_init(struct agent *a);
void hold_take(struct agent *a, const json_t *message);
void hold_release(struct agent *a, const json_t *message);
/* Shuts the server down, because the hold has ended. */
void hold_close(struct agent *a);
/* Whether an act of @epoch that takes @budget may begin now; reads the clock. */
bool hold_covers(const struct agent *a, uint64_t epoch, usec_t budget);
