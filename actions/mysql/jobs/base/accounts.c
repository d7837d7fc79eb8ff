/*
 * Maintains the members' replication accounts on the master. Each change is a transaction that all standbys
 * get, so only what differs is changed.
 */
#include "actions/mysql/jobs/base/base.h"

#include <errno.h>
#include <openssl/sha.h>
#include <stdio.h>
#include <string.h>

#include "actions/mysql/base/base.h"
#include "election/base/cleanup.h"
#include "system/files.h"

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

/* --- Passwords */

enum { HASH_SIZE = 2 * SHA_DIGEST_LENGTH + 2 };

/* As MariaDB's PASSWORD(). */
static void hash_password(const char *password, char ret[static HASH_SIZE])
{
        unsigned char once[SHA_DIGEST_LENGTH], twice[SHA_DIGEST_LENGTH];

        SHA1((const unsigned char *)password, strlen(password), once);
        SHA1(once, sizeof(once), twice);
        ret[0] = password[0] != '\0' ? '*' : '\0';
        mysql_hex_string(ret + 1, (const char *)twice, sizeof(twice));
}

/*
 * A password policy needs the password in clear, which must stay out of the binary log. MariaDB hides
 * it only in SET PASSWORD. MySQL 8.0 does not hide it in CREATE USER if the account exists.
 */
static int identify_under_policy(struct work *w, MYSQL *m, const char *account, const char *quoted)
{
        char placeholder[PASSWORD_SIZE];

        TRY(password_invent(w, placeholder));
        TRY(sql_run(w, m, "CREATE USER IF NOT EXISTS %s IDENTIFIED BY '%s' ACCOUNT LOCK", account,
                    placeholder));
        if (sql_dialect(m)->family == FAMILY_MYSQL)
                return sql_run_secretly(w, m, "ALTER USER %s IDENTIFIED BY %s %s", account, quoted,
                                        rights_mysql.password_options);
        return sql_run_secretly(w, m, "SET PASSWORD FOR %s = PASSWORD(%s)", account, quoted);
}

int accounts_identify(struct work *w, MYSQL *m, const char *account, const char *password)
{
        char quoted[2 * TEXT_SIZE + 3], hash[HASH_SIZE], policy[8];

        sql_quote(m, password, quoted, sizeof(quoted));
        /* It would accept a hash, and skip the administrator's policy. */
        if (sql_dialect(m)->family == FAMILY_MYSQL)
                return identify_under_policy(w, m, account, quoted);
        TRY(sql_get(w, m,
                    "SELECT 1 FROM information_schema.plugins"
                    " WHERE plugin_type = 'PASSWORD VALIDATION' AND plugin_status = 'ACTIVE'",
                    policy, sizeof(policy)));
        if (policy[0] != '\0')
                return identify_under_policy(w, m, account, quoted);
        hash_password(password, hash);
        TRY(sql_run(w, m, "CREATE USER IF NOT EXISTS %s IDENTIFIED BY PASSWORD '%s' ACCOUNT LOCK",
                    account, hash));
        return sql_run(w, m, "ALTER USER %s IDENTIFIED BY PASSWORD '%s'", account, hash);
}

/* --- The members */

#define IS_ACCOUNT "concat('''', user, '''@''', host, '''') = \"%s\""

/* These two return 1 if it is unlocked and has the password, 0 if not, or fail the job. */
static int mariadb_has(struct work *w, MYSQL *m, const char *account, const char *password)
{
        _cleanup_(freep) char *found = NULL;
        char hash[HASH_SIZE];

        TRY(sql_get_whole(
                w, m, &found,
                "SELECT coalesce(max(coalesce(json_value(priv, '$.authentication_string'), '')), 'none')"
                " FROM mysql.global_priv WHERE " IS_ACCOUNT
                " AND NOT json_contains(priv, '{\"account_locked\": true}')",
                account));
        hash_password(password, hash);
        return strcmp(found, hash) == 0;
}

