/* Asynchronous connections to the local server. */
#include "actions/postgres/session.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "election/base/backoff.h"
#include "election/base/charset.h"
#include "election/base/memory.h"
#include "system/clock.h"
#include "system/loop.h"

enum session_state {
        SESSION_CLOSED,
        SESSION_CONNECTING,
        SESSION_FREE,
        SESSION_BUSY,
        SESSION_LENT,
};

struct session {
        struct event_base *base;
        const struct settings *settings;
        usec_t statement_timeout;
        bool commits_as_client;
        struct session_events events;
        void *userdata;
        enum session_state state;
        PGconn *conn;
        PGresult *result; /* of the query under way, until the server is ready for the next */
        const char *prepared; /* the statement that the server has, unless the query under way fails */
        struct event *socket;
        struct loop_timer timeout;
        session_answer *answer;
        void *answer_userdata;
        struct instant asked;
        char dbname[DBNAME_SIZE]; /* as the settings named it */
        bool is_elsewhere; /* in template1 instead, for one question */
        bool goes_elsewhere; /* the next time */
        enum refusal refusal;
        usec_t pause; /* after a failed attempt */
        struct instant again; /* not tried before */
        char trouble[TEXT_SIZE];
};

#define PAUSE_MIN (100 * USEC_PER_MSEC)
#define PAUSE_MAX (2 * USEC_PER_SEC)
#define STARTING_PAUSE_MAX (250 * USEC_PER_MSEC)

/*
 * Ours see no function of a user by a search path, wait for no lock and no standby, and end by
 * themselves. The limit for a statement is added for each session.
 */
static const char session_options[] =
        "-c search_path=pg_catalog -c lock_timeout=2s -c standard_conforming_strings=on "
        "-c default_transaction_isolation=read\\ committed -c idle_in_transaction_session_timeout=10s "
        "-c datestyle=iso -c jit=off -c lc_messages=C";

static void on_socket(evutil_socket_t fd, short what, void *userdata);

static void ignore_notice(void *userdata, const char *message)
{
        (void)userdata;
        (void)message;
}

/* libpq's messages have several lines; the first one says what matters. */
static void note_trouble(struct session *s, const char *message)
{
        snprintf(s->trouble, sizeof(s->trouble), "%.*s", (int)strcspn(message, "\n"), message);
        charset_make_plain(s->trouble);
}

/* Nobody can make a database of template1 while a session is in it. */
static bool is_in_the_way(const struct session *s)
{
        return s->is_elsewhere || strcmp(s->dbname, "template1") == 0;
}

static void drop(struct session *s)
{
        if (s->socket)
                event_free(s->socket);
        s->socket = NULL;
        loop_timer_stop(&s->timeout);
        if (s->conn)
                PQfinish(s->conn);
        s->conn = NULL;
        s->prepared = NULL;
        PQclear(TAKE_PTR(s->result));
        s->state = SESSION_CLOSED;
}

/* The connection is of no use any more; whoever waits is told. */
static void lose(struct session *s, int error)
{
        enum session_state before = s->state;
        session_answer *answer = s->answer;

        /*
         * While a database is dropped, which may take a whole checkpoint, its sessions are ended and new ones get no
         * answer. That says nothing of the server.
         */
        s->goes_elsewhere = !s->is_elsewhere && (before >= SESSION_FREE || error == -ETIMEDOUT);
        drop(s);
        s->answer = NULL;
        if (before == SESSION_BUSY && answer)
                answer(NULL, error, s->trouble, s->answer_userdata);
        if (before >= SESSION_FREE && s->events.on_lost)
                s->events.on_lost(s->userdata);
}

/* The socket may change while libpq connects, so the event is made anew each time. */
static int wait_for(struct session *s, short what)
{
        if (s->socket)
                event_free(s->socket);
        s->socket = event_new(s->base, PQsocket(s->conn), what, on_socket, s);
        return event_add(s->socket, NULL) < 0 ? -EIO : 0;
}

/*
 * A starting server is not refusing us, and may be ready in a moment. But each attempt costs it a process and a log
 * line, and a recovery can take hours, so we pause for about an eighth of the time that we have already waited.
 */
static void note_refusal(struct session *s)
{
        s->refusal = refusal_read(s->conn, s->trouble);
        if (s->is_elsewhere) {
                s->refusal = REFUSAL_NONE; /* it need not be there */
                return;
        }
        if (s->refusal == REFUSAL_NONE)
                s->pause = MIN(s->pause + s->pause / 8 + USEC_PER_MSEC, STARTING_PAUSE_MAX);
        else
                s->pause = MAX(backoff_next(s->pause, PAUSE_MAX), PAUSE_MIN);
        s->again = instant_after(clock_now(), s->pause);
}

