/* Writes files as root, or with the rights of a database's user. */
#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <sys/stat.h>

#include "daemon/failoverctl/host/host.h"
#include "election/base/memory.h"
#include "election/base/try.h"
#include "election/base/words.h"
#include "system/files.h"
#include "system/io.h"

void host_act_as(const struct user *user)
{
        if (user ? setegid(user->gid) < 0 || seteuid(user->uid) < 0
                 : seteuid(getuid()) < 0 || setegid(getgid()) < 0)
                abort(); /* root may always do this, and must not go on as the wrong user */
}

/* The directory may belong to the database's user, so no link in it is followed. */
static int write_beside(const struct host_file *file, const struct user *owner, char *temporary)
{
        _cleanup_(closep) int fd = mkostemp(temporary, O_CLOEXEC);

        if (fd < 0)
                return -errno;
        TRY(write_all(fd, file->text, strlen(file->text)));
        if (fchown(fd, owner->uid, owner->gid) < 0 || fchmod(fd, file->mode) < 0 || fsync(fd) < 0 ||
            rename(temporary, file->path) < 0)
                return -errno;
        return file_sync_parent(file->path);
}

int host_make_parent(const char *path)
{
        char copy[PATH_MAX];
        const char *dir;

        words_print(copy, sizeof(copy), "%s", path);
        dir = dirname(copy);
        if (file_exists(dir))
                return 0;
        TRY(host_make_parent(dir));
        TRY(dir_make(dir, 0755));
        return chmod(dir, 0755) < 0 ? -errno : 0; /* whatever the umask is */
}

enum ctl_exit host_write_file(struct ctl *c, const struct host_file *file)
{
        char temporary[PATH_MAX];
        struct user owner = { .uid = geteuid(), .gid = getegid() };
        int r = file->owner ? user_lookup(file->owner, &owner) : 0;

        if (r < 0)
                return ctl_fail(c, CTL_NO, "there is no user %s", file->owner);
        words_print(temporary, sizeof(temporary), "%s.XXXXXX", file->path);
        r = host_make_parent(file->path);
        if (r == 0)
                r = write_beside(file, &owner, temporary);
        if (r == 0)
                return CTL_YES;
        (void)unlink(temporary); /* it may not have been made */
        return ctl_fail(c, CTL_NO, "cannot write %s: %s", file->path, strerror(-r));
}

enum ctl_exit host_write_json(struct ctl *c, const char *path, json_t *json)
{
        _cleanup_(freep) char *text = json_dumps(json, JSON_INDENT(2));

        json_decref(json);
        if (!text)
                memory_end(0);
        return host_write_file(c, &(struct host_file){ path, text, NULL, 0600 });
}

enum ctl_exit host_write_as_owner(struct ctl *c, const struct host_file *file)
{
        struct user user;
        int r = user_lookup(file->owner, &user);

        if (r == 0) {
                host_act_as(&user);
                r = file_write(file->path, file->text, file->mode);
                host_act_as(NULL);
        }
        return r < 0 ? ctl_fail(c, CTL_NO, "cannot write %s: %s", file->path, strerror(-r))
                     : CTL_YES;
}
