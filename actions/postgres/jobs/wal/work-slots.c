/*
 * The physical slots of users, such as a backup program's, have a copy on each standby. A copy keeps the WAL that
 * the original keeps, so that the reader finds all of it on the next master.
 *
 * The master creates the copies. Only a standby that keeps a copy moving lets it hold WAL, so none piles up where
 * failoverd is stopped or of an earlier version. A slot that somebody reads on a standby is never a copy.
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "actions/postgres/formats/formats.h"
#include "actions/postgres/jobs/base/base.h"
#include "actions/postgres/jobs/wal/wal.h"

/* A slot cannot say what it is, so this file has a line "ROLE NAME" for each that is known. */
#define ROLES_FILE "user-slots"
#define ROLE_COPY "copy" /* nobody has read it on this node */
#define ROLE_READ "read" /* somebody has, while this node was a standby */

/* A session that creates or moves a slot also makes it active. */
static const char slots_sql[] =
        "SELECT slot_name, CASE WHEN wal_status <> 'lost' THEN restart_lsn END,"
        " active_pid IN (SELECT pid FROM pg_catalog.pg_stat_get_wal_senders()),"
        " coalesce(xmin, catalog_xmin) IS NOT NULL FROM pg_catalog.pg_replication_slots"
        " WHERE " WORK_IS_USER_SLOT_SQL;

enum { SLOT_NAME, SLOT_RESTART, SLOT_IS_READ, SLOT_HAS_FEEDBACK };

struct slot {
        const char *name; /* NULL: there is no such slot. A name needs no quoting */
        uint64_t restart; /* 0: it keeps no WAL */
        bool is_read;
        bool has_feedback; /* of a standby that has read it, which holds up VACUUM */
};

/* A server, and its slots when the job began. */
struct slots {
        PGconn *conn;
        PGresult *rows;
};

static void slots_done(struct slots *s)
{
        PQclear(s->rows);
        PQfinish(s->conn);
}

static int slots_read(struct work *w, struct slots *s)
{
        s->rows = PQexec(s->conn, slots_sql);
        if (PQresultStatus(s->rows) != PGRES_TUPLES_OK)
                return work_fail(w, "%s", PQerrorMessage(s->conn));
        return 0;
}

static struct slot slot_at(const struct slots *s, int row)
{
        struct slot slot = { .name = PQgetvalue(s->rows, row, SLOT_NAME),
                             .is_read = *PQgetvalue(s->rows, row, SLOT_IS_READ) == 't',
                             .has_feedback = *PQgetvalue(s->rows, row, SLOT_HAS_FEEDBACK) == 't' };

        (void)lsn_parse(PQgetvalue(s->rows, row, SLOT_RESTART), &slot.restart); /* null stays 0 */
        return slot;
}

static struct slot slot_named(const struct slots *s, const char *name)
{
        for (int i = 0; i < PQntuples(s->rows); i++)
                if (strcmp(PQgetvalue(s->rows, i, SLOT_NAME), name) == 0)
                        return slot_at(s, i);
        return (struct slot){ 0 };
}

/* --- Changing a slot. One that fails must not keep the others from moving, so it is only noted. */

static void doubt(struct work *w, const char *text)
{
        if (w->found->doubt[0] == '\0')
                (void)snprintf(w->found->doubt, sizeof(w->found->doubt), "%s", text);
}

/* @call is what follows SELECT. */
static void change(struct work *w, PGconn *conn, const char *name, const char *call)
{
        _cleanup_(PQclearp)
        PGresult *result = PQexec(conn, work_text("SELECT pg_catalog.%s", call));
        const char *state = PQresultErrorField(result, PG_DIAG_SQLSTATE);
        const char *why = PQresultErrorField(result, PG_DIAG_MESSAGE_PRIMARY);

        /* Duplicate, undefined or in use: the agent on the other node, or a reader, was faster. */
        if (PQresultStatus(result) == PGRES_TUPLES_OK ||
            (state && strstr("42710 42704 55006", state)))
                return;
        doubt(w, work_text("slot %s would not survive a change of master: %s", name,
                           why ? why : "the connection was lost"));
}

static void create(struct work *w, PGconn *conn, const char *name, bool keeps_wal)
{
        change(w, conn, name,
               work_text("pg_create_physical_replication_slot('%s', %s)", name,
                         keeps_wal ? "true" : "false"));
}

static void drop(struct work *w, PGconn *conn, const char *name)
{
        change(w, conn, name, work_text("pg_drop_replication_slot('%s')", name));
}

