/*
 * Tracks a server's recovery by the title of its startup process, since it may answer no query yet. Progress
 * extends the running step's time limit, so a long recovery is never cut off, but a stuck one is.
 */
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "actions/postgres/server.h"
#include "actions/postgres/tasks/tasks.h"
#include "actions/postgres/titles.h"
#include "election/base/backoff.h"
#include "system/proc.h"

enum {
        WAL_NAME = 24, /* characters in the name of a segment */
        TIMELINE_DIGITS = 8, /* the first of them */
};

#define LOOK_INTERVAL (250 * USEC_PER_MSEC)
#define STANDS_STILL (10 * USEC_PER_SEC)
#define COMMAND_LIMIT (5 * USEC_PER_SEC) /* of a restore_command that a promotion waits for */
#define WAKE_FIRST (10 * USEC_PER_MSEC)
#define WAKE_PAUSE_MAX USEC_PER_SEC
#define TELL_FIRST (5 * USEC_PER_SEC)
#define TELL_AGAIN (60 * USEC_PER_SEC)

/* --- How far it is */

static pid_t find_process(const struct agent *a)
{
        pid_t pids[CLUSTER_PROCESSES_MAX];
        int n = cluster_processes(&postgres_signs, a->watch.data_dir, pids);

        for (int i = 0; i < n; i++)
                if (title_is(pids[i], "startup"))
                        return pids[i];
        return 0;
}

/* Before a recovery, the postmaster sets up the shared memory anew. Later it only turns clients away. */
bool recovery_does_long_work(const struct agent *a, pid_t pid)
{
        if (pid == a->watch.pid)
                return a->server->pulse.is_recovering && a->server->recovery.process == 0;
        return proc_parent(pid) == a->watch.pid &&
               (title_is(pid, "startup") || title_is(pid, "checkpointer"));
}

/* Takes the segment of "recovering 00…" or "waiting for 00…". Returns whether it is a later one, on any timeline. */
static bool take_segment(struct recovery *r, const char *doing)
{
        const char *name = strpbrk(doing, "0123456789ABCDEF");

        while (name && strspn(name, "0123456789ABCDEF") < WAL_NAME)
                name = strpbrk(name + strspn(name, "0123456789ABCDEF"), "0123456789ABCDEF");
        if (!name)
                return false;
        if (r->segment[0] != '\0' && strncmp(name + TIMELINE_DIGITS, r->segment + TIMELINE_DIGITS,
                                             WAL_NAME - TIMELINE_DIGITS) <= 0)
                return false;
        snprintf(r->segment, sizeof(r->segment), "%.*s", (int)WAL_NAME, name);
        return true;
}

/* A standby runs restore_command again and again, so only the same pid at two looks means that it hangs. */
static void look_at_command(struct recovery *r, pid_t process, struct instant now)
{
        pid_t command = process > 0 ? cluster_process_command(process) : 0;

        if (command != r->command)
                r->command_since = now;
        r->command = command;
}

static void describe(const struct agent *a, struct recovery *r, struct instant now)
{
        bool stands = instant_reached(instant_after(a->moved, STANDS_STILL), now);

        if (r->command > 0 && instant_reached(instant_after(r->command_since, USEC_PER_SEC), now))
                snprintf(r->text, sizeof(r->text), "recovery is waiting for restore_command");
        else if (a->promoting && a->server->readers.in_the_way)
                snprintf(r->text, sizeof(r->text),
                         "the promotion is waiting for sessions that read old rows");
        else if (r->segment[0] != '\0')
                snprintf(r->text, sizeof(r->text), "recovery %s WAL file %s",
                         stands ? "is stuck at" : "is at", r->segment);
        else
                snprintf(r->text, sizeof(r->text), "recovery %s",
                         stands ? "is stuck" : "has begun");
}

