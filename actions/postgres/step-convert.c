/* The phases of an upgrade before its commit. step-upgrade.c runs them, and keeps the marker. */
#include "actions/postgres/jobs/upgrade/conversion.h"
#include "actions/postgres/stages.h"
#include "election/base/words.h"

static enum progress need_primary(struct agent *a, struct step *s)
{
        if (a->watch.state != WATCH_ALIVE || !a->server->view.known || a->server->view.in_recovery)
                return step_fail(s, "the server does not run as the primary");
        return STEP_NEXT;
}

enum progress phase_ready(struct agent *a, struct step *s)
{
        STAGES(s) {
                RUN(s, need_primary(a, s));
                RUN(s, stage_work(a, s, work_upgrade_ready));
                RUN(s, stage_work(a, s, work_upgrade_await_standbys));
                RUN(s, stage_work(a, s, work_upgrade_last_look));
        }
        return STEP_NEXT;
}

static enum progress list_receivers(struct agent *a, struct step *s)
{
        if (s->fresh)
                receivers_ask(a, s);
        return a->server->receivers.is_asked && a->watch.state == WATCH_ALIVE ? STEP_WAIT
                                                                              : STEP_NEXT;
}

/* The status and the step's result get the position and the identifier that the job has found. */
static enum progress take_control(struct agent *a, struct step *s)
{
        a->server->directory.control = s->found->control;
        a->server->directory.has_control = a->watch.inspected = true;
        words_print(s->system_id, sizeof(s->system_id), "%s", s->found->control.system_id);
        return STEP_NEXT;
}

/* A fast shutdown ends the clients first, and then waits until all receivers have confirmed all WAL. */
enum progress phase_stop(struct agent *a, struct step *s)
{
        STAGES(s) {
                if (a->watch.state == WATCH_ALIVE) {
                        RUN(s, need_primary(a, s));
                        RUN(s, stage_work(a, s, work_upgrade_last_look));
                        RUN(s, list_receivers(a, s));
                }
                /* A repetition must not kill the servers of pg_upgrade. */
                if (a->server->marked.phase < UPGRADE_STOP)
                        RUN(s, step_close(a, s, CLOSE_FAST));
                RUN(s, stage_work(a, s, work_upgrade_stopped));
                RUN(s, take_control(a, s));
        }
        return STEP_NEXT;
}

/* A standby's clean shutdown writes all pages, and records the last checkpoint that it has replayed. */
enum progress phase_settle(struct agent *a, struct step *s)
{
        STAGES(s) {
                if (a->watch.state == WATCH_ALIVE)
                        RUN(s, stage_work(a, s, work_upgrade_replay));
                RUN(s, stage_close(a, s));
                RUN(s, stage_work(a, s, work_upgrade_settled));
        }
        return STEP_NEXT;
}

enum progress phase_convert(struct agent *a, struct step *s)
{
        STAGES(s) {
                RUN(s, stage_work(a, s, work_upgrade_convert));
                RUN(s, take_control(a, s));
        }
        return STEP_NEXT;
}

enum progress phase_link(struct agent *a, struct step *s)
{
        return stage_work(a, s, work_upgrade_link);
}
