/* Ending the connections of clients. */
#include "actions/mysql/jobs/base/base.h"

#include <mysqld_error.h>
#include <stdio.h>

#include "actions/mysql/jobs/jobs.h"
#include "election/base/cleanup.h"

enum {
        LOCKED_FOR_BACKUP = 3857, /* MySQL's refusal to stop an applier */
};

static int end_all(struct work *w, MYSQL *m, const char *kill, const char *question)
{
        _cleanup_(sql_freep) MYSQL_RES *result = NULL;
        char sql[64];
        MYSQL_ROW row;
        int r;

        r = sql_query(w, m, question, &result);
        while (r == 0 && result && (row = mysql_fetch_row(result))) {
                snprintf(sql, sizeof(sql), "%s %.20s", kill, row[0]);
                (void)mysql_query(m, sql); /* it may have ended by itself */
        }
        return r;
}

int clients_end_listed(struct work *w, MYSQL *m, const char *question)
{
        return end_all(w, m, "KILL CONNECTION", question);
}

/*
 * A session that waits for a standby is killed last. It waits for a whole commit group, whose other clients
 * would be told of success when it ends.
 */
static int end_clients(struct work *w, MYSQL *m, const char *kill, const char *spared_user,
                       unsigned long spared_id)
{
        char sql[512];

        snprintf(
                sql, sizeof(sql),
                "SELECT id FROM information_schema.processlist WHERE id NOT IN (connection_id(), %lu) AND user NOT IN"
                " ('system user', 'event_scheduler') AND NOT (user = '%s' AND " SESSION_IS_OURS ")"
                " AND command <> 'Daemon' AND command NOT LIKE 'Binlog Dump%%'"
                " ORDER BY state LIKE '%%semi-sync ACK%%'",
                spared_id, spared_user);
        return end_all(w, m, kill, sql);
}

int clients_end_softly(struct work *w, MYSQL *m)
{
        return end_clients(w, m, sql_dialect(m)->kill_softly, w->settings->user, 0);
}

int clients_end(struct work *w, MYSQL *m)
{
        return end_clients(w, m, "KILL CONNECTION", w->settings->user, 0);
}

int clients_end_all(struct work *w, MYSQL *m)
{
        return end_clients(w, m, "KILL CONNECTION", "", 0);
}

int clients_end_for_promotion(struct work *w, MYSQL *m)
{
        return end_clients(w, m, "KILL CONNECTION", "", w->order.details->watching_id);
}

static bool is_held_up(MYSQL *m)
{
        return mysql_errno(m) == ER_LOCK_WAIT_TIMEOUT || mysql_errno(m) == LOCKED_FOR_BACKUP;
}

int clients_overrule(struct work *w, MYSQL *m, const char *statement)
{
        int r = sql_run(w, m, "SET SESSION lock_wait_timeout = 1");

        while (r == 0 && (r = sql_run(w, m, "%s", statement)) < 0 && is_held_up(m) &&
               work_wait(w)) {
                w->error[0] = '\0';
                r = clients_end_for_promotion(w, m);
        }
        return r < 0 ? r : sql_run(w, m, "SET SESSION lock_wait_timeout = DEFAULT");
}

int clients_end_standbys(struct work *w, MYSQL *m)
{
        return clients_end_listed(
                w, m,
                "SELECT id FROM information_schema.processlist WHERE command LIKE 'Binlog Dump%'");
}
