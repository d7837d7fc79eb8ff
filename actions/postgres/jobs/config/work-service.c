/*
 * The service's settings are a block at the end of failoverd.conf. Every version of failoverd has the server read that
 * file, and clones and rewinds bring it along.
 */
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "actions/agent/service.h"
#include "actions/postgres/formats/formats.h"
#include "actions/postgres/jobs/base/base.h"
#include "actions/postgres/jobs/config/config.h"
#include "election/base/cleanup.h"
#include "election/base/memory.h"
#include "system/files.h"

/* In the state directory, from before a change of the files until the server has read them. */
#define RELOAD_MARKER "reload-due"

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

struct service_files service_files_of(const json_t *version)
{
        return (struct service_files){ service_text(version, "postgresql.conf"),
                                       service_text(version, "pg_hba.conf") };
}

int service_read_hba(struct work *w, const char *path, const char *lines, char **ret)
{
        _cleanup_(freep) char *text = NULL;
        _cleanup_(freep) char *with_lines = NULL;

        TRY(work_read(w, path, &text));
        with_lines = service_files_put_hba(text, lines);
        /* The new lines may demand TLS of the members, too. */
        *ret = *lines ? work_hba_with_members(w->settings, with_lines) : TAKE_PTR(with_lines);
        return 0;
}

static int drop_if_in_place(struct work *w, struct change *c)
{
        _cleanup_(freep) char *now = NULL;

        TRY(work_read_or_empty(w, c->path, &now));
        if (strcmp(now, c->text) == 0)
                free(TAKE_PTR(c->text));
        return 0;
}

static int plan_conf(struct work *w, const char *lines, struct change *ret)
{
        _cleanup_(freep) char *now = NULL;

        work_path(w, WORK_SHARED_CONF, ret->path);
        TRY(work_read_or_empty(w, ret->path, &now));
        ret->text = service_files_put_conf(now, lines);
        return drop_if_in_place(w, ret);
}

static int plan_hba(struct work *w, PGconn *conn, const char *lines, struct change *ret)
{
        _cleanup_(freep) char *path = NULL;

        TRY(work_get_setting(w, conn, "hba_file", &path));
        snprintf(ret->path, sizeof(ret->path), "%s", path);
        TRY(service_read_hba(w, path, lines, &ret->text));
        return drop_if_in_place(w, ret);
}

static int carry_out(struct work *w, const struct change *c)
{
        if (!c->text)
                return 0;
        TRY(work_write(w, c->path, c->text));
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
        const struct service_files files = service_files_of(w->service_settings);
        _cleanup_(changes_done) struct changes c = { 0 };

        if (w->service_settings &&
            (plan_conf(w, files.conf, &c.conf) < 0 || carry_out(w, &c.conf) < 0 ||
             plan_hba(w, NULL, files.hba, &c.hba) < 0 || carry_out(w, &c.hba) < 0))
                w->error[0] = '\0';
}

/* Returns when this session has read the files, which it does after the postmaster. */
static int reload(struct work *w, PGconn *conn)
{
        char before[TEXT_SIZE], now[TEXT_SIZE];

        TRY(work_ask(w, conn, "SELECT extract(epoch FROM pg_conf_load_time()), pg_reload_conf()",
                     before));
        for (;;) {
                TRY(work_ask(w, conn, "SELECT extract(epoch FROM pg_conf_load_time())", now));
                if (strcmp(now, before) != 0)
                        return 0;
                if (!work_wait(w))
                        return work_fail(
                                w, "the server has not reloaded its configuration; see its log");
        }
}

static int write_and_reload(struct work *w, PGconn *conn, const struct changes *c)
{
        const char *marker = work_state_file(w, RELOAD_MARKER);

        if (c->conf.text || c->hba.text)
                TRY(work_touch(w, marker));
        if (!file_exists(marker))
                return 0;
        TRY(work_include_conf(w, w->settings->data_dir));
        TRY(carry_out(w, &c->conf));
        TRY(carry_out(w, &c->hba));
        /* One mistake anywhere, and the server ignores all changes. */
        TRY(work_check_conf(w));
        TRY(reload(w, conn));
        (void)file_remove(marker); /* or it reloads once more */
        return 0;
}

static int check_overrides(struct work *w, PGconn *conn, const char *lines)
{
        const char *state_dir = w->settings->state_dir;
        _cleanup_(PQclearp)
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
        return work_has_file(w, WORK_REPLICATION_CONF)
                       ? 0
                       : work_fail(w, "its database is not part of the service yet; clone it");
}

int work_service_apply(struct work *w)
{
        const struct service_files files = service_files_of(w->service_settings);
        _cleanup_(changes_done) struct changes c = { 0 };
        _cleanup_(PQfinishp) PGconn *conn = NULL;

        TRY(service_refuse_stranger(w));
        w->found->is_unreachable = true;
        TRY(work_connect_locally(w, NULL, NULL, &conn));
        w->found->is_unreachable = false;
        TRY(plan_conf(w, files.conf, &c.conf));
        TRY(plan_hba(w, conn, files.hba, &c.hba));
        TRY(write_and_reload(w, conn, &c));
        TRY(work_list_pending_restart(w, conn));
        w->found->is_reloaded = true;
        return check_overrides(w, conn, files.conf);
}