/* A slot cannot move back, nor beyond what its server has. */
static void advance(struct work *w, PGconn *conn, const struct slot *model)
{
        char lsn[LSN_SIZE];

        lsn_print(model->restart, lsn);
        change(w, conn, model->name,
               work_text("pg_replication_slot_advance(slot_name, goal) FROM pg_replication_slots,"
                         " least('%s', CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn()"
                         " ELSE pg_current_wal_flush_lsn() END) goal"
                         " WHERE slot_name = '%s' AND restart_lsn < goal AND wal_status <> 'lost'",
                         lsn, model->name));
}

/* --- The roles */

struct roles {
        char *before;
        struct buffer now;
};

static void roles_done(struct roles *r)
{
        free(r->before);
        buffer_done(&r->now);
}

static int roles_read(struct work *w, struct roles *r)
{
        return work_read_or_empty(w, work_state_file(w, ROLES_FILE), &r->before);
}

/* No name has a blank, so only a whole line can match. */
static bool roles_had(const struct roles *r, const char *role, const char *name)
{
        return strstr(r->before, work_text("%s %s\n", role, name)) != NULL;
}

static void roles_note(struct roles *r, const char *role, const char *name)
{
        buffer_put_text(&r->now, work_text("%s %s\n", role, name));
}

static int roles_write(struct work *w, struct roles *r)
{
        buffer_put_u8(&r->now, '\0');
        if (strcmp(r->before, (const char *)r->now.bytes) == 0)
                return 0;
        return work_write(w, work_state_file(w, ROLES_FILE), (const char *)r->now.bytes);
}

/* --- On a standby */

/* Where the WAL on this standby begins, and where a slot that is created now does. */
struct reach {
        uint64_t oldest, redo;
};

static int find_reach(struct work *w, PGconn *conn, struct reach *ret)
{
        static const char sql[] =
                "SELECT concat_ws(' ', (SELECT min(substr(name, 9) COLLATE \"C\") FROM pg_ls_waldir()"
                " WHERE name ~ '^[0-9A-F]{24}$'), pg_size_bytes(current_setting('wal_segment_size')),"
                " (SELECT redo_lsn - '0/0' FROM pg_control_checkpoint()))";
        char answer[TEXT_SIZE], *rest;
        uint64_t file, segment_size;

        TRY(work_ask(w, conn, sql, answer));
        file = strtoull(answer, &rest, 16); /* the upper half of an LSN, and a segment in that */
        segment_size = strtoull(rest, &rest, 10);
        ret->oldest = (file & ~(uint64_t)UINT32_MAX) + (file & UINT32_MAX) * segment_size;
        ret->redo = strtoull(rest, NULL, 10);
        return 0;
}

/* A former master's slot has the last feedback of its reader. Only a new slot has none, and it must not skip WAL. */
static bool needs_replacing(const struct slot *copy, const struct slot *original,
                            const struct reach *reach)
{
        return (copy->restart != 0) != (original->restart != 0) ||
               (copy->has_feedback && original->restart >= reach->redo);
}

static void follow(struct work *w, const struct slots *ours, const struct slot *original,
                   const struct reach *reach)
{
        struct slot copy = slot_named(ours, original->name);
        bool is_replaced = copy.name && needs_replacing(&copy, original, reach);

        if (is_replaced)
                drop(w, ours->conn, copy.name);
        if (is_replaced || !copy.name)
                create(w, ours->conn, original->name, original->restart != 0);
        if (original->restart == 0)
                return;
        advance(w, ours->conn, original);
        if (original->restart < reach->oldest)
                doubt(w,
                      work_text("it lacks WAL that the reader of slot %s has yet to fetch from %s",
                                original->name, w->order.primary.name));
}

static int keep_copies(struct work *w, const struct slots *ours, struct roles *roles)
{
        _cleanup_(slots_done) struct slots theirs = { 0 };
        struct reach reach;

        TRY(source_connect(w, &theirs.conn));
        TRY(slots_read(w, &theirs));
        TRY(find_reach(w, ours->conn, &reach));
        for (int i = 0; i < PQntuples(ours->rows); i++) {
                struct slot own = slot_at(ours, i);

                if (own.is_read || roles_had(roles, ROLE_READ, own.name)) {
                        roles_note(roles, ROLE_READ, own.name);
                } else if (roles_had(roles, ROLE_COPY, own.name) &&
                           !slot_named(&theirs, own.name).name) {
                        work_log("info", "dropping slot %s: %s no longer has it", own.name,
                                 w->order.primary.name);
                        drop(w, ours->conn, own.name);
                }
        }
        for (int i = 0; i < PQntuples(theirs.rows); i++) {
                struct slot original = slot_at(&theirs, i), own = slot_named(ours, original.name);

                if (own.name && (own.is_read || roles_had(roles, ROLE_READ, own.name)))
                        continue;
                if (!roles_had(roles, ROLE_COPY, original.name))
                        work_log("info", "slot %s now follows the one on %s", original.name,
                                 w->order.primary.name);
                roles_note(roles, ROLE_COPY, original.name);
                follow(w, ours, &original, &reach);
        }
        return 0;
}

