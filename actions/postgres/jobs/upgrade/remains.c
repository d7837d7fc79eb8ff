/* Finds, measures and removes what former versions have left on this node. */
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <search.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "actions/postgres/jobs/rejoin/rejoin.h"
#include "actions/postgres/jobs/upgrade/upgrade.h"
#include "election/base/memory.h"
#include "election/base/words.h"
#include "system/files.h"
#include "system/io.h"

/* The old data directory gets this when its removal begins, since PG_VERSION cannot prove for long what it is. */
#define GOING_SUFFIX ".failoverd-removed"

/* What a server puts into pg_wal. If that has a disk to itself, people keep other things there too. */
#define WAL_ENTRIES "@(+([0-9A-F])?(.*)|archive_status|summaries|xlogtemp.*|RECOVERY*|pgsql_tmp*)"

enum {
        CONTROL_STATE_AT = 16,
        CONTROL_STATE_SHUT_DOWN = 1,
        CONTROL_STATE_STANDBY_SHUT_DOWN = 2,
        CONTROL_STATE_STANDBY = 5,
};

struct remnant {
        const char *path; /* a real one */
        const char *entries; /* a pattern for those that belong to it */
};

struct remains {
        struct work *work;
        struct remnant *list; /* each data directory comes after what only it leads to */
        size_t n, n_max;
        void *links; /* a tree of struct links */
        uint64_t bytes;
        const char *unarchived; /* a pg_wal */
};

static const char *real_or_null(const char *path)
{
        _cleanup_(freep) char *real = realpath(path, NULL);

        return real ? work_text("%s", real) : NULL;
}

static bool is_within(const char *path, const char *dir)
{
        return path && strncmp(path, dir, strlen(dir)) == 0 && strchr("/", path[strlen(dir)]);
}

static const char *parent_of(const char *path)
{
        return work_text("%.*s", (int)(strrchr(path, '/') - path), path);
}

/* --- Finding */

/* Whether it still holds what the upgrade has left there, and not a database that somebody has put in its place. */
static bool is_left(const struct installation *former)
{
        return former->kept[0] != '\0' &&
               installation_version_of(former->kept) == former->version &&
               file_exists(work_text("%s/" CONTROL_FILE_AWAY, former->kept)) &&
               !file_exists(work_text("%s/" CONTROL_FILE, former->kept));
}

static bool is_going(const struct installation *former)
{
        return former->kept[0] != '\0' && file_exists(work_text("%s" GOING_SUFFIX, former->kept));
}

static void add_remnant(struct remains *r, struct remnant remnant)
{
        if (!remnant.path)
                return;
        MUST_GROW(r->list, r->n, r->n_max);
        r->list[r->n++] = remnant;
}

static void add(struct remains *r, const char *path)
{
        add_remnant(r, (struct remnant){ real_or_null(path), "*" });
}

/* Any other directory with a configuration may hold more than that. */
static void add_debians(struct remains *r, const struct installation *former)
{
        const char *top = work_text("/etc/postgresql/%u", former->version);

        if (is_within(former->config_file, top) && strcmp(parent_of(former->config_file), top) != 0)
                add(r, parent_of(former->config_file));
}

/* By the beginning of pg_control, which is the same in all versions. The old programs may be gone. */
static bool has_state(const struct installation *former, uint32_t wanted)
{
        _cleanup_(closep) int fd = open(work_text("%s/" CONTROL_FILE_AWAY, former->kept),
                                        O_RDONLY | O_CLOEXEC);
        uint32_t state;

        return fd >= 0 && pread(fd, &state, sizeof(state), CONTROL_STATE_AT) == sizeof(state) &&
               state == wanted;
}

/*
 * On the master, the files behind LAST_UNARCHIVED are pg_upgrade's. Any other node has waiting files if it archives as
 * a standby, or was the master before.
 */
static bool has_unarchived(const struct installation *former, const char *wal)
{
        _cleanup_(closedirp) DIR *d = opendir(work_text("%s/archive_status", wal));
        _cleanup_(freep) char *last = NULL;

        if (file_read(work_text("%s/" LAST_UNARCHIVED, wal), &last) == -ENOENT &&
            has_state(former, CONTROL_STATE_SHUT_DOWN))
                return false;
        for (const struct dirent *e; d && (e = readdir(d));)
                if (fnmatch("*.ready", e->d_name, 0) == 0 &&
                    (!last || strncmp(e->d_name, last, strlen(last)) <= 0))
                        return true;
        return false;
}

