/*
 * A standby writes all its dirty pages when it stops for an upgrade, which with large shared buffers could outlast
 * pg_upgrade. It can write them earlier only at a checkpoint of its master, so "prepare" makes one of each.
 */
#include <poll.h>
#include <string.h>

#include "actions/postgres/jobs/preview/preview.h"
#include "system/clock.h"

#define STANDBY_TIMEOUT (300 * USEC_PER_SEC) /* for the master's checkpoint */

enum { RETRY_MSEC = 250 };

/* No more pages are dirty than the WAL since the checkpoint has. The master acts whenever a standby could wait. */
static const char master_has_much_sql[] =
        "SELECT pg_current_wal_lsn() - redo_lsn > 128 * 1024 * 1024 FROM pg_control_checkpoint()";
static const char standby_has_much_sql[] =
        "SELECT pg_is_in_recovery() AND current_setting('recovery_min_apply_delay') = '0'"
        " AND pg_last_wal_replay_lsn() - redo_lsn > 256 * 1024 * 1024 FROM pg_control_checkpoint()";
static const char redo_sql[] = "SELECT redo_lsn FROM pg_control_checkpoint()";

static int is_due(struct preview *p, const char *sql)
{
        char answer[TEXT_SIZE];

        if (p->request->action != REQUEST_PREPARE)
                return 0;
        TRY(work_ask(p->work, p->old, sql, answer));
        if (strcmp(answer, "t") != 0)
                return 0;
        preview_tell(p, "writing dirty pages, so that the pause need not");
        return 1;
}

/* If it fails, the pause is only longer. */
static void checkpoint(const struct preview *p)
{
        PQclear(PQexec(p->old, "CHECKPOINT"));
}

int flush_master(struct preview *p)
{
        int r = is_due(p, master_has_much_sql);

        if (r > 0)
                checkpoint(p);
        return r;
}

int flush_standby(struct preview *p)
{
        struct instant late = instant_after(clock_now(), STANDBY_TIMEOUT);
        char before[TEXT_SIZE], redo[TEXT_SIZE];
        int r;

        TRY(work_ask(p->work, p->old, redo_sql, before));
        r = is_due(p, standby_has_much_sql);
        if (r <= 0)
                return r;
        while (!instant_reached(late, clock_now())) {
                checkpoint(p);
                TRY(work_ask(p->work, p->old, redo_sql, redo));
                if (strcmp(redo, before) != 0)
                        break;
                (void)poll(NULL, 0, RETRY_MSEC); /* only a pause */
        }
        return 0;
}
