/* Copies a node's configuration for the new version. The operator's own files are only read. */
#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "actions/agent/jobs/tree.h"
#include "actions/postgres/jobs/rejoin/rejoin.h"
#include "actions/postgres/jobs/upgrade/prepare.h"
#include "system/files.h"
#include "system/io.h"

enum { CORRECTIONS_MAX = 8 };

static const char *parent_of(const char *path)
{
        const char *slash = strrchr(path, '/');

        return work_text("%.*s", slash ? (int)(slash - path) : 0, path);
}

static bool is_below(const char *path, const char *dir)
{
        return strncmp(path, dir, strlen(dir)) == 0 && path[strlen(dir)] == '/';
}

/* The old version's configuration directory, if the new one gets its own outside of the data; else NULL. */
static const char *old_conf_dir(const struct layout *l)
{
        const char *dir = layout_conf_dir(l);

        return dir && dir != l->home ? parent_of(l->old.config_file) : NULL;
}

/* Where the new one waits for the commit. */
const char *upgrade_staged_conf_dir(const struct layout *l)
{
        return work_text("%s/conf", l->scratch);
}

/* The cluster's name for Debian's tools, or NULL. */
static const char *debians_name(const struct layout *l)
{
        const char *dir = old_conf_dir(l), *top = work_text("/etc/postgresql/%u", l->old.version);

        return dir && is_below(dir, top) ? dir + strlen(top) + 1 : NULL;
}

/* --- Paths */

struct corrections {
        struct correction {
                const char *old, *new;
        } list[CORRECTIONS_MAX];
        size_t n;
};

static void add(struct corrections *c, struct correction one)
{
        if (one.old[0] != '\0' && strcmp(one.old, one.new) != 0)
                c->list[c->n++] = one;
}

/* Only what moves is corrected: an archive in /srv/wal/15 stays where it is. */
static void list_corrections(const struct layout *l, struct corrections *c)
{
        const char *name = debians_name(l), *programs = parent_of(l->old.bin_dir);
        const char *conf_dir = old_conf_dir(l);
        unsigned from = l->old.version, to = l->new.version;
        size_t at, n;

        add(c, (struct correction){ l->old.data_dir, l->new.data_dir });
        add(c, (struct correction){ l->real, l->home });
        add(c, (struct correction){ l->old_wal, l->wal });
        if (conf_dir)
                add(c, (struct correction){ conf_dir, layout_conf_dir(l) });
        if (path_find_version(l->old.bin_dir, from, &at, &n))
                add(c, at < strlen(programs)
                               ? (struct correction){ programs, parent_of(l->new.bin_dir) }
                               : (struct correction){ l->old.bin_dir, l->new.bin_dir });
        if (!name)
                return;
        /* What pg_createcluster writes as cluster_name and external_pid_file. */
        add(c, (struct correction){ work_text("'%u/%s'", from, name),
                                    work_text("'%u/%s'", to, name) });
        add(c, (struct correction){ work_text("%u-%s.pid", from, name),
                                    work_text("%u-%s.pid", to, name) });
}

static bool is_part_of_name(char c)
{
        return isalnum((unsigned char)c) || c == '_' || c == '-' || c == '.';
}

static const struct correction *find_at(const struct corrections *c, const char *text)
{
        for (const struct correction *one = c->list; one < c->list + c->n; one++)
                if (strncmp(text, one->old, strlen(one->old)) == 0 &&
                    !is_part_of_name(text[strlen(one->old)]))
                        return one;
        return NULL;
}

const char *upgrade_correct_paths(const struct layout *l, const char *text)
{
        _cleanup_(buffer_done) struct buffer b = { 0 };
        struct corrections c = { 0 };

        list_corrections(l, &c);
        for (const char *at = text; *at;) {
                const struct correction *one = at > text && is_part_of_name(at[-1])
                                                       ? NULL
                                                       : find_at(&c, at);

                if (one)
                        buffer_put_text(&b, one->new);
                else
                        buffer_put(&b, at, 1);
                at += one ? strlen(one->old) : 1;
        }
        buffer_put_u8(&b, '\0');
        return work_text("%s", (const char *)b.bytes);
}

static bool is_really_within(const char *path, const char *dir)
{
        _cleanup_(freep) char *real_path = realpath(path, NULL);
        _cleanup_(freep) char *real_dir = realpath(dir, NULL);

        return real_path && real_dir && is_below(work_text("%s/", real_path), real_dir);
}

