/* The blocking half of the library, for jobs: the agent kills one that takes too long. */
#include "actions/mysql/jobs/base/sql.h"

#include <errno.h>
#include <mysqld_error.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "actions/mysql/base/base.h"
#include "actions/mysql/jobs/base/base.h"
#include "election/base/cleanup.h"
#include "election/base/memory.h"
#include "election/base/words.h"

enum {
        CONNECT_SECONDS = 5,
        /* A failure counts at the second try, and must show within 15 s. */
        PROBE_CONNECT_SECONDS = 3,
        ANSWER_SECONDS = 10, /* of another machine, which may have vanished */
};

/* Seconds. */
struct timeouts {
        unsigned connect;
        unsigned answer; /* 0: none */
        sql_wait *wait; /* or NULL; it replaces both */
};

void sql_closep(MYSQL **m)
{
        void *loan = NULL;

        if (*m &&
            (mysql_get_optionv(*m, MARIADB_OPT_USERDATA, (char[]){ "loan" }, &loan) != 0 || !loan))
                mysql_close(*m);
}

const struct dialect *sql_dialect(MYSQL *m)
{
        return dialect_of(mysql_get_server_info(m));
}

/* Newer libraries only quote an error that arrives before the TLS handshake. */
static bool is_connection_limit(MYSQL *m)
{
        const unsigned error = mysql_errno(m);

        return error == ER_CON_COUNT_ERROR || error == ER_TOO_MANY_USER_CONNECTIONS ||
               error == ER_USER_LIMIT_REACHED || strstr(mysql_error(m), ": 1040 - ");
}

/* The error number does not tell: newer libraries use the same one for a refusal before the TLS handshake. */
static bool is_out_of_reach(const char *error)
{
        return strstr(error, WORDS_OF(libmariadb, "Can't connect to")) ||
               strstr(error, WORDS_OF(libmariadb, "Lost connection"));
}

static bool is_denial(unsigned error)
{
        return error == ER_ACCESS_DENIED_ERROR || error == ER_ACCESS_DENIED_NO_PASSWORD_ERROR;
}

/* The library gives only the errno, and a stale EINPROGRESS if the attempt failed before its timeout. */
static const char *explain(const char *error)
{
        const char *number = strrchr(error, '(');

        if (!number || !strstr(error, WORDS_OF(libmariadb, "Can't connect to server on")))
                return "";
        switch (strtol(number + 1, NULL, 10)) {
        case ETIMEDOUT:
                return ", timed out";
        case EINPROGRESS:
        case ECONNREFUSED:
                return ", refused or unreachable";
        default:
                return "";
        }
}

struct target {
        const struct member *member; /* or NULL for the socket */
        const char *socket;
        const char *user, *password;
        struct timeouts timeouts;
};

static int connect_with(struct work *w, const struct target *t, const struct tls_files *tls,
                        MYSQL **ret)
{
        const char *whom = t->member ? t->member->name : "the local server";
        _cleanup_(sql_closep) MYSQL *m = client_new();

        if (!m || mysql_options(m, MYSQL_OPT_CONNECT_TIMEOUT, &t->timeouts.connect) != 0 ||
            mysql_options(m, MYSQL_INIT_COMMAND, SESSION_SETUP) != 0 ||
            mysql_optionsv(m, MYSQL_OPT_CONNECT_ATTR_ADD, "program_name", "failoverd") != 0 ||
            mysql_options(m, MYSQL_OPT_READ_TIMEOUT, &t->timeouts.answer) != 0 ||
            mysql_optionsv(m, MARIADB_OPT_IO_WAIT, t->timeouts.wait) != 0 ||
            !tls_apply(m, tls, tls->mode))
                return work_fail(w, "out of memory for a connection");
        w->is_server_full = w->is_unanswered = false;
        if (!mysql_real_connect(m, t->member ? t->member->address : NULL, t->user, t->password,
                                NULL, t->member ? t->member->port : 0, t->socket, 0)) {
                int r = work_fail(w, "cannot connect to %s: %s%s", whom, client_error(m),
                                  explain(mysql_error(m)));

                w->is_server_full = is_connection_limit(m);
                if (tls_is_error(mysql_errno(m)))
                        return -EPROTO;
                w->is_unanswered = is_out_of_reach(mysql_error(m));
                if (w->is_unanswered)
                        return -EHOSTUNREACH;
                return is_denial(mysql_errno(m)) ? -EKEYREJECTED : r;
        }
        /* The library insists on TLS only if it is to verify. */
        if (tls->mode >= TLS_REQUIRE && !mysql_get_ssl_cipher(m)) {
                (void)work_fail(w, "%s offers no TLS, which sslmode requires", whom);
                return -EPROTO;
        }
        if (!sql_dialect(m))
                return work_fail(w, "%s has version %s: " DIALECTS, whom, mysql_get_server_info(m));
        *ret = TAKE_PTR(m);
        return 0;
}

