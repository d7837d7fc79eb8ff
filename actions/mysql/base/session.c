/* Connections that do not block: the library says what it waits for, and libevent waits. */
#include "actions/mysql/base/session.h"

#include <errmsg.h>
#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

#include "election/base/charset.h"
#include "election/base/memory.h"
#include "system/clock.h"
#include "system/loop.h"

enum session_state {
        SESSION_CLOSED,
        SESSION_CONNECTING,
        SESSION_FREE,
        SESSION_ASKING, /* until the server has answered */
        SESSION_READING, /* until its rows are here */
};

enum {
        ROUNDS_MAX = 100, /* a call whose socket is shut down ends after one or two */
        ADMIN_TRIES = 5, /* that port has one slot, which the job that found it may still occupy */

        /* Errors of the server. */
        TOO_MANY_CONNECTIONS = 1040,
        OUT_OF_RESOURCES = 1041,
        ACCESS_DENIED = 1045,
        CANNOT_CREATE_THREAD = 1135,
        PLUGIN_NOT_LOADED = 1524, /* MySQL answers for an unknown account with a random plugin */
        ACCESS_DENIED_WITHOUT_PASSWORD = 1698,
};

struct session {
        struct event_base *base;
        const struct settings *settings;
        const char *setup;
        struct session_events events;
        void *userdata;
        struct admin_login admin;
        unsigned admin_tries; /* that are left */
        enum session_state state;
        MYSQL *mysql;
        int waits; /* what the call under way waits for, MYSQL_WAIT_...; 0: there is none */
        struct event *socket;
        struct loop_timer timeout;
        char *sql; /* the library reads it while it sends */
        session_answer *answer;
        void *answer_userdata;
        unsigned error; /* of the last try to connect */
        bool is_shut_out;
        char trouble[TEXT_SIZE];
};

static void on_socket(evutil_socket_t fd, short what, void *userdata);

/*
 * Continues the library's pending call. Returns what it waits for next, or 0 with the outcome in the ret
 * parameters.
 */
static int go_on(struct session *s, int ready, int *ret_error, MYSQL_RES **ret_result)
{
        MYSQL *connected = NULL;
        int waits = 0;

        *ret_error = 0;
        *ret_result = NULL;
        if (s->state == SESSION_CONNECTING) {
                waits = mysql_real_connect_cont(&connected, s->mysql, ready);
                *ret_error = waits == 0 && !connected;
        } else if (s->state == SESSION_ASKING) {
                waits = mysql_real_query_cont(ret_error, s->mysql, ready);
        } else {
                waits = mysql_store_result_cont(ret_result, s->mysql, ready);
        }
        return waits;
}

/* The library keeps a stack for the call under way, which must have come to its end before the handle is closed. */
static void end_call(struct session *s)
{
        MYSQL_RES *result = NULL;
        int error;

        if (s->waits != 0)
                /* it may not be connected yet */
                (void)shutdown(mysql_get_socket(s->mysql), SHUT_RDWR);
        for (unsigned i = 0; s->waits != 0 && i < ROUNDS_MAX; i++)
                s->waits = go_on(s, s->waits, &error, &result);
        mysql_free_result(result);
        s->waits = 0;
}

static void drop(struct session *s)
{
        if (s->socket)
                event_free(s->socket);
        s->socket = NULL;
        loop_timer_stop(&s->timeout);
        if (s->mysql) {
                end_call(s);
                mysql_close(s->mysql);
        }
        s->mysql = NULL;
        free(s->sql);
        s->sql = NULL;
        s->state = SESSION_CLOSED;
}

static void note_trouble(struct session *s)
{
        snprintf(s->trouble, sizeof(s->trouble), "%s", client_error(s->mysql));
        charset_make_plain(s->trouble);
}

/* Drops the connection, and reports the loss to the pending query and to the owner. */
static void lose(struct session *s, int error)
{
        enum session_state before = s->state;
        session_answer *answer = s->answer;

        /* A full backlog looks like a missing socket, which keeps out no client that uses TCP. */
        if (before == SESSION_CONNECTING && !session_is_absent(s))
                s->is_shut_out = (error == -ETIMEDOUT && !mysql_get_server_info(s->mysql)) ||
                                 s->error == CANNOT_CREATE_THREAD || s->error == OUT_OF_RESOURCES;
        drop(s);
        s->answer = NULL;
        if (before > SESSION_FREE && answer)
                answer(NULL, error, s->trouble, s->answer_userdata);
        if (before >= SESSION_FREE && s->events.on_lost)
                s->events.on_lost(s->userdata);
}