bool upgrade_copies_file(const struct layout *l, const char *path)
{
        const char *entry = parent_of(path); /* the file itself may be a link */
        const char *const dirs[] = { l->real, old_conf_dir(l) };

        for (size_t i = 0; i < sizeof(dirs) / sizeof(dirs[0]); i++)
                if (dirs[i] && is_really_within(entry, dirs[i]))
                        return true;
        return false;
}

/* --- Files */

struct copying {
        struct work *work;
        const struct layout *layout;
        const char *conf; /* of upgrade_read_files() */
        const char *rules; /* the part of it that is pg_hba.conf and pg_ident.conf */
};

const char *upgrade_read_files(const struct work *w)
{
        _cleanup_(freep) char *conf = work_read_conf(w, w->settings->data_dir);
        _cleanup_(freep) char *altered = includes_read(work_file(w, AUTO_CONF));
        _cleanup_(freep) char *rules = own_files_read_rules(w);

        return work_text("%s%s%s", conf, altered, rules);
}

/* Whether a line of @text that is no comment has a path into the entry @name of the data directory. */
static bool is_mentioned(const struct work *w, const char *text, const char *name)
{
        const char *absolute = work_file(w, name);

        for (const char *line = text; *line; line = text_next_line(line)) {
                for (const char *at = line; !strchr("#\n", *at); at++) {
                        const char *path = *at == '/' ? absolute : name;
                        const char *begin = strncmp(at, "./", 2) == 0 ? at + 2 : at;

                        if ((at == line || (!is_part_of_name(at[-1]) && at[-1] != '/')) &&
                            strncmp(begin, path, strlen(path)) == 0 &&
                            (begin[strlen(path)] == '/' ||
                             (*at == '/' && !is_part_of_name(begin[strlen(path)]))))
                                return true;
                }
        }
        return false;
}

/* Such as one with the script of archive_command. */
static const char **list_others(const struct work *w, bool are_mentioned)
{
        const char **list = own_files_list_others(w), *text = upgrade_read_files(w);
        size_t n = 0;

        for (const char **name = list; *name; name++)
                if (is_mentioned(w, text, *name) == are_mentioned)
                        list[n++] = *name;
        list[n] = NULL;
        return list;
}

const char **upgrade_list_left_behind(const struct work *w)
{
        return list_others(w, false);
}

/*
 * If @path begins with "../" and so leaves the directories that are copied, then it must go on leading where it led from
 * @base. Returns the directory that it climbs to, and advances @path behind that. Otherwise returns NULL.
 */
static const char *climb(const struct layout *l, const char *base, const char **path)
{
        const char *const tops[] = { l->old.data_dir, l->real, old_conf_dir(l) };
        const char *rest = *path + (strncmp(*path, "./", 2) == 0 ? 2 : 0);

        if (strncmp(rest, "../", 3) != 0)
                return NULL;
        for (; strncmp(rest, "../", 3) == 0; rest += 3)
                base = parent_of(base);
        base = work_text("%s/", base);
        for (size_t i = 0; i < sizeof(tops) / sizeof(tops[0]); i++)
                if (tops[i] && is_below(base, tops[i]))
                        return NULL;
        *path = rest;
        return base;
}

/* The path of an included file starts at the one that includes it, and all others at the data directory. */
static const char *correct_file(const struct copying *c, const char *path, const char *text)
{
        bool has_rules = strstr(c->rules, work_text(INCLUDES_PATH "%s\n", path));
        _cleanup_(buffer_done) struct buffer b = { 0 };

        for (const char *line = text; *line; line = text_next_line(line)) {
                const char *first = line + strspn(line, " \t"), *end = text_next_line(line);
                const char *base = has_rules || strncasecmp(first, "include", strlen("include")) ==
                                                           0
                                           ? parent_of(path)
                                           : c->layout->real;

                for (const char *at = line; at < end;) {
                        const char *dir = *first != '#' && (at == line ||
                                                            strchr(" \t'\"=@,", at[-1]))
                                                  ? climb(c->layout, base, &at)
                                                  : NULL;

                        if (dir)
                                buffer_put_text(&b, dir);
                        else
                                buffer_put(&b, at++, 1);
                }
        }
        buffer_put_u8(&b, '\0');
        return upgrade_correct_paths(c->layout, (const char *)b.bytes);
}

static int copy(const struct copying *c, const char *from, const char *to);

static bool is_dot(const char *name)
{
        return strcmp(name, ".") == 0 || strcmp(name, "..") == 0;
}

