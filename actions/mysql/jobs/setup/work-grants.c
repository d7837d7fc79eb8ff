/* The statements by which an administrator makes our accounts, with all rights that they need and no others. */
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "actions/agent/jobs/advice.h"
#include "actions/mysql/base/base.h"
#include "actions/mysql/jobs/base/base.h"
#include "actions/mysql/jobs/jobs.h"
#include "election/base/cleanup.h"

enum {
        ACCOUNT_SIZE = NAME_SIZE + ADDRESS_SIZE + 8,
        STATEMENT_SIZE = 1024,
        QUOTED_SIZE = 2 * TEXT_SIZE + 3,
};

static void state(const char *format, ...) __attribute__((format(printf, 1, 2)));
static void state(const char *format, ...)
{
        char statement[STATEMENT_SIZE];
        va_list args;

        va_start(args, format);
        vsnprintf(statement, sizeof(statement), format, args); /* fits */
        va_end(args);
        advice_state(statement);
}

/* Prints one GRANT for all rights on the same object. */
static void state_rights(const char *account, const struct right *rights, unsigned version)
{
        const struct right *right = right_for(rights, version), *next;
        char names[STATEMENT_SIZE / 2] = "";

        for (; right; right = next) {
                size_t n = strlen(names);

                /* fits */
                snprintf(names + n, sizeof(names) - n, "%s%s", n > 0 ? ", " : "", right->names);
                next = right_for(right + 1, version);
                if (next && strcmp(right->on, next->on) == 0)
                        continue;
                state("GRANT %s ON %s TO %s;", names, right->on, account);
                names[0] = '\0';
        }
}

/* An existing account gets the same authentication, and keeps its other privileges. */
static void state_account(const char *account, const char *identified)
{
        state("CREATE USER IF NOT EXISTS %s IDENTIFIED %s;", account, identified);
        state("ALTER USER %s IDENTIFIED %s ACCOUNT UNLOCK;", account, identified);
}

static int quote_password(struct work *w, const struct dialect *d, char ret[static QUOTED_SIZE])
{
        char password[PASSWORD_SIZE];
        _cleanup_(sql_closep) MYSQL *m = mysql_init(NULL); /* only for quoting; it never connects */

        TRY(m ? password_read_for(w, d, password) : work_fail(w, "out of memory"));
        sql_quote(m, password, ret, QUOTED_SIZE);
        return 0;
}

/* As accounts_identify() does it under a password policy, which the server may have. */
static int state_member(struct work *w, const struct dialect *d, const char *account,
                        const char *quoted)
{
        char placeholder[PASSWORD_SIZE];

        TRY(password_invent(w, placeholder));
        state("CREATE USER IF NOT EXISTS %s IDENTIFIED BY '%s' ACCOUNT LOCK;", account,
              placeholder);
        if (d->family == FAMILY_MYSQL)
                state("ALTER USER %s IDENTIFIED BY %s %s;", account, quoted,
                      d->rights->password_options);
        else
                state("SET PASSWORD FOR %s = PASSWORD(%s);", account, quoted);
        state("ALTER USER %s %s ACCOUNT UNLOCK;", account, d->rights->password_options);
        return 0;
}

/* The option file has closed MySQL even for root. A replica stays closed: a write there would be errant. */
static void state_opening(void)
{
        state("SET @was_closed = @@global.super_read_only;");
        state("SET @closed = @was_closed AND EXISTS"
              " (SELECT 1 FROM performance_schema.replication_connection_configuration);");
        state("SET GLOBAL super_read_only = @closed;");
}

int work_grants(struct work *w)
{
        char quoted[QUOTED_SIZE], account[ACCOUNT_SIZE];
        const struct settings *s = w->settings;
        const struct rights *rights;
        struct options o;
        bool opens;

        TRY(options_read(w, &o));
        TRY(quote_password(w, o.dialect, quoted));
        rights = o.dialect->rights;
        state("SET SESSION " SQL_MODE ";"); /* how quotes and backslashes are read */
        opens = o.dialect->family == FAMILY_MYSQL && !w->order.has_primary;
        if (opens)
                state_opening();
        for (size_t i = 0; rights->preparation && rights->preparation[i]; i++)
                state("%s;", rights->preparation[i]);
        for (size_t i = 0; tables_sql[i]; i++)
                state("%s;", tables_sql[i]); /* a right to a table needs the table */
        snprintf(account, sizeof(account), "'%s'@'localhost'", s->user);
        state_account(account, rights->by_socket);
        state_rights(account, rights->agent, o.version);
        if (rights->revocation)
                state_rights(account, rights->revocation, o.version);
        if (s->may_flash_back && rights->flashback)
                state_rights(account, rights->flashback, o.version);
        if ((o.runs_events || o.has_general_log) && rights->scheduler)
                state("GRANT %s ON *.* TO %s;", rights->scheduler, account);
        state(GENERAL_LOG_OFF ";");
        if (o.dialect->family == FAMILY_MARIADB)
                state(SLOW_LOG_OFF ";");
        for (size_t i = 0; i < s->n_members; i++) {
                snprintf(account, sizeof(account), "'%s'@'%s'", s->replication_user,
                         s->members[i].address);
                TRY(state_member(w, o.dialect, account, quoted));
                state_rights(account, rights->members, o.version);
                state_rights(account, rights->monitor, o.version);
        }
        if (opens)
                state("SET GLOBAL super_read_only = @was_closed;");
        return 0;
}