/* The socket may change while the library connects, so the event is made anew each time. */
static int wait_for(struct session *s)
{
        short what = (short)(((s->waits & MYSQL_WAIT_READ) ? EV_READ : 0) |
                             ((s->waits & MYSQL_WAIT_WRITE) ? EV_WRITE : 0));

        if (s->socket)
                event_free(s->socket);
        s->socket = event_new(s->base, mysql_get_socket(s->mysql), what, on_socket, s);
        return s->socket && event_add(s->socket, NULL) == 0 ? 0 : -ENOMEM;
}

static void finish(struct session *s, MYSQL_RES *result, int error)
{
        session_answer *answer = s->answer;

        loop_timer_stop(&s->timeout);
        s->answer = NULL;
        s->state = SESSION_FREE;
        free(s->sql);
        s->sql = NULL;
        if (answer)
                answer(result, error, error < 0 ? s->trouble : "", s->answer_userdata);
        mysql_free_result(result);
}

static void on_connected(struct session *s, int error)
{
        if (error) {
                s->error = mysql_errno(s->mysql);
                note_trouble(s);
                lose(s, -ECONNRESET);
                return;
        }
        loop_timer_stop(&s->timeout);
        s->error = 0;
        s->is_shut_out = false;
        s->trouble[0] = '\0';
        s->state = SESSION_FREE;
        if (s->events.on_ready)
                s->events.on_ready(s->userdata);
}

/* After an error from the server the connection is still usable. After one from the client library it is lost. */
static void on_refused(struct session *s)
{
        note_trouble(s);
        if (mysql_errno(s->mysql) >= CR_MIN_ERROR && mysql_errno(s->mysql) <= CR_MAX_ERROR)
                lose(s, -ECONNRESET);
        else
                finish(s, NULL, -EPROTO);
}

/* A library call has completed: starts the next ones, until one has to wait. */
static void proceed(struct session *s, int error, MYSQL_RES *result)
{
        if (s->state == SESSION_CONNECTING) {
                on_connected(s, error);
        } else if (error ||
                   (s->state == SESSION_READING && !result && mysql_errno(s->mysql) != 0)) {
                on_refused(s);
        } else if (s->state == SESSION_ASKING) {
                s->state = SESSION_READING;
                s->waits = mysql_store_result_start(&result, s->mysql);
                if (s->waits == 0)
                        proceed(s, 0, result);
                else if (wait_for(s) < 0)
                        lose(s, -ENOMEM);
        } else {
                finish(s, result, 0);
        }
}

static void on_socket(evutil_socket_t fd, short what, void *userdata)
{
        struct session *s = userdata;
        int ready = ((what & EV_READ) ? MYSQL_WAIT_READ : 0) |
                    ((what & EV_WRITE) ? MYSQL_WAIT_WRITE : 0),
            error;
        MYSQL_RES *result;

        (void)fd;
        s->waits = go_on(s, ready, &error, &result);
        if (s->waits == 0)
                proceed(s, error, result);
        else if (wait_for(s) < 0)
                lose(s, -ENOMEM);
}

static void on_timeout(void *userdata)
{
        struct session *s = userdata;

        snprintf(s->trouble, sizeof(s->trouble), "%s",
                 s->state == SESSION_CONNECTING ? "connecting timed out" : "a query timed out");
        s->error = 0;
        lose(s, -ETIMEDOUT);
}

struct session *session_new(struct event_base *base, const struct settings *settings,
                            const char *setup, const struct session_events *events, void *userdata)
{
        struct session *s = must_alloc(1, sizeof(*s));

        *s = (struct session){ .base = base,
                               .settings = settings,
                               .setup = setup,
                               .events = *events,
                               .userdata = userdata };
        loop_timer_init(&s->timeout, base, on_timeout, s);
        return s;
}

void session_free(struct session *s)
{
        if (!s)
                return;
        drop(s);
        loop_timer_done(&s->timeout);
        free(s);
}

/* The library's TLS handshake blocks, also on a connection that does not. */
static int await_handshake(my_socket fd, my_bool is_read, int msec)
{
        enum { HANDSHAKE_MSEC = 100 };

        (void)msec;
        return poll(&(struct pollfd){ .fd = fd, .events = is_read ? POLLIN : POLLOUT }, 1,
                    HANDSHAKE_MSEC);
}

