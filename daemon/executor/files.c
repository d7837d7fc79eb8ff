/* What the executor keeps in files: its lock, its directories, and the holds. */
#include "daemon/executor/files.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <linux/magic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "daemon/base/journal.h"
#include "daemon/executor/agent/socket-dir.h"
#include "daemon/executor/internal.h"
#include "daemon/executor/member-list.h"
#include "daemon/executor/ownership.h"
#include "daemon/executor/privileges.h"
#include "system/io.h"

enum {
        FULL_PATH_SIZE = CONF_PATH_SIZE * 4,
};

#define LOCK_NAME "failoverd.lock"

/* Makes @path and what is missing above it, and opens it. */
static int open_directory(const char *path)
{
        char part[FULL_PATH_SIZE];
        size_t n = strlen(path);
        int fd;

        if (n >= sizeof(part))
                return -ENAMETOOLONG;
        memcpy(part, path, n + 1);
        for (char *slash = strchr(part + 1, '/'); slash; slash = strchr(slash + 1, '/')) {
                *slash = '\0';
                if (mkdir(part, 0755) < 0 && errno != EEXIST)
                        return -errno;
                *slash = '/';
        }
        if (mkdir(part, 0755) < 0 && errno != EEXIST)
                return -errno;
        fd = open(part, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
        return fd < 0 ? -errno : fd;
}

/* As root, gives it to @user. */
static int set_owner(int fd, const struct user *user, mode_t mode)
{
        if (geteuid() == 0 && fchown(fd, user->uid, user->gid) < 0)
                return -errno;
        return fchmod(fd, mode) < 0 ? -errno : 0;
}

/*
 * Makes @name in a directory. The directory above may belong to the engine, which must not be able
 * to lead us elsewhere by a symbolic link: everything goes by descriptors.
 */
static int open_subdirectory(int dir_fd, const char *name)
{
        int fd;

        if (mkdirat(dir_fd, name, 0700) < 0 && errno != EEXIST)
                return -errno;
        fd = openat(dir_fd, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
        return fd < 0 ? -errno : fd;
}

static int prepare_agent_directories(struct executor *x, int agents_fd)
{
        char dir[FULL_PATH_SIZE];

        (void)snprintf(dir, sizeof(dir), "%s/" AGENTS_DIRECTORY, x->conf->node.data_dir); /* fits */
        for (size_t i = 0; i < x->n_services; i++) {
                struct service *s = &x->services[i];
                struct agent *a = service_database(s);
                int fd, r;

                if (!a)
                        continue;
                socket_dir_prepare(a);
                fd = open_subdirectory(agents_fd, s->conf->name);
                r = fd < 0 ? fd : set_owner(fd, &a->user, 0700);
                if (r == 0)
                        ownership_give(agents_fd, dir, s->conf->name, &a->user);
                if (fd >= 0)
                        (void)close(fd); /* a directory: nothing is written through it */
                if (r < 0)
                        return log_error(r, "cannot prepare the directory of the agent of %s in %s",
                                         s->conf->name, x->conf->node.data_dir);
        }
        return 0;
}

static int prepare_data(struct executor *x)
{
        struct user self;
        int data_fd, agents_fd = -1, r;

        r = users_find(x->users, USERS_SELF, &self);
        if (r < 0)
                return log_error(r, "cannot look up the user of this process");
        data_fd = open_directory(x->conf->node.data_dir);
        r = data_fd < 0 ? data_fd : ownership_of_engine(data_fd, x->conf, &x->engine_user);
        if (r == 0)
                r = agents_fd = open_subdirectory(data_fd, AGENTS_DIRECTORY);
        if (r >= 0)
                r = set_owner(agents_fd, &self, 0711);
        if (r < 0)
                (void)log_error(r, "cannot prepare the directory %s", x->conf->node.data_dir);
        else
                r = prepare_agent_directories(x, agents_fd);
        if (agents_fd >= 0)
                (void)close(agents_fd); /* directories: nothing is written through them */
        if (data_fd >= 0)
                (void)close(data_fd);
        return r;
}

static int take_lock(struct executor *x)
{
        const char *dir = x->conf->node.run_dir;

        x->lock_fd = openat(x->run_fd, LOCK_NAME, O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0644);
        if (x->lock_fd < 0)
                return log_error(-errno, "cannot open %s/" LOCK_NAME, dir);
        if (flock(x->lock_fd, LOCK_EX | LOCK_NB) < 0) {
                if (errno == EWOULDBLOCK)
                        return log_error(-EBUSY, "another failoverd is running with %s as its run_dir",
                                         dir);
                return log_error(-errno, "cannot lock %s/" LOCK_NAME, dir);
        }
        return 0;
}

/* The configuration in force, and the one before, which is written over. */
#define CONF_NAME "failoverd.conf"
#define CONF_SPARE "failoverd.conf.old"
#define CONF_ASIDE "failoverd.conf.aside" /* a moment only */

/* While we may still give files to others; only the engine's group may read secrets. */
static int prepare_conf(struct executor *x, const char *name)
{
        const struct user owner = { .uid = geteuid(), .gid = x->engine_user.gid };
        int fd = openat(x->run_fd, name, O_WRONLY | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600);
        int r = fd < 0 ? -errno : set_owner(fd, &owner, 0640);

        if (fd >= 0)
                (void)close(fd); /* nothing was written through it */
        return r;
}

/*
 * Exchanges the two. OpenZFS before 2.2 and FUSE cannot do it at once: there the old one has a third name while the
 * new one takes its place, so that the name in force always leads to one of them.
 */
static int exchange_conf(const struct executor *x)
{
        int dir = x->run_fd;

        if (renameat2(dir, CONF_SPARE, dir, CONF_NAME, RENAME_EXCHANGE) == 0)
                return 0;
        if (errno != EINVAL || (unlinkat(dir, CONF_ASIDE, 0) < 0 && errno != ENOENT) ||
            linkat(dir, CONF_NAME, dir, CONF_ASIDE, 0) < 0 ||
            renameat(dir, CONF_SPARE, dir, CONF_NAME) < 0 ||
            renameat(dir, CONF_ASIDE, dir, CONF_SPARE) < 0)
                return -errno;
        return 0;
}

static int write_conf(struct executor *x)
{
        int fd = openat(x->run_fd, CONF_SPARE, O_WRONLY | O_TRUNC | O_CLOEXEC | O_NOFOLLOW);
        FILE *file = fd < 0 ? NULL : fdopen(fd, "w");
        int r;

        if (!file)
                return -errno;
        r = conf_save(x->conf, file);
        if (fclose(file) != 0 && r == 0)
                r = -errno;
        return r < 0 ? r : exchange_conf(x);
}

void files_write_conf(struct executor *x)
{
        int r = write_conf(x);

        if (files_write_note(x, USERS_NOTE, json_incref(x->users), JSON_COMPACT, 0600) < 0)
                log_debug("cannot write %s/" USERS_NOTE, x->conf->node.run_dir); /* a restart waits for them */
        if (r == 0) {
                (void)snprintf(x->conf_path, sizeof(x->conf_path), "%s/" CONF_NAME,
                               x->conf->node.run_dir);
                return;
        }
        (void)log_warning(r, "cannot write %s/" CONF_NAME ": the engine reads %s",
                          x->conf->node.run_dir, x->config->path);
        (void)snprintf(x->conf_path, sizeof(x->conf_path), "%s", x->config->path);
}

/* Each renewal writes the hold file before it renews the gate. */
static void warn_of_run_dir_on_disk(const struct executor *x)
{
        struct statfs fs;

        if (fstatfs(x->run_fd, &fs) == 0 && fs.f_type != TMPFS_MAGIC && (uint32_t)fs.f_type != RAMFS_MAGIC)
                (void)log_warning(0, "run_dir %s is not in memory, so a stalled disk can stop a master; "
                                     "use a directory on a tmpfs, such as /run/failoverd",
                                  x->conf->node.run_dir);
}

int files_prepare(struct executor *x)
{
        int r;

        x->run_fd = open_directory(x->conf->node.run_dir);
        if (x->run_fd < 0)
                return log_error(x->run_fd, "cannot open the directory %s", x->conf->node.run_dir);
        if (fchmod(x->run_fd, 0755) < 0)
                return log_error(-errno, "cannot set the mode of %s", x->conf->node.run_dir);
        r = take_lock(x);
        if (r < 0)
                return r;
        warn_of_run_dir_on_disk(x);
        if (prepare_conf(x, CONF_NAME) < 0 || prepare_conf(x, CONF_SPARE) < 0)
                log_debug("no space for the configuration in %s", x->conf->node.run_dir);
        files_write_conf(x);
        return prepare_data(x);
}

int files_write_note(const struct executor *x, const char *name, json_t *content, size_t flags, mode_t mode)
{
        char *text = content ? json_dumps(content, flags) : NULL;
        char name_new[NOTE_NAME_SIZE + 4];
        int fd, r;

        json_decref(content);
        if (!text)
                return -ENOMEM;
        (void)snprintf(name_new, sizeof(name_new), "%s.new", name); /* fits */
        fd = openat(x->run_fd, name_new, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC | O_NOFOLLOW, mode);
        r = fd < 0 ? -errno : write_all(fd, text, strlen(text));
        if (fd >= 0 && close(fd) < 0 && r == 0)
                r = -errno;
        if (r == 0 && renameat(x->run_fd, name_new, x->run_fd, name) < 0)
                r = -errno;
        free(text);
        return r;
}

void files_write_members(struct executor *x)
{
        int r = files_write_note(x, "members",
                                 json_pack("{s:s, s:O, s:b}", "cluster", x->conf->cluster.name, "members", x->members,
                                           "has_names", member_names_are_used(x->conf)),
                                 JSON_INDENT(2), 0644);

        if (r < 0)
                (void)log_warning(r, "cannot write %s/members", x->conf->node.run_dir);
}

#define RECEIVED_NAME "received"

void files_write_received(const struct executor *x)
{
        int r = files_write_note(x, RECEIVED_NAME,
                                 json_pack("{s:s, s:O}", "boot_id", x->boot_id, "received", x->received),
                                 JSON_COMPACT, 0600); /* it can hold events of the history */

        if (r < 0) /* ages begin anew */
                log_debug("cannot write %s/" RECEIVED_NAME, x->conf->node.run_dir);
}

void files_read_received(struct executor *x)
{
        int fd = openat(x->run_fd, RECEIVED_NAME, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
        json_t *o = fd < 0 ? NULL : json_loadfd(fd, 0, NULL);
        const char *boot_id = message_get_string(o, "boot_id");

        if (boot_id && strcmp(boot_id, x->boot_id) == 0)
                x->received = json_incref(json_object_get(o, "received"));
        json_decref(o);
        if (fd >= 0)
                (void)close(fd); /* only read from */
}