static int connect_to(struct work *w, const struct target *t, MYSQL **ret)
{
        struct tls_files tls = { .mode = TLS_DISABLE };
        int r;

        if (t->member)
                tls = member_login_tls(w, t->member);
        r = connect_with(w, t, &tls, ret);
        if (r != -EPROTO || tls.mode != TLS_PREFER)
                return r;
        tls.mode = TLS_DISABLE;
        return connect_with(w, t, &tls, ret);
}

int sql_connect_socket(struct work *w, const char *socket, MYSQL **ret)
{
        const struct target t = { .socket = socket,
                                  .user = w->settings->user,
                                  .timeouts = { .connect = CONNECT_SECONDS } };

        return connect_to(w, &t, ret);
}

int sql_connect_here(struct work *w, MYSQL **ret)
{
        MYSQL *loan = TAKE_PTR(w->order.loan.connection);

        /* The agent does not notice if somebody kills an idle connection. */
        if (!loan || mysql_ping(loan) != 0 ||
            mysql_optionsv(loan, MARIADB_OPT_USERDATA, "loan", loan) != 0)
                return sql_connect_socket(w, w->settings->own->socket, ret);
        *ret = loan;
        return 0;
}

int sql_connect_here_within(struct work *w, unsigned seconds, MYSQL **ret)
{
        const struct settings *s = w->settings;
        const struct target t = { .socket = s->own->socket,
                                  .user = s->user,
                                  .timeouts = { CONNECT_SECONDS, seconds, NULL } };

        return connect_to(w, &t, ret);
}

static int connect_member(struct work *w, const struct member *m, unsigned seconds, sql_wait *wait,
                          MYSQL **ret)
{
        char password[PASSWORD_SIZE];
        const struct target t = { .member = m,
                                  .user = w->settings->replication_user,
                                  .password = password,
                                  .timeouts = { seconds, ANSWER_SECONDS, wait } };
        int r;

        TRY(password_read(w, password));
        r = connect_to(w, &t, ret);
        if (r != -EKEYREJECTED || password_read_at(w, m, password) <= 0)
                return r;
        return connect_to(w, &t, ret);
}

int sql_connect_member(struct work *w, const struct member *m, MYSQL **ret)
{
        return connect_member(w, m, CONNECT_SECONDS, NULL, ret);
}

int sql_connect_member_with(struct work *w, const struct member *m, sql_wait *wait, MYSQL **ret)
{
        return connect_member(w, m, CONNECT_SECONDS, wait, ret);
}

int sql_connect_as(struct work *w, const struct member *m, const struct sql_login *login,
                   MYSQL **ret)
{
        const struct target t = { .member = m,
                                  .user = login->user,
                                  .password = login->password,
                                  .timeouts = { .connect = CONNECT_SECONDS } };

        return connect_to(w, &t, ret);
}

int sql_probe_member(struct work *w, const struct member *m, MYSQL **ret)
{
        return connect_member(w, m, PROBE_CONNECT_SECONDS, NULL, ret);
}

int sql_query(struct work *w, MYSQL *m, const char *sql, MYSQL_RES **ret)
{
        if (mysql_real_query(m, sql, strlen(sql)) != 0)
                return work_fail(w, "the server reports: %s", mysql_error(m));
        *ret = mysql_store_result(m);
        if (!*ret && mysql_errno(m) != 0)
                return work_fail(w, "the server reports: %s", mysql_error(m));
        return 0;
}

