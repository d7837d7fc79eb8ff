/*
 * A subscriber survives a failover if the new primary has its slot, and all that the subscriber has got. So standbys
 * copy the slots (sync_replication_slots), and the primary sends subscribers only what the standbys have
 * (synchronized_standby_slots). Nothing is set while there is no failover slot.
 */
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "actions/postgres/formats/formats.h"
#include "actions/postgres/jobs/base/base.h"
#include "actions/postgres/jobs/wal/wal.h"
#include "system/files.h"
#include "system/io.h"

#define AWAITED_SQL                                                                                \
        "regexp_split_to_array(current_setting('synchronized_standby_slots'), '[ ,\"]+')"

/* From version 19 on, the first logical slot raises the level, on the standbys too. Before, this is NULL. */
#define RAISED_LEVEL_SQL "current_setting('effective_wal_level', true)"
#define LEVEL_SQL "coalesce(" RAISED_LEVEL_SQL ", current_setting('wal_level'))"

/* Of the primary. */
static const char survey_sql[] =
        "SELECT coalesce(json_agg(s), '[]'), " AWAITED_SQL
        ", current_setting('wal_level') = 'logical' OR " RAISED_LEVEL_SQL " IS NOT NULL, count(*)"
        " FROM (SELECT slot_name, active, confirmed_flush_lsn FROM pg_catalog.pg_replication_slots"
        " WHERE failover AND NOT temporary AND invalidation_reason IS NULL) s";

enum { SURVEY_SLOTS, SURVEY_AWAITED, SURVEY_IS_POSSIBLE, SURVEY_COUNT, SURVEY_FIELDS };

#define THEIRS_SQL                                                                                 \
        "json_to_recordset($1) AS theirs (slot_name name, active bool, confirmed_flush_lsn pg_lsn)"

static bool is_true(const PGresult *result, int row, int field)
{
        return strcmp(PQgetvalue(result, row, field), "t") == 0;
}

/* @values end with NULL. */
static int ask(struct work *w, PGconn *conn, const char *sql, const char *const *values,
               PGresult **ret)
{
        _cleanup_(PQclearp) PGresult *result = NULL;
        int n = 0;

        while (values && values[n])
                n++;
        result = PQexecParams(conn, sql, n, NULL, values, NULL, NULL, 0);
        if (PQresultStatus(result) != PGRES_TUPLES_OK)
                return work_fail(w, "cannot keep failover slots ready: %.*s",
                                 (int)strcspn(PQerrorMessage(conn), "\n"), PQerrorMessage(conn));
        *ret = TAKE_PTR(result);
        return 0;
}

/* By appending: a step may replace that file at this moment, and what it writes must not be undone. */
static int include_settings(struct work *w, const char *settings_path)
{
        _cleanup_(buffer_done) struct buffer line = { 0 };
        _cleanup_(freep) char *text = NULL;
        _cleanup_(closep) int fd = -1;
        const char *path = work_file(w, WORK_REPLICATION_CONF);

        if (file_read(path, &text) < 0 || strstr(text, WORK_LOGICAL_CONF))
                return 0;
        text_setting_put(&line, "include_if_exists", settings_path);
        fd = open(path, O_WRONLY | O_APPEND | O_SYNC | O_CLOEXEC);
        if (fd < 0 || write(fd, line.bytes, line.n) != (ssize_t)line.n)
                return work_fail(w, "cannot write %s", path);
        w->found->logical.needs_reload = true;
        return 0;
}

static int write_settings(struct work *w, const char *settings)
{
        _cleanup_(freep) char *old = NULL;
        const char *path = work_state_file(w, WORK_LOGICAL_CONF);

        if (strcmp(file_read(path, &old) == 0 ? old : "", settings) != 0) {
                TRY(work_write(w, path, settings));
                w->found->logical.needs_reload = true;
        }
        return settings[0] ? include_settings(w, path) : 0;
}

/* --- On the primary */

