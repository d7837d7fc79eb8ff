/* Packs and unpacks the bundle. tar has the format and guards the paths, and gzip has the checksum. */
#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/wait.h>
#include <unistd.h>

#include "actions/postgres/jobs/upgrade/conversion.h"
#include "election/base/units.h"
#include "election/base/words.h"
#include "system/files.h"
#include "system/io.h"

#define DIGITS "0123456789"
#define ROOM_MIN (UINT64_C(1) << 20) /* a file system refuses writes before its last block */

enum { WALK_FDS = 8 };

void bundle_done(struct bundle *b)
{
        buffer_done(&b->relations);
}

static const char *find_tool(const char *name)
{
        const char *path = work_text("/usr/bin/%s", name);

        return access(path, X_OK) == 0 ? path : work_text("/bin/%s", name);
}

int bundle_find_tools(struct work *w)
{
        if (access(find_tool("tar"), X_OK) < 0 || access(find_tool("gzip"), X_OK) < 0)
                return work_fail(w, "an upgrade needs the programs tar and gzip");
        return 0;
}

/* Of a write that fills the disk, tar says only that it was short. */
static bool is_full(const char *dir, const char *said)
{
        struct statvfs fs;

        return strstr(said, strerror(ENOSPC)) ||
               (statvfs(dir, &fs) == 0 && (uint64_t)fs.f_bavail * fs.f_frsize < ROOM_MIN);
}

static bool is_number(const char *name)
{
        return name[0] != '\0' && name[strspn(name, DIGITS)] == '\0';
}

static int is_oid(const struct dirent *e)
{
        return is_number(e->d_name) && strlen(e->d_name) < sizeof((struct piece){ 0 }.name);
}

int bundle_find_pieces(struct work *w, const struct layout *l, const struct conversion *c,
                       struct bundle *b)
{
        const char *spaces = work_text("%s/pg_tblspc", l->real);
        struct dirent **entries = NULL;
        int n = scandir(spaces, &entries, is_oid, alphasort);

        if (n < 0)
                return work_fail_errno(w, -errno, "cannot read %s", spaces);
        b->pieces[0] = (struct piece){ PIECE_DATA, l->real, l->built, "base", 0 };
        b->pieces[1] = (struct piece){ PIECE_WAL, .new = work_text("%s/pg_wal", l->built) };
        b->n = 2;
        for (int i = 0; i < n && i < PARTS_MAX; i++) {
                struct piece *p = &b->pieces[b->n++];

                words_print(p->name, sizeof(p->name), "%s", entries[i]->d_name);
                p->old = work_text("%s/%s/PG_%u_%u", spaces, p->name, l->old.version,
                                   c->old.catalog_version);
                p->new = work_text("%s/pg_tblspc/%s/PG_%u_%u", l->built, p->name, l->new.version,
                                   c->new.catalog_version);
                p->databases = ".";
        }
        for (int i = 0; i < n; i++)
                free(entries[i]);
        free((void *)entries);
        return n > PARTS_MAX ? work_fail(w, "there are more than %d tablespaces", PARTS_MAX) : 0;
}

/* --- What goes into it */

struct packing {
        struct work *work;
        const struct piece *piece;
        struct timespec since, now; /* by the clock of the file system */
        struct buffer names; /* for tar, each with a NUL */
        struct buffer *relations;
};

static void add_name(struct packing *k, const char *dir, const char *name)
{
        buffer_put_text(&k->names, dir);
        buffer_put_text(&k->names, "/");
        buffer_put(&k->names, name, strlen(name) + 1);
}

static bool is_before(const struct timespec *a, const struct timespec *b)
{
        return a->tv_sec != b->tv_sec ? a->tv_sec < b->tv_sec : a->tv_nsec < b->tv_nsec;
}

/* A standby will take its own file of the same name for this one, which is @path in both versions. */
static int check_linked(struct packing *k, const char *path, const struct stat *st)
{
        char old_path[2 * PATH_SIZE];
        struct stat old;

        words_print(old_path, sizeof(old_path), "%s/%s", k->piece->old, path);
        if (stat(old_path, &old) < 0 || old.st_ino != st->st_ino || old.st_dev != st->st_dev)
                return work_fail(k->work, "pg_upgrade has given the file %s another name", path);
        if (is_before(&k->since, &st->st_mtim) && !is_before(&k->now, &st->st_mtim))
                return work_fail(k->work, "%s was written while pg_upgrade ran", old_path);
        return 0;
}

/*
 * @name is in @dir, a database's directory, which is open as @fd. A relation has the files N, N_fsm, N_vm and N_init,
 * with .1, .2 and so on for each further gigabyte. An unlogged one has N_init, and a standby needs only that.
 */
