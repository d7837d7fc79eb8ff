/* Connections of jobs, and which database they use. */
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

#include "actions/postgres/formats/formats.h"
#include "actions/postgres/jobs/base/base.h"
#include "election/base/cleanup.h"
#include "election/base/words.h"
#include "system/clock.h"

#define CONNECT_LIMIT (30 * USEC_PER_SEC) /* where the connection string has none */

static void ignore_notice(void *userdata, const char *message)
{
        (void)userdata;
        (void)message;
}

/*
 * A non-blocking connection is borrowed from the agent, and stays open. If it is not idle, we shut its socket
 * down, so that the agent drops it.
 */
void PQfinishp(PGconn **conn)
{
        if (!*conn || !PQisnonblocking(*conn))
                PQfinish(*conn);
        else if (PQtransactionStatus(*conn) != PQTRANS_IDLE)
                (void)shutdown(PQsocket(*conn), SHUT_RDWR); /* it may have ended already */
        *conn = NULL;
}

/* With PQconnectPoll(), libpq leaves connect_timeout to the caller. */
static usec_t limit_of(PGconn *conn)
{
        PQconninfoOption *options = PQconninfo(conn);
        usec_t limit = 0;

        for (const PQconninfoOption *o = options; o && o->keyword; o++)
                if (strcmp(o->keyword, "connect_timeout") == 0 && o->val)
                        limit = strtoul(o->val, NULL, 10) * USEC_PER_SEC;
        PQconninfoFree(options);
        return limit > 0 ? limit : CONNECT_LIMIT;
}

/*
 * As PQconnectdb(), which has no way to ask for the SQLSTATE of a refusal. The limit is on the server's silence, because
 * a login with TLS and SCRAM takes many turns, and each may be slow on a busy machine.
 */
static PGconn *connect_verbosely(const char *conninfo)
{
        PostgresPollingStatusType status = PGRES_POLLING_WRITING;
        PGconn *conn = PQconnectStart(conninfo);
        struct instant late;

        if (!conn || PQstatus(conn) == CONNECTION_BAD)
                return conn;
        late = instant_after(clock_now(), limit_of(conn));
        PQsetErrorVerbosity(conn, PQERRORS_VERBOSE);
        while (status == PGRES_POLLING_READING || status == PGRES_POLLING_WRITING) {
                struct pollfd fd = { .fd = PQsocket(conn),
                                     .events = status == PGRES_POLLING_READING ? POLLIN : POLLOUT };
                usec_t left = instant_until(late, clock_now());

                if (left == 0)
                        break;
                if (poll(&fd, 1, (int)(left / USEC_PER_MSEC) + 1) <= 0)
                        continue;
                status = PQconnectPoll(conn);
                late = instant_after(clock_now(), limit_of(conn));
        }
        PQsetErrorVerbosity(conn, PQERRORS_DEFAULT);
        return conn;
}

/* libpq begins with the server's address, which is of no interest once that has answered. */
static const char *reason_of(const PGconn *conn, enum refusal refusal, const char *message)
{
        const char *answer = strstr(message, WORDS_OF(libpq, " failed: "));

        if (conn && PQstatus(conn) != CONNECTION_BAD)
                return "no answer in time";
        return answer && refusal != REFUSAL_NONE ? answer + strlen(" failed: ") : message;
}

/*
 * A standby runs no serializable transaction, and our literals have plain backslashes. These are no options of the
 * connection, because those would hide the server's values from work-differences.c.
 */
static void adjust_session(PGconn *conn)
{
        PQclear(PQexec(conn,
                       "SET default_transaction_isolation = 'read committed';"
                       " SET standard_conforming_strings = on")); /* or the next query fails */
}

int work_connect(struct work *w, const char *whom, const char *conninfo, const char *dbname,
                 enum refusal *ret_refusal, PGconn **ret)
{
        _cleanup_(buffer_done) struct buffer whole = { 0 };
        _cleanup_(PQfinishp) PGconn *conn = NULL;
        enum refusal refusal;
        char why[TEXT_SIZE], flaw[TEXT_SIZE] = "";

        buffer_put_text(&whole, conninfo);
        text_conninfo_put(&whole, "dbname", dbname);
        buffer_put_u8(&whole, '\0');
        w->is_server_full = w->is_unanswered = false;
        conn = connect_verbosely((const char *)whole.bytes);
        if (conn && PQstatus(conn) == CONNECTION_OK) {
                PQsetNoticeProcessor(conn, ignore_notice, NULL);
                if (strcmp(dbname, "replication") != 0)
                        adjust_session(conn);
                *ret = TAKE_PTR(conn);
                return 0;
        }
        refusal = refusal_read(conn, why);
        w->is_server_full = refusal == REFUSAL_FULL;
        w->is_unanswered = refusal == REFUSAL_NONE;
        if (ret_refusal)
                *ret_refusal = refusal;
        if (refusal == REFUSAL_ACCESS)
                passfile_describe_flaw(w->settings, flaw);
        return work_fail(w, "cannot connect to %s: %.180s%s%s", whom, reason_of(conn, refusal, why),
                         flaw[0] ? "; " : "", flaw);
}

static int find_database(struct work *w, const char *whom, const char *conninfo,
                         char ret[static DBNAME_SIZE])
{
        _cleanup_(PQfinishp) PGconn *conn = NULL;
        _cleanup_(PQclearp) PGresult *result = NULL;

        TRY(work_connect(w, whom, conninfo, "template1", NULL, &conn));
        result = PQexec(conn, "SELECT " WORK_DATABASE_SQL);
        if (PQresultStatus(result) != PGRES_TUPLES_OK)
                return work_fail(w, "cannot list the databases of %s: %s", whom,
                                 PQresultErrorMessage(result));
        snprintf(ret, DBNAME_SIZE, "%s", PQgetvalue(result, 0, 0));
        return 0;
}

int work_connect_any(struct work *w, const char *whom, const char *conninfo,
                     char dbname[static DBNAME_SIZE], enum refusal *ret_refusal, PGconn **ret)
{
        enum refusal refusal = REFUSAL_NONE;
        int r;

        r = work_connect(w, whom, conninfo, dbname, &refusal, ret);
        if (r < 0 && refusal == REFUSAL_DATABASE) {
                r = find_database(w, whom, conninfo, dbname);
                if (r == 0)
                        r = work_connect(w, whom, conninfo, dbname, &refusal, ret);
                if (r == 0)
                        w->error[0] = '\0';
        }
        if (ret_refusal)
                *ret_refusal = refusal;
        return r;
}
