/*
 * Before a switchover, while clients are still served: the target applies what it is behind with,
 * since it cannot be opened before that.
 */
#include "actions/mysql/jobs/jobs.h"
#include "actions/mysql/jobs/replica.h"
#include "actions/mysql/jobs/survey.h"
#include "election/base/cleanup.h"
#include "system/clock.h"

#define LAG_SHORT (100 * USEC_PER_MSEC) /* clients may wait for that */
#define LAG_TOLD USEC_PER_SEC

/* Until the target has applied what is here now. A stopped or delayed applier waits for its promotion. */
static int await_present(struct work *w, MYSQL *here, MYSQL *there)
{
        const char *name = w->order.details->target.name;
        struct instant tell_at = instant_after(clock_now(), LAG_TOLD);
        struct survey_answer target;
        struct gtid_set written;
        int r = replica_get_written(w, here, "the local server", &written);

        while (r == 0 && (r = survey_server(w, there, &target)) == 0) {
                if (!target.applies || !target.receives ||
                    survey_has_reached(&target.applied, &written))
                        break;
                if (instant_reached(tell_at, clock_now())) {
                        work_log("info",
                                 "the switchover is waiting for %s to apply what it has received; "
                                 "clients are still being served",
                                 name);
                        tell_at = INSTANT_FOREVER;
                }
                if (!work_wait(w))
                        return work_fail(w, "%s has not applied what it has received", name);
        }
        return r;
}

/* Each round is for what was written during the last one, as long as that gains something. */
int work_catch_up(struct work *w)
{
        _cleanup_(sql_closep) MYSQL *here = NULL;
        _cleanup_(sql_closep) MYSQL *there = NULL;
        usec_t before = USEC_INFINITY;
        int r;

        r = sql_connect_here(w, &here);
        if (r == 0)
                r = sql_connect_member(w, &w->order.details->target, &there);
        while (r == 0) {
                struct instant begun = clock_now();
                usec_t lag;

                r = await_present(w, here, there);
                lag = instant_until(clock_now(), begun);
                if (lag <= LAG_SHORT || lag >= before)
                        break;
                before = lag;
        }
        return r;
}