static int add_of_database(struct packing *k, int fd, const char *dir, const char *name)
{
        int n = (int)strspn(name, DIGITS);
        char other[NAME_MAX + 8], path[PATH_SIZE];
        struct stat st;

        words_print(other, sizeof(other), "%.*s_init", n, name);
        if (strncmp(name, other, strlen(other)) != 0 && fstatat(fd, other, &st, 0) == 0)
                return 0;
        other[n] = '\0';
        if (n == 0 || strstr(name, "_init") || fstatat(fd, other, &st, 0) < 0 || st.st_nlink == 1) {
                add_name(k, dir, name);
                return 0;
        }
        words_print(path, sizeof(path), "%s/%s", dir, name);
        if (fstatat(fd, name, &st, 0) < 0)
                return work_fail_errno(k->work, -errno, "cannot read %s/%s", k->piece->new, path);
        TRY(check_linked(k, path, &st));
        if (name[n] != '\0')
                return 0;
        words_print(path, sizeof(path), "%s\t%s\t%s\n", k->piece->name, strrchr(dir, '/') + 1,
                    name);
        buffer_put_text(k->relations, path);
        return 0;
}

static bool is_database(const struct piece *p, const char *dir)
{
        const char *parent = strcmp(p->name, PIECE_DATA) == 0 ? "./base/" : "./";

        return p->databases && strncmp(dir, parent, strlen(parent)) == 0 &&
               is_number(dir + strlen(parent));
}

/* Of the data directory's own entries, the configuration and all else belong to one node. */
static bool travels(const char *name, const struct stat *st)
{
        if (!S_ISDIR(st->st_mode))
                return strcmp(name, "PG_VERSION") == 0;
        if (strcmp(name, PIECE_WAL) == 0 || strcmp(name, UPGRADE_OUTPUT) == 0)
                return false;
        return strcmp(name, "base") == 0 || strcmp(name, "global") == 0 ||
               strncmp(name, "pg_", strlen("pg_")) == 0;
}

/* A standby has its own slots, statistics and links to tablespaces. */
static bool travels_empty(const char *dir)
{
        return strcmp(dir, "./pg_replslot") == 0 || strcmp(dir, "./pg_stat") == 0 ||
               strcmp(dir, "./pg_tblspc") == 0;
}

static int add_directory(struct packing *k, const char *dir)
{
        const char *path = work_text("%s/%s", k->piece->new, dir);
        bool is_top = strcmp(dir, ".") == 0 && strcmp(k->piece->name, PIECE_DATA) == 0;
        _cleanup_(closedirp) DIR *d = opendir(path);
        const struct dirent *e;
        struct stat st;

        for (; d && (errno = 0, e = readdir(d));) {
                if (e->d_name[0] == '.' || strcmp(e->d_name, "pg_internal.init") == 0)
                        continue;
                if (is_database(k->piece, dir)) {
                        TRY(add_of_database(k, dirfd(d), dir, e->d_name));
                        continue;
                }
                if (fstatat(dirfd(d), e->d_name, &st, AT_SYMLINK_NOFOLLOW) < 0)
                        break;
                if (is_top && !travels(e->d_name, &st))
                        continue;
                add_name(k, dir, e->d_name);
                if (S_ISDIR(st.st_mode) && !travels_empty(work_text("%s/%s", dir, e->d_name)))
                        TRY(add_directory(k, work_text("%s/%s", dir, e->d_name)));
        }
        return errno != 0 ? work_fail_errno(k->work, -errno, "cannot read %s", path) : 0;
}

/* --- Packing */

/* The group's rights are for a standby whose data directory has them. Its umask takes them away otherwise. */
static int begin_tar(struct packing *k, const char *dir, pid_t *ret)
{
        const char *base = work_text("%s/%s", dir, k->piece->name);
        const char *const args[] = {
                "--create",
                work_text("--file=%s.tar.gz", base),
                work_text("--use-compress-program=%s -1", find_tool("gzip")),
                "--force-local",
                "--mode=g+rX",
                work_text("--directory=%s/", k->piece->new),
                "--no-recursion",
                "--null",
                "--files-from=-",
                NULL,
        };
        _cleanup_(closep) int list = open(work_text("%s.list", base), O_RDWR | O_CREAT | O_CLOEXEC,
                                          0600);
        _cleanup_(closep) int log = open(work_text("%s.log", base), O_WRONLY | O_CREAT | O_CLOEXEC,
                                         0600);
        int r = list < 0 || log < 0 ? -errno : write_all_at(list, k->names.bytes, k->names.n, 0);

        if (r < 0)
                return work_fail_errno(k->work, r, "cannot write in %s", dir);
        return work_begin_program(k->work, find_tool("tar"), args, (const int[]){ list, log, log },
                                  ret);
}