static void add_version(struct remains *r, const struct installation *former)
{
        const char *wal = real_or_null(work_text("%s/pg_wal", former->kept));

        if (is_going(former))
                add(r, work_text("%s" GOING_SUFFIX, former->kept));
        if (!is_left(former))
                return;
        for (const char *const *dir = layout_spaces(former->kept, former->version); *dir; dir++)
                if (!is_within(*dir, former->kept))
                        add(r, *dir);
        if (!wal)
                wal = real_or_null(work_text("%s/" WAL_LINK_AWAY, former->kept));
        if (!is_within(wal, former->kept))
                add_remnant(r, (struct remnant){ wal, WAL_ENTRIES });
        if (wal && has_unarchived(former, wal))
                r->unarchived = wal;
        add_debians(r, former);
        add(r, former->kept);
}

/* --- What the database of today needs */

static bool covers(const struct remnant *remnant, const char *path)
{
        const char *rest;

        if (!is_within(path, remnant->path))
                return false;
        rest = path + strlen(remnant->path);
        return *rest == '\0' ||
               fnmatch(remnant->entries, work_text("%.*s", (int)strcspn(rest + 1, "/"), rest + 1),
                       FNM_EXTMATCH) == 0;
}

static int refuse_use(const struct remains *r, const char *path, const char *what)
{
        const char *real = path[0] == '\0' ? NULL : real_or_null(path);

        for (size_t i = 0; i < r->n; i++)
                if (covers(&r->list[i], real))
                        return work_fail(r->work, "%s is in %s: move it out first", what,
                                         r->list[i].path);
        return 0;
}

static int refuse_entries(const struct remains *r, const char *dir)
{
        _cleanup_(closedirp) DIR *d = opendir(dir);
        const struct dirent *e;

        while (d && (e = readdir(d))) {
                const char *path = work_text("%s/%s", dir, e->d_name);

                if (strcmp(e->d_name, "..") != 0)
                        TRY(refuse_use(r, path, work_text("what %s leads to", path)));
        }
        return 0;
}

/* Tests every absolute path in @text that is not in a comment. */
static int refuse_mentions(const struct remains *r, const char *text)
{
        for (const char *c = text; *c; c++) {
                size_t n = strcspn(c, " \t\r\n'\",:;%");

                if (strncmp(c, INCLUDES_PATH, strlen(INCLUDES_PATH)) == 0)
                        continue;
                if (*c == '#')
                        c += strcspn(c, "\n") - 1;
                if (*c != '/')
                        continue;
                TRY(refuse_use(r, work_text("%.*s", (int)n, c),
                               work_text("%.*s, which the settings name,", (int)n, c)));
                c += n - 1;
        }
        return 0;
}

static int refuse_uses(const struct remains *r)
{
        const struct work *w = r->work;
        const struct settings *s = w->settings;
        const char *const ours[] = { s->data_dir,          s->bin_dir,          s->state_dir,
                                     s->passfile,          s->own->config_file, s->own->socket_dir,
                                     s->own->tls.rootcert, s->own->tls.cert,    s->own->tls.key };
        _cleanup_(freep) char *conf = work_read_conf(w, s->data_dir);
        _cleanup_(freep) char *altered = includes_read(work_file(w, "postgresql.auto.conf"));

        for (size_t i = 0; i < sizeof(ours) / sizeof(ours[0]); i++)
                TRY(refuse_use(r, ours[i], ours[i]));
        TRY(refuse_entries(r, s->data_dir));
        TRY(refuse_entries(r, work_file(w, "pg_tblspc")));
        if (s->own->config_file[0] != '\0')
                TRY(refuse_entries(r, parent_of(s->own->config_file)));
        TRY(refuse_mentions(r, conf));
        return refuse_mentions(r, altered);
}

/* --- Measuring and removing */

struct links {
        dev_t device;
        ino_t inode;
        nlink_t n_seen;
};

static int compare_links(const void *a, const void *b)
{
        const struct links *x = a, *y = b;

        if (x->device != y->device)
                return x->device < y->device ? -1 : 1;
        return (x->inode > y->inode) - (x->inode < y->inode);
}

