/* Moving entries of a directory aside and others into their place, on one file system. */
#include "actions/agent/jobs/swap.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "election/base/cleanup.h"
#include "election/base/try.h"
#include "system/files.h"
#include "system/io.h"

#define LEAVING SWAP_PREFIX "leaving" /* has some of the old entries */
#define LEFT SWAP_PREFIX "left" /* has all of them */

void swap_path(const char *dir, const char *name, char ret[static SWAP_PATH_SIZE])
{
        snprintf(ret, SWAP_PATH_SIZE, "%.1023s/%.60s", dir, name);
}

static bool exists(const char *dir, const char *name)
{
        char path[SWAP_PATH_SIZE];

        swap_path(dir, name, path);
        return file_exists(path);
}

/* The root of a file system has a directory for what fsck finds, which nobody may move. */
bool swap_moves(const char *name, const char *prefix)
{
        return strcmp(name, ".") != 0 && strcmp(name, "..") != 0 &&
               strcmp(name, "lost+found") != 0 && strcmp(name, SWAP_KEPT) != 0 &&
               strncmp(name, SWAP_PREFIX, strlen(SWAP_PREFIX)) != 0 &&
               strncmp(name, prefix, strlen(prefix)) == 0;
}

static int sync_dir(const char *dir)
{
        char inside[SWAP_PATH_SIZE];

        swap_path(dir, ".", inside);
        return file_sync_parent(inside);
}

/* A directory that changes while it is read may show an entry late, so it is read until nothing is left. */
static int move_entries(const char *from, const char *to, const char *prefix)
{
        char source[SWAP_PATH_SIZE + 256], target[SWAP_PATH_SIZE + 256];
        unsigned n_moved;

        do {
                _cleanup_(closedirp) DIR *d = opendir(from);
                struct dirent *entry;

                if (!d)
                        return errno == ENOENT ? 0 : -errno;
                n_moved = 0;
                while ((entry = readdir(d))) {
                        if (!swap_moves(entry->d_name, prefix))
                                continue;
                        snprintf(source, sizeof(source), "%s/%s", from, entry->d_name);
                        snprintf(target, sizeof(target), "%s/%s", to, entry->d_name);
                        if (rename(source, target) < 0)
                                return -errno;
                        n_moved++;
                }
        } while (n_moved > 0);
        return sync_dir(to);
}

static int rename_in(const char *dir, const char *from, const char *to)
{
        char source[SWAP_PATH_SIZE], target[SWAP_PATH_SIZE];

        swap_path(dir, from, source);
        swap_path(dir, to, target);
        return rename(source, target) < 0 ? -errno : sync_dir(dir);
}

static int put_aside(const char *dir, const char *prefix)
{
        char leaving[SWAP_PATH_SIZE];

        swap_path(dir, LEAVING, leaving);
        if (mkdir(leaving, 0700) < 0 && errno != EEXIST)
                return -errno;
        TRY(move_entries(dir, leaving, prefix));
        return rename_in(dir, LEAVING, LEFT);
}

int swap_content(const char *dir, const char *prefix)
{
        char new[SWAP_PATH_SIZE];

        if (!exists(dir, LEFT))
                TRY(put_aside(dir, prefix));
        swap_path(dir, SWAP_NEW, new);
        TRY(move_entries(new, dir, ""));
        return dir_remove(new);
}

int swap_end(const char *dir)
{
        char left[SWAP_PATH_SIZE];

        if (!exists(dir, LEFT))
                return 0;
        if (!exists(dir, SWAP_REPLACED))
                return rename_in(dir, LEFT, SWAP_REPLACED);
        swap_path(dir, LEFT, left);
        return dir_remove(left);
}

bool swap_is_due(const char *dir)
{
        return exists(dir, SWAP_NEW) || exists(dir, LEAVING) || exists(dir, LEFT);
}
