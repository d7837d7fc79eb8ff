/*
 * A crash is over within moments, and from the outside it looks like a stop or a restart by hand.
 * So the status names it until the database has a role again.
 */
#include "actions/agent/agent.h"

/* Without a hold, the server is a standby, or the executor has killed it. */
void crash_report_note(struct agent *a)
{
        unflushed_note_end(a, false);
        if (!a->crash.has_run || a->closing.active || !hold_covers(a, a->hold.epoch, 0))
                return;
        a->crash = (struct crash_report){ .wall = clock_wall(), .epoch = a->hold.epoch };
}
