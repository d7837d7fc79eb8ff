/* Takes back the overrides of the administrator's settings that are no longer needed. */
#include <string.h>

#include "actions/postgres/jobs/base/base.h"
#include "actions/postgres/jobs/config/config.h"

/* The setting also says how soon a failed subscription is started again. */
static const char retry_harms_sql[] =
        "SELECT 1 FROM pg_settings WHERE name = 'wal_retrieve_retry_interval' AND NOT pg_is_in_recovery()"
        " AND sourcefile LIKE '%/" WORK_RETRY_CONF "' AND EXISTS (SELECT FROM pg_subscription)";

/* On a primary it would apply to subscriptions, whose publishers may be silent for longer. */
static const char timeout_yields_sql[] =
        "SELECT 1 FROM pg_settings s WHERE name = 'wal_receiver_timeout'"
        " AND sourcefile LIKE '%/" WORK_RETRY_CONF "' AND (NOT pg_is_in_recovery() OR EXISTS"
        " (SELECT FROM pg_file_settings f WHERE lower(f.name) = s.name AND f.sourcefile <> s.sourcefile))";

/* Our reload would apply what the administrator has only prepared. */
static const char unread_sql[] =
        "SELECT 1 FROM (SELECT sourcefile FROM pg_file_settings UNION SELECT current_setting('hba_file')) f (path)"
        " WHERE path !~ '/(failoverd[^/]*|standby.conf|" WORK_RETRY_CONF ")$'"
        " AND (pg_stat_file(path, true)).modification > pg_conf_load_time()";

static bool has_row(struct work *w, PGconn *conn, const char *sql)
{
        char text[TEXT_SIZE];

        return work_ask(w, conn, sql, text) == 0 && text[0] != '\0';
}

bool overrides_are_stale(struct work *w, PGconn *conn)
{
        _cleanup_(freep) char *text = required_review(w);

        return (text || has_row(w, conn, timeout_yields_sql) ||
                (work_is_guarded(w) && has_row(w, conn, retry_harms_sql))) &&
               !has_row(w, conn, unread_sql);
}

static int drop_timeout(struct work *w)
{
        const char *path = work_state_file(w, WORK_RETRY_CONF);
        _cleanup_(freep) char *text = NULL;
        char *line;

        TRY(work_read(w, path, &text));
        line = strstr(text, WORK_TIMEOUT_LINE);
        if (line)
                *line = '\0';
        return work_write(w, path, text);
}

int overrides_renew(struct work *w, PGconn *conn)
{
        _cleanup_(freep) char *text = required_review(w);
        char reloaded[TEXT_SIZE];

        if (text)
                TRY(work_write(w, work_file(w, WORK_SHARED_CONF), text));
        if (conn && has_row(w, conn, timeout_yields_sql))
                TRY(drop_timeout(w));
        if (conn && has_row(w, conn, retry_harms_sql))
                TRY(work_write(w, work_state_file(w, WORK_RETRY_CONF), WORK_FILE_HEAD ".\n"));
        return conn ? work_ask(w, conn, "SELECT pg_reload_conf()", reloaded) : 0;
}
