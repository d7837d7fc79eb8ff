/*
 * The service's settings are a block at the end of failoverd.conf. Every version of failoverd has the server read that
 * file, and clones and rewinds bring it along.
 */
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "actions/postgres/formats/formats.h"
#include "actions/postgres/jobs/base/base.h"
#include "actions/postgres/jobs/config/config.h"
#include "election/base/cleanup.h"
#include "election/base/memory.h"
#include "system/files.h"

/* In the state directory, from before a change of the files until the server has read them. */
#define RELOAD_MARK "reload-due"

/* The file that has the last word on each setting, apart from what failoverd sets for one node. */
static const char sources_sql[] =
        "SELECT DISTINCT ON (lower(name)) name, setting, sourcefile FROM pg_file_settings"
        " WHERE name IS NOT NULL AND sourcefile NOT LIKE '%/" WORK_REPLICATION_CONF "'"
        " AND NOT starts_with(sourcefile, $1 || '/') ORDER BY lower(name), seqno DESC";

/* A file, and what it should contain; NULL if it does already. */
struct change {
        char path[PATH_SIZE];
        char *text;
};

struct changes {
        struct change conf, hba;
};

static void changes_done(struct changes *c)
{
        free(c->conf.text);
        free(c->hba.text);
}

static void finishp(PGconn **c)
{
        PQfinish(*c);
}

static void clearp(PGresult **r)
{
        PQclear(*r);
}

/* A file that is missing counts as empty. */
static int read_file(struct work *w, const char *path, char **ret)
{
        int r = file_read(path, ret);

        if (r == -ENOENT)
                *ret = must_copy("", 0);
        else if (r < 0)
                return work_fail_errno(w, r, "cannot read %s", path);
        return 0;
}

int service_read_hba(struct work *w, const char *path, const char *lines, char **ret)
{
        _cleanup_(freep) char *text = NULL;
        _cleanup_(freep) char *with_lines = NULL;
        int r = file_read(path, &text);

        if (r < 0)
                return work_fail_errno(w, r, "cannot read %s", path);
        with_lines = service_files_put_hba(text, lines);
        /* The new lines may demand TLS of the members, too. */
        *ret = *lines ? work_hba_with_members(w->settings, with_lines) : TAKE_PTR(with_lines);
        return 0;
}

static int drop_if_in_place(struct work *w, struct change *c)
{
        _cleanup_(freep) char *now = NULL;
        int r = read_file(w, c->path, &now);

        if (r == 0 && strcmp(now, c->text) == 0)
                free(TAKE_PTR(c->text));
        return r;
}

static int plan_conf(struct work *w, const char *lines, struct change *ret)
{
        _cleanup_(freep) char *now = NULL;
        int r;

        work_path(w, WORK_SHARED_CONF, ret->path);
        r = read_file(w, ret->path, &now);
        if (r < 0)
                return r;
        ret->text = service_files_put_conf(now, lines);
        return drop_if_in_place(w, ret);
}

static int plan_hba(struct work *w, PGconn *conn, const char *lines, struct change *ret)
{
        _cleanup_(freep) char *path = NULL;
        int r = work_get_setting(w, conn, "hba_file", &path);

        if (r < 0)
                return r;
        snprintf(ret->path, sizeof(ret->path), "%s", path);
        r = service_read_hba(w, path, lines, &ret->text);
        return r < 0 ? r : drop_if_in_place(w, ret);
}

static int carry_out(struct work *w, const struct change *c)
{
        int r = c->text ? file_write(c->path, c->text, 0600) : 0;

        if (r < 0)
                return work_fail_errno(w, r, "cannot write %s", c->path);
        if (c->text)
                work_log("info", "%s now has the current settings of the service", c->path);
        return 0;
}

bool service_is_in_place(struct work *w, const struct service_files *files)
{
        _cleanup_(changes_done) struct changes c = { 0 };

        return plan_conf(w, files->conf, &c.conf) == 0 && !c.conf.text &&
               plan_hba(w, NULL, files->hba, &c.hba) == 0 && !c.hba.text;
}