/*
 * Members that stream, and those that did a moment before the lease was last renewed: a primary that has
 * lost the majority with them is about to be replaced by one of them. No row if the administrator has
 * set the list.
 */
static int find_awaited(struct work *w, PGconn *conn, PGresult **ret)
{
        _cleanup_(buffer_done) struct buffer sql = { 0 };
        char timeout[32];

        (void)snprintf(timeout, sizeof(timeout), "%u s",
                       LOGICAL_TIMEOUT_SEC +
                               (unsigned)(w->order.details->since_renewal / USEC_PER_SEC));
        buffer_put_text(&sql,
                        "SELECT string_agg(slot_name, ',' ORDER BY slot_name),"
                        " current_setting('synchronized_standby_slots') FROM pg_replication_slots"
                        " LEFT JOIN pg_stat_replication ON pid = active_pid WHERE slot_name = ANY");
        work_put_slot_names(&sql, w->settings);
        buffer_put_text(
                &sql,
                " AND invalidation_reason IS NULL AND (state = 'streaming' OR slot_name = ANY(" AWAITED_SQL
                ") AND (active OR inactive_since > now() - $1::interval))"
                " HAVING NOT EXISTS (SELECT FROM pg_file_settings WHERE name = 'synchronized_standby_slots'"
                " AND sourcefile NOT LIKE $2)");
        buffer_put_u8(&sql, '\0');
        return ask(w, conn, (const char *)sql.bytes,
                   (const char *const[]){ timeout, "%/" WORK_LOGICAL_CONF, NULL }, ret);
}

static int hold_subscribers_back(struct work *w, PGconn *conn)
{
        _cleanup_(PQclearp) PGresult *result = NULL;
        char setting[(MEMBERS_MAX + 1) * SLOT_NAME_SIZE];
        const char *slots;
        int r;

        if (!w->found->logical.is_in_use)
                return write_settings(w, "");
        TRY(find_awaited(w, conn, &result));
        if (PQntuples(result) == 0)
                return write_settings(w, "");
        slots = PQgetvalue(result, 0, 0);
        (void)snprintf(setting, sizeof(setting), "synchronized_standby_slots = '%s'\n", slots);
        r = write_settings(w, setting);
        if (w->found->logical.needs_reload)
                work_log("info", "logical subscribers now wait for %s",
                         slots[0] ? slots : "no standby");
        if (strcmp(slots, PQgetvalue(result, 0, 1)) != 0)
                w->found->logical.needs_reload =
                        true; /* an agent may have ended between file and reload */
        return r;
}

/* --- On a standby */

/* A former primary still has the originals, and the server copies no slot while one of them is in the way. */
static int drop_originals(struct work *w, PGconn *conn, const PGresult *survey)
{
        static const char sql[] =
                "SELECT slot_name, pg_drop_replication_slot(slot_name) FROM (SELECT slot_name"
                " FROM pg_replication_slots ours JOIN " THEIRS_SQL " USING (slot_name)"
                " WHERE pg_is_in_recovery() AND failover AND NOT synced AND NOT ours.active OFFSET 0) s";
        _cleanup_(PQclearp) PGresult *result = NULL;

        TRY(ask(w, conn, sql, (const char *const[]){ PQgetvalue(survey, 0, SURVEY_SLOTS), NULL },
                &result));
        for (int i = 0; i < PQntuples(result); i++)
                work_log("info", "dropped slot %s, to copy it from %s", PQgetvalue(result, i, 0),
                         w->order.primary.name);
        return 0;
}

