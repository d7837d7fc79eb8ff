/*
 * Makes the server writable. read_only goes off last, after replication has stopped and the order of
 * synchronous replication is in force, so that no client commits without that protection.
 */
#include <stdio.h>

#include "actions/mysql/base/base.h"
#include "actions/mysql/jobs/base/base.h"
#include "actions/mysql/jobs/data/data.h"
#include "actions/mysql/jobs/jobs.h"
#include "election/base/cleanup.h"

/* Writes the epoch as the new master's first transaction. It replicates, and so serves as a timeline. */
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
        /* Open sessions keep the old server_id, and their transactions would look like those of a second writer. */
        if (is_changed)
                TRY(clients_end(w, m));
        TRY(replica_stop(w, m));
        TRY(replica_run(w, m, "RESET REPLICA ALL"));
        TRY(sql_open_for_us(w, m));
        /* Our first transaction must not wait for a standby: none connects until this node is the master. */
        TRY(semi_sync_end(w, m));
        TRY(note_mastership(w, m));
        TRY(semi_sync_enforce(w, m));
        return sql_run(w, m, "SET GLOBAL read_only = OFF");
}
