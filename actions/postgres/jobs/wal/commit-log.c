/* Where PostgreSQL writes its commits. */
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "actions/postgres/server.h"
#include "election/base/cleanup.h"
#include "system/io.h"

enum {
        SEGMENT_DEFAULT = 16 * 1024 * 1024,
};

static uint64_t segment_size(const char *wal)
{
        const struct dirent *entry;
        struct stat st;
        _cleanup_(closedirp) DIR *d = opendir(wal);

        while (d && (entry = readdir(d)))
                if (strspn(entry->d_name, "0123456789ABCDEF") == SEGMENT_NAME &&
                    entry->d_name[SEGMENT_NAME] == '\0' &&
                    fstatat(dirfd(d), entry->d_name, &st, 0) == 0 && st.st_size > 0)
                        return (uint64_t)st.st_size;
        return SEGMENT_DEFAULT;
}

bool server_find_log(const char *data_dir, struct commit_log *ret)
{
        struct commit_log log;
        struct stat st;

        snprintf(log.dir, sizeof(log.dir), "%.*s/pg_wal", PATH_MAX_GIVEN, data_dir);
        if (stat(log.dir, &st) < 0)
                return false;
        log.file_size = segment_size(log.dir);
        *ret = log;
        return true;
}
