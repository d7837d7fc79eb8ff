/* "failoverctl verify": compares the tables of each standby with those of the master. */
#include <errmsg.h>
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "actions/agent/jobs/advice.h"
#include "actions/mysql/jobs/base/base.h"
#include "actions/mysql/jobs/data/data.h"
#include "actions/mysql/jobs/jobs.h"
#include "election/base/cleanup.h"

#define READ_RIGHTS "SELECT, LOCK TABLES ON *.*"

/* The other engines keep no rows of their own. */
/* clang-format off */
#define TABLES \
        "SELECT concat(" QUOTED("table_schema") ", '.', " QUOTED("table_name") ")," \
        " concat('table_schema = ', quote(table_schema), ' AND table_name = ', quote(table_name))," \
        " engine = 'InnoDB', if(table_type = 'BASE TABLE', '', ' FOR SYSTEM_TIME ALL')" \
        " FROM information_schema.tables WHERE table_type IN ('BASE TABLE', 'SYSTEM VERSIONED')" \
        " AND table_schema NOT IN ('mysql', 'sys', 'performance_schema', 'information_schema')" \
        " AND upper(ifnull(engine, '')) NOT IN ('BLACKHOLE', 'FEDERATED', 'MRG_MYISAM')" \
        " ORDER BY table_schema, table_name"
/* clang-format on */

enum { LAG_SECONDS = 30 };

struct verify {
        struct work *work;
        MYSQL *master; /* as the replication user */
        MYSQL *here; /* has made the temporary account; or NULL */
        struct sql_login reader;
};

/* --- An account that can read. The replication user cannot, unless an administrator has allowed it. */

/* If this run is cut off, the master's agent drops the account: see accounts_sweep(). */
static int make_reader(struct verify *v)
{
        struct work *w = v->work;
        const struct settings *s = w->settings;
        int r = 0;

        TRY(password_invent(w, v->reader.password));
        TRY(accounts_refuse_to_wait(w, v->here));
        TRY(accounts_drop_reader(w, v->here));
        for (size_t i = 0; r == 0 && i < s->n_members; i++) {
                const char *account = work_text(ACCOUNTS_READER "@'%s'", s->members[i].address);

                r = accounts_identify(w, v->here, account, v->reader.password);
                if (r == 0)
                        r = sql_run(w, v->here, "ALTER USER %s ACCOUNT UNLOCK", account);
                if (r == 0)
                        r = sql_run(w, v->here, "GRANT " READ_RIGHTS " TO %s", account);
        }
        if (r < 0)
                return work_fail(
                        w,
                        "cannot create an account to read with (%.100s): GRANT " READ_RIGHTS
                        " to the accounts of %s",
                        work_text("%s", w->error), s->replication_user);
        v->reader.user = ACCOUNTS_READER;
        return 0;
}

static int find_reader(struct verify *v)
{
        _cleanup_(sql_closep) MYSQL *here = NULL;
        struct work *w = v->work;
        char answer[8];

        TRY(sql_get(
                w, v->master,
                "SELECT count(*) FROM information_schema.user_privileges WHERE privilege_type IN ('SELECT', 'LOCK TABLES')"
                " AND grantee = concat('''', replace(current_user(), '@', '''@'''), '''')",
                answer, sizeof(answer)));
        if (strcmp(answer, "2") == 0) {
                v->reader.user = w->settings->replication_user;
                snprintf(v->reader.password, sizeof(v->reader.password), "%s", v->master->passwd);
                return 0;
        }
        if (strcmp(w->order.primary.name, w->settings->node) != 0)
                return work_fail(w, "run this on the master, %s", w->order.primary.name);
        TRY(sql_connect_here(w, &here));
        TRY(sql_get(w, here, "SELECT get_lock('" ACCOUNTS_READER "', 2)", answer, sizeof(answer)));
        if (strcmp(answer, "1") != 0)
                return work_fail(w, "another verify is running");
        v->here = TAKE_PTR(here);
        return make_reader(v);
}

/* --- A standby */

struct totals {
        const struct member *standby;
        unsigned n_tables, n_same, n_different;
};

static bool is_lost(MYSQL *m)
{
        return mysql_errno(m) >= CR_MIN_ERROR && mysql_errno(m) <= CR_MAX_ERROR;
}

/* If one table cannot be compared, the others still are, unless the standby itself has failed. */
static int verify_table(const struct pair *p, MYSQL_ROW row, struct totals *t)
{
        static const char *const words[][2] = {
                [DIFFERENCE_ROWS] = { "has different rows", "than" },
                [DIFFERENCE_COLUMNS] = { "has different columns", "than" },
                [DIFFERENCE_MISSING] = { "is missing", "but exists" },
                [DIFFERENCE_EXTRA] = { "exists", "but not" },
        };
        const struct table table = { row[0], row[1], row[2] && strcmp(row[2], "1") == 0, row[3] };
        struct work *w = p->work;
        enum difference difference = DIFFERENCE_NONE;

        t->n_tables++;
        if (compare_table(p, &table, &difference) < 0) {
                advice_find(VERDICT_WARNING, NULL, "%s on %s was not compared: %s", table.name,
                            t->standby->name, w->error);
                return is_lost(p->master) || is_lost(p->standby)
                               ? work_fail(w, "a connection was lost")
                               : compare_await(p, LAG_SECONDS);
        }
        if (difference == DIFFERENCE_NONE) {
                t->n_same++;
                return 0;
        }
        advice_find(VERDICT_DIFFERENT, NULL, "%s %s on %s %s on %s", table.name,
                    words[difference][0], t->standby->name, words[difference][1],
                    w->order.primary.name);
        t->n_different++;
        return 0;
}

