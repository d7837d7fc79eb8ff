/* Pauses between copies that nobody has asked for. */
#include "actions/agent/attempts.h"

#include "election/base/backoff.h"
#include "system/clock.h"

#define COPY_PAUSE (30 * USEC_PER_SEC) /* behind the first one */
#define COPY_PAUSE_MAX (3840 * USEC_PER_SEC)

void attempts_note_copy(struct attempts *t)
{
        t->copy_at = instant_after(clock_now(),
                                   backoff_nth(t->n_copies++, COPY_PAUSE, COPY_PAUSE_MAX));
}
