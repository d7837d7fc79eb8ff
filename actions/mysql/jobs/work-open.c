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

        TRY(sql_connect_here(w, &m));
        TRY(position_settle(w, m));
        TRY(hazards_accept_torn(w));
        TRY(identity_note(w, m, w->settings->data_dir));
        TRY(server_id_settle(w, m, &is_changed));
        /* Transactions under two numbers would look as if two servers had written. */
        if (is_changed)
                TRY(clients_end(w, m));
        TRY(replica_stop(w, m));
        TRY(replica_run(w, m, "RESET REPLICA ALL"));
        TRY(sql_open_for_us(w, m));
        /* The first transaction would wait for a standby, and that one for a master. */
        TRY(semi_sync_end(w, m));
        TRY(note_mastership(w, m));
        TRY(semi_sync_enforce(w, m));
        return sql_run(w, m, "SET GLOBAL read_only = OFF");
}
