/* Finding, filling and exchanging what a data directory has elsewhere. */
#include <dirent.h>
#include <errno.h>
#include <fnmatch.h>
#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "actions/agent/jobs/swap.h"
#include "actions/postgres/jobs/base/base.h"
#include "election/base/cleanup.h"
#include "system/files.h"
#include "system/installations.h"
#include "system/io.h"

#define OLD_SUFFIX ".failoverd-old"
#define IS_ELSEWHERE                                                                               \
        " FROM pg_catalog.pg_tablespace t WHERE pg_catalog.pg_tablespace_location(t.oid) LIKE '/%'"

/* The first row is the whole database, the others are tablespaces. Whoever may rewind may measure them. */
static const char sql_measured[] =
        "WITH RECURSIVE files(oid, path, bytes, is_dir) AS ("
        "SELECT t.oid, 'pg_tblspc/' || t.oid, 0::bigint, true" IS_ELSEWHERE " UNION ALL "
        "SELECT f.oid, f.path || '/' || name, s.size, s.isdir FROM files f, "
        "pg_catalog.pg_ls_dir(f.path, true, false) AS name, "
        "pg_catalog.pg_stat_file(f.path || '/' || name, true) AS s WHERE f.is_dir) "
        "SELECT '', '', (SELECT pg_catalog.sum(pg_catalog.pg_database_size(oid)) FROM pg_catalog.pg_database) "
        "UNION ALL SELECT t.spcname::text, pg_catalog.pg_tablespace_location(t.oid), "
        "(SELECT pg_catalog.sum(bytes) FROM files f WHERE f.oid = t.oid)" IS_ELSEWHERE
        " ORDER BY 2";

static const char sql_plain[] = "SELECT '', '', 0 UNION ALL SELECT t.spcname::text, "
                                "pg_catalog.pg_tablespace_location(t.oid), 0" IS_ELSEWHERE
                                " ORDER BY 2";

typedef void on_link(struct work *w, const char *link, char target[static SWAP_PATH_SIZE],
                     const void *userdata);

/* --- Links */

static bool read_link(const char *path, char ret[static SWAP_PATH_SIZE])
{
        ssize_t n = readlink(path, ret, PATH_SIZE);

        if (n <= 0 || n >= PATH_SIZE)
                return false;
        ret[n] = '\0';
        return true;
}

static bool is_wal(const char *link)
{
        const char *name = strrchr(link, '/');

        return name && strcmp(name, "/pg_wal") == 0;
}

/* Calls @function for each link of the data directory @dir to one of its parts. */
static void each_link(struct work *w, const char *dir, on_link *function, const void *userdata)
{
        char spaces[SWAP_PATH_SIZE], link[SWAP_PATH_SIZE + 256], target[SWAP_PATH_SIZE];
        struct dirent **entries = NULL;
        int n;

        swap_path(dir, "pg_wal", link);
        if (read_link(link, target))
                function(w, link, target, userdata);
        swap_path(dir, "pg_tblspc", spaces);
        n = scandir(spaces, &entries, NULL, alphasort);
        for (int i = 0; i < n; i++) {
                snprintf(link, sizeof(link), "%s/%s", spaces, entries[i]->d_name);
                if (read_link(link, target))
                        function(w, link, target, userdata);
                free(entries[i]);
        }
        free(entries);
}

/* Cuts @end off. */
static bool strip(char *path, const char *end)
{
        size_t n = strlen(path), n_end = strlen(end);

        if (n <= n_end || strcmp(path + n - n_end, end) != 0)
                return false;
        path[n - n_end] = '\0';
        return true;
}

/*
 * Points @link to @target atomically. The temporary link is outside of pg_tblspc, where the server reads
 * every entry.
 */
static int lead(const char *link, const char *target)
{
        char dir[SWAP_PATH_SIZE + 256], aside[SWAP_PATH_SIZE];

        snprintf(dir, sizeof(dir), "%s", link);
        (void)dirname(dir);
        if (!is_wal(link))
                (void)dirname(dir);
        swap_path(dir, SWAP_PREFIX "link", aside);
        if ((unlink(aside) < 0 && errno != ENOENT) || symlink(target, aside) < 0 ||
            rename(aside, link) < 0)
                return -errno;
        return file_sync_parent(link);
}

/* --- What a copy needs */