/* The settings come first: until they are repaired, the server may not even say where its pg_hba.conf is. */
void service_write_before_start(struct work *w)
{
        const struct service_files *files = w->settings->own->service_files;
        _cleanup_(changes_done) struct changes c = { 0 };

        if (files && (plan_conf(w, files->conf, &c.conf) < 0 || carry_out(w, &c.conf) < 0 ||
                      plan_hba(w, NULL, files->hba, &c.hba) < 0 || carry_out(w, &c.hba) < 0))
                w->error[0] = '\0';
}

/* Returns when this session has read the files, which it does after the postmaster. */
static int reload(struct work *w, PGconn *conn)
{
        char before[TEXT_SIZE], now[TEXT_SIZE];
        int r = work_ask(w, conn,
                         "SELECT extract(epoch FROM pg_conf_load_time()), pg_reload_conf()",
                         before);

        while (r == 0) {
                r = work_ask(w, conn, "SELECT extract(epoch FROM pg_conf_load_time())", now);
                if (r == 0 && strcmp(now, before) != 0)
                        return 0;
                if (r == 0 && !work_wait(w))
                        return work_fail(
                                w, "the server has not reloaded its configuration; see its log");
        }
        return r;
}

static int write_and_reload(struct work *w, PGconn *conn, const struct changes *c)
{
        char mark[PATH_SIZE];
        int r = 0;

        work_state_path(w, RELOAD_MARK, mark);
        if (c->conf.text || c->hba.text)
                r = file_touch(mark);
        if (r < 0)
                return work_fail_errno(w, r, "cannot write %s", mark);
        if (!file_exists(mark))
                return 0;
        r = work_include_conf(w, w->settings->data_dir);
        if (r == 0)
                r = carry_out(w, &c->conf);
        if (r == 0)
                r = carry_out(w, &c->hba);
        if (r == 0)
                r = work_check_conf(
                        w); /* one mistake anywhere, and the server ignores all changes */
        if (r == 0)
                r = reload(w, conn);
        if (r == 0)
                (void)file_remove(mark); /* or it reloads once more */
        return r;
}

static int check_overrides(struct work *w, PGconn *conn, const char *lines)
{
        const char *state_dir = w->settings->state_dir;
        _cleanup_(clearp)
        PGresult *rows = PQexecParams(conn, sources_sql, 1, NULL, &state_dir, NULL, NULL, 0);

        if (PQresultStatus(rows) != PGRES_TUPLES_OK)
                return work_fail(w, "%s", PQresultErrorMessage(rows));
        for (int i = 0; i < PQntuples(rows); i++) {
                const char *name = PQgetvalue(rows, i, 0), *file = PQgetvalue(rows, i, 2);
                _cleanup_(freep) char *wanted = text_setting_value(lines, name);

                if (!wanted || strcmp(wanted, PQgetvalue(rows, i, 1)) == 0 ||
                    strstr(file, "/" WORK_SHARED_CONF))
                        continue;
                if (strstr(file, "/postgresql.auto.conf"))
                        return work_fail(
                                w,
                                "ALTER SYSTEM overrides %s; run there: ALTER SYSTEM RESET %s; "
                                "SELECT pg_reload_conf()",
                                name, name);
                return work_fail(w, "%s overrides %s; remove the line there, and reload", file,
                                 name);
        }
        return 0;
}

int service_refuse_stranger(struct work *w)
{
        char ours[PATH_SIZE];

        work_path(w, WORK_REPLICATION_CONF, ours);
        return file_exists(ours)
                       ? 0
                       : work_fail(w, "its database is not part of the service yet; clone it");
}

int work_service_apply(struct work *w)
{
        const struct service_files *files = w->settings->own->service_files;
        _cleanup_(changes_done) struct changes c = { 0 };
        _cleanup_(finishp) PGconn *conn = NULL;
        int r = service_refuse_stranger(w);

        if (r < 0)
                return r;
        r = work_connect_locally(w, NULL, NULL, &conn);
        w->found->is_unreachable = r < 0;
        if (r == 0)
                r = plan_conf(w, files->conf, &c.conf);
        if (r == 0)
                r = plan_hba(w, conn, files->hba, &c.hba);
        if (r == 0)
                r = write_and_reload(w, conn, &c);
        if (r == 0)
                r = work_list_pending_restart(w, conn);
        w->found->is_reloaded = r == 0;
        return r < 0 ? r : check_overrides(w, conn, files->conf);
}