/* The master's tables, and then those that only the standby has. */
static int verify_tables(const struct pair *p, struct totals *t)
{
        _cleanup_(sql_freep) MYSQL_RES *ours = NULL;
        _cleanup_(sql_freep) MYSQL_RES *theirs = NULL;
        _cleanup_(freep) char *found = NULL;

        TRY(sql_query(p->work, p->master, TABLES, &ours));
        TRY(sql_query(p->work, p->standby, TABLES, &theirs));
        for (MYSQL_ROW row; (row = mysql_fetch_row(ours));)
                TRY(verify_table(p, row, t));
        for (MYSQL_ROW row; (row = mysql_fetch_row(theirs));) {
                TRY(sql_get_whole(p->work, p->master, &found,
                                  "SELECT 1 FROM information_schema.tables WHERE %s", row[1]));
                if (found[0] == '\0')
                        TRY(verify_table(p, row, t));
        }
        return 0;
}

static void note_result(struct work *w, const struct totals *t)
{
        struct work own = *w; /* keeps the error of the comparison */

        if (differences_note(&own, t->standby, t->n_different > 0) < 0)
                advice_find(VERDICT_WARNING, NULL, "status will not show the result for %s: %s",
                            t->standby->name, own.error);
}

static int verify_standby(const struct verify *v, const struct member *standby, MYSQL *there)
{
        _cleanup_(sql_closep) MYSQL *on_master = NULL;
        _cleanup_(sql_closep) MYSQL *on_standby = NULL;
        struct work *w = v->work;
        struct totals t = { .standby = standby };
        int r = compare_await(&(struct pair){ w, v->master, there },
                              LAG_SECONDS); /* for the account */

        if (r == 0)
                r = sql_connect_as(w, &w->order.primary, &v->reader, &on_master);
        if (r == 0)
                r = sql_connect_as(w, standby, &v->reader, &on_standby);
        if (r == 0)
                r = verify_tables(&(struct pair){ w, on_master, on_standby }, &t);
        if (r == 0)
                advice_find(t.n_same == t.n_tables ? VERDICT_OK : VERDICT_WARNING, NULL,
                            "%u of %u tables are the same on %s as on %s", t.n_same, t.n_tables,
                            standby->name, w->order.primary.name);
        if (t.n_different > 0 || (r == 0 && t.n_same == t.n_tables))
                note_result(w, &t);
        return r;
}

static int connect_standby(struct work *w, const struct member *standby, MYSQL **ret)
{
        struct replica replica;

        TRY(sql_connect_member(w, standby, ret));
        TRY(replica_read(w, *ret, &replica));
        if (!replica.is_connected || !replica.applies)
                return work_fail(w, "it is not replicating");
        return replica.delay_seconds > 0 ? work_fail(w, "it is delayed") : 0;
}

static int verify_members(struct verify *v)
{
        struct work *w = v->work;
        const struct settings *s = w->settings;

        for (const struct member *m = s->members; m < s->members + s->n_members; m++) {
                _cleanup_(sql_closep) MYSQL *there = NULL;
                int r;

                if (strcmp(m->name, w->order.primary.name) == 0)
                        continue;
                r = connect_standby(w, m, &there);
                /*
                 * Create the account only once a standby has answered: without one, that commit could wait
                 * for ever.
                 */
                if (r == 0 && !v->reader.user && find_reader(v) < 0)
                        return -EIO;
                if (r < 0 || verify_standby(v, m, there) < 0)
                        advice_find(VERDICT_WARNING, NULL, "%s was not compared: %s", m->name,
                                    w->error);
        }
        return 0;
}

int work_verify(struct work *w)
{
        _cleanup_(sql_closep) MYSQL *master = NULL;
        struct verify v = { .work = w };
        int r;

        if (!w->order.has_primary)
                return work_fail(w, "no master is known; see: failoverctl status");
        if (w->settings->n_members < 2)
                return work_fail(w, "the service has no standby");
        w->order.deadline = INSTANT_FOREVER;
        TRY(sql_connect_member(w, &w->order.primary, &master));
        v.master = master;
        r = verify_members(&v);
        if (v.here && v.reader.user && accounts_drop_reader(w, v.here) < 0)
                advice_find(VERDICT_WARNING, NULL,
                            "the account " ACCOUNTS_READER
                            " is left for the master's agent to drop: %s",
                            w->error);
        sql_closep(&v.here);
        return r;
}
