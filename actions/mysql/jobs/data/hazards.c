/*
 * Finds what can make a standby differ unnoticed. Tables are found by their files, which needs neither
 * privileges nor a running server.
 */
#include "actions/mysql/jobs/data/data.h"

#include <stdio.h>
#include <string.h>

#include "actions/mysql/base/base.h"
#include "actions/mysql/jobs/base/base.h"
#include "actions/mysql/jobs/jobs.h"
#include "election/base/cleanup.h"
#include "system/files.h"
#include "system/io.h"

#define TORN_MARK "failoverd.torn" /* in the data directory; it names the tables */
#define CONVERT "run ALTER TABLE ... ENGINE = InnoDB on the master"

enum { NAMES_SIZE = HAZARDS_LIST_SIZE - 24 };

struct names {
        char text[NAMES_SIZE];
        unsigned n_more;
};

static void names_add(struct names *l, const char *name)
{
        size_t n = strlen(l->text);

        if (n > 0 && n + 2 + strlen(name) >= sizeof(l->text))
                l->n_more++;
        else
                snprintf(l->text + n, sizeof(l->text) - n, "%s%.*s", n > 0 ? ", " : "",
                         NAMES_SIZE - 3, name);
}

/* Returns whether it has any. */
static bool names_print(const struct names *l, char ret[static HAZARDS_LIST_SIZE])
{
        if (l->n_more > 0)
                snprintf(ret, HAZARDS_LIST_SIZE, "%s and %u more", l->text, l->n_more);
        else
                snprintf(ret, HAZARDS_LIST_SIZE, "%s", l->text);
        return ret[0] != '\0';
}

int hazards_list(struct work *w, MYSQL *m, const char *sql, char ret[static HAZARDS_LIST_SIZE])
{
        _cleanup_(sql_freep) MYSQL_RES *result = NULL;
        struct names l = { 0 };
        int r = sql_query(w, m, sql, &result);

        for (MYSQL_ROW row; result && (row = mysql_fetch_row(result));)
                names_add(&l, row[0] ? row[0] : "");
        (void)names_print(&l, ret); /* the caller looks at the text */
        return r;
}

/* --- Tables */

static const char *fragile_engine_of(const char *file)
{
        static const struct {
                const char *extension, *engine;
        } engines[] = {
                { ".MYD", "MyISAM" }, { ".MAD", "Aria" }, { ".CSV", "CSV" }, { ".ARZ", "ARCHIVE" }
        };
        const char *extension = strrchr(file, '.');

        if (!extension || file[0] == '#') /* a temporary table */
                return NULL;
        for (size_t i = 0; i < sizeof(engines) / sizeof(engines[0]); i++)
                if (strcmp(extension, engines[i].extension) == 0)
                        return engines[i].engine;
        return NULL;
}

static void add_tables(struct names *l, const char *data_dir, const char *database)
{
        _cleanup_(closedirp) DIR *d = NULL;
        char path[PATH_SIZE + 256], name[TEXT_SIZE];

        snprintf(path, sizeof(path), "%s/%s", data_dir, database);
        d = opendir(path);
        for (const struct dirent *entry; d && (entry = readdir(d));) {
                const char *file = entry->d_name, *engine = fragile_engine_of(file);

                if (!engine)
                        continue;
                snprintf(name, sizeof(name), "%.64s.%.*s (%s)", database, (int)strcspn(file, "."),
                         file, engine);
                names_add(l, name);
        }
}

bool hazards_find_tables(const char *data_dir, char ret[static HAZARDS_LIST_SIZE])
{
        _cleanup_(closedirp) DIR *d = opendir(data_dir);
        struct names l = { 0 };

        for (const struct dirent *entry; d && (entry = readdir(d));)
                if (!identity_is_system(entry->d_name))
                        add_tables(&l, data_dir, entry->d_name);
        return names_print(&l, ret);
}

void hazards_describe_tables(const struct work *w, const struct dialect *d,
                             char ret[static TEXT_SIZE])
{
        char tables[HAZARDS_LIST_SIZE];

        ret[0] = '\0';
        if (hazards_find_tables(w->settings->data_dir, tables))
                snprintf(ret, TEXT_SIZE, "%s: %s; " CONVERT,
                         d->clones_only_innodb
                                 ? "no standby can be cloned with tables outside InnoDB"
                                 : "a crash can corrupt non-transactional tables",
                         tables);
}

int hazards_describe_memory(struct work *w, MYSQL *m, char ret[static TEXT_SIZE])
{
        char tables[HAZARDS_LIST_SIZE];
        int r = hazards_list(
                w, m,
                "SELECT concat(table_schema, '.', table_name) FROM information_schema.tables"
                " WHERE engine = 'MEMORY' AND table_type = 'BASE TABLE'",
                tables);

        ret[0] = '\0';
        if (tables[0] != '\0')
                snprintf(
                        ret, TEXT_SIZE,
                        "a restart empties MEMORY tables, and a standby is then cloned: %s; " CONVERT,
                        tables);
        return r;
}

/* An account from an earlier version lacks REFERENCES and sees no tables. Then we judge by this node's files. */
int hazards_check_donor(struct work *w, MYSQL *there)
{
        static const struct right sees_tables[] = { { .names = "REFERENCES" }, { .names = NULL } };
        char tables[HAZARDS_LIST_SIZE], missing[TEXT_SIZE];

        TRY(preflight_find_missing(w, there, sees_tables, missing));
        TRY(hazards_list(
                w, there,
                "SELECT concat(table_schema, '.', table_name, ' (', engine, ')')"
                " FROM information_schema.tables WHERE engine IN ('MyISAM', 'CSV', 'ARCHIVE')"
                " AND table_schema <> 'mysql'",
                tables));
        if (tables[0] != '\0' ||
            (missing[0] != '\0' && hazards_find_tables(w->settings->data_dir, tables)))
                return work_fail(w, "a clone would leave these tables empty: %s; " CONVERT, tables);
        if (missing[0] != '\0')
                work_log(
                        "warning",
                        "cannot check that %s has only InnoDB tables; run there: failoverctl grants %s | mysql",
                        w->order.primary.name, w->settings->service);
        return 0;
}

/* --- After a crash */

int hazards_note_crash(struct work *w)
{
        const char *path = work_file(w, TORN_MARK);
        char tables[HAZARDS_LIST_SIZE];
        struct options o;
        int r;

        if (!hazards_find_tables(w->settings->data_dir, tables))
                return 0;
        r = options_read(w, &o);
        w->found->is_not_the_data = r < 0;
        if (r < 0 || !binlog_is_open(w->settings->data_dir, o.log_index))
                return r;
        return work_write(w, path, tables);
}

int hazards_note_tear(struct work *w)
{
        return work_write(w, work_file(w, TORN_MARK),
                          "the data, by a change of which the binary log has only a part");
}

int hazards_refuse_torn(struct work *w)
{
        const char *path = work_file(w, TORN_MARK);
        _cleanup_(freep) char *tables = NULL;

        if (!file_exists(path))
                return 0;
        w->diverged = true;
        return work_fail(w, "a crash may have corrupted %s",
                         file_read(path, &tables) == 0 ? tables : "a table");
}

int hazards_accept_torn(struct work *w)
{
        const char *path = work_file(w, TORN_MARK);

        if (hazards_refuse_torn(w) == 0)
                return 0;
        work_log("warning", "%s; run: failoverctl verify %s", w->error, w->settings->service);
        w->diverged = false;
        w->error[0] = '\0';
        return work_remove(w, path);
}
