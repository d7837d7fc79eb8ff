/*
 * Bounds the WAL that our own slots keep, while max_slot_wal_keep_size cannot. That setting holds for all slots of a
 * server, so ours is lifted while users have any; see required.c. Its value then stands under REQUIRED_OWN_LIMIT.
 */
#include <poll.h>
#include <string.h>

#include "actions/postgres/jobs/base/base.h"
#include "actions/postgres/jobs/config/config.h"
#include "actions/postgres/jobs/slots/slots.h"

enum {
        DROP_TRIES = 200,
        DROP_PAUSE_MSEC = 5, /* a standby takes longer to connect again */
};

#define LIMIT_SQL "nullif(current_setting('" REQUIRED_OWN_LIMIT "', true), '')"

/*
 * An administrator who has set a limit, or has overruled ours, gets just that. A reader is not cut off for WAL that a
 * user's slot keeps anyway.
 */
static const char excess_sql[] =
        "SELECT slot_name FROM pg_replication_slots WHERE slot_name ~ '^failoverd_' AND slot_type = 'physical'"
        " AND CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn() ELSE pg_current_wal_lsn() END"
        " - restart_lsn > pg_size_bytes(" LIMIT_SQL ")"
        " AND (NOT active OR restart_lsn < ALL (SELECT restart_lsn FROM pg_replication_slots"
        " WHERE slot_name !~ '^failoverd_' AND restart_lsn IS NOT NULL))"
        " AND EXISTS (SELECT FROM pg_settings WHERE name = 'max_slot_wal_keep_size' AND setting = '-1'"
        " AND coalesce(sourcefile, '') !~ '/(postgresql.auto.conf|" WORK_SHARED_CONF ")$') LIMIT 1";

/* As the server does with a slot beyond its limit, this first ends the reader. A temporary slot goes with that. */
static int drop(struct work *w, PGconn *conn, const char *name)
{
        const char *sql = work_text(
                "SELECT CASE WHEN active THEN pg_terminate_backend(active_pid)::text"
                " ELSE 'dropped' || pg_drop_replication_slot(slot_name) END"
                " FROM pg_replication_slots WHERE slot_name = '%s'",
                name);
        char answer[TEXT_SIZE];

        for (int i = 0; i < DROP_TRIES; i++) {
                if (work_ask(w, conn, sql, answer) == 0 && answer[0] == '\0')
                        return 0;
                w->error[0] = '\0'; /* its reader was back sooner */
                (void)poll(NULL, 0, DROP_PAUSE_MSEC);
        }
        return work_fail(w, "cannot drop slot %s, which keeps too much WAL", name);
}

int work_limit_slots(struct work *w)
{
        _cleanup_(PQfinishp) PGconn *conn = NULL;
        char limit[TEXT_SIZE], name[TEXT_SIZE];

        if (!work_has_file(w, WORK_SHARED_CONF))
                return 0;
        TRY(work_connect_locally(w, NULL, NULL, &conn));
        TRY(work_ask(w, conn, "SELECT " LIMIT_SQL, limit));
        /* Unlike our other overrides, this cannot wait until the administrator has reloaded his own edits. */
        if (required_lifts_limit(w) != (limit[0] != '\0'))
                return overrides_renew(w, conn);
        TRY(work_ask(w, conn, excess_sql, name));
        if (name[0] == '\0')
                return 0;
        TRY(drop(w, conn, name));
        work_log("info", "dropped slot %s: it keeps more than %s of WAL", name, limit);
        return 0;
}
