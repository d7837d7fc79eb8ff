/*
 * Whether the disks under the database take writes. A server whose disk hangs or is full goes on to answer
 * questions, so a child writes and flushes where commits do (disk-write.c). A child that does not come back
 * is the sign of a disk that hangs; there is never a second one beside it.
 */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "actions/agent/agent.h"
#include "actions/agent/jobs/disk-write.h"

enum {
        /* with fewer free log files, a server would crash soon after its start */
        SEGMENTS_TO_START = 2,
        SEGMENTS_LOW = 8,
        WINDOWS_LOW = 10, /* warn if the space lasts fewer SPACE_WINDOWs than this, */
        PART_LOW = 4, /* and less than a quarter of the disk is free */
        CALM_PER_TIMEOUT = 4, /* a disk_timeout below this many calm intervals rules them out */
};

#define WRITE_INTERVAL USEC_PER_SEC
#define WRITE_INTERVAL_CALM (2500 * USEC_PER_MSEC)
#define SPACE_WINDOW (60 * USEC_PER_SEC)

static void name_disk(const struct agent *a, bool on_log, char ret[static NAME_SIZE])
{
        snprintf(ret, NAME_SIZE, "the disk of %s",
                 on_log ? a->database->log_name : "the data directory");
}

static unsigned long long megabytes(uint64_t bytes)
{
        return (unsigned long long)(bytes / 1000000);
}

static void set_state(struct agent *a, enum disk_state state, const char *reason)
{
        struct disk *d = &a->disk;
        bool was_warned = d->state == DISK_WELL && d->reason[0] != '\0';

        if (state != DISK_WELL && state != d->state)
                agent_log(a, "error", "%s", reason);
        else if (state == DISK_WELL && reason[0] != '\0' && !was_warned)
                agent_log(a, "warning", "%s", reason);
        else if (state == DISK_WELL && d->state != DISK_WELL)
                agent_log(a, "info", "the database's disk accepts writes again");
        d->state = state;
        snprintf(d->reason, sizeof(d->reason), "%s", reason);
        status_send(a, false);
        step_poll(a);
}

/* --- What a write has found */

static bool is_refusal(int error)
{
        return error == -ENOSPC || error == -EDQUOT || error == -EROFS || error == -EIO;
}

/* A running primary has preallocated log files. A server that starts or is promoted may need new ones at once. */
static bool needs_room_to_start(const struct agent *a)
{
        return a->disk.state == DISK_REFUSES || a->watch.state == WATCH_NONE ||
               a->database->role(a) == ROLE_STANDBY;
}

/* How much was used up lately: in this window, or in the one before. */
static uint64_t use_of(struct disk_space *s, uint64_t room)
{
        struct instant now = clock_now();
        uint64_t used = s->marked > room ? s->marked - room : 0;

        if (s->since.usec == INSTANT_NEVER.usec) {
                s->since = now;
                s->marked = room;
                return 0;
        }
        if (instant_reached(instant_after(s->since, SPACE_WINDOW), now)) {
                s->since = now;
                s->marked = room;
                s->used = used;
        }
        return used > s->used ? used : s->used;
}

/* Words for what is wrong, or will be; empty if nothing is. */
static enum disk_state judge(struct agent *a, const struct disk_report *r,
                             char why[static TEXT_SIZE])
{
        uint64_t used = use_of(&a->disk.spaces[r->on_log], r->room);
        char name[NAME_SIZE];

        name_disk(a, r->on_log, name);
        why[0] = '\0';
        if (is_refusal(r->error)) {
                snprintf(why, TEXT_SIZE, "%s accepts no writes: %s", name, strerror(-r->error));
                return DISK_REFUSES;
        }
        if (needs_room_to_start(a) && r->room < SEGMENTS_TO_START * r->segment) {
                snprintf(why, TEXT_SIZE, "%s is full: %llu MB free, %llu MB needed", name,
                         megabytes(r->room), megabytes(SEGMENTS_TO_START * r->segment));
                return DISK_REFUSES;
        }
        if (used > 0 && r->room / used < WINDOWS_LOW && r->room < r->size / PART_LOW)
                snprintf(why, TEXT_SIZE,
                         "%s has %llu MB left, enough for %llu minutes at the present rate", name,
                         megabytes(r->room), (unsigned long long)(r->room / used));
        else if (r->room < SEGMENTS_LOW * r->segment)
                snprintf(why, TEXT_SIZE, "%s has %llu MB left", name, megabytes(r->room));
        return DISK_WELL;
}