/* The service's settings are left as they are, because the agent would put them back. */
static bool has_paths(const struct copying *c, const char *path)
{
        const char *name = strrchr(path, '/') + 1;

        return strcmp(name, WORK_SHARED_CONF) != 0 &&
               (fnmatch("@(*.conf|environment)", name, FNM_EXTMATCH) == 0 ||
                strstr(c->conf, work_text(INCLUDES_PATH "%s\n", path)));
}

static int copy_directory(const struct copying *c, const char *from, unsigned mode, const char *to)
{
        _cleanup_(closedirp) DIR *d = opendir(from);
        const struct dirent *e;

        if (!d || mkdir(to, 0700) < 0 || chmod(to, mode | 0700) < 0)
                return -errno;
        while ((e = readdir(d)))
                if (!is_dot(e->d_name))
                        TRY(copy(c, work_text("%s/%s", from, e->d_name),
                                 work_text("%s/%s", to, e->d_name)));
        return file_sync_parent(work_text("%s/.", to));
}

static int copy_link(const struct copying *c, const char *from, const char *to)
{
        _cleanup_(freep) char *base = realpath(parent_of(from), NULL);
        char target[PATH_MAX] = "";
        const char *rest = target, *dir;

        if (!base || readlink(from, target, sizeof(target) - 1) < 0)
                return -errno;
        dir = climb(c->layout, base, &rest);
        rest = upgrade_correct_paths(c->layout, work_text("%s%s", dir ? dir : "", rest));
        return symlink(rest, to) < 0 ? -errno : 0;
}

/* A link stays one, unless the file behind it needs a correction. */
static int copy_entry(const struct copying *c, const char *from, const char *to)
{
        _cleanup_(freep) char *text = NULL;
        struct stat st, behind;

        if (lstat(from, &st) < 0)
                return -errno;
        if (S_ISDIR(st.st_mode))
                return copy_directory(c, from, st.st_mode & 0777, to);
        if (stat(from, &behind) == 0 && S_ISREG(behind.st_mode) && has_paths(c, from) &&
            file_read(from, &text) == 0) {
                const char *corrected = correct_file(c, from, text);

                if (!S_ISLNK(st.st_mode) || strcmp(corrected, text) != 0)
                        return file_write(to, corrected, (behind.st_mode & 0777) | 0600);
        }
        if (S_ISLNK(st.st_mode))
                return copy_link(c, from, to);
        /* There may be thousands of logs, and clients are waiting. */
        return !S_ISREG(st.st_mode) || link(from, to) == 0 ? 0 : tree_copy(from, to);
}

/* The old server cannot have needed what its user may not read, or what has just been removed. */
static int copy(const struct copying *c, const char *from, const char *to)
{
        int r;

        if (access(from, R_OK) < 0 && errno == EACCES) {
                work_log("warning", "%s is not readable, so the new version gets no copy", from);
                return 0;
        }
        r = unlink(to) == 0 ? 0 : dir_remove(to);
        if (r == 0)
                r = copy_entry(c, from, to);
        if (r == 0 || (r == -ENOENT && !file_exists(from)))
                return 0;
        return work_fail_errno(c->work, r, "cannot copy %s", from);
}

static int sync_directory(struct work *w, const char *dir)
{
        int r = file_sync_parent(work_text("%s/.", dir));

        return r < 0 ? work_fail_errno(w, r, "cannot sync %s", dir) : 0;
}

/* Of its directories, only those that the configuration names: another one may hold the data, or backups. */
static bool belongs_to_configuration(const struct copying *c, const char *path)
{
        const char *name = strrchr(path, '/') + 1;
        struct stat st;

        if (is_dot(name) || lstat(path, &st) < 0)
                return false;
        return !S_ISDIR(st.st_mode) || (!is_really_within(c->layout->real, path) &&
                                        (strstr(c->conf, work_text(INCLUDES_PATH "%s", path)) ||
                                         strstr(c->conf, work_text("%s/", path))));
}

