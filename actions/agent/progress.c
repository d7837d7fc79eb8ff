/* Measures in /proc what the step's job and the server get done. */
#include "actions/agent/progress.h"

#include <limits.h>
#include <string.h>

#include "actions/agent/agent.h"
#include "system/io.h"
#include "system/proc.h"

#define WINDOW (5 * USEC_PER_SEC)
#define RECENT (7 * USEC_PER_SEC) /* a window, and the ticks around it */
#define SHORT_STEP USEC_PER_SEC /* a younger step is not measured: clients may be waiting for it */

enum { WORK_MIN = 25 }; /* in a window: a process that only polls does less */

/*
 * Whether @pid is a fork of the job's program, such as pg_basebackup's WAL streamer. It stays busy while the
 * backup itself hangs, so its work must not count.
 */
static bool is_companion(pid_t pid, pid_t job)
{
        char own[PATH_MAX], parents[PATH_MAX];
        pid_t parent = proc_parent(pid);

        proc_read_link(pid, "exe", own, sizeof(own));
        proc_read_link(parent, "exe", parents, sizeof(parents));
        return proc_parent(parent) == job && strcmp(own, parents) == 0;
}

static bool does_the_work(const struct agent *a, pid_t pid)
{
        pid_t job = a->step && a->step->worker ? process_pid(a->step->worker) : a->inherited_job;

        if (job > 0 && getpgid(pid) == job)
                return !is_companion(pid, job);
        return a->watch.state == WATCH_ALIVE && a->database->does_long_work &&
               a->database->does_long_work(a, pid);
}

bool headway_is_made(const struct agent *a)
{
        return (a->step || a->database->role(a) == ROLE_UNKNOWN) &&
               !instant_reached(instant_after(a->moved, RECENT), clock_now());
}

static void measure(const struct agent *a, struct progress_sample *sum)
{
        _cleanup_(closedirp) DIR *proc = opendir("/proc");
        pid_t pid;

        while (proc && (pid = proc_next(proc)) > 0) {
                if (!does_the_work(a, pid))
                        continue;
                sum->work += proc_work(pid);
                if (proc_awaits_disk(pid))
                        sum->naps += proc_naps(pid);
        }
}

void progress_look(struct agent *a)
{
        struct progress_sample now = { .at = clock_now() };
        const struct progress_sample *before = &a->last_sample;

        if (instant_until(now.at, before->at) < WINDOW ||
            (a->step && instant_until(now.at, a->step->begun) < SHORT_STEP))
                return;
        measure(a, &now);
        /*
         * The sum falls when a process has finished. A long fsync() moves no bytes, but wakes up whenever the
         * disk has written some.
         */
        if (now.work >= before->work + WORK_MIN || now.work + WORK_MIN <= before->work ||
            (before->naps > 0 && now.naps > before->naps))
                a->moved = now.at;
        a->last_sample = now;
}
