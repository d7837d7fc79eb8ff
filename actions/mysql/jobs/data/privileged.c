/*
 * MariaDB's read_only does not stop an account with READ_ONLY ADMIN, which is a part of ALL PRIVILEGES, and before
 * version 12 there is no stricter mode. What such an account writes to a standby is acknowledged, and never reaches the
 * master. So that one privilege is revoked.
 *
 * The master revokes it too, or it would be open from the moment it returns as a standby. Each server does so outside
 * of the binary log: a logged REVOKE would stop a standby that lacks the account.
 */
#include "actions/mysql/jobs/data/data.h"

#include <mysqld_error.h>
#include <stdio.h>
#include <string.h>

#include "actions/mysql/jobs/base/base.h"
#include "election/base/cleanup.h"
#include "election/base/words.h"

enum { COLUMN_ACCOUNT, COLUMN_SESSIONS };

enum { SUPER_OBEYS_SINCE = 101100 };

/*
 * Only this table also has the roles. Bit 33 is READ_ONLY ADMIN, and bit 15 is SUPER, which implies it in an entry that
 * a version before 10.11 has written. The machine's own administrators keep it.
 */
#define ACCESS "cast(json_value(priv, '$.access') AS UNSIGNED)"
#define HAS_SUPER "(" ACCESS " >> 15 & 1)"
#define IS_PRIVILEGED                                                                              \
        "(" ACCESS " >> 33 & 1 OR " HAS_SUPER " AND"                                               \
        " coalesce(json_value(priv, '$.version_id'), 0) < if(@@version RLIKE '^10[.]([5-9]|10)[.]', 100502, 101100))"
#define ADMINISTRATORS "('root', 'debian-sys-maint')"
/* The second column is a condition for the sessions that may have the privilege. Who has taken a role is not shown. */
#define ACCOUNTS_WHERE                                                                                          \
        "SELECT if(host <> '', concat(quote(user), '@', quote(host)), if(user = 'PUBLIC', user, quote(user)))," \
        " CASE WHEN user IN ('', 'PUBLIC') THEN 'true' WHEN host <> '' THEN concat('user = ', quote(user))"     \
        " ELSE 'user IN (SELECT user FROM mysql.roles_mapping)' END FROM mysql.global_priv"                     \
        " WHERE NOT (host = 'localhost' AND user IN " ADMINISTRATORS ")"                                        \
        " AND concat(user, '@', host) <> current_user() AND NOT (host = '' AND user <> 'PUBLIC' AND user IN"    \
        " (SELECT role_name FROM information_schema.enabled_roles WHERE role_name IS NOT NULL)) AND "

static int may_revoke(struct work *w, MYSQL *m, bool *ret)
{
        char found[8];

        TRY(sql_get(
                w, m,
                "SELECT 1 FROM information_schema.user_privileges WHERE is_grantable = 'YES'"
                " AND grantee = concat('''', replace(current_user(), '@', '''@'''), '''')"
                " UNION SELECT 1 FROM information_schema.enabled_roles WHERE role_name <> 'PUBLIC'",
                found, sizeof(found)));
        *ret = found[0] != '\0';
        return 0;
}

/* The privileges that "failoverctl grants" of version 1.2 has given do not show the accounts. */
static bool is_hidden(struct work *w, MYSQL *m)
{
        if (mysql_errno(m) != ER_TABLEACCESS_DENIED_ERROR)
                return false;
        w->error[0] = '\0';
        return true;
}

/* A session keeps the global privileges that it had at its login. A master's end before it becomes a standby. */
static int end_sessions(struct work *w, MYSQL *m, const char *condition)
{
        bool is_standby = false;

        TRY(sql_is_read_only(w, m, &is_standby));
        if (!is_standby)
                return 0;
        return clients_end_listed(
                w, m,
                work_text(
                        "SELECT id FROM information_schema.processlist WHERE %s"
                        " AND user NOT IN ('system user', 'event_scheduler') AND command <> 'Daemon'"
                        " AND command NOT LIKE 'Binlog Dump%%' AND NOT (host = 'localhost' AND"
                        " (user IN " ADMINISTRATORS
                        " OR user = substring_index(current_user(), '@', 1)))",
                        condition));
}

int work_revoke_privileged(struct work *w)
{
        _cleanup_(sql_closep) MYSQL *m = NULL;
        _cleanup_(sql_freep) MYSQL_RES *accounts = NULL;
        bool may = false;
        int r;

        TRY(sql_connect_here(w, &m));
        r = sql_query(w, m, ACCOUNTS_WHERE IS_PRIVILEGED, &accounts);
        if (r < 0)
                return is_hidden(w, m) ? 0 : r;
        if (mysql_num_rows(accounts) == 0)
                return 0;
        TRY(may_revoke(w, m, &may));
        TRY(sql_run(w, m, "SET SESSION sql_log_bin = OFF, lock_wait_timeout = 1"));
        for (MYSQL_ROW row; may && (row = mysql_fetch_row(accounts));) {
                TRY(sql_run(w, m, "REVOKE READ_ONLY ADMIN ON *.* FROM %s", row[COLUMN_ACCOUNT]));
                TRY(end_sessions(w, m, row[COLUMN_SESSIONS]));
                work_log("info",
                         "revoked READ_ONLY ADMIN from %s, so that it cannot write to a standby",
                         row[COLUMN_ACCOUNT]);
        }
        return 0;
}

int privileged_describe_rest(struct work *w, MYSQL *m, char ret[static TEXT_SIZE])
{
        char accounts[HAZARDS_LIST_SIZE];
        bool may = false;
        int r;

        ret[0] = '\0';
        if (sql_dialect(m)->family != FAMILY_MARIADB)
                return 0;
        TRY(may_revoke(w, m, &may));
        r = hazards_list(w, m, ACCOUNTS_WHERE IS_PRIVILEGED, accounts);
        if (r < 0 && !is_hidden(w, m))
                return r;
        if (r < 0 || (accounts[0] != '\0' && !may)) {
                words_print(ret, TEXT_SIZE,
                            "%s %s can write to a standby; run: failoverctl grants %s | mariadb",
                            r < 0 ? "cannot check which" : "despite read_only,",
                            r < 0 ? "accounts" : accounts, w->settings->service);
                return 0;
        }
        if (dialect_version_number(mysql_get_server_info(m)) >= SUPER_OBEYS_SINCE)
                return 0;
        TRY(hazards_list(w, m, ACCOUNTS_WHERE HAS_SUPER, accounts));
        if (accounts[0] != '\0')
                words_print(
                        ret, TEXT_SIZE,
                        "despite read_only, %s can write to a standby; revoke SUPER on the master",
                        accounts);
        return 0;
}

int privileged_describe_revocation(struct work *w, MYSQL *m, char ret[static TEXT_SIZE])
{
        char accounts[HAZARDS_LIST_SIZE];

        TRY(privileged_describe_rest(w, m, ret));
        if (ret[0] != '\0' || sql_dialect(m)->family != FAMILY_MARIADB)
                return 0;
        TRY(hazards_list(w, m, ACCOUNTS_WHERE IS_PRIVILEGED, accounts));
        if (accounts[0] != '\0')
                words_print(
                        ret, TEXT_SIZE,
                        "failoverd will revoke READ_ONLY ADMIN from %s, who could otherwise write to a standby",
                        accounts);
        return 0;
}