static int mysql_has(struct work *w, MYSQL *m, const char *account, bool is_stale)
{
        _cleanup_(freep) char *found = NULL;

        TRY(sql_get_whole(w, m, &found,
                          "SELECT 1 FROM mysql.user WHERE " IS_ACCOUNT " AND account_locked = 'N'",
                          account));
        return !is_stale && found[0] != '\0';
}

/* MySQL keeps no hash that can be compared. New accounts would not mend TLS, or a full or silent server. */
static bool rejects_password(struct work *w, const struct member *self)
{
        _cleanup_(sql_closep) MYSQL *login = NULL;
        int r = sql_connect_member(w, self, &login);
        bool rejects = r < 0 && r != -EPROTO && !w->is_server_full && r != -EHOSTUNREACH;

        w->error[0] = '\0';
        return rejects;
}

int accounts_have_password(struct work *w, bool *ret)
{
        const struct member *self = settings_self(w->settings);
        _cleanup_(sql_closep) MYSQL *login = NULL;
        struct work trial = *w;
        int r;

        if (!self)
                return work_fail(w, "this node is not among the members");
        trial.passfile = w->settings->passfile;
        r = sql_connect_member(&trial, self, &login);
        *ret = r == 0;
        /* A server that is full, or hidden behind NAT, does not say. */
        if (r < 0 && r != -EKEYREJECTED)
                *ret = w->protection.terms.demands_password;
        return 0;
}

/* Returns 1 if a commit would now wait for a standby, 0 if not, or fails the job. */
static int would_wait(struct work *w, MYSQL *m)
{
        unsigned long is_on, n_standbys;

        TRY(semi_sync_get_status(w, m, SEMI_SYNC_SOURCE, "status", &is_on));
        TRY(semi_sync_get_status(w, m, SEMI_SYNC_SOURCE, "clients", &n_standbys));
        return is_on &&
               (n_standbys == 0 || n_standbys < w->sync->number || semi_sync_is_stuck(w, m));
}

static int put_off(struct work *w)
{
        return work_fail(w, "cannot update the accounts until a synchronous standby is back");
}

int accounts_refuse_to_wait(struct work *w, MYSQL *m)
{
        int r = would_wait(w, m);

        return r > 0 ? put_off(w) : r;
}

/*
 * Creates or repairs @account. One whose creation was interrupted is still locked. An existing one keeps the
 * privileges that the administrator has added.
 */
static int make_one(struct work *w, MYSQL *m, const char *account, const char *password)
{
        TRY(accounts_identify(w, m, account, password));
        TRY(grant(w, m, account));
        return sql_run(w, m, "ALTER USER %s %s ACCOUNT UNLOCK", account,
                       sql_dialect(m)->rights->password_options);
}

/* Returns 1 if the account exists, 0 if not, or fails the job. */
static int exists(struct work *w, MYSQL *m, const char *account)
{
        char count[8];

        TRY(sql_get(w, m, work_text("SELECT count(*) FROM mysql.user WHERE " IS_ACCOUNT, account),
                    count, sizeof(count)));
        return strcmp(count, "0") != 0;
}

/*
 * The standby that commits wait for may be the one at the new address. Outside of the binary log, its account waits
 * for nobody. The file at @note has it made once more later, so that the standbys get it too.
 */
static int make_unlogged(struct work *w, MYSQL *m, const char *account, const char *password,
                         const char *note)
{
        int r = file_exists(note) ? 0 : exists(w, m, account);

        if (r != 0)
                return r < 0 ? r : put_off(w);
        TRY(work_touch(w, note));
        TRY(sql_run(w, m, "SET SESSION sql_log_bin = OFF"));
        r = make_one(w, m, account, password);
        TRY(sql_run(w, m, "SET SESSION sql_log_bin = ON"));
        return r;
}

