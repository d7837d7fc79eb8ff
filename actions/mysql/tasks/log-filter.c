/* Warns of a filter on the binary log. It can change only with a restart, so each server is asked once. */
#include "actions/mysql/tasks/tasks.h"

#include <stdio.h>

#include "actions/mysql/jobs/base/sql.h"
#include "actions/mysql/server.h"
#include "election/base/cleanup.h"

static int find(struct work *w)
{
        static const char *const names[] = { "Binlog_Do_DB", "Binlog_Ignore_DB" };
        _cleanup_(sql_closep) MYSQL *m = NULL;
        _cleanup_(sql_freep) MYSQL_RES *result = NULL;
        MYSQL_ROW row;
        int r;

        r = sql_connect_here(w, &m);
        if (r == 0)
                r = sql_query(w, m, dialect_log_filters_sql(mysql_get_server_info(m)), &result);
        row = result ? mysql_fetch_row(result) : NULL;
        for (size_t i = 0; row && i < sizeof(names) / sizeof(names[0]); i++)
                if (*rows_text(result, row, names[i]) != '\0')
                        snprintf(w->found->log_filter, sizeof(w->found->log_filter), "%s",
                                 names[i]);
        return r;
}

/* The query blocks while commits wait, and each try would leave one more connection hanging. */
static bool is_due(const struct agent *a)
{
        return !a->server->log_filter.is_known &&
               a->proofs.list[PROOF_COMMIT].wait == COMMIT_WAIT_NONE;
}

static void on_done(struct agent *a, struct task *t, const struct work_result *result)
{
        struct log_filter *f = &a->server->log_filter;

        (void)t;
        f->is_known = result->ok;
        if (result->found->log_filter[0] != '\0')
                snprintf(f->warning, sizeof(f->warning),
                         "%s keeps changes out of the binary log, so a failover can lose them: "
                         "remove it, restart the server, then clone the standbys",
                         result->found->log_filter);
}

static void forget(struct agent *a)
{
        a->server->log_filter = (struct log_filter){ 0 };
}

const struct task_kind log_filter_task = {
        .job = find,
        .interval = PROOF_INTERVAL,
        .limit = PROOF_LIMIT,
        .is_due = is_due,
        .on_done = on_done,
        .forget = forget,
};