int bundle_begin(struct work *w, struct bundle *b, const char *dir, const char *since)
{
        struct stat before, now;
        int r = dir_remove(dir);

        if (r < 0 || mkdir(dir, 0700) < 0 || stat(dir, &now) < 0 || stat(since, &before) < 0)
                return work_fail_errno(w, r < 0 ? r : -errno, "cannot create %s", dir);
        for (struct piece *p = b->pieces; r == 0 && p < b->pieces + b->n; p++) {
                struct packing k = { .work = w,
                                     .piece = p,
                                     .since = before.st_mtim,
                                     .now = now.st_mtim,
                                     .relations = &b->relations };

                r = add_directory(&k, ".");
                if (r == 0)
                        r = begin_tar(&k, dir, &p->tar);
                buffer_done(&k.names);
        }
        return r;
}

int bundle_finish(struct work *w, struct bundle *b, const char *dir)
{
        uint64_t bytes = 0;
        char size[32];

        for (const struct piece *p = b->pieces; p < b->pieces + b->n; p++) {
                _cleanup_(freep) char *log = NULL;
                struct stat st;
                int status = 0;

                if (waitpid(p->tar, &status, 0) == p->tar && status == 0 &&
                    stat(work_text("%s/%s.tar.gz", dir, p->name), &st) == 0) {
                        bytes += (uint64_t)st.st_size;
                        continue;
                }
                TRY(work_read_or_empty(w, work_text("%s/%s.log", dir, p->name), &log));
                if (is_full(dir, log))
                        return work_fail_errno(w, -ENOSPC, "cannot pack the new catalogs in %s",
                                               dir);
                return work_fail(w, "cannot pack the new catalogs in %s: %s", dir,
                                 log[0] ? log : "tar failed; is the disk full?");
        }
        size_print_rounded(bytes, size, sizeof(size));
        work_log("info", "each standby needs %s of new files", size);
        return 0;
}

/* --- Unpacking */

static int refuse_special(const char *path, const struct stat *st, int type, struct FTW *where)
{
        (void)path;
        (void)where;
        return type == FTW_D || (type == FTW_F && S_ISREG(st->st_mode)) ? 0 : 1;
}

int bundle_unpack(struct work *w, const struct piece *p, const char *archive)
{
        const char *const args[] = {
                "--extract",
                work_text("--file=%s", archive),
                work_text("--use-compress-program=%s", find_tool("gzip")),
                "--force-local",
                "--touch",
                "--ignore-zeros", /* or tar stops at damage that looks like its end, before gzip's checksum */
                work_text("--directory=%s/", p->new),
                NULL,
        };
        _cleanup_(freep) char *output = NULL;
        int r = work_run_path(w, find_tool("tar"), args, NULL, &output);

        if (r < 0 && output && is_full(p->new, output))
                return work_fail_errno(w, -ENOSPC, "cannot unpack the new files into %s", p->new);
        /* tar only warns of a path that begins with a slash. Its first line has the cause. */
        if (output && output[0] != '\0')
                return work_fail(w, "cannot unpack the new files into %s: %s", p->new,
                                 output + strspn(output, "\n"));
        if (r == 0 && nftw(work_text("%s/.", p->new), refuse_special, WALK_FDS, FTW_PHYS) != 0)
                return work_fail(w, "the new files in %s include a link or a device", p->new);
        return r;
}

/* --- Syncing. One call for a file system is much faster than one for each of thousands of files. */

int bundle_sync_dir(struct work *w, const char *dir)
{
        _cleanup_(closep) int fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

        return fd < 0 || syncfs(fd) < 0 ? work_fail_errno(w, -errno, "cannot sync %s", dir) : 0;
}

int bundle_sync(struct work *w, const struct bundle *b)
{
        dev_t devices[sizeof(b->pieces) / sizeof(b->pieces[0])];

        for (size_t i = 0; i < b->n; i++) {
                bool is_new = true;
                struct stat st;

                if (stat(b->pieces[i].new, &st) < 0)
                        return work_fail_errno(w, -errno, "cannot sync %s", b->pieces[i].new);
                devices[i] = st.st_dev;
                for (size_t j = 0; j < i; j++)
                        is_new &= devices[j] != st.st_dev;
                if (is_new)
                        TRY(bundle_sync_dir(w, b->pieces[i].new));
        }
        return 0;
}