/* A file's space is freed with its last name. Two former versions may share one that today's has dropped. */
static bool is_last_name(struct remains *r, const struct stat *st)
{
        struct links *new, **found;

        if (S_ISDIR(st->st_mode) || st->st_nlink == 1)
                return true;
        new = must_alloc(1, sizeof(*new));
        *new = (struct links){ .device = st->st_dev, .inode = st->st_ino };
        found = (struct links **)tsearch(new, &r->links, compare_links);
        if (!found)
                memory_end(0);
        if (*found != new)
                free(new);
        return ++(*found)->n_seen == st->st_nlink;
}

/*
 * Measures or removes a tree without entering another disk. A directory stays if something else is in it, or if it is
 * a mount point or in a directory of root's.
 */
static int walk(struct remains *r, struct remnant tree, bool removes)
{
        const char *path = tree.path;
        _cleanup_(closedirp) DIR *d = NULL;
        const struct dirent *e;
        struct stat st;

        if (lstat(path, &st) < 0)
                return 0;
        d = S_ISDIR(st.st_mode) ? opendir(path) : NULL;
        while (d && (e = readdir(d))) {
                char entry[PATH_MAX];

                words_print(entry, sizeof(entry), "%s/%s", path, e->d_name);
                if (strcmp(e->d_name, ".") != 0 && strcmp(e->d_name, "..") != 0 &&
                    fnmatch(tree.entries, e->d_name, FNM_EXTMATCH) == 0 && !dir_is_mount(entry))
                        TRY(walk(r, (struct remnant){ entry, "*" }, removes));
        }
        if (!removes)
                r->bytes += is_last_name(r, &st) ? (uint64_t)st.st_blocks * 512 : 0;
        else if (remove(path) < 0 && !d)
                return work_fail_errno(r->work, -errno, "cannot remove %s", path);
        return 0;
}

/* Such as /etc/postgresql/15. The target of the old guard goes too, unless a neighbour may need it. */
static void remove_parent(const char *path, unsigned version)
{
        const char *parent = parent_of(path), *name = strrchr(parent, '/');
        _cleanup_(closedirp) DIR *d = NULL;
        const struct dirent *e;

        if (name && strstr(name, PARTS_RETIRED))
                (void)rmdir(parent); /* unless something else is in it */
        if (!name || strcmp(name + 1, work_text("%u", version)) != 0 || !(d = opendir(parent)))
                return;
        while ((e = readdir(d)))
                if (strcmp(e->d_name, ".") != 0 && strcmp(e->d_name, "..") != 0 &&
                    strcmp(e->d_name, WORK_GUARD_BESIDE) != 0)
                        return;
        (void)unlink(
                work_text("%s/" WORK_GUARD_BESIDE, parent)); /* it is only untidy if they stay */
        (void)rmdir(parent);
}

static int remove_version(struct remains *r, const struct installation *former)
{
        const char *going = work_text("%s" GOING_SUFFIX, former->kept);

        r->n = 0;
        add_version(r, former);
        for (size_t i = 0; i < r->n; i++) {
                const char *path = r->list[i].path;

                if (i == r->n - 1 && is_left(former)) {
                        if (rename(path, going) < 0 || file_sync_parent(going) < 0)
                                return work_fail_errno(r->work, -errno, "cannot rename %s", path);
                        path = going;
                }
                TRY(walk(r, (struct remnant){ path, r->list[i].entries }, true));
                remove_parent(path, former->version);
        }
        if (r->n > 0)
                work_log("info", "removed the files of PostgreSQL %u", former->version);
        return 0;
}

static void remains_done(struct remains *r)
{
        tdestroy(r->links, free);
        free(r->list);
}

/* Only the versions before the one that this node runs have left anything. */
static int load_formers(struct work *w, struct installations *ret)
{
        int r = installations_load(w->settings->state_dir, ret);

        if (r < 0)
                return work_fail_errno(w, r, "cannot read %s",
                                       work_state_file(w, INSTALLATIONS_FILE));
        while (ret->n > 0 && ret->list[ret->n - 1].version >= w->settings->own->major)
                ret->n--;
        return 0;
}