__attribute__((format(printf, 4, 0))) static int query_formatted(struct work *w, MYSQL *m,
                                                                 MYSQL_RES **ret,
                                                                 const char *format, va_list args)
{
        _cleanup_(freep) char *sql = NULL;

        if (vasprintf(&sql, format, args) < 0)
                memory_end(0);
        return sql_query(w, m, sql, ret);
}

int sql_run(struct work *w, MYSQL *m, const char *format, ...)
{
        _cleanup_(sql_freep) MYSQL_RES *result = NULL;
        va_list args;
        int r;

        va_start(args, format);
        r = query_formatted(w, m, &result, format, args);
        va_end(args);
        return r;
}

int sql_run_secretly(struct work *w, MYSQL *m, const char *format, ...)
{
        _cleanup_(sql_freep) MYSQL_RES *result = NULL;
        bool is_mariadb = sql_dialect(m)->family == FAMILY_MARIADB;
        bool is_hidden = mysql_query(m, GENERAL_LOG_OFF) == 0;
        char logs[8] = "0";
        va_list args;
        int r;

        if (!is_hidden)
                TRY(sql_get(w, m, "SELECT @@global.general_log", logs, sizeof(logs)));
        /* Only warn: to refuse would leave the service without its standby. */
        if (strcmp(logs, "0") != 0)
                work_log(
                        "warning",
                        "the general log gets the password of %s; to prevent that: GRANT SUPER ON *.* TO %s@localhost",
                        w->settings->replication_user, w->settings->user);
        if (is_mariadb)
                TRY(sql_run(w, m, SLOW_LOG_OFF));
        va_start(args, format);
        r = query_formatted(w, m, &result, format, args);
        va_end(args);
        /* Only a lost connection fails these. */
        if (is_hidden)
                (void)mysql_query(m, "SET SESSION sql_log_off = DEFAULT");
        if (is_mariadb)
                (void)mysql_query(m, "SET SESSION slow_query_log = DEFAULT");
        return r;
}

int sql_get_whole(struct work *w, MYSQL *m, char **value, const char *format, ...)
{
        _cleanup_(sql_freep) MYSQL_RES *result = NULL;
        const char *text;
        MYSQL_ROW row;
        va_list args;
        int r;

        va_start(args, format);
        r = query_formatted(w, m, &result, format, args);
        va_end(args);
        row = result ? mysql_fetch_row(result) : NULL;
        text = row && row[0] ? row[0] : "";
        free(*value);
        *value = must_copy(text, strlen(text));
        return r;
}

int sql_open_for_us(struct work *w, MYSQL *m)
{
        const char *sql = sql_dialect(m)->open_for_us;

        return sql ? sql_run(w, m, "%s", sql) : 0;
}

int sql_get(struct work *w, MYSQL *m, const char *sql, char *ret, size_t size)
{
        _cleanup_(sql_freep) MYSQL_RES *result = NULL;
        MYSQL_ROW row;

        TRY(sql_query(w, m, sql, &result));
        row = result ? mysql_fetch_row(result) : NULL;
        snprintf(ret, size, "%s", row && row[0] ? row[0] : "");
        return 0;
}

int sql_is_read_only(struct work *w, MYSQL *m, bool *ret)
{
        char value[NAME_SIZE];
        int r;

        TRY(sql_get(w, m, "SELECT @@global.read_only", value, sizeof(value)));
        r = rows_parse_read_only(value);
        if (r < 0)
                return work_fail(w, ROWS_UNKNOWN_READ_ONLY, value);
        *ret = r > 0;
        return 0;
}

void sql_quote(MYSQL *m, const char *text, char *ret, size_t size)
{
        char escaped[2 * PATH_SIZE + 1];

        (void)mysql_real_escape_string(
                m, escaped, text,
                strnlen(text, (size < sizeof(escaped) ? size - 3 : sizeof(escaped) - 1) / 2));
        snprintf(ret, size, "'%s'", escaped);
}
