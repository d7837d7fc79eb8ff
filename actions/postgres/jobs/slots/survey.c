/* Reads the users' slots of a server, with their tags and its ledger, and writes those of our own. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "actions/postgres/jobs/base/base.h"
#include "actions/postgres/jobs/slots/slots.h"
#include "system/files.h"

/* In the state directory. Version 1.1 has a line "copy NAME" or "read NAME" there for each slot that it knows. */
#define FILE_OF_1_1 "user-slots"
/* Likewise: the drops of a ledger that a rewind or a clone has removed. */
#define KEPT_DROPS "dropped-slots"

static const char ledger_sql[] = "SELECT " SLOTS_FILE_SQL("'" SLOTS_LEDGER "'");

/* A session that creates or moves a slot also makes it active, so only a WAL sender is a reader. */
static const char slots_sql[] =
        "SELECT slot_name, CASE WHEN wal_status <> 'lost' THEN restart_lsn END, r.pid IS NOT NULL,"
        " hashtext(concat_ws(' ', r.client_addr, r.usename, r.application_name))::int8 + 4294967296,"
        " coalesce(xmin, catalog_xmin) IS NOT NULL, " SLOTS_TAG_SQL
        " FROM pg_catalog.pg_replication_slots LEFT JOIN pg_catalog.pg_stat_replication r"
        " ON r.pid = active_pid WHERE " WORK_IS_USER_SLOT_SQL " ORDER BY slot_name";

enum { COLUMN_NAME, COLUMN_RESTART, COLUMN_IS_READ, COLUMN_READER, COLUMN_FEEDBACK, COLUMN_TAG };

void survey_done(struct survey *s)
{
        slots_done(&s->slots);
        PQfinish(s->conn);
}

static int ask(struct work *w, PGconn *conn, const char *sql, PGresult **ret)
{
        *ret = PQexec(conn, sql);
        return PQresultStatus(*ret) == PGRES_TUPLES_OK ? 0
                                                       : work_fail(w, "%s", PQerrorMessage(conn));
}

static void take_row(struct slots *s, const PGresult *rows, int i)
{
        struct slot *slot = slots_add(s, PQgetvalue(rows, i, COLUMN_NAME));
        struct slot_tag tag;

        (void)lsn_parse(PQgetvalue(rows, i, COLUMN_RESTART), &slot->restart); /* null stays 0 */
        slot->is_read = *PQgetvalue(rows, i, COLUMN_IS_READ) == 't';
        slot->reader = strtoull(PQgetvalue(rows, i, COLUMN_READER), NULL, 10);
        slot->has_feedback = *PQgetvalue(rows, i, COLUMN_FEEDBACK) == 't';
        if (slot_tag_parse(PQgetvalue(rows, i, COLUMN_TAG), &tag) && tag.role <= SLOT_HEIR &&
            strcmp(tag.name, slot->tag.name) == 0)
                slot->tag = tag;
}

/* The ledger is written last and read first. Otherwise a new slot could seem to have been dropped. */
static int read_slots(struct work *w, struct survey *s, const char *node, PGresult **ret_ledger)
{
        _cleanup_(PQclearp) PGresult *rows = NULL;

        (void)snprintf(s->slots.node, sizeof(s->slots.node), "%s", node);
        TRY(ask(w, s->conn, ledger_sql, ret_ledger));
        TRY(ask(w, s->conn, slots_sql, &rows));
        for (int i = 0; i < PQntuples(rows); i++)
                take_row(&s->slots, rows, i);
        return 0;
}

int survey_theirs(struct work *w, struct survey *s, bool is_master)
{
        _cleanup_(PQclearp) PGresult *ledger = NULL;

        TRY(source_connect(w, &s->conn));
        TRY(read_slots(w, s, w->order.primary.name, &ledger));
        slots_take_ledger(&s->slots, PQgetvalue(ledger, 0, 0), is_master);
        return 0;
}

/* No name has a blank, so only a whole line can match. */
static void tag_as_1_1_did(struct slots *s, const char *roles)
{
        for (size_t i = 0; i < s->n; i++) {
                struct slot_tag *tag = &s->list[i].tag;

                if (strstr(roles, work_text("read %s\n", tag->name))) {
                        tag->role = SLOT_ORIGINAL;
                        memcpy(tag->node, s->node, sizeof(tag->node));
                } else if (strstr(roles, work_text("copy %s\n", tag->name))) {
                        tag->role = SLOT_COPY;
                        tag->limit = s->list[i].restart;
                } else {
                        continue;
                }
                if (tag->id == 0)
                        tag->id = SLOT_ID_OF_1_1;
        }
}

