/*
 * Keeps scheduled events running on the master alone: on a standby they would write errant transactions.
 * ALTER EVENT replaces an event's definer and session settings with the caller's, so we restate both.
 */
#include <stdio.h>
#include <string.h>

#include "actions/mysql/base/base.h"
#include "actions/mysql/jobs/base/base.h"
#include "election/base/cleanup.h"

enum column {
        COLUMN_STATEMENT,
        COLUMN_SQL_MODE,
        COLUMN_CHARACTER_SET,
        COLUMN_COLLATION,
        COLUMN_TIME_ZONE,
};

/* The server puts each statement together, since it knows how names are quoted. */
#define STATEMENTS                                                                                                      \
        "SELECT concat('ALTER DEFINER = ', quote(left(definer, char_length(definer) - locate('@', reverse(definer))))," \
        " '@', quote(substring_index(definer, '@', -1)), ' EVENT `', replace(event_schema, '`', '``'), '`.`',"          \
        " replace(event_name, '`', '``'), '` %s'), sql_mode, character_set_client, collation_connection, time_zone"     \
        " FROM information_schema.events e WHERE status LIKE '%s' AND (%s)"

/* Our table has the server's default collation, which may not mix with that of information_schema. */
#define EXACT(column) "convert(" column " USING utf8mb4) COLLATE utf8mb4_bin"

/* Those that ran on the last master. */
#define NOTED                                                                                      \
        "EXISTS (SELECT * FROM " TABLE_EVENTS                                                      \
        " n WHERE n.db = " EXACT("e.event_schema") " AND n.name = " EXACT("e.event_name") ")"

static int set_session(struct work *w, MYSQL *m, MYSQL_ROW row)
{
        static const char *const names[] = {
                [COLUMN_SQL_MODE] = "sql_mode",
                [COLUMN_CHARACTER_SET] = "character_set_client",
                [COLUMN_COLLATION] = "collation_connection",
                [COLUMN_TIME_ZONE] = "time_zone",
        };
        char value[2 * TEXT_SIZE + 3];
        int r = 0;

        for (size_t i = COLUMN_SQL_MODE; r == 0 && i <= COLUMN_TIME_ZONE; i++) {
                sql_quote(m, row[i] ? row[i] : "", value, sizeof(value));
                r = sql_run(w, m, "SET SESSION %s = %s", names[i], value);
        }
        return r;
}

static int alter(struct work *w, MYSQL *m, const char *now, const char *which, const char *then)
{
        _cleanup_(sql_freep) MYSQL_RES *result = NULL;
        char sql[2048];
        MYSQL_ROW row;

        snprintf(sql, sizeof(sql), STATEMENTS, then, now, which);
        TRY(sql_query(w, m, sql, &result));
        while (result && (row = mysql_fetch_row(result))) {
                TRY(set_session(w, m, row));
                TRY(sql_run(w, m, "%s", row[COLUMN_STATEMENT]));
                TRY(sql_run(w, m, SESSION_SETUP));
        }
        return 0;
}

/* What should stand in our table. */
#define RUNNING                                                                                    \
        "(SELECT " EXACT("event_schema") " AS db, " EXACT(                                         \
                "event_name") " AS name"                                                           \
                              " FROM information_schema.events WHERE status = 'ENABLED'"           \
                              " UNION SELECT '', '' FROM DUAL WHERE @@global.event_scheduler = 'ON') running"

/* Writes nothing if the table is up to date, so it can be called often. */
int events_note(struct work *w, MYSQL *m)
{
        TRY(sql_run(w, m,
                    "DELETE FROM " TABLE_EVENTS
                    " WHERE (db, name) NOT IN (SELECT db, name FROM " RUNNING ")"));
        return sql_run(w, m,
                       "INSERT INTO " TABLE_EVENTS " (db, name) SELECT db, name FROM " RUNNING
                       " WHERE (db, name) NOT IN (SELECT db, name FROM " TABLE_EVENTS ")");
}

/* The scheduler also starts if it ran on the last master, whatever this node's option files say. */
static int start_scheduler(struct work *w, MYSQL *m, bool is_wanted)
{
        char is_due[8];

        TRY(sql_get(w, m,
                    "SELECT count(*) FROM " TABLE_EVENTS
                    " WHERE db = '' AND @@global.event_scheduler = 'OFF'",
                    is_due, sizeof(is_due)));
        return (strcmp(is_due, "0") == 0 && !is_wanted)
                       ? 0
                       : sql_run(w, m, "SET GLOBAL event_scheduler = ON");
}

int events_enable(struct work *w, MYSQL *m, bool is_wanted)
{
        TRY(alter(w, m, "%SIDE_DISABLED", NOTED, "ENABLE")); /* SLAVESIDE_, or REPLICA_SIDE_ */
        return start_scheduler(w, m, is_wanted);
}

int events_disable(struct work *w, MYSQL *m)
{
        if (sql_dialect(m)->open_for_us) /* super_read_only stops events by itself */
                return 0;
        /* a local change, which must get no GTID */
        TRY(sql_run(w, m, "SET SESSION sql_log_bin = OFF"));
        TRY(alter(w, m, "ENABLED", "true", "DISABLE ON SLAVE"));
        return sql_run(w, m, "SET SESSION sql_log_bin = ON");
}
