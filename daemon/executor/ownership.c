/* Giving files to their users, by descriptors. */
#include "daemon/executor/ownership.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "daemon/base/journal.h"

enum { DEPTH_MAX = 8 }; /* of directories; an agent's evidence has three */

struct giving {
        const struct user *user;
        unsigned n_given;
        int error; /* the first one */
        char refused[NAME_MAX + 1]; /* what it happened to */
};

static void refuse(struct giving *g, int error, const char *name)
{
        if (g->error < 0 || error == -ENOENT) /* it may vanish meanwhile */
                return;
        g->error = error;
        (void)snprintf(g->refused, sizeof(g->refused), "%s", name); /* a cut is harmless */
}

/* What @fd is cannot be exchanged any more: it is looked at once more. */
static int give_opened(struct giving *g, int fd)
{
        struct stat st;

        if (fstat(fd, &st) < 0)
                return -errno;
        if (!S_ISDIR(st.st_mode) && !S_ISREG(st.st_mode))
                return -EINVAL;
        if (S_ISREG(st.st_mode) && st.st_nlink > 1)
                return -EMLINK;
        if (fchownat(fd, "", g->user->uid, g->user->gid, AT_EMPTY_PATH) < 0)
                return -errno;
        g->n_given++;
        return 0;
}

static void give_one(struct giving *g, int dir_fd, const char *name)
{
        int fd = openat(dir_fd, name, O_PATH | O_NOFOLLOW | O_CLOEXEC);
        int r = fd < 0 ? -errno : give_opened(g, fd);

        if (fd >= 0)
                (void)close(fd); /* a path: nothing is written through it */
        if (r < 0)
                refuse(g, r, name);
}

static void give_tree(struct giving *g, int dir_fd, const char *name, unsigned depth);

static void give_content(struct giving *g, int dir_fd, const char *name, unsigned depth)
{
        int fd = openat(dir_fd, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
        DIR *directory = fd < 0 ? NULL : fdopendir(fd);
        const struct dirent *entry;

        if (!directory) {
                refuse(g, -errno, name);
                if (fd >= 0)
                        (void)close(fd); /* nothing was read */
                return;
        }
        while ((entry = readdir(directory)) != NULL) {
                if (strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0)
                        give_tree(g, fd, entry->d_name, depth + 1);
        }
        (void)closedir(directory); /* only read from */
}

static void give_tree(struct giving *g, int dir_fd, const char *name, unsigned depth)
{
        struct stat st;

        if (fstatat(dir_fd, name, &st, AT_SYMLINK_NOFOLLOW) < 0) {
                refuse(g, -errno, name);
                return;
        }
        if (!S_ISDIR(st.st_mode) && !S_ISREG(st.st_mode))
                return;
        if (st.st_uid != g->user->uid)
                give_one(g, dir_fd, name);
        if (S_ISDIR(st.st_mode) && depth < DEPTH_MAX)
                give_content(g, dir_fd, name, depth);
}

void ownership_give(int dir_fd, const char *dir, const char *name, const struct user *user)
{
        struct giving g = { .user = user };

        if (geteuid() != 0)
                return;
        give_tree(&g, dir_fd, name, 0);
        if (g.n_given > 0)
                log_info("changed the owner of %s/%s to %s: "
                         "%u files and directories had another owner",
                         dir, name, user->name, g.n_given);
        if (g.error == -EMLINK)
                (void)log_warning(
                        0,
                        "%s in %s/%s belongs to another user and has a hard link: change its "
                        "owner to %s with chown",
                        g.refused, dir, name, user->name);
        else if (g.error < 0)
                (void)log_warning(g.error, "cannot change the owner of %s in %s/%s to %s",
                                  g.refused, dir, name, user->name);
}

/* A file of the engine, and the one that will take its place. */
static void give_file(int fd, const char *dir, const char *name, const struct user *user)
{
        char aside[NAME_MAX + 1];

        ownership_give(fd, dir, name, user);
        if (snprintf(aside, sizeof(aside), "%s.new", name) < (int)sizeof(aside))
                ownership_give(fd, dir, aside, user);
}

/* The name of @path in the directory @dir, or NULL if it is elsewhere. */
static const char *name_in(const char *path, const char *dir)
{
        size_t n = strlen(dir);

        if (strncmp(path, dir, n) != 0 || path[n] != '/' || strchr(path + n + 1, '/'))
                return NULL;
        return path + n + 1;
}

int ownership_of_engine(int fd, const struct conf *conf, const struct user *engine)
{
        const char *dir = conf->node.data_dir;
        const char *keyring = name_in(conf->gossip.keyring_file, dir);
        struct stat st;

        if (fstat(fd, &st) < 0)
                return -errno;
        if (geteuid() == 0 && st.st_uid != engine->uid && fchown(fd, engine->uid, engine->gid) < 0)
                return -errno;
        if ((st.st_mode & ALLPERMS) != 0711 && fchmod(fd, 0711) < 0)
                return -errno;
        ownership_give(fd, dir, "raft", engine);
        ownership_give(fd, dir, "tls", engine);
        give_file(fd, dir, "gossip", engine);
        give_file(fd, dir, CONF_GOSSIP_KEYS_FILE, engine);
        if (keyring)
                give_file(fd, dir, keyring, engine);
        return 0;
}