static int check_writable(struct work *w, const struct part *p)
{
        char existing[PATH_SIZE];

        dir_find_existing(p->dir, existing);
        if (access(existing, W_OK | X_OK) == 0)
                return 0;
        return work_fail(
                w,
                "tablespace %s must be in %s, which is not writable (%s); run: install -d -o %s -m 700 %s",
                p->name, p->dir, strerror(errno), w->settings->user, p->dir);
}

static int take_spaces(struct work *w, const PGresult *result, struct parts *ret)
{
        uint64_t bytes = strtoull(PQgetvalue(result, 0, 2), NULL, 10);

        for (int i = 1; i < PQntuples(result); i++) {
                const char *dir = PQgetvalue(result, i, 1);
                struct part *p = &ret->list[ret->n];

                if (ret->n == PARTS_MAX - 1 || strlen(dir) >= PATH_MAX_GIVEN)
                        return work_fail(
                                w, "%s has more than %d tablespaces, or one with too long a path",
                                w->order.primary.name, PARTS_MAX - 1);
                *p = (struct part){ .bytes = strtoull(PQgetvalue(result, i, 2), NULL, 10) };
                snprintf(p->name, sizeof(p->name), "%.63s", PQgetvalue(result, i, 0));
                snprintf(p->dir, sizeof(p->dir), "%s", dir);
                bytes -= p->bytes < bytes ? p->bytes : bytes;
                ret->n++;
                TRY(check_writable(w, p));
        }
        ret->bytes = bytes;
        return 0;
}

/* A link there says that WAL has a disk of its own on this machine, whatever the primary has. */
static int take_wal(struct work *w, struct parts *ret)
{
        struct part *p = &ret->list[ret->n];
        const char *link = work_file(w, "pg_wal");
        char target[SWAP_PATH_SIZE];

        if (!read_link(link, target))
                return dir_is_mount(link)
                               ? work_fail(
                                         w,
                                         "%s is a mount point: mount the disk elsewhere, and make this a link to it",
                                         link)
                               : 0;
        if (target[0] != '/' || strlen(target) >= PATH_MAX_GIVEN)
                return work_fail(w, "%s must be a link to an absolute path that is not too long",
                                 link);
        if (access(target, W_OK | X_OK) < 0)
                return work_fail_errno(w, -errno, "%s is a link to %s, which is not writable", link,
                                       target);
        *p = (struct part){ .name = "pg_wal", .is_wal = true };
        snprintf(p->dir, sizeof(p->dir), "%.*s", PATH_MAX_GIVEN, target);
        ret->n++;
        return 0;
}

int parts_find(struct work *w, struct parts *ret)
{
        _cleanup_(PQclearp) PGresult *result = NULL;

        ret->n = 0;
        if (source_ask(w, sql_measured, 3, &result) < 0)
                TRY(source_ask(w, sql_plain, 3, &result));
        w->error[0] = '\0';
        TRY(take_spaces(w, result, ret));
        return take_wal(w, ret);
}

int parts_clear(const struct parts *parts)
{
        char new[SWAP_PATH_SIZE];

        for (size_t i = 0; i < parts->n; i++) {
                swap_path(parts->list[i].dir, SWAP_NEW, new);
                TRY(dir_remove(new));
        }
        return 0;
}

/* --- Taking their places */

static void settle(struct work *w, const char *link, char target[static SWAP_PATH_SIZE],
                   const void *userdata)
{
        char prefix[32] = "";
        int r = 0;

        (void)userdata;
        if (!is_wal(link)) /* other versions may have theirs beside it */
                snprintf(prefix, sizeof(prefix), "PG_%u_", w->settings->own->major);
        if (strip(target, "/" SWAP_NEW)) {
                r = swap_content(target, prefix);
                if (r == 0)
                        r = lead(link, target);
        }
        if (r == 0)
                r = swap_end(target);
        if (r < 0)
                (void)work_fail_errno(w, r, "cannot move the clone into place in %s", target);
}

static void follow(struct work *w, const char *link, char target[static SWAP_PATH_SIZE],
                   const void *userdata)
{
        char replaced[SWAP_PATH_SIZE];

        (void)w;
        (void)userdata;
        swap_path(target, SWAP_REPLACED, replaced);
        if (!strip(target, "/" SWAP_REPLACED) && file_exists(replaced))
                (void)lead(link, replaced); /* nothing starts there by itself */
}

int parts_settle(struct work *w, const struct place *p)
{
        w->error[0] = '\0';
        each_link(w, p->data, settle, NULL);
        each_link(w, p->replaced, follow, NULL);
        return w->error[0] == '\0' ? 0 : -EIO;
}

