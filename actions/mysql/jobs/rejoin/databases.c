/*
 * Checks that a clone has all databases. The source lists them, because the replication account cannot see
 * them all.
 */
#include "actions/mysql/jobs/rejoin/rejoin.h"

#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "election/base/cleanup.h"
#include "election/base/words.h"
#include "system/files.h"
#include "system/io.h"

#define STAMP_LAG (20 * USEC_PER_MSEC) /* the kernel stamps files by its last tick */

static bool is_older(const struct stat *st, usec_t wall)
{
        return (usec_t)st->st_ctim.tv_sec * USEC_PER_SEC + (usec_t)st->st_ctim.tv_nsec / 1000 +
                       STAMP_LAG <
               wall;
}

void databases_list(const char *data_dir, usec_t since_wall, char *ret, size_t size)
{
        _cleanup_(closedirp) DIR *d = opendir(data_dir);
        size_t n = 0;

        ret[0] = '\0';
        for (const struct dirent *entry; d && (entry = readdir(d));) {
                char options[sizeof(entry->d_name) + 8];
                struct stat st;

                snprintf(options, sizeof(options), "%s/db.opt", entry->d_name);
                if (entry->d_name[0] != '.' && fstatat(dirfd(d), options, &st, 0) == 0 &&
                    is_older(&st, since_wall) && n + strlen(entry->d_name) + 1 < size)
                        n += (size_t)snprintf(ret + n, size - n, "%s\n", entry->d_name);
        }
}

int databases_check(struct work *w, const char *dir, const char *list)
{
        for (const char *end; (end = strchr(list, '\n')); list = end + 1) {
                char path[2 * PATH_SIZE];
                int n = (int)(end - list);

                words_print(path, sizeof(path), "%s/%.*s", dir, n, list);
                if (!file_exists(path))
                        return work_fail(w, "the clone lacks the database %.*s of %s", n, list,
                                         w->order.primary.name);
        }
        return 0;
}