int upgrade_old_files(struct work *w, bool removes, json_t *answer, const char **ret_unarchived)
{
        _cleanup_(remains_done) struct remains r = { .work = w };
        json_t *paths = json_array();
        struct installations all;

        (void)json_object_set_new(answer, "paths", paths); /* without memory, there is no answer */
        TRY(load_formers(w, &all));
        for (size_t i = 0; i < all.n; i++)
                add_version(&r, &all.list[i]);
        if (r.n > 0 && !work_has_file(w, CONTROL_FILE) && !w->order.details->request.is_forced)
                return work_fail(
                        w, "this node has no other data yet: wait for its clone, or add --force");
        TRY(refuse_uses(&r));
        for (size_t i = 0; i < r.n; i++) {
                (void)json_array_append_new(paths, json_string(r.list[i].path));
                TRY(walk(&r, r.list[i], false));
        }
        (void)json_object_set_new(answer, "bytes", json_integer((json_int_t)r.bytes));
        *ret_unarchived = r.unarchived;
        if (r.unarchived && !w->order.details->request.is_forced)
                return 0;
        for (size_t i = 0; removes && i < all.n; i++)
                TRY(remove_version(&r, &all.list[i]));
        return 0;
}

/* --- Room for a clone */

static bool lacks_room(struct work *w)
{
        _cleanup_(source_done) struct source s = { 0 };
        struct parts parts;
        struct outside o;

        return work_ready_to_clone(w, false, &s, &o, &parts) == -ENOSPC;
}

/* The tables, or else the WAL unless the archive lacks some. Settings, logs and all else stay for --remove-old. */
static int remove_bulk(struct work *w, const struct installation *former, bool of_wal)
{
        _cleanup_(remains_done) struct remains r = { .work = w };
        const char *wal = real_or_null(work_text("%s/pg_wal", former->kept));

        if (!of_wal) {
                add(&r, work_text("%s/base", former->kept));
                for (const char *const *dir = layout_spaces(former->kept, former->version); *dir;
                     dir++)
                        add(&r, *dir);
        } else if (wal && !has_unarchived(former, wal)) {
                add_remnant(&r, (struct remnant){ wal, WAL_ENTRIES });
        }
        TRY(refuse_uses(&r));
        for (size_t i = 0; i < r.n; i++) {
                work_log("warning",
                         "the clone lacks room: removing the files of PostgreSQL %u in %s",
                         former->version, r.list[i].path);
                TRY(walk(&r, r.list[i], true));
                remove_parent(r.list[i].path, former->version);
        }
        return 0;
}

/* A former master may have commits and unlogged tables that no other node has. */
int work_make_room(struct work *w)
{
        struct installations all;

        TRY(load_formers(w, &all));
        for (size_t i = 0; i < 2 * all.n && !work_has_file(w, CONTROL_FILE) && lacks_room(w); i++) {
                const struct installation *former = &all.list[i % all.n];

                if (!is_left(former))
                        continue;
                if (!has_state(former, CONTROL_STATE_STANDBY_SHUT_DOWN) &&
                    !has_state(former, CONTROL_STATE_STANDBY))
                        return work_fail(
                                w,
                                "the clone lacks room, and the files of PostgreSQL %u may have commits that no other node has; "
                                "to give them up: failoverctl upgrade %s --remove-old --force",
                                former->version, w->settings->service);
                TRY(remove_bulk(w, former, i >= all.n));
        }
        w->error[0] = '\0'; /* the clone says what it still lacks */
        return 0;
}

int work_find_remains(struct work *w)
{
        struct installations all;
        const char *stale;

        TRY(load_formers(w, &all));
        for (size_t i = 0; i < all.n; i++)
                if (is_left(&all.list[i]) || is_going(&all.list[i]))
                        w->found->version = all.list[i].version;
        /* An earlier failoverd has left them in the tablespaces, where a standby's rewind would copy them. */
        if (parts_retire(w) < 0)
                work_log("warning", "%s", w->error);
        w->error[0] = '\0';
        stale = pgbackrest_find_stale_file(w, &all);
        if (stale)
                words_print(w->found->doubt, sizeof(w->found->doubt),
                            "backups fail until %s has pg1-path=%s", stale, w->settings->data_dir);
        return 0;
}
