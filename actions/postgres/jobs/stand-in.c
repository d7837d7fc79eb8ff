/*
 * Lets commits through that should wait for no standby, but still do.
 *
 * Whether commits wait is a flag in shared memory that only the checkpointer sets, and it reads no
 * settings during an immediate checkpoint or while it syncs files. On a large database that takes
 * minutes. Meanwhile this job streams the WAL and acknowledges it, as a standby would.
 *
 * A WAL sender releases commits only if its own copy of the setting names it. So just that one
 * process is made to read such a value, and the file says "nobody" again at once: if the job dies,
 * commits wait no longer than they would have without it. The job that puts the next order in force
 * is the same one, so it cannot run beside this.
 */
#include <endian.h>
#include <poll.h>
#include <signal.h>
#include <string.h>

#include "actions/postgres/jobs/base/base.h"
#include "system/clock.h"

#define NAMED "ANY 1 (\"" WORK_STAND_IN_NAME "\")"
#define TURN (3 * USEC_PER_SEC) /* a reload makes the sender forget its name, so we begin anew */

/* From "Streaming Replication Protocol" in PostgreSQL's manual. */
enum {
        DATA_HEADER = 25, /* 'w', start, end of the WAL, time */
        REPLY_SIZE = 34, /* 'r', written, flushed, applied, time, whether to answer */
        REPLY_POSITIONS = 3,
        POLL_MSEC = 10,
};

static int name_sender(struct work *w, PGconn *sender)
{
        char value[TEXT_SIZE] = "";

        TRY(work_write_sync_setting(w, NAMED));
        (void)kill(PQbackendPID(sender), SIGHUP); /* if it is gone, the question fails */
        do
                TRY(work_ask(w, sender, "SHOW " WORK_SYNC_SETTING, value));
        while (strcmp(value, NAMED) != 0 && work_wait(w));
        return 0;
}

/* Moves @lsn behind all that has arrived. Returns false if the stream has ended. */
static bool receive(PGconn *sender, uint64_t *lsn)
{
        struct pollfd fd = { .fd = PQsocket(sender), .events = POLLIN };
        char *message;
        int n;

        (void)poll(&fd, 1, POLL_MSEC); /* the caller looks again */
        if (!PQconsumeInput(sender))
                return false;
        while ((n = PQgetCopyData(sender, &message, true)) > 0) {
                if (message[0] == 'w' && n >= DATA_HEADER)
                        *lsn += (uint64_t)(n - DATA_HEADER);
                PQfreemem(message);
        }
        return n == 0;
}

/* Never more than has arrived: the server remembers the position for the commits of later orders. */
static bool acknowledge(PGconn *sender, uint64_t lsn)
{
        const uint64_t position = htobe64(lsn);
        char reply[REPLY_SIZE] = { 'r' };

        for (size_t i = 0; i < REPLY_POSITIONS; i++)
                memcpy(reply + 1 + i * sizeof(position), &position, sizeof(position));
        return PQputCopyData(sender, reply, sizeof(reply)) == 1 && PQflush(sender) == 0;
}

static int stream(struct work *w, PGconn *sender, uint64_t lsn)
{
        struct instant end = instant_after(clock_now(), TURN);
        _cleanup_(PQclearp) PGresult *result = NULL;
        char from[LSN_SIZE];

        lsn_print(lsn, from);
        result = PQexec(sender, work_text("START_REPLICATION PHYSICAL %s", from));
        if (PQresultStatus(result) != PGRES_COPY_BOTH)
                return work_fail(w, "%s", PQerrorMessage(sender));
        while (!instant_reached(end, clock_now()))
                if (!acknowledge(sender, lsn) || !receive(sender, &lsn))
                        return work_fail(w, "%s", PQerrorMessage(sender));
        return 0;
}

int stand_in_run(struct work *w, pid_t checkpointer)
{
        _cleanup_(PQfinishp) PGconn *sender = NULL;
        int r;

        TRY(work_connect_as_stand_in(w, &sender));
        r = name_sender(w, sender);
        TRY(work_write_sync_setting(w, ""));
        (void)kill(checkpointer, SIGHUP); /* it may have read the other value just now */
        return r < 0 ? r : stream(w, sender, w->sync_found.lsn);
}
