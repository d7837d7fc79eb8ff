/*
 * A connection to the local server that is kept open, by libpq's asynchronous interface: one query
 * at a time, each with a deadline on our side. A lost or late connection is dropped and made anew.
 */
#pragma once

#include <event2/event.h>
#include <libpq-fe.h>
#include <stdbool.h>

#include "actions/agent/work.h"
#include "actions/postgres/own-settings.h"
#include "actions/postgres/refusal.h"
#include "election/base/cleanup.h"
#include "election/base/time.h"

struct session;

/*
 * The answer to a query: @result is valid until the callback returns, and NULL if the connection
 * was lost (-ECONNRESET), too slow (-ETIMEDOUT), or the server refused (-EPROTO); then @why says
 * what happened. The callback may start the next query.
 */
typedef void session_answer(const PGresult *result, int error, const char *why, void *userdata);

struct session_events {
        void (*on_ready)(void *userdata); /* connected */
        void (*on_lost)(void *userdata); /* was connected, and is no more */
        void (*on_refused)(void *userdata); /* the server has refused the login */
};

/*
 * Does not connect yet. @s must outlive the session. The server itself ends a statement after
 * @statement_timeout, 0 for never.
 */
struct session *session_new(struct event_base *base, const struct settings *s,
                            usec_t statement_timeout, const struct session_events *events,
                            void *userdata);

/* Its commits wait as those of clients do. Call it before the first connection. */
void session_commit_as_client(struct session *s);

void session_free(struct session *s);

/*
 * Begins to connect if it is not connected or connecting, or idle in another database than the settings name now.
 * After a refusal it does so only from time to time.
 */
void session_ensure(struct session *s);

/*
 * The same for a session that is only needed later. None is kept open in template1, where it would block
 * CREATE DATABASE.
 */
void session_keep(struct session *s);

/* Connected, and no query under way. */
bool session_is_free(const struct session *s);

bool session_is_connected(const struct session *s);

/* When the last query was sent. Of two sessions, the one that was asked first may answer last. */
struct instant session_asked(const struct session *s);

/* Why there is no connection; empty if nothing is known to be wrong. */
const char *session_trouble(const struct session *s);

/* How the server has answered the last try to connect. */
enum refusal session_refusal(const struct session *s);

/* Sends one statement. Returns 0, -ENOTCONN, -EBUSY, or -EIO; only after 0 the callback comes. */
int session_query(struct session *s, const char *sql, usec_t timeout, session_answer *answer,
                  void *userdata);

/*
 * The same for a frequent query, which the server then plans only once per connection. @sql must be a
 * constant.
 */
int session_query_prepared(struct session *s, const char *sql, usec_t timeout,
                           session_answer *answer, void *userdata);

/* See struct database. The session is busy until it is taken back. */
int session_lend(struct session *s, struct loan *ret);
void session_take_back(struct session *s, bool is_usable);

/* Closes the connection; a query under way is forgotten without an answer. */
void session_reset(struct session *s);
