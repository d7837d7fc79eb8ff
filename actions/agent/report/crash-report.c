/*
 * A crash is over within moments, and from the outside it looks like a stop or a restart by hand.
 * So the status names it until the database has a role again.
 */
#include <string.h>

#include "actions/agent/agent.h"

/* Without a hold, the server is a standby, or the executor has killed it. */
void crash_report_note(struct agent *a)
{
        unflushed_note_end(a, false);
        if (!a->crash.has_run || a->closing.active || !hold_covers(a, a->hold.epoch, 0))
                return;
        a->crash = (struct crash_report){ .wall = clock_wall(), .epoch = a->hold.epoch };
}

void crash_report_fill(struct agent *a, struct status *s)
{
        bool runs = strcmp(s->state, "running") == 0;

        if (runs && (a->database->role(a) == ROLE_PRIMARY || s->streaming))
                a->crash = (struct crash_report){ 0 };
        a->crash.has_run |= runs;
        s->facts.crashed_at = a->crash.wall;
        s->facts.crashed_epoch = a->crash.epoch;
}
