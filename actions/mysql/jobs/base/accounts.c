/* Each change is a transaction that all standbys get, so only what differs is changed. */
#include "actions/mysql/jobs/base/base.h"

#include <stdio.h>
#include <string.h>

#include "actions/mysql/base/base.h"
#include "election/base/cleanup.h"

static int grant_each(struct work *w, MYSQL *m, const char *account, const struct right *right)
{
        const unsigned version = dialect_version_number(mysql_get_server_info(m));

        for (; (right = right_for(right, version)); right++)
                TRY(sql_run(w, m, "GRANT %s ON %s TO %s", right->names, right->on, account));
        return 0;
}

static int grant(struct work *w, MYSQL *m, const char *account)
{
        const struct rights *rights = sql_dialect(m)->rights;

        TRY(grant_each(w, m, account, rights->members));
        return grant_each(w, m, account, rights->monitor);
}

/* --- MariaDB */

static int has_account(struct work *w, MYSQL *m, const char *account, const char *password,
                       bool *ret)
{
        char sql[1024], same[8];
        int r;

        snprintf(
                sql, sizeof(sql),
                "SELECT count(*) FROM mysql.global_priv WHERE concat('''', user, '''@''', host, '''') = \"%s\""
                " AND coalesce(json_value(priv, '$.authentication_string'), '') = password(%s)",
                account, password);
        r = sql_get(w, m, sql, same, sizeof(same));
        *ret = strcmp(same, "0") != 0;
        return r;
}

static int let_into_mariadb(struct work *w, MYSQL *m, const char *account, const char *password)
{
        bool is_there = false;

        TRY(has_account(w, m, account, password, &is_there));
        if (is_there)
                return 0;
        TRY(sql_run(w, m, "CREATE OR REPLACE USER %s IDENTIFIED BY %s %s", account, password,
                    rights_mariadb.password_options));
        return grant(w, m, account);
}

/* --- MySQL */

/*
 * It keeps no password that can be compared, so this one is tried, from this machine. A server that
 * wants TLS refuses every account, and making them anew would not help.
 */
static bool is_let_in(struct work *w)
{
        const struct member *self = settings_self(w->settings);
        _cleanup_(sql_closep) MYSQL *m = NULL;
        bool wants_tls;

        if (self && sql_connect_member(w, self, &m) == 0)
                return true;
        wants_tls = self && sql_wants_tls(w->error);
        w->error[0] = '\0';
        return wants_tls;
}

/* One that was cut off on its way is locked. */
static int let_into_mysql(struct work *w, MYSQL *m, const char *account, const char *password)
{
        char sql[512], is_there[8];

        snprintf(
                sql, sizeof(sql),
                "SELECT count(*) FROM mysql.user WHERE concat('''', user, '''@''', host, '''') = \"%s\""
                " AND account_locked = 'N'",
                account);
        TRY(sql_get(w, m, sql, is_there, sizeof(is_there)));
        if (strcmp(is_there, "1") == 0 && is_let_in(w))
                return 0;
        TRY(sql_run(w, m, "CREATE USER IF NOT EXISTS %s IDENTIFIED BY %s %s ACCOUNT LOCK", account,
                    password, rights_mysql.password_options));
        TRY(grant(w, m, account));
        return sql_run(w, m, "ALTER USER %s IDENTIFIED BY %s %s ACCOUNT UNLOCK", account, password,
                       rights_mysql.password_options);
}

/* --- All */

/* An administrator who keeps that to himself has made them by what "failoverctl grants" prints. */
static int may_make(struct work *w, MYSQL *m, bool *ret)
{
        char may[8];
        int r;

        r = sql_get(
                w, m,
                "SELECT count(*) FROM information_schema.user_privileges WHERE privilege_type = 'CREATE USER'"
                " AND grantee = concat('''', replace(current_user(), '@', '''@'''), '''')",
                may, sizeof(may));
        *ret = strcmp(may, "0") != 0;
        return r;
}

static int check(struct work *w, MYSQL *m, const char *account)
{
        char sql[512], is_there[8];

        snprintf(
                sql, sizeof(sql),
                "SELECT count(*) FROM mysql.user WHERE concat('''', user, '''@''', host, '''') = \"%s\"",
                account);
        TRY(sql_get(w, m, sql, is_there, sizeof(is_there)));
        if (strcmp(is_there, "0") != 0)
                return 0;
        return work_fail(
                w, "there is no account %s, and %s may not create it; see: failoverctl grants %s",
                account, w->settings->user, w->settings->service);
}

int accounts_make(struct work *w, MYSQL *m)
{
        char password[PASSWORD_SIZE], quoted[2 * TEXT_SIZE + 3],
                account[NAME_SIZE + ADDRESS_SIZE + 8];
        const struct member *self = settings_self(w->settings), *member;
        const struct settings *s = w->settings;
        bool may = false;

        TRY(password_read_for(w, sql_dialect(m), password));
        TRY(may_make(w, m, &may));
        sql_quote(m, password, quoted, sizeof(quoted));
        /* Also for this machine, because whoever is copied from it has the same accounts; last, because it is the one tried. */
        for (size_t i = 0; i <= s->n_members; i++) {
                member = i < s->n_members ? &s->members[i] : self;
                if (!member || (member == self && i < s->n_members))
                        continue;
                snprintf(account, sizeof(account), "'%s'@'%s'", s->replication_user,
                         member->address);
                if (!may)
                        TRY(check(w, m, account));
                else if (sql_dialect(m)->family == FAMILY_MYSQL)
                        TRY(let_into_mysql(w, m, account, quoted));
                else
                        TRY(let_into_mariadb(w, m, account, quoted));
        }
        return 0;
}

/* --- The account of "failoverctl verify" */

#define READERS "FROM mysql.user WHERE user = '" ACCOUNTS_READER "'"

int accounts_drop_reader(struct work *w, MYSQL *m)
{
        _cleanup_(freep) char *accounts = NULL;
        bool is_read_only = true;

        TRY(sql_get_whole(w, m, &accounts,
                          "SELECT group_concat(quote(user), '@', quote(host)) " READERS));
        TRY(sql_is_read_only(w, m, &is_read_only));
        if (is_read_only)
                return work_fail(w, "the server on %s is read-only", w->settings->node);
        return accounts[0] == '\0' ? 0 : sql_run(w, m, "DROP USER IF EXISTS %s", accounts);
}

/* The lock ends with the session @m. */
int accounts_sweep(struct work *w, MYSQL *m)
{
        char is_left[8];

        TRY(sql_get(w, m, "SELECT if(count(*) > 0, get_lock('" ACCOUNTS_READER "', 0), 0) " READERS,
                    is_left, sizeof(is_left)));
        return strcmp(is_left, "1") != 0 ? 0 : accounts_drop_reader(w, m);
}