static void forget_refusal(struct session *s)
{
        s->refusal = REFUSAL_NONE;
        s->pause = 0;
        s->again = INSTANT_NEVER;
        s->trouble[0] = '\0';
}

static void go_on_connecting(struct session *s)
{
        PostgresPollingStatusType status = PQconnectPoll(s->conn);

        if (status == PGRES_POLLING_OK && PQsetnonblocking(s->conn, 1) == 0 &&
            wait_for(s, EV_READ | EV_PERSIST) == 0) {
                loop_timer_stop(&s->timeout);
                s->state = SESSION_FREE;
                PQsetErrorVerbosity(s->conn, PQERRORS_DEFAULT);
                forget_refusal(s);
                if (s->events.on_ready)
                        s->events.on_ready(s->userdata);
                return;
        }
        if ((status == PGRES_POLLING_READING && wait_for(s, EV_READ) == 0) ||
            (status == PGRES_POLLING_WRITING && wait_for(s, EV_WRITE) == 0))
                return;
        note_refusal(s);
        lose(s, -ECONNRESET);
        if (s->refusal != REFUSAL_NONE && s->events.on_refused)
                s->events.on_refused(s->userdata);
}

static void finish_query(struct session *s, PGresult *result)
{
        session_answer *answer = s->answer;
        bool ok = result && (PQresultStatus(result) == PGRES_TUPLES_OK ||
                             PQresultStatus(result) == PGRES_COMMAND_OK);

        loop_timer_stop(&s->timeout);
        s->answer = NULL;
        s->state = SESSION_FREE;
        if (!ok) {
                note_trouble(s, result ? PQresultErrorMessage(result) : "no answer");
                s->prepared = NULL;
        }
        if (answer)
                answer(ok ? result : NULL, ok ? 0 : -EPROTO, s->trouble, s->answer_userdata);
        PQclear(result);
        if (s->state == SESSION_FREE && is_in_the_way(s))
                drop(s);
}

/* NULL ends a query's results, possibly in a later read. The last result counts. */
static void read_result(struct session *s)
{
        while (!PQisBusy(s->conn)) {
                PGresult *next = PQgetResult(s->conn);

                if (!next) {
                        finish_query(s, TAKE_PTR(s->result));
                        return;
                }
                PQclear(s->result);
                s->result = next;
        }
}

static void on_socket(evutil_socket_t fd, short what, void *userdata)
{
        struct session *s = userdata;

        (void)fd;
        (void)what;
        if (s->state == SESSION_CONNECTING) {
                go_on_connecting(s);
                return;
        }
        if (!PQconsumeInput(s->conn) || PQstatus(s->conn) == CONNECTION_BAD) {
                note_trouble(s, PQerrorMessage(s->conn));
                lose(s, -ECONNRESET);
                return;
        }
        if (s->state == SESSION_BUSY)
                read_result(s);
}

static void on_timeout(void *userdata)
{
        struct session *s = userdata;

        snprintf(s->trouble, sizeof(s->trouble), "%s",
                 s->state == SESSION_CONNECTING ? "connecting timed out"
                                                : "a query timed out");
        s->refusal = REFUSAL_NONE;
        lose(s, -ETIMEDOUT);
}

struct session *session_new(struct event_base *base, const struct settings *settings,
                            usec_t statement_timeout, const struct session_events *events,
                            void *userdata)
{
        struct session *s = must_alloc(1, sizeof(*s));

        *s = (struct session){ .base = base,
                               .settings = settings,
                               .statement_timeout = statement_timeout,
                               .events = *events,
                               .userdata = userdata };
        loop_timer_init(&s->timeout, base, on_timeout, s);
        return s;
}

void session_commit_as_client(struct session *s)
{
        s->commits_as_client = true;
}

void session_free(struct session *s)
{
        if (!s)
                return;
        drop(s);
        loop_timer_done(&s->timeout);
        free(s);
}

/* Another database is used now: what was said about the last one does not matter. */
static void leave_other_database(struct session *s)
{
        if (strcmp(s->dbname, s->settings->own->dbname) == 0)
                return;
        if (s->state == SESSION_FREE)
                drop(s);
        if (s->state == SESSION_CLOSED)
                forget_refusal(s);
}