static int let_in(struct work *w, MYSQL *m, const char *account, const char *password,
                  bool is_stale)
{
        const char *note = work_state_file(w, work_text("unlogged-%s", account));
        int is_right = sql_dialect(m)->family == FAMILY_MYSQL
                               ? mysql_has(w, m, account, is_stale)
                               : mariadb_has(w, m, account, password);
        int waits;

        if (is_right < 0 || (is_right && !file_exists(note)))
                return is_right;
        waits = w->sync->number > 0 ? would_wait(w, m) : 0;
        if (waits != 0)
                return waits < 0 || is_right ? waits : make_unlogged(w, m, account, password, note);
        TRY(make_one(w, m, account, password));
        return work_remove(w, note);
}

/* Whether the agent may manage accounts. If not, the administrator creates them with "failoverctl grants". */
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
        int r = exists(w, m, account);

        if (r != 0)
                return r;
        return work_fail(
                w, "there is no account %s, and %s may not create it; see: failoverctl grants %s",
                account, w->settings->user, w->settings->service);
}

/* @is_stale: the accounts are known to have another password. */
static int make_each(struct work *w, MYSQL *m, bool is_stale)
{
        char password[PASSWORD_SIZE], account[NAME_SIZE + ADDRESS_SIZE + 8];
        const struct member *self = settings_self(w->settings), *member;
        const struct settings *s = w->settings;
        bool may = false;
        int r;

        TRY(password_read_for(w, sql_dialect(m), password));
        TRY(may_make(w, m, &may));
        r = self ? password_read_at(w, self, password) : 0;
        if (r < 0 && r != -EKEYREJECTED)
                return 0; /* during a change, and it is unknown which password is in force */
        if (may && !is_stale && sql_dialect(m)->family == FAMILY_MYSQL)
                is_stale = !self || rejects_password(w, self);
        /*
         * This node needs an account too, since the accounts replicate. It comes last, because our test login
         * uses it: if that works, all the others are done.
         */
        for (size_t i = 0; i <= s->n_members; i++) {
                member = i < s->n_members ? &s->members[i] : self;
                if (!member || (member == self && i < s->n_members))
                        continue;
                snprintf(account, sizeof(account), "'%s'@'%s'", s->replication_user,
                         member->address);
                TRY(may ? let_in(w, m, account, password, is_stale) : check(w, m, account));
        }
        return 0;
}

#define LOCK "'failoverd.accounts'"

/* Without the lock, a job that finds the old password in force could undo a change under way. */
static int make_under_lock(struct work *w, MYSQL *m, bool is_stale)
{
        char is_locked[8];
        int r;

        TRY(sql_get(w, m, "SELECT get_lock(" LOCK ", 5)", is_locked, sizeof(is_locked)));
        if (strcmp(is_locked, "1") != 0)
                return work_fail(w, "cannot update the accounts: another session holds " LOCK);
        r = make_each(w, m, is_stale);
        (void)mysql_query(m, "DO release_lock(" LOCK ")"); /* the session may outlast the job */
        return r;
}

int accounts_make(struct work *w, MYSQL *m)
{
        return make_under_lock(w, m, false);
}

int accounts_change_password(struct work *w, MYSQL *m)
{
        bool may = false;

        TRY(may_make(w, m, &may));
        if (may)
                return make_under_lock(w, m, true);
        return work_fail(
                w, "all members have the new password; to set it, run: failoverctl grants %s | %s",
                w->settings->service, sql_dialect(m)->rights->client);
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
        if (accounts[0] == '\0')
                return 0;
        TRY(accounts_refuse_to_wait(w, m));
        return sql_run(w, m, "DROP USER IF EXISTS %s", accounts);
}

/* The lock ends with the session @m. */
int accounts_sweep(struct work *w, MYSQL *m)
{
        char is_left[8];

        TRY(sql_get(w, m, "SELECT if(count(*) > 0, get_lock('" ACCOUNTS_READER "', 0), 0) " READERS,
                    is_left, sizeof(is_left)));
        return strcmp(is_left, "1") != 0 ? 0 : accounts_drop_reader(w, m);
}