/* The replication account is let in from the members' addresses only. */
static int begin_connecting(struct session *s, MYSQL **ret)
{
        const struct settings *settings = s->settings;
        const struct member *self = settings_self(settings);
        bool as_admin = s->admin_tries > 0 && self &&
                        mysql_options(s->mysql, MYSQL_OPT_BIND, self->address) == 0 &&
                        mysql_optionsv(s->mysql, MARIADB_OPT_IO_WAIT, await_handshake) == 0 &&
                        tls_apply(s->mysql, &settings->own->tls, s->admin.tls);

        s->admin_tries -= s->admin_tries > 0;
        if (as_admin)
                return mysql_real_connect_start(ret, s->mysql, s->admin.where.address,
                                                settings->replication_user, s->admin.password, NULL,
                                                s->admin.where.port, NULL, 0);
        /* a connection with TLS cannot be lent to a job */
        (void)tls_apply(s->mysql, &settings->own->tls, TLS_DISABLE);
        return mysql_real_connect_start(ret, s->mysql, NULL, settings->user, NULL, NULL, 0,
                                        settings->own->socket, 0);
}

void session_ensure(struct session *s)
{
        MYSQL *connected;

        if (s->state != SESSION_CLOSED)
                return;
        s->mysql = client_new();
        if (!s->mysql || mysql_options(s->mysql, MYSQL_OPT_NONBLOCK, 0) != 0 ||
            mysql_optionsv(s->mysql, MYSQL_OPT_CONNECT_ATTR_ADD, "program_name", "failoverd") !=
                    0 ||
            (s->setup && mysql_options(s->mysql, MYSQL_INIT_COMMAND, s->setup) != 0)) {
                drop(s);
                return;
        }
        loop_timer_start(&s->timeout, s->settings->health_timeout);
        s->state = SESSION_CONNECTING;
        s->waits = begin_connecting(s, &connected);
        if (s->waits == 0)
                proceed(s, !connected, NULL);
        else if (wait_for(s) < 0)
                drop(s);
}

bool session_is_free(const struct session *s)
{
        return s->state == SESSION_FREE;
}

bool session_is_connected(const struct session *s)
{
        return s->state >= SESSION_FREE;
}

unsigned long session_id(const struct session *s)
{
        return session_is_connected(s) ? mysql_thread_id(s->mysql) : 0;
}

const struct dialect *session_dialect(const struct session *s)
{
        return session_is_connected(s) ? dialect_of(mysql_get_server_info(s->mysql)) : NULL;
}

const char *session_trouble(const struct session *s)
{
        return s->trouble;
}

bool session_is_absent(const struct session *s)
{
        return s->error == CR_CONNECTION_ERROR;
}

bool session_is_refused(const struct session *s)
{
        return s->error != 0 && (s->error < CR_MIN_ERROR || s->error > CR_MAX_ERROR);
}

bool session_is_denied(const struct session *s)
{
        return s->error == ACCESS_DENIED || s->error == PLUGIN_NOT_LOADED ||
               s->error == ACCESS_DENIED_WITHOUT_PASSWORD;
}

bool session_is_crowded_out(const struct session *s)
{
        return s->error == TOO_MANY_CONNECTIONS;
}

bool session_is_shut_out(const struct session *s)
{
        return s->is_shut_out;
}

/* The child works on a copy of the library's state. Without TLS, that is the same after a query as before. */
int session_lend(struct session *s, struct loan *ret)
{
        if (s->state != SESSION_FREE)
                return s->state == SESSION_CLOSED ? -ENOTCONN : -EBUSY;
        if (mysql_get_ssl_cipher(s->mysql))
                return -ENOTCONN;
        *ret = (struct loan){ .connection = s->mysql, .fd = mysql_get_socket(s->mysql) };
        return 0;
}

void session_try_admin(struct session *s, const struct admin_login *login)
{
        s->admin = *login;
        s->admin_tries = ADMIN_TRIES;
}

int session_query(struct session *s, const char *sql, usec_t timeout, session_answer *answer,
                  void *userdata)
{
        int error;

        if (s->state < SESSION_FREE)
                return -ENOTCONN;
        s->admin_tries = 0;
        if (s->state != SESSION_FREE)
                return -EBUSY;
        loop_timer_start(&s->timeout, timeout);
        s->sql = must_copy(sql, strlen(sql));
        s->state = SESSION_ASKING;
        s->answer = answer;
        s->answer_userdata = userdata;
        s->waits = mysql_real_query_start(&error, s->mysql, s->sql, strlen(s->sql));
        if (s->waits == 0)
                proceed(s, error, NULL);
        else if (wait_for(s) < 0)
                lose(s, -ENOMEM);
        return 0;
}

unsigned session_refusal(const struct session *s)
{
        return s->mysql ? mysql_errno(s->mysql) : 0;
}

void session_reset(struct session *s)
{
        drop(s);
        s->admin_tries = 0;
        s->answer = NULL;
        s->is_shut_out = false;
        s->error = 0;
        s->trouble[0] = '\0';
}