/* People who wait see each change; the journal gets a line from time to time. */
static void tell(struct agent *a, struct recovery *r, struct instant now)
{
        bool is_time = instant_reached(r->tell_at, now);

        if (!is_time && strcmp(r->text, r->told) == 0)
                return;
        snprintf(r->told, sizeof(r->told), "%s", r->text);
        agent_log(a, is_time ? "info" : "progress", "%s, after %llu s", r->text,
                  (unsigned long long)(instant_until(now, r->since) / USEC_PER_SEC));
        if (is_time)
                r->tell_at = instant_after(now, TELL_AGAIN);
}

static void begin(struct agent *a, struct instant now)
{
        struct recovery *r = &a->server->recovery;

        a->moved = now;
        *r = (struct recovery){
                .since = now,
                .looked = now,
                .command_since = now,
                .tell_at = instant_after(now, TELL_FIRST),
                .wake_at = instant_after(now, WAKE_FIRST),
                .wake_pause = WAKE_FIRST,
                .text = "recovery has begun",
        };
}

void recovery_begin_promotion(struct agent *a)
{
        struct instant now = clock_now();
        pid_t command = a->server->recovery.command;
        struct instant since = a->server->recovery.command_since;

        begin(a, now);
        if (command > 0) {
                a->server->recovery.command = command;
                a->server->recovery.command_since = since;
        }
}

/*
 * If the request for a promotion comes just as the WAL receiver ends, the startup process sleeps for
 * wal_retrieve_retry_interval before it looks at the request. Any signal ends that sleep. The
 * postmaster would pass a SIGHUP on to every session, so it goes to that process alone.
 */
void recovery_wake(struct agent *a)
{
        struct recovery *r = &a->server->recovery;
        struct instant now = clock_now();

        if (!a->promoting || r->wake_pause == 0 || !instant_reached(r->wake_at, now))
                return;
        if (r->process == 0)
                r->process = find_process(a);
        if (r->process > 0 && proc_parent(r->process) == a->watch.pid)
                (void)kill(r->process, SIGHUP); /* may have ended meanwhile */
        r->wake_at = instant_after(now, r->wake_pause);
        r->wake_pause = backoff_next(r->wake_pause, WAKE_PAUSE_MAX);
}

void recovery_forget(struct agent *a)
{
        a->server->recovery = (struct recovery){ 0 };
}

/* A standby that runs and receives is well, whatever its recovery does. */
static bool is_of_interest(const struct agent *a)
{
        const struct view *v = &a->server->view;

        if (a->watch.state != WATCH_ALIVE || a->watch.foreign || a->closing.active ||
            watch_sees_other_port(a))
                return false;
        return !v->known || a->promoting || (v->in_recovery && v->has_archive && !v->streaming);
}

void recovery_look(struct agent *a)
{
        struct instant now = clock_now();
        struct recovery *r = &a->server->recovery;
        char doing[TEXT_SIZE] = "";

        if (!is_of_interest(a)) {
                recovery_forget(a);
                return;
        }
        if (r->since.usec == 0)
                begin(a, now);
        crash_look(a);
        if (!instant_reached(instant_after(r->looked, LOOK_INTERVAL), now))
                return;
        r->looked = now;
        r->process = find_process(a);
        if (r->process > 0)
                title_recovery(r->process, doing, sizeof(doing));
        look_at_command(r, r->process, now);
        progress_look(a);
        if (take_segment(r, doing))
                a->moved = now;
        crash_measure(a);
        describe(a, r, now);
        if (a->promoting || !a->server->view.known)
                tell(a, r, now);
}

const char *recovery_trouble(const struct agent *a)
{
        return a->promoting || !a->server->view.known ? a->server->recovery.text : "";
}

bool recovery_stands_still(const struct agent *a)
{
        const struct recovery *r = &a->server->recovery;

        return r->since.usec != 0 &&
               instant_reached(instant_after(a->moved, STANDS_STILL), clock_now());
}

bool recovery_waits_for_wal(const struct agent *a)
{
        return recovery_stands_still(a) && !recovery_hangs_in_command(a);
}

bool recovery_hangs_in_command(const struct agent *a)
{
        const struct recovery *r = &a->server->recovery;

        return r->command > 0 &&
               instant_reached(instant_after(r->command_since, COMMAND_LIMIT), clock_now());
}
