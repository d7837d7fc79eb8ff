/* PostgreSQL's part in a change of the replication password. */
#include <errno.h>
#include <unistd.h>

#include "actions/agent/passwords.h"
#include "actions/postgres/jobs/base/base.h"
#include "actions/postgres/jobs/setup/setup.h"
#include "election/base/cleanup.h"

#define LOCK_CLASS "1718580324" /* keeps our advisory locks apart from those of applications */

static int read_password(struct work *w, const struct member *m, char **ret)
{
        *ret = passfile_password(w->settings, m, "replication");
        return *ret ? 0 : work_fail(w, "%s has no password for %s", w->settings->passfile, m->name);
}

static int connect_to(struct work *w, const struct member *m, PGconn **ret)
{
        _cleanup_(freep) char *conninfo = work_conninfo(w, m, NULL);
        enum refusal refusal = REFUSAL_NONE;
        int r = work_connect_any(w, m->name, conninfo, w->settings->own->primary_dbname, &refusal,
                                 ret);

        return r < 0 && refusal == REFUSAL_ACCESS ? -EKEYREJECTED : r;
}

static int log_in(struct work *w, const struct member *m)
{
        _cleanup_(PQfinishp) PGconn *conn = NULL;

        return connect_to(w, m, &conn);
}

static int hold(struct work *w, uint32_t lock, unsigned seconds)
{
        _cleanup_(PQfinishp) PGconn *conn = NULL;
        char answer[TEXT_SIZE];

        TRY(connect_to(w, &w->order.primary, &conn));
        TRY(work_ask(w, conn,
                     work_text("SELECT pg_try_advisory_lock_shared(" LOCK_CLASS ", %u)", lock),
                     answer));
        sleep(seconds);
        return 0;
}

static int is_held(struct work *w, uint32_t lock, bool *ret)
{
        _cleanup_(PQfinishp) PGconn *conn = NULL;
        char answer[TEXT_SIZE];

        TRY(work_connect_locally(w, NULL, NULL, &conn));
        TRY(work_ask(w, conn,
                     work_text("SELECT count(*) > 0 FROM pg_locks WHERE locktype = 'advisory'"
                               " AND classid = " LOCK_CLASS " AND objid = %u",
                               lock),
                     answer));
        *ret = answer[0] == 't';
        return 0;
}

static int change(struct work *w)
{
        _cleanup_(PQfinishp) PGconn *conn = NULL;
        _cleanup_(PQclearp) PGresult *result = NULL;
        _cleanup_(freep) char *sql = NULL;

        TRY(work_connect_locally(w, NULL, NULL, &conn));
        TRY(work_make_role_sql(w, &sql));
        result = PQexec(conn, sql);
        if (PQresultStatus(result) != PGRES_COMMAND_OK)
                return work_fail(w, "cannot change the password: %s", PQerrorMessage(conn));
        return 0;
}

const struct password_ways postgres_passwords = {
        .read = read_password,
        .log_in = log_in,
        .hold = hold,
        .is_held = is_held,
        .change = change,
};
