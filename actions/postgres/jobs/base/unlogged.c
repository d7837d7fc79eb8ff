/* Unlogged tables. Any recovery empties them, even that of a standby which has nothing to replay. */
#include <glob.h>
#include <string.h>

#include "actions/postgres/formats/formats.h"
#include "actions/postgres/jobs/base/base.h"
#include "election/base/charset.h"
#include "election/base/cleanup.h"
#include "election/base/crc32c.h"
#include "election/base/words.h"
#include "system/clock.h"

/* An unlogged sequence starts anew too. The owner of a database can choose its search_path. */
#define NAMES_SQL                                                                                  \
        "SET search_path = pg_catalog, pg_temp; SET statement_timeout = '2 s';"                    \
        " SELECT format('%I.%I.%I', current_database(), nspname, relname)"                         \
        " FROM pg_class JOIN pg_namespace n ON n.oid = relnamespace"                               \
        " WHERE relpersistence = 'u' AND relkind IN ('r', 'S') ORDER BY relkind = 'S', 1"

enum { MORE_SIZE = sizeof(" and 4294967295 more") };

/* Each has an "init fork", the empty state to which a recovery resets it. They come by database. */
static void find_init_forks(const struct work *w, glob_t *ret)
{
        /* No match is an answer, and a directory that has just been removed has none. */
        (void)glob(work_file(w, "base/*/*_init"), 0, NULL, ret);
        (void)glob(work_file(w, "pg_tblspc/*/*/*/*_init"), GLOB_APPEND, NULL, ret);
}

bool work_has_unlogged_tables(const struct work *w)
{
        _cleanup_(globfree) glob_t forks = { 0 };

        find_init_forks(w, &forks);
        return forks.gl_pathc > 0;
}

bool work_may_start_in_place(const struct work *w)
{
        return w->found->has_control && w->found->control.state == CONTROL_SHUT_DOWN &&
               !work_has_file(w, "recovery.signal") && !work_has_file(w, "backup_label");
}

struct names {
        char text[FACT_TEXT_SIZE - MORE_SIZE];
        unsigned n_more; /* that did not fit */
};

static void add_name(struct names *names, const char *name)
{
        size_t n = strlen(names->text);

        if (n > 0 && n + strlen(", ") + strlen(name) >= sizeof(names->text))
                names->n_more++;
        else
                words_print(names->text + n, sizeof(names->text) - n, "%s%s", n > 0 ? ", " : "",
                            name);
}

/* A database that cannot be asked is named instead of its tables. */
static void add_database(struct work *w, const char *dbname, struct names *names)
{
        _cleanup_(PQfinishp) PGconn *conn = NULL;
        _cleanup_(PQclearp) PGresult *result = NULL;

        if (work_connect_locally(w, dbname, NULL, &conn) == 0)
                result = PQexec(conn, NAMES_SQL);
        w->error[0] = '\0';
        if (PQresultStatus(result) != PGRES_TUPLES_OK)
                add_name(names, work_text("those in %s", dbname));
        for (int i = 0; i < PQntuples(result); i++)
                add_name(names, PQgetvalue(result, i, 0));
}

static bool has_fork_in(const glob_t *forks, const char *oid)
{
        const char *directory = work_text("/%s/", oid);
        size_t n = strlen(directory);

        for (size_t i = 0; i < forks->gl_pathc; i++)
                if (strncmp(strrchr(forks->gl_pathv[i], '/') + 1 - n, directory, n) == 0)
                        return true;
        return false;
}

static void find_names(struct work *w, const glob_t *forks, struct unlogged_findings *found)
{
        _cleanup_(PQfinishp) PGconn *conn = NULL;
        _cleanup_(PQclearp) PGresult *databases = NULL;
        struct names names = { 0 };

        if (work_connect_locally(w, NULL, NULL, &conn) == 0)
                databases = PQexec(conn,
                                   "SELECT oid, datname FROM pg_catalog.pg_database ORDER BY 2");
        w->error[0] = '\0';
        if (PQresultStatus(databases) != PGRES_TUPLES_OK)
                return;
        for (int i = 0; i < PQntuples(databases); i++)
                if (has_fork_in(forks, PQgetvalue(databases, i, 0)))
                        add_database(w, PQgetvalue(databases, i, 1), &names);
        words_print(found->names, sizeof(found->names), "%s%s", names.text,
                    names.n_more > 0 ? work_text(" and %u more", names.n_more) : "");
        charset_make_plain(found->names);
        found->is_named = true;
}

/* The files show whether there are any, without a connection to each database. */
int work_find_unlogged(struct work *w)
{
        struct unlogged_findings *found = &w->found->unlogged;
        _cleanup_(globfree) glob_t forks = { 0 };
        struct instant begun;

        if (!w->order.details->running) {
                TRY(work_look(w, w->settings->data_dir));
                /* After a stop of all nodes, only its own files tell a standby what its master has. */
                if (!w->found->has_control || w->found->control.state == CONTROL_IN_RECOVERY)
                        return 0;
        }
        found->is_known = true;
        begun = clock_now();
        find_init_forks(w, &forks);
        found->took = instant_until(clock_now(), begun);
        if (forks.gl_pathc == 0)
                return 0;
        for (size_t i = 0; i < forks.gl_pathc; i++)
                found->digest = crc32c(found->digest, forks.gl_pathv[i], strlen(forks.gl_pathv[i]));
        found->digest |= 1;
        words_print(found->names, sizeof(found->names), "their names are not known");
        w->found->keeps_unlogged = work_may_start_in_place(w) && !work_is_just_linked(w);
        if (w->order.details->running && found->digest != w->order.details->named)
                find_names(w, &forks, found);
        return 0;
}