/* --- What they have replaced */

static void put_away(struct work *w, const char *link, char target[static SWAP_PATH_SIZE],
                     const void *userdata)
{
        char from[SWAP_PATH_SIZE], old[SWAP_PATH_SIZE + 32];
        const bool *keep = userdata;

        (void)w;
        memcpy(from, target, sizeof(from));
        if (!strip(target, "/" SWAP_REPLACED))
                return;
        snprintf(old, sizeof(old), "%s" OLD_SUFFIX, target);
        for (unsigned i = 2; file_exists(old);
             i++) /* it belongs to a directory that was kept before */
                snprintf(old, sizeof(old), "%s" OLD_SUFFIX "-%u", target, i);
        if (*keep && !is_wal(link)) {
                if (rename(from, old) == 0 && lead(link, old) == 0)
                        return;
                work_log("info", "the previous content of %s was not kept: %s", target,
                         strerror(errno));
        }
        if (dir_remove(from) < 0)
                work_log("warning", "cannot remove %s: %s", from, strerror(errno));
}

/* Removes the parts of a clone that never streamed, and has been replaced. */
static void remove_rest(struct work *w, const char *link, char target[static SWAP_PATH_SIZE],
                        const void *userdata)
{
        char rest[SWAP_PATH_SIZE];

        (void)w;
        (void)link;
        (void)userdata;
        swap_path(target, SWAP_REPLACED, rest);
        (void)dir_remove(rest); /* the next copy tries again */
}

void parts_put_away(struct work *w, const char *dir, const char *replaced, bool keep)
{
        each_link(w, replaced, put_away, &keep);
        each_link(w, dir, remove_rest, NULL);
}

/* --- What a major upgrade has left in them */

/* Returns 0 if @aside has the directories of @version now, and @space has none. */
static int move_version(const char *space, unsigned version, const char *aside)
{
        _cleanup_(closedirp) DIR *d = opendir(space);
        const struct dirent *e;

        if (!d)
                return -errno;
        TRY(dir_make(aside, 0700));
        while ((e = readdir(d))) {
                const char *from = work_text("%s/%s", space, e->d_name);
                const char *to = work_text("%s/%s", aside, e->d_name);

                if (fnmatch(work_text("PG_%u_[0-9]*", version), e->d_name, 0) != 0)
                        continue;
                if (rename(from, to) < 0 && errno != ENOENT)
                        return -errno;
                TRY(file_sync_parent(to));
                TRY(file_sync_parent(from));
        }
        return 0;
}

/*
 * Beside the tablespace if they can get there. Otherwise they stay in it, under the name of a temporary file: pg_rewind
 * neither reads nor writes those, but only removes them.
 */
static void retire(struct work *w, const char *link, char target[static SWAP_PATH_SIZE],
                   const void *userdata)
{
        const struct installation *former = userdata;
        const char *suffix = work_text(PARTS_RETIRED "%u", former->version), *aside;
        _cleanup_(freep) char *space = realpath(link, NULL);
        int r = -EEXIST;

        if (is_wal(link) || !space || strip(target, suffix))
                return;
        aside = work_text("%s%s", space, suffix);
        if (!file_exists(work_text("%s/pgsql_tmp%s", space, suffix)))
                r = move_version(space, former->version, aside);
        if (r < 0) {
                (void)rmdir(aside); /* it may not be there */
                aside = work_text("%s/pgsql_tmp%s", space, suffix);
                r = move_version(space, former->version, aside);
        }
        if (r == 0)
                r = lead(link, aside);
        if (r < 0)
                (void)work_fail_errno(w, r, "cannot move the files of PostgreSQL %u out of %s",
                                      former->version, space);
}

int parts_retire(struct work *w)
{
        struct installations all;
        int r = installations_load(w->settings->state_dir, &all);

        if (r < 0)
                return work_fail_errno(w, r, "cannot read %s",
                                       work_state_file(w, INSTALLATIONS_FILE));
        w->error[0] = '\0';
        for (const struct installation *i = all.list; i + 1 < all.list + all.n; i++)
                if (i->kept[0] != '\0' && installation_version_of(i->kept) == i->version &&
                    !file_exists(work_text("%s/global/pg_control", i->kept)))
                        each_link(w, i->kept, retire, i);
        return w->error[0] == '\0' ? 0 : -EIO;
}
