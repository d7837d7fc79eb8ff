/*
 * Clones a configuration that lies outside of the data directory, as on Debian, where pg_basebackup misses
 * it. The files come through an SQL function that bootstrap creates on the primary.
 */
#include <errno.h>
#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "actions/postgres/formats/formats.h"
#include "actions/postgres/jobs/base/base.h"
#include "actions/postgres/jobs/config/config.h"
#include "election/base/cleanup.h"
#include "election/base/memory.h"
#include "system/files.h"

#define FUNCTION "failoverd.configuration()"
#define ENVIRONMENT "failoverd.environment()"

/* Each one line, as a single-user server wants it. Only files that the server itself reads as configuration. */
const char *const work_outside_sql[] = {
        "CREATE SCHEMA IF NOT EXISTS failoverd;\n",
        "CREATE OR REPLACE FUNCTION " FUNCTION
        " RETURNS TABLE (path text, content bytea) LANGUAGE sql "
        "SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $f$ "
        "SELECT f, pg_read_binary_file(f) FROM (SELECT current_setting('config_file') AS f "
        "UNION SELECT current_setting('hba_file') UNION SELECT current_setting('ident_file') "
        "UNION SELECT sourcefile FROM pg_file_settings) AS files "
        "WHERE NOT starts_with(f, current_setting('data_directory') || '/') ORDER BY f $f$;\n",
        "REVOKE ALL ON FUNCTION " FUNCTION " FROM PUBLIC;\n",
        "CREATE OR REPLACE FUNCTION " ENVIRONMENT
        " RETURNS TABLE (path text, content bytea) LANGUAGE sql "
        "SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $f$ "
        "SELECT f, pg_read_binary_file(f, 0, (pg_stat_file(f, true)).size, true) "
        "FROM regexp_replace(current_setting('config_file'), '[^/]+$', 'environment') AS f $f$;\n",
        "REVOKE ALL ON FUNCTION " ENVIRONMENT " FROM PUBLIC;\n",
        NULL,
};

static int ask_truth(struct work *w, const char *sql, bool *ret)
{
        _cleanup_(PQclearp) PGresult *result = NULL;

        TRY(source_ask(w, sql, 1, &result));
        *ret = strcmp(PQgetvalue(result, 0, 0), "t") == 0;
        return 0;
}

static int make_directories(const char *path)
{
        char copy[PATH_SIZE];

        snprintf(copy, sizeof(copy), "%s", path);
        for (char *slash = strchr(copy + 1, '/'); slash; slash = strchr(slash + 1, '/')) {
                *slash = '\0';
                TRY(dir_make(copy, 0755));
                *slash = '/';
        }
        return 0;
}

/* The file in row @i of the function's answer; free() it. */
static char *content_of(const PGresult *files, int i)
{
        size_t n = 0;
        unsigned char *bytes = PQunescapeBytea((const unsigned char *)PQgetvalue(files, i, 1), &n);
        char *text = must_copy(bytes, n);

        PQfreemem(bytes);
        return text;
}

/* Files have the same places on all nodes, so the main one must be what the server here will read. */
static int check_fit(struct work *w)
{
        const struct settings *s = w->settings;
        _cleanup_(PQclearp) PGresult *files = NULL;

        TRY(source_ask(w, "SELECT path, content FROM " FUNCTION, 2, &files));
        for (int i = 0; i < PQntuples(files); i++) {
                const char *path = PQgetvalue(files, i, 0);
                _cleanup_(freep) char *text = content_of(files, i);
                _cleanup_(freep) char *data_dir = text_setting_value(text, "data_directory");

                if (!data_dir)
                        continue;
                if (strcmp(data_dir, s->data_dir) == 0 &&
                    (s->own->config_file[0] == '\0' || strcmp(s->own->config_file, path) == 0))
                        return 0;
                return work_fail(w,
                                 "%s has its configuration in %.60s for the data directory %.60s; "
                                 "create one for this node first",
                                 w->order.primary.name, path, data_dir);
        }
        return work_fail(w, "the configuration of %s names no data_directory",
                         w->order.primary.name);
}

/*
 * Whether the configuration is left over from a deleted database that was never a member, and so may be
 * replaced.
 */
static bool is_of_nobody(const struct work *w, const char *config_file)
{
        _cleanup_(freep) char *text = NULL;

        return w->settings->own->config_is_found && w->found->absent &&
               file_read(config_file, &text) == 0 && !strstr(text, WORK_REPLICATION_CONF);
}

