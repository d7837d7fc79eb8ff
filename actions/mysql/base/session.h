/*
 * A connection to the local server that is kept open, by the library's calls that do not block: one statement at a
 * time, each with a deadline on our side. A lost or late connection is dropped and made anew.
 */
#pragma once

#include <event2/event.h>
#include <mysql.h>
#include <stdbool.h>

#include "actions/agent/work.h"
#include "actions/mysql/base/base.h"
#include "actions/mysql/base/dialect.h"
#include "election/base/cleanup.h"
#include "election/base/time.h"

struct session;

/*
 * The answer to a statement: @result is valid until the callback returns, and NULL for one without rows, or with a
 * negative @error if the connection was lost (-ECONNRESET), too slow (-ETIMEDOUT), or the server refused (-EPROTO);
 * then @why says what happened. The callback may start the next one.
 */
typedef void session_answer(MYSQL_RES *result, int error, const char *why, void *userdata);

/* The way into a server whose connections are all in use, as replication_user. */
struct admin_login {
        struct member where; /* port 0: there is none */
        char password[PASSWORD_SIZE];
        enum tls_mode tls;
};

struct session_events {
        void (*on_ready)(void *userdata); /* connected */
        void (*on_lost)(void *userdata); /* was connected, and is no more */
};

/*
 * Does not connect yet. Each connection first runs @setup, unless that is NULL. @s and @setup must
 * outlive the session.
 */
struct session *session_new(struct event_base *base, const struct settings *s, const char *setup,
                            const struct session_events *events, void *userdata);

void session_free(struct session *s);

/* Begins to connect if it is not connected or connecting. */
void session_ensure(struct session *s);

/* Connected, and no statement under way. */
bool session_is_free(const struct session *s);

bool session_is_connected(const struct session *s);

/* The server's number of the connection; 0 without one. */
unsigned long session_id(const struct session *s);

/* What the server is, once connected; NULL if it is none that this agent knows. */
const struct dialect *session_dialect(const struct session *s);

/* Why there is no connection; empty if nothing is known to be wrong. */
const char *session_trouble(const struct session *s);

/* Whether nobody listened at the last try to connect. */
bool session_is_absent(const struct session *s);

/* Whether the server has answered the last try to connect with a refusal: it lives. */
bool session_is_refused(const struct session *s);

/* Whether that refusal was for want of an account. */
bool session_is_denied(const struct session *s);

/* Or for want of a free connection. */
bool session_is_crowded_out(const struct session *s);

/* Whether the last try to connect has failed before the server asked who we are, though it had room. */
bool session_is_shut_out(const struct session *s);

/* See struct database. The caller must not use the session until the job is over. */
int session_lend(struct session *s, struct loan *ret);

/* The next few tries to connect go this way, until one succeeds. */
void session_try_admin(struct session *s, const struct admin_login *login);

/* Sends one statement. Returns 0, -ENOTCONN or -EBUSY; only after 0 the callback comes. */
int session_query(struct session *s, const char *sql, usec_t timeout, session_answer *answer,
                  void *userdata);

/* In a callback: the number of the error by which the server has refused the statement, or 0. */
unsigned session_refusal(const struct session *s);

/* Closes the connection; a statement under way is forgotten without an answer. */
void session_reset(struct session *s);