/* --- On the master */

/*
 * Creates the copy on a standby. On a switchover's target it reserves WAL at once, as that agent has no time
 * to do so.
 */
static void offer(struct work *w, const struct slots *theirs, const struct slot *own)
{
        struct slot copy = slot_named(theirs, own->name);
        bool keeps_wal = w->order.details->target[0] != '\0' && own->restart != 0;
        bool is_replaced = copy.name && !copy.is_read && copy.restart == 0 && keeps_wal;

        if (is_replaced)
                drop(w, theirs->conn, own->name);
        if (is_replaced || !copy.name)
                create(w, theirs->conn, own->name, keeps_wal);
}

/* A standby that refuses us is reported by the probe of the standbys. */
static void visit(struct work *w, const struct slots *ours, const struct roles *roles)
{
        _cleanup_(slots_done) struct slots theirs = { 0 };

        if (source_connect(w, &theirs.conn) < 0 || slots_read(w, &theirs) < 0)
                return;
        for (int i = 0; i < PQntuples(ours->rows); i++) {
                struct slot own = slot_at(ours, i), other = slot_named(&theirs, own.name);

                offer(w, &theirs, &own);
                /* Its reader has stayed with the former master, so nobody else would ever move it. */
                if (other.is_read && !own.is_read && roles_had(roles, ROLE_COPY, own.name))
                        advance(w, ours->conn, &other);
        }
}

static int spread_slots(struct work *w, const struct slots *ours, struct roles *roles)
{
        const char *successor = w->order.details->target;
        char streaming[TEXT_SIZE];

        for (int i = 0; i < PQntuples(ours->rows); i++) {
                struct slot own = slot_at(ours, i);

                if (!own.is_read && roles_had(roles, ROLE_COPY, own.name))
                        roles_note(roles, ROLE_COPY, own.name);
                if (!own.is_read && roles_had(roles, ROLE_READ, own.name))
                        roles_note(roles, ROLE_READ, own.name);
        }
        for (size_t i = 0; PQntuples(ours->rows) > 0 && i < w->settings->n_members; i++) {
                _cleanup_(freep) char *name = text_sql_quote(w->settings->members[i].name);

                w->order.primary = w->settings->members[i];
                if (successor[0] != '\0' && strcmp(successor, w->order.primary.name) != 0)
                        continue;
                TRY(work_ask(
                        w, ours->conn,
                        work_text("SELECT 1 FROM pg_stat_replication WHERE application_name = %s",
                                  name),
                        streaming));
                if (streaming[0] != '\0' && strcmp(w->order.primary.name, w->settings->node) != 0)
                        visit(w, ours, roles);
        }
        return 0;
}

int work_user_slots(struct work *w)
{
        _cleanup_(slots_done) struct slots ours = { 0 };
        _cleanup_(roles_done) struct roles roles = { 0 };

        TRY(work_connect_locally(w, NULL, NULL, &ours.conn));
        TRY(slots_read(w, &ours));
        TRY(roles_read(w, &roles));
        TRY(w->order.has_primary ? keep_copies(w, &ours, &roles) : spread_slots(w, &ours, &roles));
        if (w->order.details->target[0] == '\0')
                return roles_write(w, &roles);
        if (w->found->doubt[0] != '\0')
                work_log("warning", "%s", w->found->doubt);
        return 0;
}

int user_slots_drop_copies(struct work *w, PGconn *conn)
{
        _cleanup_(PQclearp) PGresult *rows = PQexec(conn, slots_sql);
        _cleanup_(roles_done) struct roles roles = { 0 };
        const struct slots ours = { conn, rows };

        TRY(roles_read(w, &roles));
        for (int i = 0; i < PQntuples(rows); i++)
                if (roles_had(&roles, ROLE_COPY, slot_at(&ours, i).name))
                        drop(w, conn, slot_at(&ours, i).name);
        return roles_write(w, &roles);
}