static void on_line(const char *line, void *userdata)
{
        struct agent *a = userdata;
        struct disk *d = &a->disk;
        struct disk_report report;
        char why[TEXT_SIZE];
        enum disk_state state;

        if (disk_write_parse(line, &report) < 0)
                return; /* stray output, such as a message of the C library */
        d->on_log = report.on_log;
        if (!report.over)
                return;
        d->spaces[report.on_log].size = report.size;
        d->spaces[report.on_log].room = report.room;
        state = judge(a, &report, why);
        if (state > d->found || (state == d->found && d->found_reason[0] == '\0')) {
                d->found = state;
                memcpy(d->found_reason, why, sizeof(why));
        }
}

static bool is_primary(const struct agent *a)
{
        return a->database->role(a) == ROLE_PRIMARY;
}

/*
 * Two nodes may share one storage system, and then a failover does not help. So a standby reports a hang
 * earlier than a primary does (limit_of()), and its recovery later: only after one more write.
 */
static void on_done(const struct process_result *result, void *userdata)
{
        struct agent *a = userdata;
        struct disk *d = &a->disk;

        (void)result; /* on_line() has recorded the results */
        d->writer = NULL;
        if (d->state == DISK_HANGS && d->was_late && !is_primary(a)) {
                d->begun = d->moved = clock_now(); /* a whole interval from now */
                return;
        }
        set_state(a, d->found, d->found_reason);
}

static usec_t limit_of(const struct agent *a)
{
        return is_primary(a) ? a->settings.disk_timeout : a->settings.disk_timeout / 2;
}

/* --- Asking */

/*
 * While all is well, a log that has reached the disk postpones the write, but by one interval at most.
 * It is due half a tick early, so that it does not miss the tick that it is meant for.
 */
static bool is_due(const struct agent *a, struct instant now)
{
        const struct settings *s = &a->settings;
        const struct disk *d = &a->disk;
        struct instant at = instant_after(d->begun, WRITE_INTERVAL);

        if (d->state == DISK_WELL && d->reason[0] == '\0' && a->health.healthy &&
            s->disk_timeout >= CALM_PER_TIMEOUT * WRITE_INTERVAL_CALM)
                at = instant_earlier(instant_after(d->moved, WRITE_INTERVAL_CALM),
                                     instant_after(d->begun, 2 * WRITE_INTERVAL_CALM));
        return instant_reached(at, instant_after(now, a->health.tick.interval / 2));
}

static void begin(struct agent *a, struct instant now)
{
        const struct process_options options = {
                .function = disk_write,
                .arg = a,
                .timeout = USEC_INFINITY,
                .on_line = on_line,
                .on_done = on_done,
                .userdata = a,
        };
        struct disk *d = &a->disk;

        d->begun = d->moved = now;
        d->was_late = false;
        d->found = DISK_WELL;
        d->found_reason[0] = '\0';
        if (process_start(a->base, &options, &d->writer) < 0)
                d->writer = NULL; /* without memory for a child, other things fail sooner */
}

/* The test write is overdue. If the database's log still advances, commits succeed, so the disk is only slow. */
static void look_at_late(struct agent *a, struct instant now)
{
        struct disk *d = &a->disk;
        usec_t limit = limit_of(a);
        unsigned long long seconds = instant_until(now, d->begun) / USEC_PER_SEC;
        char name[NAME_SIZE], why[TEXT_SIZE];

        if (!instant_reached(instant_after(d->begun, limit), now))
                return;
        name_disk(a, d->on_log, name);
        d->was_late = true;
        if (instant_reached(instant_after(d->moved, limit), now)) {
                snprintf(why, sizeof(why), "%s hangs: a write has been waiting for %llu s", name,
                         seconds);
                set_state(a, DISK_HANGS, why);
        } else {
                snprintf(
                        why, sizeof(why),
                        "%s is slow: a write has been waiting for %llu s, but WAL is being written",
                        name, seconds);
                set_state(a, DISK_WELL, why);
        }
}

void disk_look(struct agent *a)
{
        struct instant now = clock_now();
        struct disk *d = &a->disk;
        struct position here;

        a->database->position(a, &here);
        if (a->database->role(a) != ROLE_UNKNOWN && d->lsn != here.lsn) {
                d->lsn = here.lsn;
                d->moved = now;
        }
        if (d->writer)
                look_at_late(a, now);
        else if (is_due(a, now) && !a->watch.foreign)
                begin(a, now);
}
