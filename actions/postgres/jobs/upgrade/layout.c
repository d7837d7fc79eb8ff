/* Works out where the new version goes on this node, and whether it can. */
#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "actions/postgres/jobs/upgrade/upgrade.h"
#include "election/base/memory.h"
#include "election/base/words.h"
#include "system/distribution.h"
#include "system/files.h"

#define DEBIANS_CONFIGURATIONS "/etc/postgresql/"

static const char *parent_of(const char *path)
{
        int n = (int)(strrchr(path, '/') - path);

        return n == 0 ? "/" : work_text("%.*s", n, path);
}

static const char *real_or_same(const char *path)
{
        _cleanup_(freep) char *real = realpath(path, NULL);

        return work_text("%s", real ? real : path);
}

static const char *nearest_existing(const char *path)
{
        _cleanup_(freep) char *existing = must_copy(path, strlen(path));

        dir_find_existing(path, existing);
        return work_text("%s", existing);
}

/* What follows @dir in @path, from its slash on; NULL if @path is not below it. */
static const char *below(const char *path, const char *dir)
{
        size_t n = strlen(dir);

        return strncmp(path, dir, n) == 0 && path[n] == '/' ? path + n : NULL;
}

/* rename() and link() need the same mount, and not only the same file system. */
static bool share_mount(const char *a, const char *b)
{
        struct statx x, y;

        return statx(AT_FDCWD, nearest_existing(a), 0, STATX_MNT_ID, &x) == 0 &&
               statx(AT_FDCWD, nearest_existing(b), 0, STATX_MNT_ID, &y) == 0 &&
               x.stx_dev_major == y.stx_dev_major && x.stx_dev_minor == y.stx_dev_minor &&
               (!(x.stx_mask & STATX_MNT_ID) || x.stx_mnt_id == y.stx_mnt_id);
}

static bool can_create(const char *path)
{
        return access(nearest_existing(parent_of(path)), W_OK | X_OK) == 0;
}

/* @path with the new version in place of the old one; NULL if it does not have that. */
static const char *renumbered(const struct layout *l, const char *path)
{
        size_t at, n;

        if (!path_find_version(path, l->old.version, &at, &n))
                return NULL;
        return work_text("%.*s%u%s", (int)at, path, l->new.version, path + at + n);
}

static bool has_server(const char *bin_dir)
{
        return access(work_text("%s/postgres", bin_dir), X_OK) == 0;
}

static const char *distributions_bin_dir(unsigned version)
{
        char dir[PATH_SIZE];

        distribution_find_postgres("", version, dir, sizeof(dir));
        return work_text("%s", dir);
}

/* For a path such as /opt/pg-15.4/bin: the newest release of the new version that is beside it, or NULL. */
static const char *find_any_minor(const struct layout *l)
{
        const char *path = l->old.bin_dir, *ret = NULL;
        glob_t found = { 0 };
        size_t at, n;

        if (!path_find_version(path, l->old.version, &at, &n) ||
            glob(work_text("%.*s%u.[0-9]*%s", (int)at, path, l->new.version, path + at + n), 0,
                 NULL, &found) != 0)
                return NULL;
        for (size_t i = 0; i < found.gl_pathc; i++)
                if (has_server(found.gl_pathv[i]) &&
                    (!ret || strverscmp(found.gl_pathv[i], ret) > 0))
                        ret = work_text("%s", found.gl_pathv[i]);
        globfree(&found);
        return ret;
}

/* If the programs are nowhere, this is where they are expected. */
static const char *find_bin_dir(const struct layout *l)
{
        const char *alike = renumbered(l, l->old.bin_dir), *minor = find_any_minor(l);
        const char *usual = distributions_bin_dir(l->new.version);

        if (alike && has_server(alike))
                return alike;
        if (minor)
                return minor;
        return alike && !has_server(usual) ? alike : usual;
}

/* For a configuration outside of the data directory. Debian's tools find a version's only in its own directory. */
static const char *find_config_file(const struct layout *l)
{
        const char *file = l->old.config_file, *dir = renumbered(l, parent_of(file));

        if (!dir || !(can_create(dir) || file_exists(dir) ||
                      strncmp(file, DEBIANS_CONFIGURATIONS, strlen(DEBIANS_CONFIGURATIONS)) == 0))
                return file;
        return work_text("%s%s", dir, strrchr(file, '/'));
}

/* A number that leads to another disk, or to a directory of root's, is taken for a part of the name. */
static const char *find_data_dir(const struct layout *l)
{
        const char *dir = renumbered(l, l->old.data_dir);

        return dir && can_create(dir) && share_mount(parent_of(dir), l->real) && !dir_is_mount(dir)
                       ? dir
                       : l->old.data_dir;
}