int survey_ours(struct work *w, struct survey *s, bool is_master)
{
        _cleanup_(PQclearp) PGresult *ledger = NULL;
        _cleanup_(freep) char *roles = NULL, *drops = NULL;

        TRY(read_slots(w, s, w->settings->node, &ledger));
        TRY(work_read_or_empty(w, work_state_file(w, FILE_OF_1_1), &roles));
        TRY(work_read_or_empty(w, work_state_file(w, KEPT_DROPS), &drops));
        tag_as_1_1_did(&s->slots, roles);
        /* If that version has run since the ledger was written, it may have replaced slots. */
        slots_take_ledger(&s->slots,
                          roles[0] ? "" : work_text("%s%s", PQgetvalue(ledger, 0, 0), drops),
                          is_master);
        return 0;
}

static const char *tag_path(const struct work *w, const char *name)
{
        return work_file(w, work_text("pg_replslot/%s/" SLOTS_TAG, name));
}

static int write_changed(struct work *w, const char *path, struct buffer *b)
{
        _cleanup_(freep) char *before = NULL;
        int r;

        buffer_put_u8(b, '\0');
        if (strcmp(file_read(path, &before) == 0 ? before : "", (const char *)b->bytes) == 0)
                return 0;
        r = file_write(path, (const char *)b->bytes, 0600);
        /* A slot may have been dropped meanwhile. */
        return r < 0 && r != -ENOENT ? work_fail_errno(w, r, "cannot write %s", path) : 0;
}

static int remove_older_notes(struct work *w)
{
        TRY(work_remove(w, work_state_file(w, FILE_OF_1_1)));
        return work_remove(w, work_state_file(w, KEPT_DROPS));
}

int survey_save(struct work *w, const struct slots *ours)
{
        _cleanup_(buffer_done) struct buffer ledger = { 0 };

        for (size_t i = 0; i < ours->n; i++) {
                _cleanup_(buffer_done) struct buffer tag = { 0 };

                slot_tag_put(&tag, &ours->list[i].tag);
                TRY(write_changed(w, tag_path(w, ours->list[i].tag.name), &tag));
        }
        slots_put_ledger(&ledger, ours);
        TRY(write_changed(w, work_file(w, SLOTS_LEDGER), &ledger));
        return remove_older_notes(w);
}

int survey_erase(struct work *w, const struct slots *ours)
{
        TRY(remove_older_notes(w));
        TRY(work_remove(w, work_file(w, SLOTS_LEDGER)));
        for (size_t i = 0; i < ours->n; i++)
                if (file_exists(tag_path(w, ours->list[i].tag.name)))
                        TRY(work_remove(w, tag_path(w, ours->list[i].tag.name)));
        return 0;
}

void survey_keep_drops(struct work *w)
{
        _cleanup_(slots_done) struct slots ours = { 0 };
        _cleanup_(buffer_done) struct buffer drops = { 0 };
        _cleanup_(freep) char *ledger = NULL;

        if (file_read(work_file(w, SLOTS_LEDGER), &ledger) < 0 ||
            file_exists(work_state_file(w, FILE_OF_1_1)) ||
            file_exists(work_state_file(w, WORK_REWIND_MARK))) /* it may have removed slots */
                return;
        for (const char *line = ledger; *line; line = text_next_line(line)) {
                _cleanup_(freep) char *text = NULL;
                struct slot_tag tag;

                if (slot_tag_parse(line, &tag) && file_read(tag_path(w, tag.name), &text) == 0 &&
                    slot_tag_parse(text, &tag))
                        slots_add(&ours, tag.name)->tag = tag;
        }
        slots_take_ledger(&ours, ledger, false);
        for (size_t i = 0; i < ours.n_notes; i++)
                if (ours.notes[i].role == SLOT_DROPPED)
                        slot_tag_put(&drops, &ours.notes[i]);
        buffer_put_u8(&drops, '\0');
        if (drops.n > 1 &&
            file_write(work_state_file(w, KEPT_DROPS), (const char *)drops.bytes, 0600) < 0)
                work_log("warning", "cannot note which slots were dropped, so one may come back");
}