/* Slot synchronization stays on until the last copy is gone, because only the server's own worker can drop one. */
static int copy_slots(struct work *w, PGconn *conn)
{
        static const char sql[] =
                "SELECT " LEVEL_SQL " = 'logical',"
                " EXISTS (SELECT FROM pg_replication_slots WHERE synced),"
                " (SELECT source = 'default' FROM pg_settings WHERE name = 'sync_replication_slots')";
        enum { CAN_COPY, HAS_COPIES, IS_UNSET };
        _cleanup_(PQclearp) PGresult *result = NULL;

        TRY(ask(w, conn, sql, NULL, &result));
        if (!is_true(result, 0, CAN_COPY) ||
            !(w->found->logical.is_in_use || is_true(result, 0, HAS_COPIES)))
                return write_settings(w, "");
        w->found->logical.needs_reload = is_true(result, 0, IS_UNSET);
        return write_settings(w, "sync_replication_slots = on\nhot_standby_feedback = on\n");
}

static int judge_copies(struct work *w, PGconn *conn, const PGresult *survey)
{
        static const char sql[] =
                "SELECT slot_name, CASE"
                " WHEN " LEVEL_SQL " <> 'logical' THEN 'wal_level is not logical here'"
                " WHEN NOT current_setting('sync_replication_slots')::bool THEN 'sync_replication_slots is off'"
                " WHEN NOT current_setting('hot_standby_feedback')::bool THEN 'hot_standby_feedback is off'"
                " WHEN synced IS NULL THEN 'not copied yet'"
                " WHEN NOT synced THEN 'another slot has its name'"
                " WHEN invalidation_reason IS NOT NULL THEN 'invalidated, ' || invalidation_reason"
                " WHEN temporary THEN 'its subscriber has to read more changes first'"
                " WHEN theirs.confirmed_flush_lsn > pg_last_wal_receive_lsn() THEN 'its subscriber is ahead'"
                " WHEN current_setting('primary_slot_name') <> ALL($2) THEN 'not in synchronized_standby_slots'"
                " END, temporary AND theirs.active"
                " FROM " THEIRS_SQL
                " LEFT JOIN pg_replication_slots USING (slot_name) ORDER BY slot_name";
        enum { NAME, OBSTACLE, NEEDS_WAL };
        const char *const values[] = { PQgetvalue(survey, 0, SURVEY_SLOTS),
                                       PQgetvalue(survey, 0, SURVEY_AWAITED), NULL };
        struct findings *found = w->found;
        _cleanup_(PQclearp) PGresult *result = NULL;
        bool needs_wal = false;

        TRY(ask(w, conn, sql, values, &result));
        for (int i = 0; i < PQntuples(result); i++) {
                needs_wal = needs_wal || is_true(result, i, NEEDS_WAL);
                if (PQgetisnull(result, i, OBSTACLE))
                        found->logical.n_ready++;
                else if (found->doubt[0] == '\0')
                        (void)snprintf(found->doubt, sizeof(found->doubt),
                                       "failover slot %s is not ready: %s",
                                       PQgetvalue(result, i, NAME),
                                       PQgetvalue(result, i, OBSTACLE));
        }
        /*
         * A copy becomes persistent only once the original has advanced past it, which needs new WAL on the
         * primary.
         */
        if (needs_wal)
                source_nudge(w);
        return 0;
}

int work_logical(struct work *w)
{
        _cleanup_(PQfinishp) PGconn *conn = NULL;
        _cleanup_(PQclearp) PGresult *survey = NULL;

        TRY(work_connect_locally(w, NULL, NULL, &conn));
        TRY(w->order.has_primary ? source_ask(w, survey_sql, SURVEY_FIELDS, &survey)
                                 : ask(w, conn, survey_sql, NULL, &survey));
        w->found->logical.is_possible = is_true(survey, 0, SURVEY_IS_POSSIBLE);
        w->found->logical.is_in_use = strcmp(PQgetvalue(survey, 0, SURVEY_COUNT), "0") != 0;
        if (!w->order.has_primary) {
                w->found->logical.n_own = (unsigned)strtoul(PQgetvalue(survey, 0, SURVEY_COUNT),
                                                            NULL, 10);
                return hold_subscribers_back(w, conn);
        }
        TRY(drop_originals(w, conn, survey));
        TRY(copy_slots(w, conn));
        return judge_copies(w, conn, survey);
}
