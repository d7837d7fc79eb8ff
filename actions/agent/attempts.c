/* Computes the back-off between automatic clones. */
#include "actions/agent/attempts.h"

#include "election/base/backoff.h"

#define COPY_PAUSE (30 * USEC_PER_SEC) /* after the first clone */
#define COPY_PAUSE_MAX (3840 * USEC_PER_SEC)
#define CALM (300 * USEC_PER_SEC) /* after the pause; then the back-off starts over */

void attempts_begin(struct attempts *t, uint64_t epoch, struct instant now)
{
        if (epoch != t->epoch || instant_reached(t->calm_at, now))
                *t = (struct attempts){ .epoch = epoch };
}

void attempts_note_copy(struct attempts *t, struct instant now)
{
        t->copy_at = instant_after(now, backoff_nth(t->n_copies++, COPY_PAUSE, COPY_PAUSE_MAX));
        t->calm_at = instant_after(t->copy_at, CALM);
}

void attempts_note_streaming(struct attempts *t, bool is_repair)
{
        if (!is_repair)
                t->n_copies = 0;
        if (t->n_copies <= 1)
                t->copy_at = INSTANT_NEVER;
}