int work_outside_look(struct work *w, bool fresh, struct outside *ret)
{
        const char *ours = w->settings->own->config_file;
        struct outside o = { 0 };
        bool can = false;
        int r;

        r = ask_truth(w, "SELECT (pg_catalog.pg_stat_file('postgresql.conf', true)).size IS NULL",
                      &o.is_outside);
        if (r < 0 || !o.is_outside)
                goto end;
        o.is_wanted = fresh || ours[0] == '\0' || !file_exists(ours) || is_of_nobody(w, ours);
        if (!o.is_wanted)
                goto end;
        r = ask_truth(w, "SELECT pg_catalog.to_regprocedure('" FUNCTION "') IS NOT NULL", &can);
        if (r == 0 && can)
                r = check_fit(w);
        if (r == 0 && can)
                goto end;
        o.is_wanted = false;
        if (ours[0] != '\0' && file_exists(ours)) {
                w->error[0] = '\0';
                r = 0;
        } else if (!can && r == 0) {
                r = work_fail(
                        w,
                        "the configuration of %s is outside its data directory, and this node has none; "
                        "first run this there: scp -rp /etc/postgresql/%u %s:/etc/postgresql/",
                        w->order.primary.name, w->settings->own->major, w->settings->node);
        }
end:
        if (r == 0)
                *ret = o;
        return r;
}

static int write_one(struct work *w, const char *path, const char *text)
{
        _cleanup_(freep) char *before = NULL;
        char old[PATH_SIZE];
        int r;

        if (path[0] != '/' || strlen(path) >= PATH_MAX_GIVEN)
                return work_fail(w, "%s has a configuration file with an unusable path: \"%.100s\"",
                                 w->order.primary.name, path);
        snprintf(old, sizeof(old), "%s.old", path);
        r = make_directories(path);
        if (r == 0 && file_read(path, &before) == 0 && strcmp(before, text) != 0)
                r = file_copy(path, old);
        if (r == 0)
                r = file_write(path, text, 0640);
        if (r < 0)
                return work_fail_errno(w, r, "cannot write %s, which %s has", path,
                                       w->order.primary.name);
        work_log("info", "copied %s from %s", path, w->order.primary.name);
        return 0;
}

/* An empty include_dir is not among the copied files, but the server does not start without it. */
static void make_include_dir(const char *path, const char *text)
{
        _cleanup_(freep) char *name = text_setting_value(text, "include_dir");
        char copy[PATH_SIZE], inside[2 * PATH_SIZE];

        if (!name)
                return;
        snprintf(copy, sizeof(copy), "%s", path);
        snprintf(inside, sizeof(inside), "%s%s%s/", name[0] == '/' ? "" : dirname(copy),
                 name[0] == '/' ? "" : "/", name);
        if (strlen(inside) < PATH_SIZE)
                (void)make_directories(inside); /* the server complains about it */
}

/* Debian's file, which may hold secrets. This node's own lines come last, so they win. */
static int bring_environment(struct work *w)
{
        _cleanup_(freep) char *theirs = NULL, *own = NULL;
        _cleanup_(PQclearp) PGresult *file = NULL;
        const char *path;

        TRY(source_ask(w, "SELECT path, content FROM " ENVIRONMENT, 2, &file));
        path = PQgetvalue(file, 0, 0);
        theirs = content_of(file, 0);
        TRY(work_read_or_empty(w, path, &own));
        if (strncmp(own, theirs, strlen(theirs)) == 0)
                return 0;
        if (chmod(path, 0600) < 0 && errno != ENOENT)
                return work_fail_errno(w, -errno, "cannot change the mode of %s", path);
        TRY(work_write(w, path, work_text("%s\n%s", theirs, own)));
        work_log("info", "copied %s from %s", path, w->order.primary.name);
        return 0;
}

int work_outside_bring(struct work *w, const struct outside *o)
{
        _cleanup_(PQclearp) PGresult *files = NULL;
        int r;

        if (!o->is_wanted)
                return 0;
        r = source_ask(w, "SELECT path, content FROM " FUNCTION, 2, &files);
        for (int i = 0; r == 0 && i < PQntuples(files); i++) {
                const char *path = PQgetvalue(files, i, 0);
                _cleanup_(freep) char *text = content_of(files, i);

                if (strncmp(text, WORK_FILE_HEAD, strlen(WORK_FILE_HEAD)) == 0)
                        continue; /* this node has its own */
                r = write_one(w, path, text);
                if (r == 0)
                        make_include_dir(path, text);
        }
        /* An earlier version has no such function, and the file may be root's. */
        if (r == 0 && bring_environment(w) < 0) {
                work_log("warning",
                         "copy the file \"environment\" beside postgresql.conf yourself: %s",
                         w->error);
                w->error[0] = '\0';
        }
        outside_find(w->settings);
        return r;
}

int work_outside_admit(struct work *w, const struct outside *o)
{
        _cleanup_(freep) char *text = NULL;
        _cleanup_(freep) char *hba = NULL;

        if (!o->is_outside)
                return 0;
        TRY(work_read(w, w->settings->own->config_file, &text));
        hba = text_setting_value(text, "hba_file");
        return hba && hba[0] == '/' && file_exists(hba) ? work_write_hba(w, hba) : 0;
}
