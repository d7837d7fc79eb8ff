/* Creates the directory of a database's socket. One that exists stays as it is. */
#include "daemon/executor/agent/socket-dir.h"

#include <libgen.h>
#include <linux/magic.h>
#include <string.h>
#include <sys/fsuid.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "daemon/base/journal.h"
#include "election/base/words.h"

static bool is_within(const char *path, const char *dir)
{
        size_t n = strlen(dir);

        while (n > 0 && dir[n - 1] == '/')
                n--;
        return strncmp(path, dir, n) == 0 && (path[n] == '/' || path[n] == '\0');
}

/* False if there is none, or if it comes and goes with the data, as on a volume that is not mounted yet. */
static bool find(const struct conf_database *d, char ret[static CONF_PATH_SIZE])
{
        if (strcmp(d->kind, "postgres") == 0) {
                words_print(ret, CONF_PATH_SIZE, "%s",
                            ((const struct conf_postgres *)d)->socket_dir);
        } else if (strcmp(d->kind, "mysql") == 0) {
                words_print(ret, CONF_PATH_SIZE, "%s", ((const struct conf_mysql *)d)->socket);
                (void)dirname(ret); /* cuts an absolute path in place */
        } else {
                return false;
        }
        return !is_within(ret, d->data_dir) && !is_within(d->data_dir, ret);
}

/* A running executor cannot give files away any more, so the server gets in by its group. */
static void create(const char *dir, const struct user *user)
{
        mode_t mask;
        int r;

        if (access(dir, F_OK) == 0)
                return;
        mask = umask(0);
        (void)setfsgid(user->gid); /* it reports no errors */
        r = mkdir(dir, S_ISVTX | 0775);
        (void)setfsgid(getegid());
        umask(mask);
        if (r == 0) /* otherwise preflight and the server's start name it */
                log_info("created %s for the database's socket", dir);
}

void socket_dir_prepare(struct agent *a)
{
        char dir[CONF_PATH_SIZE];
        struct statfs fs;

        if (!find(a->conf, dir))
                return;
        create(dir, &a->user);
        a->keeps_socket_dir = statfs(dir, &fs) == 0 && fs.f_type == TMPFS_MAGIC;
}

void socket_dir_check(const struct agent *a)
{
        char dir[CONF_PATH_SIZE];

        if (a->keeps_socket_dir && find(a->conf, dir))
                create(dir, &a->user);
}
