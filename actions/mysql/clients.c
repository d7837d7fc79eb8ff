/* Ending the connections of clients. */
#include "actions/mysql/clients.h"

#include <stdio.h>

#include "election/base/cleanup.h"

static int end_all(struct work *w, MYSQL *m, const char *kill, const char *question)
{
        _cleanup_(sql_freep)
        MYSQL_RES *result = NULL;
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

/* One that waits for a standby comes last: it does so for a group, whose commits its end lets return. */
static int end_clients(struct work *w, MYSQL *m, const char *kill, const char *spared_user)
{
        char sql[512];

        snprintf(sql, sizeof(sql),
                 "SELECT id FROM information_schema.processlist WHERE id <> connection_id() AND user NOT IN"
                 " ('system user', 'event_scheduler', '%s') AND command <> 'Daemon' AND command NOT LIKE 'Binlog Dump%%'"
                 " ORDER BY state LIKE '%%semi-sync ACK%%'",
                 spared_user);
        return end_all(w, m, kill, sql);
}

int clients_end_softly(struct work *w, MYSQL *m)
{
        return end_clients(w, m, sql_dialect(m)->kill_softly, w->settings->user);
}

int clients_end(struct work *w, MYSQL *m)
{
        return end_clients(w, m, "KILL CONNECTION", w->settings->user);
}

int clients_end_all(struct work *w, MYSQL *m)
{
        return end_clients(w, m, "KILL CONNECTION", "");
}

int clients_end_standbys(struct work *w, MYSQL *m)
{
        return clients_end_listed(w, m, "SELECT id FROM information_schema.processlist WHERE command LIKE 'Binlog Dump%'");
}