/* On the disk of the old WAL: beside it if possible, else in it. */
static const char *find_wal(const struct layout *l, const char *old)
{
        const char *wal = renumbered(l, old);

        if (!wal)
                wal = work_text("%s-pg%u", old, l->new.version);
        if (can_create(wal) && share_mount(parent_of(wal), old) && !below(wal, l->home))
                return wal;
        return work_text("%s/pg%u", old, l->new.version);
}

static int put(struct work *w, char ret[static PATH_SIZE], const char *path)
{
        if (strlen(path) >= PATH_MAX_GIVEN)
                return work_fail(w, "this path is too long: %s", path);
        memcpy(ret, path, strlen(path) + 1);
        return 0;
}

static int find_new(struct work *w, struct layout *l)
{
        const char *file = l->old.config_file, *inside = below(file, l->old.data_dir);
        bool is_outside = file[0] != '\0' && !inside;

        /* The operator may have changed the configuration of a node that was away. */
        TRY(put(w, l->new.bin_dir,
                w->settings->own->major == l->new.version ? w->settings->bin_dir
                                                          : find_bin_dir(l)));
        if (is_outside)
                TRY(put(w, l->new.config_file, find_config_file(l)));
        /* Files that both versions read may name the data directory. */
        TRY(put(w, l->new.data_dir,
                is_outside && strcmp(l->new.config_file, file) == 0 ? l->old.data_dir
                                                                    : find_data_dir(l)));
        return inside ? put(w, l->new.config_file, work_text("%s%s", l->new.data_dir, inside)) : 0;
}

static int find_wals(struct work *w, struct layout *l)
{
        const char *link = work_text("%s/pg_wal", l->real);
        struct stat st;

        if (lstat(link, &st) < 0 || !S_ISLNK(st.st_mode) || !file_exists(link) ||
            below(real_or_same(link), l->real))
                return 0;
        TRY(put(w, l->old_wal, real_or_same(link)));
        TRY(put(w, l->wal, find_wal(l, l->old_wal)));
        return put(w, l->built_wal, work_text("%s" LAYOUT_SUFFIX, l->wal));
}

int layout_find(struct work *w, unsigned to, struct layout *ret)
{
        const struct settings *s = w->settings;
        unsigned from = installation_version_of(s->data_dir);
        struct layout l = { .old.version = version_facts(from) ? from : s->own->major,
                            .new.version = to };
        bool stays;

        TRY(put(w, l.old.data_dir, s->data_dir));
        TRY(put(w, l.old.bin_dir, s->bin_dir));
        TRY(put(w, l.old.config_file, s->own->config_file));
        TRY(put(w, l.real, real_or_same(s->data_dir)));
        TRY(find_new(w, &l));
        stays = strcmp(l.new.data_dir, l.old.data_dir) == 0;
        TRY(put(w, l.home, stays ? l.real : l.new.data_dir));
        TRY(put(w, l.kept, stays ? work_text("%s.pg%u", l.real, l.old.version) : l.real));
        TRY(put(w, l.scratch, work_text("%s" LAYOUT_SUFFIX, l.real)));
        TRY(put(w, l.built, work_text("%s/data", l.scratch)));
        TRY(find_wals(w, &l));
        *ret = l;
        return 0;
}

const char *layout_conf_dir(const struct layout *l)
{
        const char *file = l->new.config_file;

        if (file[0] == '\0' || below(file, l->new.data_dir))
                return l->home;
        return strcmp(file, l->old.config_file) == 0 ? NULL : parent_of(file);
}

const char *const *layout_spaces(const char *dir, unsigned version)
{
        _cleanup_(buffer_done) struct buffer pattern = { 0 };
        glob_t found = { 0 };
        const char **list;

        for (const char *c = dir; *c; c++)
                buffer_put_text(&pattern, work_text("%s%c", strchr("*?[\\", *c) ? "\\" : "", *c));
        buffer_put_text(&pattern, work_text("/pg_tblspc/[0-9]*/PG_%u_[0-9]*", version));
        buffer_put_u8(&pattern, '\0');
        (void)glob((const char *)pattern.bytes, 0, NULL, &found); /* then there are none */
        list = must_alloc(found.gl_pathc + 1, sizeof(*list));
        for (size_t i = 0; i < found.gl_pathc; i++)
                list[i] = real_or_same(found.gl_pathv[i]);
        globfree(&found);
        return list;
}

/* --- What makes it impossible */

struct objections {
        const struct work *work;
        const struct layout *layout;
        layout_tell *tell;
        void *userdata;
        unsigned n;
};

