/* Looking at this machine and at the primary before a copy: programs, versions, space, what is to be replaced. */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "actions/agent/jobs/place.h"
#include "actions/postgres/jobs/base/base.h"
#include "actions/postgres/jobs/rejoin/rejoin.h"
#include "election/base/cleanup.h"
#include "election/base/units.h"
#include "election/base/words.h"
#include "system/distribution.h"
#include "system/files.h"

#define SPACE_SPARE (UINT64_C(64) << 20) /* beside the database: its log while it is copied */

static int check_programs(struct work *w)
{
        unsigned version = w->settings->own->major;
        char path[PATH_SIZE + 32], command[DISTRIBUTION_COMMAND_SIZE];

        snprintf(path, sizeof(path), "%s/pg_basebackup", w->settings->bin_dir);
        if (access(path, X_OK) == 0)
                return 0;
        distribution_install_postgres("", version, command);
        return work_fail(w, "%s is missing: install PostgreSQL %u (%s)", path, version, command);
}

static int check_version(struct work *w, const struct source *s)
{
        if (s->version == w->settings->own->major)
                return 0;
        if (w->settings->own->former >= s->version)
                return work_fail(w, "%s has PostgreSQL %u again: remove %s, and restart failoverd",
                                 w->order.primary.name, s->version,
                                 work_state_file(w, INSTALLATIONS_FILE));
        return work_fail(w, "%s has PostgreSQL %u, this machine has %u", w->order.primary.name,
                         s->version, w->settings->own->major);
}

/* Counts the objects that were created after initdb. */
static const char count_made[] =
        "SELECT (SELECT count(*) FROM pg_class WHERE oid >= 16384) + (SELECT count(*) FROM pg_proc WHERE oid >= 16384)"
        " + (SELECT count(*) FROM pg_type WHERE oid >= 16384) + (SELECT count(*) FROM pg_namespace WHERE oid >= 16384)"
        " + (SELECT count(*) FROM pg_authid WHERE oid >= 16384) + (SELECT count(*) FROM pg_largeobject_metadata)"
        " + (SELECT count(*) FROM pg_database WHERE datname NOT IN ('postgres', 'template0', 'template1')) AS made\n";

/* Asks a single-user server. It runs crash recovery if necessary, but cannot start as a standby. */
static bool has_nothing_made(struct work *w, const char *database)
{
        const struct settings *s = w->settings;
        char config[PATH_SIZE + 32];
        const char *args[] = { "--single", "-D", s->data_dir, "-c", "lc_messages=C",
                               database,   NULL, NULL,        NULL };
        _cleanup_(freep) char *output = NULL;

        if (s->own->config_file[0] != '\0') {
                snprintf(config, sizeof(config), "config_file=%s", s->own->config_file);
                args[5] = "-c";
                args[6] = config;
                args[7] = database;
        }
        return work_run(w, "postgres", args, count_made, &output) == 0 &&
               strstr(output, WORDS_OF(postgres, "made = \"0\""));
}

/* Whether all that a copy would replace is what initdb makes. */
static bool is_fresh(struct work *w)
{
        bool fresh;

        if (w->order.details->only_looks)
                return controldata_may_be_untouched(&w->found->control);
        if (!controldata_may_be_untouched(&w->found->control) || work_finds_server(w))
                return false;
        work_let_servers_in(w, w->settings->data_dir); /* a rejoin was cut off */
        fresh = file_remove(work_file(w, "standby.signal")) == 0 &&
                has_nothing_made(w, "postgres") && has_nothing_made(w, "template1");
        w->error[0] = '\0';
        return work_after_close(w) == 0 && fresh;
}

static int check_what_is_here(struct work *w, const struct source *s, bool tell, bool *ret_fresh)
{
        if (!s->is_other)
                return 0;
        *ret_fresh = is_fresh(w);
        if (*ret_fresh && tell)
                work_log("info",
                         "%s holds a new database that was never used: the clone replaces it",
                         w->settings->data_dir);
        return *ret_fresh ? 0 : source_check_identity(w, s);
}

/* A directory into which the clone writes. */
struct target {
        char dir[PATH_SIZE + 64];
        uint64_t bytes;
        struct stat stat;
};

static int look_at(struct work *w, const char *path, uint64_t bytes, struct target *ret)
{
        struct target t = { .bytes = bytes };

        dir_find_existing(path, t.dir);
        if (stat(t.dir, &t.stat) < 0)
                return work_fail_errno(w, -errno, "cannot inspect %s", t.dir);
        if (access(t.dir, W_OK | X_OK) < 0)
                return work_fail_errno(w, -errno, "%s cannot write in %s", w->settings->user,
                                       t.dir);
        *ret = t;
        return 0;
}

/* What is needed on the file system of @t is the sum of all that goes there. */
static int check_target(struct work *w, const struct target *t, const struct target *all, size_t n,
                        bool tell)
{
        char size_text[32], free_text[32];
        uint64_t size = 0, available;
        struct statvfs fs;

        for (size_t i = 0; i < n; i++)
                size += all[i].stat.st_dev == t->stat.st_dev ? all[i].bytes : 0;
        if (statvfs(t->dir, &fs) < 0)
                return work_fail_errno(w, -errno, "cannot inspect %s", t->dir);
        available = (uint64_t)fs.f_bavail * fs.f_frsize;
        size_print_rounded(size, size_text, sizeof(size_text));
        size_print_rounded(available, free_text, sizeof(free_text));
        if (available < size + SPACE_SPARE) {
                (void)work_fail(
                        w,
                        "%s has %s, but only %s are free in %s (the existing data is kept until the clone streams)",
                        w->order.primary.name, size_text, free_text, t->dir);
                return -ENOSPC;
        }
        if (tell)
                work_log("info", "%s has %s; %s are free in %s", w->order.primary.name, size_text,
                         free_text, t->dir);
        return 0;
}

/* A database whose size we may not read does not prevent the clone. */
static int check_space(struct work *w, const struct parts *parts, bool tell)
{
        struct target targets[1 + PARTS_MAX] = { 0 };
        struct place p = { 0 };
        size_t n = 1;

        TRY(place_find(w, &p));
        TRY(look_at(w, p.made, parts->bytes, &targets[0]));
        for (size_t i = 0; i < parts->n; i++)
                TRY(look_at(w, parts->list[i].dir, parts->list[i].bytes, &targets[n++]));
        for (size_t i = 0; i < n; i++)
                TRY(check_target(w, &targets[i], targets, n, tell && i == 0));
        return 0;
}

int work_ready_to_clone(struct work *w, bool tell, struct source *ret_source,
                        struct outside *ret_outside, struct parts *ret_parts)
{
        bool fresh = false;

        TRY(check_programs(w));
        TRY(work_look(w, w->settings->data_dir));
        TRY(source_open_any(w, ret_source));
        TRY(check_version(w, ret_source));
        TRY(check_what_is_here(w, ret_source, tell, &fresh));
        TRY(work_outside_look(w, fresh, ret_outside));
        TRY(parts_find(w, ret_parts));
        return check_space(w, ret_parts, tell);
}

int work_check_clone(struct work *w)
{
        _cleanup_(source_done) struct source s = { 0 };
        struct parts parts;
        struct outside o;

        if (w->order.primary.is_upstream && !w->order.is_repair)
                TRY(work_check_trust(w));
        return work_ready_to_clone(w, true, &s, &o, &parts);
}
