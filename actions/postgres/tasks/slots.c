/*
 * What becomes of replication slots. The members' own stand on every standby, too, so that after its promotion
 * the others find the WAL that they miss; nobody reads them there, so they are moved along with what is replayed.
 * On a primary the members make their own. A slot that nobody reads keeps WAL until the disk is full: what is ours
 * and has no member is dropped, and idle-slots.c names the others.
 */
#include "actions/postgres/formats/formats.h"
#include "actions/postgres/jobs/base/base.h"
#include "actions/postgres/server.h"
#include "actions/postgres/tasks/tasks.h"
#include "election/base/buffer.h"

static void tell_dropped(struct agent *a, const PGresult *result)
{
        for (int i = 0; i < PQntuples(result); i++)
                agent_log(a, "info", "dropped slot %s: %s", PQgetvalue(result, i, 0), PQgetvalue(result, i, 1));
}

const struct question slots_of_members = {
        .before = "SELECT CASE WHEN s.slot_name IS NULL"
                  " THEN (pg_create_physical_replication_slot(n, true)).slot_name"
                  " ELSE (pg_replication_slot_advance(n, pg_last_wal_replay_lsn())).slot_name END"
                  " FROM unnest",
        .put = work_put_slot_names,
        .after = " AS n LEFT JOIN pg_replication_slots s ON s.slot_name = n"
                 /* In the database of a removed service, nobody would move it for long. */
                 " WHERE (s.slot_name IS NULL AND (pg_stat_file('" WORK_REPLICATION_CONF "', true)).size IS NOT NULL)"
                 " OR (NOT s.active AND s.slot_type = 'physical'"
                 " AND s.restart_lsn < pg_last_wal_replay_lsn())",
        .trouble = "cannot update the slots of the members",
        .is_for_standby = true,
};

static void put_spared(struct buffer *b, const struct settings *s)
{
        char slot[SLOT_NAME_SIZE];

        work_put_slot_names(b, s);
        for (size_t i = 0; i < MEMBERS_MAX; i++) {
                if (s->returning[i][0] == '\0')
                        continue;
                text_slot_name(s->returning[i], slot);
                buffer_put_text(b, " AND slot_name <> '");
                buffer_put_text(b, slot);
                buffer_put_text(b, "'");
        }
}

static void tell_ended(struct agent *a, const PGresult *result)
{
        for (int i = 0; i < PQntuples(result); i++)
                agent_log(a, "info", "ended the replication through slot %s: it belongs to no member",
                          PQgetvalue(result, i, 0));
}

/* A removed node would stream for as long as its connection lasts, and a slot in use cannot be dropped. */
const struct question senders_of_nobody = {
        .before = "SELECT slot_name, pg_terminate_backend(active_pid) FROM"
                  " (SELECT slot_name, active_pid FROM pg_replication_slots"
                  " WHERE slot_type = 'physical' AND NOT temporary AND slot_name ~ '^failoverd_'"
                  " AND active_pid IN (SELECT pid FROM pg_stat_get_wal_senders())"
                  " AND slot_name <> ALL",
        .put = put_spared,
        .after = " OFFSET 0) s",
        .trouble = "cannot end the replication of removed members",
        /* A standby that is let in again takes its slot back at once, but the second time only after 5 s. */
        .hurries = true,
        .take = tell_ended,
};

/* The feedback that a former primary got last. Passed on to the new one, it would hold up VACUUM there for good. */
#define STALE_FEEDBACK_SQL "pg_is_in_recovery() AND coalesce(xmin, catalog_xmin) IS NOT NULL"

const struct question slots_of_nobody = {
        /* One whose WAL is gone serves nobody; its member makes a new one. OFFSET: drop only what is chosen. */
        .before = "SELECT slot_name, why, pg_drop_replication_slot(slot_name) FROM"
                  " (SELECT slot_name, CASE WHEN wal_status = 'lost' THEN 'its WAL is gone'"
                  " WHEN " STALE_FEEDBACK_SQL " THEN 'it blocks VACUUM, and will be recreated'"
                  " ELSE 'it belongs to no member' END AS why FROM pg_replication_slots"
                  " WHERE slot_type = 'physical' AND NOT active AND slot_name ~ '^failoverd_'"
                  " AND (wal_status = 'lost' OR " STALE_FEEDBACK_SQL " OR slot_name <> ALL",
        .put = work_put_slot_names,
        .after = ") OFFSET 0) s",
        .trouble = "cannot drop unused slots",
        .take = tell_dropped,
};
