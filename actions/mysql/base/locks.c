/*
 * Finds a server by its file locks, which /proc/locks shows to every user: "1: POSIX ADVISORY WRITE 1234
 * fe:00:9969956 0 EOF".
 */
#include "actions/mysql/base/base.h"

#include <limits.h>
#include <stdint.h>
#include <stdio.h>
#include <sys/stat.h>

#include "election/base/cleanup.h"

static void file_closep(FILE **f)
{
        if (*f)
                (void)fclose(*f); /* read only */
}

/* Whether @pid has locked the data in @data_dir, as every server does before it reads them. */
static bool has_open(const char *data_dir, pid_t pid)
{
        _cleanup_(file_closep) FILE *f = NULL;
        char path[PATH_MAX], line[256];
        unsigned long long inode;
        struct stat st;
        int holder;

        if (snprintf(path, sizeof(path), "%s/ibdata1", data_dir) >= (int)sizeof(path) ||
            stat(path, &st) < 0)
                return false;
        f = fopen("/proc/locks", "re");
        while (f && fgets(line, sizeof(line), f))
                if (sscanf(line, "%*s %*s %*s %*s %d %*x:%*x:%llu", &holder, &inode) == 2 &&
                    holder == pid && inode == st.st_ino)
                        return true;
        return false;
}

static const char *const programs[] = { "mariadbd", "mysqld", NULL };
const struct cluster_signs mysql_signs = { .programs = programs, .has_open = has_open };
