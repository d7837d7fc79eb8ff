/* Asking the primary, by blocking libpq calls in a job's process. */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "actions/postgres/formats/formats.h"
#include "actions/postgres/jobs/base/base.h"
#include "election/base/cleanup.h"
#include "system/clock.h"
#include "system/files.h"

enum { CONNINFO_SIZE = 10 * PATH_SIZE }; /* four paths, in which every character is escaped, and an upstream */

#define WAL_ANSWER (500 * USEC_PER_MSEC)

/* The connection string alone says how; nothing of it is ever on a command line but a file name. */
static int connect_to(struct work *w, PGconn **ret)
{
        _cleanup_(freep)
        char *conninfo = work_conninfo(w, &w->order.primary, NULL);

        return work_connect_any(w, w->order.primary.name, conninfo, w->settings->own->primary_dbname, NULL, ret);
}

int source_connect(struct work *w, PGconn **ret)
{
        return connect_to(w, ret);
}

static int connect_for_replication(struct work *w, PGconn **ret)
{
        _cleanup_(freep)
        char *conninfo = work_conninfo(w, &w->order.primary, NULL);
        char whole[CONNINFO_SIZE];

        snprintf(whole, sizeof(whole), "%s replication='true'", conninfo);
        return work_connect(w, w->order.primary.name, whole, "replication", NULL, ret);
}

int source_try_replication(struct work *w)
{
        _cleanup_(PQfinishp) PGconn *conn = NULL;

        return connect_for_replication(w, &conn);
}

static int ask(struct work *w, PGconn *conn, const char *sql, int n_fields, PGresult **ret)
{
        _cleanup_(PQclearp)
        PGresult *result = PQexec(conn, sql);

        if (PQresultStatus(result) != PGRES_TUPLES_OK || PQntuples(result) < 1 ||
            PQnfields(result) < n_fields)
                return work_fail(w, "%s answered %.20s with: %s", w->order.primary.name, sql,
                                 PQresultErrorMessage(result));
        *ret = TAKE_PTR(result);
        return 0;
}

static int identify(struct work *w, struct source *s)
{
        _cleanup_(PQclearp)
        PGresult *result = NULL;
        const char *ours = w->found->control.system_id;
        int r;

        r = ask(w, s->replication, "IDENTIFY_SYSTEM", 3, &result);
        if (r < 0)
                return r;
        snprintf(s->system_id, sizeof(s->system_id), "%s", PQgetvalue(result, 0, 0));
        s->timeline = (uint32_t)strtoul(PQgetvalue(result, 0, 1), NULL, 10);
        (void)lsn_parse(PQgetvalue(result, 0, 2), &s->flushed); /* its own words */
        s->is_other = w->found->has_control && strcmp(ours, s->system_id) != 0;
        s->version = (unsigned)PQserverVersion(s->replication) / 10000;
        return 0;
}

int source_check_identity(struct work *w, const struct source *s)
{
        if (!s->is_other)
                return 0;
        return work_fail(w, "%s has a different database than %s (system id %s, here %s)",
                         w->order.primary.name, w->settings->data_dir, s->system_id,
                         w->found->control.system_id);
}

static int fetch_history(struct work *w, struct source *s)
{
        _cleanup_(PQclearp)
        PGresult *result = NULL;
        char sql[64];
        int r;

        if (s->timeline <= 1)
                return 0;
        snprintf(sql, sizeof(sql), "TIMELINE_HISTORY %" PRIu32, s->timeline);
        r = ask(w, s->replication, sql, 2, &result);
        /* It was restored from an archive that began after this timeline. No standby can follow it without the file. */
        if (r < 0 && strstr(w->error, ".history"))
                return work_fail(w, "%s cannot read pg_wal/%08" PRIX32 ".history; copy that file there from the primary",
                                 w->order.primary.name, s->timeline);
        if (r < 0)
                return r;
        r = history_parse(PQgetvalue(result, 0, 1), &s->history);
        if (r < 0)
                return work_fail(w, "malformed history of timeline %" PRIu32,
                                 s->timeline);
        return 0;
}

int source_open_any(struct work *w, struct source *ret)
{
        struct source s = { 0 };
        int r;

        r = connect_for_replication(w, &s.replication);
        if (r == 0)
                r = identify(w, &s);
        if (r == 0)
                r = fetch_history(w, &s);
        if (r < 0) {
                source_done(&s);
                return r;
        }
        *ret = s;
        return 0;
}

