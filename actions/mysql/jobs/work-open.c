/* The job that begins the time in which the server accepts writes. */
#include <stdio.h>

#include "actions/mysql/base/base.h"
#include "actions/mysql/jobs/base/base.h"
#include "actions/mysql/jobs/data/data.h"
#include "actions/mysql/jobs/jobs.h"
#include "election/base/cleanup.h"

/* The row is the first transaction of the mastership: whoever has it has the data of this one. */
static int note_mastership(struct work *w, MYSQL *m)
{
        char sql[NAME_SIZE + 128];

        snprintf(sql, sizeof(sql),
                 "REPLACE INTO " TABLE_MASTERSHIPS " (epoch, node) VALUES (%llu, '%s')",
                 (unsigned long long)w->order.epoch, w->settings->node);
        return clients_overrule(w, m, sql);
}

int work_open(struct work *w)
{
        _cleanup_(sql_closep) MYSQL *m = NULL;
        bool is_changed = false;
        int r;

        r = sql_connect_here(w, &m);
        if (r == 0)
                r = position_settle(w, m);
        if (r == 0)
                r = hazards_accept_torn(w);
        if (r == 0)
                r = identity_note(w, m, w->settings->data_dir);
        if (r == 0)
                r = server_id_settle(w, m, &is_changed);
        /* Transactions under two numbers would look as if two servers had written. */
        if (r == 0 && is_changed)
                r = clients_end(w, m);
        if (r == 0)
                r = replica_stop(w, m);
        if (r == 0)
                r = replica_run(w, m, "RESET REPLICA ALL");
        if (r == 0)
                r = sql_open_for_us(w, m);
        /* The first transaction would wait for a standby, and that one for a master. */
        if (r == 0)
                r = semi_sync_end(w, m);
        if (r == 0)
                r = note_mastership(w, m);
        if (r == 0)
                r = semi_sync_enforce(w, m);
        return r < 0 ? r : sql_run(w, m, "SET GLOBAL read_only = OFF");
}