static int stage_outside(const struct copying *c, const char *from)
{
        _cleanup_(closedirp) DIR *d = opendir(from);
        const char *to = upgrade_staged_conf_dir(c->layout);
        const struct dirent *e;
        struct stat st;

        if (!d || stat(from, &st) < 0)
                return work_fail_errno(c->work, -errno, "cannot read %s", from);
        TRY(layout_make_scratch(c->work, c->layout));
        if (dir_remove(to) < 0 || dir_make(to, 0700) < 0 ||
            chmod(to, (st.st_mode & 0777) | 0700) < 0)
                return work_fail_errno(c->work, -errno, "cannot create %s", to);
        while ((e = readdir(d))) {
                const char *path = work_text("%s/%s", from, e->d_name);

                if (strcmp(e->d_name, "start.conf") != 0 && belongs_to_configuration(c, path))
                        TRY(copy(c, path, work_text("%s/%s", to, e->d_name)));
        }
        if (debians_name(c->layout)) {
                int r = file_write(work_text("%s/start.conf", to),
                                   "# failoverd starts this cluster.\nmanual\n", 0644);

                if (r < 0)
                        return work_fail_errno(c->work, r, "cannot write start.conf in %s", to);
        }
        return sync_directory(c->work, to);
}

const char *upgrade_split_settings(const struct work *w, const struct layout *l)
{
        static const struct {
                const char *old, *new;
                unsigned since;
                unsigned long usual; /* the default of the new one */
        } splits[] = {
                { "max_replication_slots", "max_active_replication_origins", 18, 10 },
                { "autovacuum_max_workers", "autovacuum_worker_slots", 18, 16 },
        };
        const char *lines = "";

        for (size_t i = 0; i < sizeof(splits) / sizeof(splits[0]); i++) {
                _cleanup_(freep) char *value = NULL;

                if (l->old.version >= splits[i].since || l->new.version < splits[i].since)
                        continue;
                value = carried_find(w, w->settings->data_dir, splits[i].old);
                if (value && strtoul(value, NULL, 0) > splits[i].usual)
                        lines = work_text("%s%s = '%lu'\n", lines, splits[i].new,
                                          strtoul(value, NULL, 0));
        }
        return lines;
}

/* This file is always the node's own. The copy may be a link to the old version's. */
static int add_split_settings(struct work *w, const struct layout *l, const char *dir)
{
        const char *lines = upgrade_split_settings(w, l), *path = work_text("%s/" AUTO_CONF, dir);
        _cleanup_(freep) char *text = NULL;

        if (*lines == '\0')
                return 0;
        TRY(work_read_or_empty(w, path, &text));
        TRY(work_remove(w, path));
        return work_write(w, path, work_text("%s\n%s", text, lines));
}

int upgrade_configure(struct work *w, const struct layout *l, const char *dir)
{
        static const char *const ours[] = { WORK_SHARED_CONF, WORK_REPLICATION_CONF, NULL };
        static const char *const plain[] = { "postgresql.conf", "pg_hba.conf", "pg_ident.conf",
                                             NULL };
        _cleanup_(freep) char *rules = own_files_read_rules(w);
        _cleanup_(freep) const char **own = own_files_list(w, true);
        _cleanup_(freep) const char **others = list_others(w, true);
        const char *const *const lists[] = { own, others, ours };
        const struct copying c = {
                .work = w, .layout = l, .conf = upgrade_read_files(w), .rules = rules
        };

        /* What initdb has left would hide a configuration that is outside. */
        for (const char *const *name = plain; *name; name++)
                TRY(work_remove(w, work_text("%s/%s", dir, *name)));
        for (size_t i = 0; i < sizeof(lists) / sizeof(lists[0]); i++)
                for (const char *const *name = lists[i]; *name; name++)
                        TRY(copy(&c, work_text("%s/%s", w->settings->data_dir, *name),
                                 work_text("%s/%s", dir, *name)));
        TRY(add_split_settings(w, l, dir));
        TRY(sync_directory(w, dir));
        return old_conf_dir(l) ? stage_outside(&c, old_conf_dir(l)) : 0;
}

/* --- After the commit */

/* Without it, the server writes to a log in the state directory. */
static void make_debians_log(const struct layout *l)
{
        const char *path = work_text("/var/log/postgresql/postgresql-%u-%s.log", l->new.version,
                                     debians_name(l));

        if (!file_exists(path) && file_write(path, "", 0640) < 0)
                work_log("warning", "cannot create %s", path);
}

int upgrade_place_configuration(struct work *w, const struct layout *l)
{
        const char *dir = layout_conf_dir(l);
        int r;

        if (!old_conf_dir(l))
                return 0;
        if (debians_name(l))
                make_debians_log(l);
        if (dir_is_free(dir) == 0 && file_exists(l->new.config_file))
                return 0;
        r = dir_is_free(dir) == 0 ? -ENOTEMPTY : layout_make_parents(dir);
        if (r == 0)
                r = tree_copy(upgrade_staged_conf_dir(l), dir);
        return r < 0 ? work_fail_errno(w, r, "cannot create %s", dir) : 0;
}
