/* Builds and removes a tree under a temporary name, so that the real name never has half of it. */
#include "actions/agent/jobs/tree.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>

#include "actions/agent/work.h"
#include "system/files.h"
#include "system/io.h"

/* A copy leaves this much free, because the disk may also have failoverd's own log. */
#define SPACE_SPARE (UINT64_C(64) << 20)

static int copy(const char *from, const char *to);

static const char *beside(const char *path, const char *name)
{
        return work_text("%.*s/%s", (int)(strrchr(path, '/') - path), path, name);
}

static int copy_file(const char *from, const struct stat *st, const char *to)
{
        struct statvfs fs;

        if (link(from, to) == 0)
                return 0;
        if (statvfs(beside(to, "."), &fs) == 0 &&
            (uint64_t)fs.f_bavail * fs.f_frsize < (uint64_t)st->st_size + SPACE_SPARE)
                return -ENOSPC;
        TRY(file_copy(from, to));
        /* Servers accept a key that its group can read only if root owns it. */
        return chmod(to, st->st_mode & (st->st_uid == geteuid() ? 0777 : 0700)) < 0 ? -errno : 0;
}

static int copy_directory(const char *from, const struct stat *st, const char *to)
{
        _cleanup_(closedirp) DIR *d = opendir(from);
        const struct dirent *e;

        if (!d || mkdir(to, 0700) < 0)
                return -errno;
        while ((e = readdir(d)))
                if (strcmp(e->d_name, ".") != 0 && strcmp(e->d_name, "..") != 0)
                        TRY(copy(work_text("%s/%s", from, e->d_name),
                                 work_text("%s/%s", to, e->d_name)));
        return chmod(to, (st->st_mode & 0777) | 0700) < 0 ? -errno
                                                          : file_sync_parent(work_text("%s/.", to));
}

static int copy(const char *from, const char *to)
{
        char target[PATH_MAX] = "";
        struct stat st;

        if (lstat(from, &st) < 0)
                return -errno;
        if (S_ISDIR(st.st_mode))
                return copy_directory(from, &st, to);
        if (S_ISLNK(st.st_mode))
                return readlink(from, target, sizeof(target) - 1) < 0 || symlink(target, to) < 0
                               ? -errno
                               : 0;
        return S_ISREG(st.st_mode) ? copy_file(from, &st, to) : 0;
}

/* Removes a file, a directory or a dangling link. */
static int clear(const char *path)
{
        return unlink(path) == 0 ? 0 : dir_remove(path);
}

static int replace(const char *from, const char *to)
{
        TRY(clear(to));
        if (rename(from, to) < 0)
                return -errno;
        TRY(file_sync_parent(to));
        return file_sync_parent(from);
}

int tree_copy(const char *from, const char *to)
{
        const char *part = beside(to, TREE_PART);
        int r;

        TRY(clear(part));
        r = copy(from, part);
        if (r < 0)
                (void)clear(part); /* the first error is what matters */
        return r < 0 ? r : replace(part, to);
}

int tree_move(const char *from, const char *to)
{
        int r = replace(from, to);

        if (r != -EXDEV)
                return r;
        TRY(tree_copy(from, to));
        TRY(replace(from, beside(from, TREE_PART)));
        return clear(beside(from, TREE_PART));
}
