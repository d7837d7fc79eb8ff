/* Stores the results of verify. The table is created for the first difference, so most services never have it. */
#include "actions/mysql/jobs/data/data.h"

#include <mysqld_error.h>
#include <stdio.h>
#include <string.h>

#include "actions/mysql/base/base.h"
#include "election/base/cleanup.h"

static int unless_table_is_missing(struct work *w, MYSQL *m, int r)
{
        if (r == 0 || mysql_errno(m) != ER_NO_SUCH_TABLE)
                return r;
        w->error[0] = '\0';
        return 0;
}

int differences_note(struct work *w, const struct member *standby, bool differs)
{
        const char *master = w->settings->node;
        _cleanup_(sql_closep) MYSQL *m = NULL;
        bool is_closed = true;
        int r = sql_connect_here(w, &m);

        if (r == 0)
                r = sql_is_read_only(w, m, &is_closed);
        if (r < 0)
                return r;
        if (is_closed)
                return differs ? work_fail(w, "run verify on the master") : 0;
        if (!differs) {
                r = sql_run(w, m,
                            "DELETE FROM " TABLE_DIFFERENCES
                            " WHERE standby = '%s' OR (standby = '%s' AND master = '%s')",
                            standby->name, master, standby->name);
                return unless_table_is_missing(w, m, r);
        }
        TRY(sql_run(
                w, m,
                "CREATE TABLE IF NOT EXISTS " TABLE_DIFFERENCES
                " (standby VARBINARY(64) PRIMARY KEY, master VARBINARY(64) NOT NULL) ENGINE=InnoDB"));
        return sql_run(w, m, "REPLACE INTO " TABLE_DIFFERENCES " VALUES ('%s', '%s')",
                       standby->name, master);
}

static bool is_member(const struct settings *s, const char *name)
{
        for (size_t i = 0; i < s->n_members; i++)
                if (strcmp(s->members[i].name, name) == 0)
                        return true;
        return false;
}

int differences_find(struct work *w, MYSQL *m, const char *standby)
{
        _cleanup_(sql_freep) MYSQL_RES *result = NULL;
        struct work own = *w; /* keeps the error to itself */
        int r = sql_query(&own, m,
                          "SELECT standby, master, standby = (SELECT node FROM " TABLE_MASTERSHIPS
                          " ORDER BY epoch DESC LIMIT 1) FROM " TABLE_DIFFERENCES,
                          &result);

        for (MYSQL_ROW row; result && (row = mysql_fetch_row(result));) {
                bool is_master_now = row[2] && strcmp(row[2], "1") == 0;

                if (strcmp(row[0], standby) == 0 ||
                    (is_master_now && is_member(w->settings, row[1])))
                        return 1;
        }
        return unless_table_is_missing(&own, m, r);
}

/* A row counts as long as a verify on this master can remove it. */
static bool counts(const struct settings *s, const char *standby, const char *master)
{
        return is_member(s, strcmp(standby, s->node) == 0 ? master : standby);
}

int differences_describe(struct work *w, MYSQL *m, char ret[static TEXT_SIZE])
{
        _cleanup_(sql_freep) MYSQL_RES *result = NULL;
        int r = sql_query(w, m, "SELECT standby, master FROM " TABLE_DIFFERENCES, &result);

        ret[0] = '\0';
        for (MYSQL_ROW row; result && (row = mysql_fetch_row(result));)
                if (counts(w->settings, row[0], row[1]))
                        snprintf(ret, TEXT_SIZE,
                                 "verify found different data on %.40s and %.40s: "
                                 "clone the node that is wrong, then run failoverctl verify %.40s",
                                 row[0], row[1], w->settings->service);
        return unless_table_is_missing(w, m, r);
}
