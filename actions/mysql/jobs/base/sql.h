/* Connections of jobs, which may block. */
#pragma once

#include <mysql.h>
#include <stddef.h>

#include "actions/agent/work.h"
#include "actions/mysql/base/dialect.h"

struct sql_login {
        const char *user;
        char password[PASSWORD_SIZE];
};

/* For _cleanup_(). */
/* Closes *@m, unless it is a loan. */
void sql_closep(MYSQL **m);

static inline void sql_freep(MYSQL_RES **r)
{
        mysql_free_result(*r);
}

/* The dialect of the server at @m; never NULL once it is connected. */
const struct dialect *sql_dialect(MYSQL *m);

/* To the server here, as the user who owns it. Returns 0, or fails the job. */
int sql_connect_here(struct work *w, MYSQL **ret);

/* The same; a statement that is not answered within @seconds fails, and ends the connection. */
int sql_connect_here_within(struct work *w, unsigned seconds, MYSQL **ret);

/* The same to a server of ours that has another socket. */
int sql_connect_socket(struct work *w, const char *socket, MYSQL **ret);

/*
 * To a member's, as the replication user, with TLS as sslmode says. The password that it has accepted
 * is (*@ret)->passwd. Fails with -EKEYREJECTED for a wrong user or password, and -EPROTO for TLS.
 */
int sql_connect_member(struct work *w, const struct member *m, MYSQL **ret);

/* The same; the library calls @wait whenever it waits for the member. That returns as poll() does. */
typedef int sql_wait(my_socket fd, my_bool is_read, int msec);
int sql_connect_member_with(struct work *w, const struct member *m, sql_wait *wait, MYSQL **ret);

/* The same as another user, whose statements may take any time. */
int sql_connect_as(struct work *w, const struct member *m, const struct sql_login *login,
                   MYSQL **ret);

/* The same for a probe, which gives up sooner. All of these return -EHOSTUNREACH if no server answers. */
int sql_probe_member(struct work *w, const struct member *m, MYSQL **ret);

/* Runs one statement and forgets its rows. Returns 0, or fails the job with the server's words. */
int sql_run(struct work *w, MYSQL *m, const char *format, ...)
        __attribute__((format(printf, 3, 4)));

/* The same for one that needs a password in clear. It is kept out of the server's logs. */
int sql_run_secretly(struct work *w, MYSQL *m, const char *format, ...)
        __attribute__((format(printf, 3, 4)));

/* Lets us write to a server that is closed to all clients; it stays closed to them. */
int sql_open_for_us(struct work *w, MYSQL *m);

/* The first column of the first row, or "" if there is none, into @ret of @size bytes. */
int sql_get(struct work *w, MYSQL *m, const char *sql, char *ret, size_t size);

/* The same without a limit. It replaces *@value, which is NULL or allocated; on failure by "". */
int sql_get_whole(struct work *w, MYSQL *m, char **value, const char *format, ...)
        __attribute__((format(printf, 4, 5)));

/* Fails the job if the answer is unknown. */
int sql_is_read_only(struct work *w, MYSQL *m, bool *ret);

/* All rows. */
int sql_query(struct work *w, MYSQL *m, const char *sql, MYSQL_RES **ret);

/* @text within quotes, as a part of a statement, into @ret of @size bytes. */
void sql_quote(MYSQL *m, const char *text, char *ret, size_t size);
