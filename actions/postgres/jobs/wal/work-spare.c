/*
 * A standby recycles old WAL files for future use. A promotion deletes those of the old timeline, each
 * with a sync, while clients wait. So we rename them first, without one, and delete them later.
 *
 * A recycled file still begins with the position that it had before, and WAL is written in order. So
 * a file whose first page names another position than its name has no WAL that the server could use.
 * Only WAL that arrives later could go there, and no master can have acknowledged that: we have the
 * lease.
 */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "actions/postgres/jobs/base/base.h"
#include "election/base/words.h"
#include "system/io.h"

#define ASIDE "pgsql_tmp.failoverd-" /* pg_rewind does not copy such files */

enum {
        KEPT = 2, /* files after the end of the WAL, which the new timeline will need first */
};

static int is_wal_file(const struct dirent *entry)
{
        return strspn(entry->d_name, "0123456789ABCDEF") == SEGMENT_NAME &&
               !entry->d_name[SEGMENT_NAME];
}

static bool is_spare(int dir, const char *name)
{
        _cleanup_(closep) int fd = openat(dir, name, O_RDONLY | O_CLOEXEC);
        char head[PAGE_HEAD];
        struct stat about;

        if (fd < 0 || fstat(fd, &about) < 0 || about.st_size > UINT32_MAX ||
            read(fd, head, sizeof(head)) != sizeof(head))
                return false;
        return lsn_of_page(head) < lsn_of_segment(name, (uint32_t)about.st_size);
}

static void set_aside(int dir, const char *name)
{
        char aside[sizeof(ASIDE) + SEGMENT_NAME];

        words_print(aside, sizeof(aside), ASIDE "%s", name);
        (void)renameat(dir, name, dir, aside); /* or the server deletes it */
}

int work_set_spare_wal_aside(struct work *w)
{
        _cleanup_(closep) int dir = -1;
        struct dirent **files = NULL;
        char path[PATH_SIZE];
        int n, first;

        work_path(w, "pg_wal", path);
        dir = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
        n = dir < 0 ? 0 : scandir(path, &files, is_wal_file, alphasort);
        for (first = n; first > 0 && is_spare(dir, files[first - 1]->d_name);)
                first--;
        for (int i = 0; i < n; i++) {
                if (i >= first + KEPT)
                        set_aside(dir, files[i]->d_name);
                free(files[i]);
        }
        free(files);
        return 0;
}

int work_delete_spare_wal(struct work *w)
{
        _cleanup_(closedirp) DIR *dir = NULL;
        const struct dirent *entry;
        char path[PATH_SIZE];

        work_path(w, "pg_wal", path);
        dir = opendir(path);
        if (!dir)
                return work_fail_errno(w, -errno, "cannot read %s", path);
        while ((entry = readdir(dir)))
                if (strncmp(entry->d_name, ASIDE, strlen(ASIDE)) == 0 &&
                    unlinkat(dirfd(dir), entry->d_name, 0) < 0 && errno != ENOENT)
                        return work_fail_errno(w, -errno, "cannot delete %s/%s", path,
                                               entry->d_name);
        return 0;
}
