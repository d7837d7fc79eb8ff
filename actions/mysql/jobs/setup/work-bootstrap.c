/* Jobs that make a server one of failoverd's: our own tables, and accounts for the other members. */
#include <stdio.h>
#include <string.h>
#include <sys/random.h>

#include "actions/agent/jobs/listen.h"
#include "actions/mysql/base/base.h"
#include "actions/mysql/jobs/base/base.h"
#include "actions/mysql/jobs/data/data.h"
#include "actions/mysql/jobs/jobs.h"
#include "actions/mysql/jobs/rejoin/rejoin.h"
#include "actions/mysql/jobs/setup/setup.h"
#include "election/base/cleanup.h"
#include "election/base/status/conditions.h"
#include "system/files.h"

/* --- A new master */

/*
 * Fails if clients wait for a global lock, since our writes would too. The timeout covers a lock that comes
 * later.
 */
static int look_for_global_lock(struct work *w, MYSQL *m)
{
        char waiting[16] = "0";

        TRY(sql_run(w, m, "SET SESSION lock_wait_timeout = 2"));
        TRY(sql_get(
                w, m,
                "SELECT count(*) FROM information_schema.processlist WHERE state IN"
                " ('Waiting for global read lock', 'Waiting for backup lock', 'Waiting for commit lock')"
                " AND NOT " SESSION_IS_OURS,
                waiting, sizeof(waiting)));
        if (strcmp(waiting, "0") == 0)
                return 0;
        return work_fail(
                w,
                "%s clients are waiting to write: a session has locked all tables, perhaps for a backup",
                waiting);
}

static void add_hazard(struct findings *found, unsigned flag, const char *text)
{
        /* Accounts are only a note: what they write to a standby is found and saved, so no data are at risk. */
        const char *label = flag == HAZARD_ACCOUNTS ? REASON_NOTE_PREFIX : "";

        if (text[0] == '\0')
                return;
        if (found->hazards == 0)
                snprintf(found->hazard, TEXT_SIZE, "%s%.*s", label, TEXT_SIZE - 7, text);
        found->hazards |= flag;
}

static int look_for_hazards(struct work *w, MYSQL *m)
{
        struct hazard_texts *t = &w->found->hazard_texts;
        int r;

        TRY(differences_describe(w, m, t->difference));
        add_hazard(w->found, HAZARD_DIFFERENCE, t->difference);
        hazards_describe_tables(w, sql_dialect(m), t->tables);
        add_hazard(w->found, HAZARD_TABLES, t->tables);
        r = privileged_describe_rest(w, m, t->accounts);
        add_hazard(w->found, HAZARD_ACCOUNTS, t->accounts);
        w->found->knows_hazards = true;
        return r;
}

/* A job that has failed with @r keeps its error, but must not hide a hazard. */
static int end_with_hazards(struct work *w, MYSQL *m, int r)
{
        struct work own = *w;

        if (r >= 0)
                return look_for_hazards(w, m);
        if (m)
                (void)look_for_hazards(&own, m);
        return r;
}

int work_keep_settled(struct work *w)
{
        _cleanup_(sql_closep) MYSQL *m = NULL;
        int r;

        r = sql_connect_here(w, &m);
        if (r == 0)
                r = semi_sync_follow(w, m, w->order.details->waits_for_standbys);
        if (r == 0)
                r = look_for_global_lock(w, m);
        if (r == 0 && !w->order.is_routine)
                r = accounts_make(w, m);
        if (r == 0)
                r = events_note(w, m);
        if (r == 0)
                r = accounts_sweep(w, m);
        return end_with_hazards(w, m, r);
}

int work_settle(struct work *w)
{
        _cleanup_(sql_closep) MYSQL *m = NULL;
        int r;

        r = sql_connect_here(w, &m);
        if (r == 0)
                r = flush_end(w, m);
        if (r == 0)
                r = semi_sync_follow(w, m, w->order.details->waits_for_standbys);
        if (r == 0)
                r = look_for_global_lock(w, m);
        if (r == 0)
                r = accounts_make(w, m);
        if (r == 0 && sql_dialect(m)->family == FAMILY_MYSQL)
                r = clone_mysql_offer(w, m);
        if (r == 0)
                r = events_enable(w, m, w->order.details->runs_events);
        if (r == 0)
                overrides_end(w, m, OVERRIDE_STANDBY);
        if (r == 0)
                r = events_note(w, m);
        return end_with_hazards(w, m, r);
}

/* --- The first master */

int bootstrap_check_new(struct work *w)
{
        if (dir_is_free(w->settings->data_dir) == 1)
                return 0;
        return work_fail(w, "%s is not empty: use its database with --adopt",
                         w->settings->data_dir);
}

int work_create(struct work *w)
{
        const struct dialect *d;

        TRY(bootstrap_check_new(w));
        TRY(options_find_dialect(w, &d));
        return d->family == FAMILY_MYSQL ? create_mysql(w) : create_mariadb(w);
}

static int make_tables(struct work *w, MYSQL *m)
{
        uint64_t id = 0;
        int r = 0;

        if (getrandom(&id, sizeof(id), 0) != sizeof(id))
                return work_fail(w, "cannot generate random numbers");
        id = (id >> 1) | 1; /* never 0, and a number that every tool can show */
        for (size_t i = 0; r == 0 && tables_sql[i]; i++)
                r = sql_run(w, m, "%s", tables_sql[i]);
        return r < 0 ? r
                     : sql_run(w, m, "INSERT IGNORE INTO " TABLE_SERVICE " VALUES (1, %llu)",
                               (unsigned long long)id);
}

/* Whether a restart would add an address that the members or the clients need. */
static bool listens_too_little(struct work *w, MYSQL *m)
{
        char list[TEXT_SIZE];
        struct options o;

        return sql_get(w, m, "SELECT @@global.bind_address", list, sizeof(list)) == 0 &&
               list[0] != '\0' && listen_find_lacking(w, list, true)[0] != '\0' &&
               options_read(w, &o) == 0 && options_may_extend_listen(w, &o);
}

int bootstrap_check_running(struct work *w, MYSQL *m)
{
        char is_good[8];

        TRY(sql_get(w, m, sql_dialect(m)->is_fit_sql, is_good, sizeof(is_good)));
        if (strcmp(is_good, "1") == 0 && !listens_too_little(w, m))
                return 0;
        w->found->needs_restart = true;
        if (w->order.details && w->order.details->may_restart)
                return 0;
        return work_fail(
                w,
                "the server must be restarted to apply its option files; run failoverctl bootstrap with --adopt --restart");
}

int work_bootstrap(struct work *w)
{
        _cleanup_(sql_closep) MYSQL *m = NULL;
        struct options o;

        w->passfile = w->settings->passfile;
        TRY(options_check(w));
        TRY(options_read(w, &o));
        TRY(log_name_check(w, &o));
        if (options_may_extend_listen(w, &o))
                TRY(listen_allow(w, listen_complete(w, o.listen, true)));
        TRY(sql_connect_here(w, &m));
        TRY(bootstrap_check_running(w, m));
        if (w->found->needs_restart)
                return 0;
        TRY(server_id_settle(w, m, NULL));
        TRY(sql_run(w, m, "%s", sql_dialect(m)->close));
        TRY(sql_open_for_us(w, m));
        TRY(make_tables(w, m));
        TRY(events_note(w, m));
        TRY(accounts_make(w, m));
        return sql_run(w, m, "%s", sql_dialect(m)->close);
}
