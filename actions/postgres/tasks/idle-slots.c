/* Names the slots that keep much WAL for nobody, that hold up VACUUM, or that the server has invalidated. */
#include <stdio.h>
#include <string.h>

#include "actions/postgres/jobs/slots/slots.h"
#include "actions/postgres/server.h"
#include "actions/postgres/tasks/tasks.h"
#include "election/base/crc32c.h"
#include "election/base/words.h"

/* A reader that only reconnects is back sooner. */
#define VACUUM_TIMEOUT (25 * USEC_PER_SEC)

enum { NAMES_SIZE = 72 }; /* so that a finding has room for the remedy */

enum { COLUMN_NAME, COLUMN_IS_INVALID, COLUMN_WAL, COLUMN_HORIZONS };

/* As many names as fit, and a count of the others. */
struct names {
        char text[NAMES_SIZE];
        unsigned n, n_left_out;
};

static void names_add(struct names *names, const char *name)
{
        size_t length = strlen(names->text);

        if (length + strlen(", ") + strlen(name) >= sizeof(names->text))
                names->n_left_out++;
        else
                (void)snprintf(names->text + length, sizeof(names->text) - length, "%s%s",
                               length ? ", " : "", name);
        names->n++;
}

static void warn(struct agent *a, enum slot_harm harm, const struct names *names, const char *most)
{
        char text[TEXT_SIZE] = "", subject[NAMES_SIZE + 32], more[24] = "";
        bool is_one = names->n == 1;
        const char *it = is_one ? "it" : "them";

        if (names->n_left_out > 0)
                (void)snprintf(more, sizeof(more), " and %u more", names->n_left_out);
        words_print(subject, sizeof(subject), "%s %s%s", is_one ? "slot" : "slots", names->text,
                    more);
        if (names->n > 0 && harm == HARM_INVALID)
                (void)snprintf(text, sizeof(text),
                               "the %s %s invalidated; drop %s, and set the reader up again",
                               subject, is_one ? "was" : "were", it);
        else if (names->n > 0 && harm == HARM_WAL)
                (void)snprintf(text, sizeof(text),
                               "the unused %s %s %s of WAL; start the reader, or drop %s", subject,
                               is_one ? "keeps" : "keep up to", most, it);
        else if (names->n > 0)
                (void)snprintf(text, sizeof(text),
                               "the unused %s %s up VACUUM; start the reader, or drop %s", subject,
                               is_one ? "holds" : "hold", it);
        agent_warn(a, a->server->idle_slots.warnings[harm], text);
}

/* Adds the slot to @now. Returns whether it has been idle at the same horizons for long. */
static bool stands_still(const struct idle_slots *before, struct idle_slots *now,
                         const char *horizons)
{
        struct idle_slot slot = { crc32c(0, horizons, strlen(horizons)), clock_now() };

        for (size_t i = 0; i < before->n; i++)
                if (before->list[i].key == slot.key)
                        slot.since = before->list[i].since;
        if (now->n < IDLE_SLOTS_MAX)
                now->list[now->n++] = slot;
        return instant_reached(instant_after(slot.since, VACUUM_TIMEOUT), clock_now());
}

static void take(struct agent *a, const PGresult *result)
{
        struct idle_slots *now = &a->server->idle_slots;
        const struct idle_slots before = *now;
        struct names names[HARMS] = { 0 };
        const char *most = "";

        now->n = 0;
        for (int i = 0; i < PQntuples(result); i++) {
                const char *name = PQgetvalue(result, i, COLUMN_NAME);

                if (*PQgetvalue(result, i, COLUMN_IS_INVALID) == 't') {
                        names_add(&names[HARM_INVALID], name);
                        continue;
                }
                if (!PQgetisnull(result, i, COLUMN_WAL)) {
                        most = most[0] ? most : PQgetvalue(result, i, COLUMN_WAL);
                        names_add(&names[HARM_WAL], name);
                }
                if (!PQgetisnull(result, i, COLUMN_HORIZONS) &&
                    stands_still(&before, now, PQgetvalue(result, i, COLUMN_HORIZONS)))
                        names_add(&names[HARM_VACUUM], name);
        }
        for (enum slot_harm harm = 0; harm < HARMS; harm++)
                warn(a, harm, &names[harm], most);
}

/*
 * A copy is always idle, and keeps what its original keeps, so that one is named. An invalid slot of a member is
 * replaced. catalog_xmin keeps only rows of the catalogs, which takes many transactions to matter. Columns that not
 * every version has are read as JSON.
 */
const struct question slots_idle = {
        .before =
                "SELECT slot_name, is_invalid, CASE WHEN NOT is_copy AND kept > least("
                "pg_size_bytes(current_setting('max_wal_size')),"
                " nullif(pg_size_bytes(current_setting('max_slot_wal_keep_size')), -1) / 2)"
                " THEN pg_size_pretty(kept) END,"
                " CASE WHEN age(xmin) > 0 OR age(catalog_xmin) > 100000"
                " THEN concat(slot_name, ' ', xmin, ' ', catalog_xmin) END"
                " FROM (SELECT slot_name, xmin, catalog_xmin, CASE WHEN pg_is_in_recovery()"
                " THEN pg_last_wal_replay_lsn() ELSE pg_current_wal_lsn() END - restart_lsn AS kept,"
                " (wal_status = 'lost' OR to_jsonb(r) ->> 'invalidation_reason' IS NOT NULL"
                " OR to_jsonb(r) @> '{\"conflicting\": true}') IS TRUE AS is_invalid,"
                " (pg_is_in_recovery() AND starts_with(" SLOTS_TAG_SQL
                ", 'copy ')) IS TRUE AS is_copy"
                " FROM pg_replication_slots r WHERE NOT active AND slot_name <> 'pg_conflict_detection'"
                " AND NOT (pg_is_in_recovery() AND to_jsonb(r) @> '{\"synced\": true}')) s"
                " WHERE NOT (is_invalid AND (is_copy OR slot_name ~ '^failoverd_'))"
                " ORDER BY kept DESC NULLS LAST, slot_name",
        .trouble = "cannot check the slots",
        .take = take,
};