void session_ensure(struct session *s)
{
        const struct settings *settings = s->settings;
        char port[8], options[sizeof(session_options) + sizeof(SESSION_PROBE_OPTIONS) + 96];
        const char *dbname = s->goes_elsewhere ? "template1" : settings->own->dbname;
        const char *const keywords[] = { "host",       "port",    "user",
                                         "dbname",     "options", "application_name",
                                         "gssencmode", "sslmode", "client_encoding",
                                         NULL };
        const char *const values[] = {
                settings->own->socket_dir, port,      settings->user, dbname, options,
                "failoverd",          "disable", "disable",      "UTF8",     NULL
        };

        leave_other_database(s);
        if (s->state != SESSION_CLOSED || !instant_reached(s->again, clock_now()))
                return;
        snprintf(s->dbname, sizeof(s->dbname), "%s", settings->own->dbname);
        s->is_elsewhere = s->goes_elsewhere;
        s->goes_elsewhere = false;
        snprintf(port, sizeof(port), "%u", settings->port);
        snprintf(options, sizeof(options), "%s%s%s -c statement_timeout=%llu", session_options,
                 version_session_options(settings->own->facts),
                 s->commits_as_client ? SESSION_PROBE_OPTIONS : " -c synchronous_commit=local",
                 (unsigned long long)(s->statement_timeout / USEC_PER_MSEC));
        s->conn = PQconnectStartParams(keywords, values, 0);
        s->state = SESSION_CONNECTING;
        if (!s->conn || PQstatus(s->conn) == CONNECTION_BAD) {
                note_trouble(s, s->conn ? PQerrorMessage(s->conn) : "out of memory");
                s->refusal = REFUSAL_NONE;
                drop(s);
                return;
        }
        PQsetNoticeProcessor(s->conn, ignore_notice, NULL);
        PQsetErrorVerbosity(s->conn, PQERRORS_VERBOSE); /* for the SQLSTATE of a refusal */
        /* Before its first PQconnectPoll() libpq wants to be treated as if it were to write. */
        if (wait_for(s, EV_WRITE) < 0)
                drop(s);
        else
                loop_timer_start(&s->timeout, settings->health_timeout);
}

void session_keep(struct session *s)
{
        leave_other_database(s);
        if (s->state == SESSION_FREE && is_in_the_way(s))
                drop(s);
        else if (strcmp(s->settings->own->dbname, "template1") != 0)
                session_ensure(s);
}

bool session_is_free(const struct session *s)
{
        return s->state == SESSION_FREE;
}

bool session_is_connected(const struct session *s)
{
        return s->state >= SESSION_FREE;
}

struct instant session_asked(const struct session *s)
{
        return s->asked;
}

const char *session_trouble(const struct session *s)
{
        return s->trouble;
}

enum refusal session_refusal(const struct session *s)
{
        return s->refusal;
}

int session_query(struct session *s, const char *sql, usec_t timeout, session_answer *answer,
                  void *userdata)
{
        if (s->state < SESSION_FREE)
                return -ENOTCONN;
        if (s->state != SESSION_FREE)
                return -EBUSY;
        s->asked = clock_now();
        /* Our statements are far smaller than a socket's buffer; one that does not fit is lost. */
        if (!PQsendQuery(s->conn, sql) || PQflush(s->conn) != 0) {
                note_trouble(s, PQerrorMessage(s->conn));
                lose(s, -ECONNRESET);
                return -EIO;
        }
        loop_timer_start(&s->timeout, timeout);
        s->state = SESSION_BUSY;
        s->answer = answer;
        s->answer_userdata = userdata;
        return 0;
}

int session_query_prepared(struct session *s, const char *sql, usec_t timeout,
                           session_answer *answer, void *userdata)
{
        char *first;
        int r;

        if (s->prepared == sql)
                return session_query(s, "EXECUTE failoverd", timeout, answer, userdata);
        /* A failed attempt may have left the statement behind: a rollback does not undo PREPARE. */
        if (asprintf(&first, "DEALLOCATE ALL; PREPARE failoverd AS %s; EXECUTE failoverd", sql) < 0)
                memory_end(0);
        r = session_query(s, first, timeout, answer, userdata);
        if (r == 0)
                s->prepared = sql;
        free(first);
        return r;
}

/* The child works on a copy of libpq's state. Without TLS, that is the same after a query as before. */
int session_lend(struct session *s, struct loan *ret)
{
        if (s->state == SESSION_CLOSED || is_in_the_way(s))
                return -ENOTCONN;
        if (s->state != SESSION_FREE || event_del(s->socket) < 0)
                return -EBUSY;
        s->state = SESSION_LENT;
        *ret = (struct loan){ .connection = s->conn, .fd = PQsocket(s->conn) };
        return 0;
}

void session_take_back(struct session *s, bool is_usable)
{
        if (s->state != SESSION_LENT)
                return;
        s->state = SESSION_FREE;
        if (!is_usable || event_add(s->socket, NULL) < 0)
                drop(s);
}

void session_reset(struct session *s)
{
        drop(s);
        s->answer = NULL;
        s->goes_elsewhere = false;
        forget_refusal(s);
}