static void object(struct objections *o, const char *text, const char *remedy)
{
        o->tell(text, remedy, o->userdata);
        o->n++;
}

static void need_creatable(struct objections *o, const char *path)
{
        const char *user = o->work->settings->user, *dir = nearest_existing(parent_of(path));

        if (!can_create(path))
                object(o, work_text("%s cannot create %s", user, path),
                       work_text("chown %s %s", user, dir));
}

static void need_free(struct objections *o, const char *path)
{
        if (dir_is_free(path) != 1)
                object(o, work_text("%s is in the way", path), "remove it, or move it elsewhere");
}

/* Returns whether there is one. Debian's package creates it unless told otherwise. */
static bool refuse_debians_cluster(struct objections *o, const char *conf_dir)
{
        const char *dir = work_text(DEBIANS_CONFIGURATIONS "%u", o->layout->new.version);
        const char *name = conf_dir ? below(conf_dir, dir) : NULL;

        if (!name || !file_exists(work_text("%s/postgresql.conf", conf_dir)))
                return false;
        object(o, work_text("the cluster %u%s is in the way", o->layout->new.version, name),
               work_text(
                       "if it is the empty one that the package has created: pg_dropcluster --stop %u %s",
                       o->layout->new.version, name + 1));
        return true;
}

unsigned layout_check(const struct work *w, const struct layout *l, layout_tell *tell,
                      void *userdata)
{
        struct objections o = { .work = w, .layout = l, .tell = tell, .userdata = userdata };
        const char *conf_dir = layout_conf_dir(l), *wal = work_text("%s/pg_wal", l->real);

        if (dir_is_mount(l->real))
                object(&o,
                       work_text("%s is a mount point, and hard links cannot leave a file system",
                                 l->real),
                       "move the data into a directory on that disk, and change data_dir");
        else
                need_creatable(&o, l->scratch);
        if (dir_is_mount(wal))
                object(&o, work_text("%s is a mount point", wal),
                       "mount the disk elsewhere, and make this a link to it");
        if (!refuse_debians_cluster(&o, conf_dir)) {
                need_free(&o, strcmp(l->home, l->real) == 0 ? l->kept : l->home);
                if (conf_dir && conf_dir != l->home) {
                        need_creatable(&o, conf_dir);
                        need_free(&o, conf_dir);
                }
        }
        if (l->wal[0] != '\0')
                need_free(&o, l->wal);
        for (const char *const *dir = layout_spaces(l->real, l->new.version); *dir; dir++)
                object(&o, work_text("%s is in the way", *dir),
                       "remove it, if no database uses it");
        return o.n;
}

/* --- Using it */

/* As pg_createcluster does, whatever our umask is: anybody may list the clusters. */
int layout_make_parents(const char *path)
{
        const char *parent = parent_of(path);

        if (file_exists(parent))
                return 0;
        TRY(layout_make_parents(parent));
        TRY(dir_make(parent, 0755));
        return chmod(parent, 0755) < 0 ? -errno : 0;
}

int layout_make_scratch(struct work *w, const struct layout *l)
{
        int r = dir_make(l->scratch, 0700);

        return r < 0 ? work_fail_errno(w, r, "cannot create %s", l->scratch) : 0;
}

int layout_make_wal(struct work *w, const struct layout *l)
{
        int r = layout_make_parents(l->built_wal);

        if (r == 0)
                r = dir_make(l->built_wal, 0700);
        return r < 0 ? work_fail_errno(w, r, "cannot create %s", l->built_wal) : 0;
}

int layout_clear(struct work *w, const struct layout *l)
{
        const char *const dirs[] = { l->built_wal, l->scratch };

        for (size_t i = 0; i < sizeof(dirs) / sizeof(dirs[0]); i++) {
                int r = dirs[i][0] == '\0' ? 0 : dir_remove(dirs[i]);

                if (r < 0)
                        return work_fail_errno(w, r, "cannot remove %s", dirs[i]);
        }
        return 0;
}

const struct settings *layout_settings(const struct work *w, const struct installation *i)
{
        struct settings *s = must_alloc(1, sizeof(*s));

        *s = *w->settings;
        s->own = must_alloc(1, sizeof(*s->own));
        *s->own = *w->settings->own;
        own_settings_install(s, i);
        return s;
}

const struct settings *layout_settings_in(const struct work *w, const struct layout *l,
                                          const char *dir)
{
        struct installation i = l->new;

        words_print(i.data_dir, sizeof(i.data_dir), "%s", dir);
        i.config_file[0] = '\0';
        return layout_settings(w, &i);
}