int source_open(struct work *w, struct source *ret)
{
        int r;

        r = source_open_any(w, ret);
        if (r == 0)
                r = source_check_identity(w, ret);
        return r;
}

int source_ask(struct work *w, const char *sql, int n_fields, PGresult **ret)
{
        _cleanup_(PQfinishp)
        PGconn *conn = NULL;
        int r;

        r = connect_to(w, &conn);
        return r < 0 ? r : ask(w, conn, sql, n_fields, ret);
}

void source_done(struct source *s)
{
        PQfinish(s->replication);
        history_done(&s->history);
        *s = (struct source){ 0 };
}

/* One whose WAL is gone is refused to whoever would use it. That it is in use or cannot be asked for shows later. */
static void drop_lost_slot(struct work *w, const char *slot)
{
        _cleanup_(PQfinishp)
        PGconn *conn = NULL;
        char sql[SLOT_NAME_SIZE + 192];

        snprintf(sql, sizeof(sql),
                 "SELECT pg_catalog.pg_drop_replication_slot(slot_name) FROM pg_catalog.pg_replication_slots"
                 " WHERE slot_name = '%s' AND wal_status = 'lost' AND NOT active", slot);
        if (connect_to(w, &conn) == 0)
                PQclear(PQexec(conn, sql));
        w->error[0] = '\0';
}

static int make_slot(struct work *w, struct source *s, const char *slot)
{
        _cleanup_(PQclearp)
        PGresult *result = NULL;
        char sql[SLOT_NAME_SIZE + 64];
        const char *state;

        snprintf(sql, sizeof(sql), "CREATE_REPLICATION_SLOT \"%s\" PHYSICAL RESERVE_WAL", slot);
        result = PQexec(s->replication, sql);
        s->has_new_slot = PQresultStatus(result) == PGRES_TUPLES_OK;
        if (s->has_new_slot)
                return 0;
        state = PQresultErrorField(result, PG_DIAG_SQLSTATE);
        if (state && strcmp(state, "42710") == 0)
                return 0; /* duplicate_object: it is there */
        return work_fail(w, "cannot create slot %s on %s: %s", slot, w->order.primary.name,
                         PQresultErrorMessage(result));
}

int source_make_slot(struct work *w, struct source *s)
{
        char slot[SLOT_NAME_SIZE];

        if (!work_slot_on(w, &w->order.primary, slot))
                return 0;
        drop_lost_slot(w, slot);
        return make_slot(w, s, slot);
}

int source_renew_slot(struct work *w, struct source *s)
{
        char slot[SLOT_NAME_SIZE], sql[SLOT_NAME_SIZE + 64];

        if (!work_slot_on(w, &w->order.primary, slot))
                return 0;
        snprintf(sql, sizeof(sql), "DROP_REPLICATION_SLOT \"%s\"", slot);
        PQclear(PQexec(s->replication, sql)); /* there is none, or it is in use, and keeps little */
        return make_slot(w, s, slot);
}

PGconn *source_hold_wal(struct work *w)
{
        char slot[SLOT_NAME_SIZE];
        PGconn *conn = NULL;

        if (work_slot_on(w, &w->order.primary, slot) && connect_to(w, &conn) == 0)
                PQclear(PQexec(conn, work_text("SELECT pg_catalog.pg_copy_physical_replication_slot('%s',"
                                               " 'failoverd_held_' || pg_catalog.pg_backend_pid(), true)", slot)));
        w->error[0] = '\0';
        return conn;
}

int source_drop_slot(struct work *w, struct source *s)
{
        _cleanup_(PQclearp)
        PGresult *result = NULL;
        char slot[SLOT_NAME_SIZE];
        const char *state;

        if (!work_slot_on(w, &w->order.primary, slot))
                return 0;
        result = PQexec(s->replication, work_text("DROP_REPLICATION_SLOT \"%s\" WAIT", slot));
        state = PQresultErrorField(result, PG_DIAG_SQLSTATE);
        if (PQresultStatus(result) == PGRES_COMMAND_OK || (state && strcmp(state, "42704") == 0))
                return 0; /* or undefined_object: there was none yet */
        return work_fail(w, "cannot drop slot %s on %s: %s", slot, w->order.primary.name, PQresultErrorMessage(result));
}

/* A refusal is the first answer to what a receiver would ask, where others would get WAL, or silence. */
static bool is_refused(struct work *w, PGconn *conn)
{
        struct instant enough = instant_after(clock_now(), WAL_ANSWER);
        char *data = NULL;
        int n;

        while ((n = PQgetCopyData(conn, &data, true)) == 0) {
                if (!PQconsumeInput(conn) || !work_wait(w) || instant_reached(enough, clock_now()))
                        return false;
        }
        PQfreemem(data);
        return n < 0;
}

bool source_has_wal(struct work *w, struct source *s, uint32_t timeline, uint64_t lsn)
{
        uint32_t segment = w->found->control.segment_size;
        _cleanup_(PQclearp)
        PGresult *result = NULL;
        char begin[LSN_SIZE], sql[LSN_SIZE + 64];
        const char *state;

        if (segment == 0)
                return true;
        lsn_print(lsn - lsn % segment, begin);
        snprintf(sql, sizeof(sql), "START_REPLICATION PHYSICAL %s TIMELINE %" PRIu32, begin,
                 timeline);
        result = PQexec(s->replication, sql);
        if (PQresultStatus(result) != PGRES_COPY_BOTH || !is_refused(w, s->replication))
                return true;
        PQclear(result);
        result = PQgetResult(s->replication);
        state = PQresultErrorField(result, PG_DIAG_SQLSTATE);
        return !state || strcmp(state, "58P01") != 0; /* undefined_file */
}

int source_wait_for_checkpoint(struct work *w, const struct source *s)
{
        _cleanup_(PQfinishp)
        PGconn *conn = NULL;
        int r;

        if (w->settings->own->facts->rewind_without_checkpoint)
                return 0;
        r = connect_to(w, &conn);
        if (r < 0)
                return r;
        for (;;) {
                _cleanup_(PQclearp)
                PGresult *result = NULL;

                r = ask(w, conn, "SELECT timeline_id FROM pg_catalog.pg_control_checkpoint()", 1,
                        &result);
                if (r < 0)
                        return r;
                if (strtoul(PQgetvalue(result, 0, 0), NULL, 10) >= s->timeline)
                        return 0;
                if (!work_wait(w))
                        return work_fail(w, "%s has made no checkpoint on timeline %" PRIu32,
                                         w->order.primary.name, s->timeline);
        }
}

void source_nudge(struct work *w)
{
        _cleanup_(PQfinishp)
        PGconn *conn = NULL;
        _cleanup_(PQclearp)
        PGresult *result = NULL;

        if (connect_to(w, &conn) < 0 ||
            ask(w, conn, "SELECT pg_catalog.txid_current()", 1, &result) < 0)
                work_log("warning", "%s", w->error);
        w->error[0] = '\0';
}

/* Whether both servers mean the same by @timeline, as far as our own files tell. */
static bool same_start(const struct source *s, const char *dir, uint32_t timeline)
{
        _cleanup_(history_done)
        struct history own = { 0 };
        _cleanup_(freep)
        char *text = NULL;
        char path[PATH_SIZE + 64];

        snprintf(path, sizeof(path), "%s/pg_wal/%08" PRIX32 ".history", dir, timeline);
        if (file_read(path, &text) < 0 || history_parse(text, &own) < 0)
                return true; /* no file: nothing that says otherwise */
        return history_same_start(&own, &s->history, timeline);
}

bool source_is_behind(const struct source *s, uint32_t timeline, uint64_t lsn)
{
        return timeline == s->timeline && lsn > s->flushed;
}

bool source_may_catch_up(const struct work *w, const struct source *s, uint32_t timeline, uint64_t lsn)
{
        return w->order.details->in_standby_cluster && (timeline > s->timeline || source_is_behind(s, timeline, lsn));
}

enum ancestry source_compare(const struct source *s, const char *dir, uint32_t timeline,
                             uint64_t lsn)
{
        /* Two servers that were promoted apart may have given their timelines the same number. */
        if (timeline > 1 && !same_start(s, dir, timeline))
                return ANCESTRY_FOREIGN;
        return source_is_behind(s, timeline, lsn) ? ANCESTRY_DIVERGED
                                                  : history_compare(&s->history, s->timeline, timeline, lsn);
}
