/* Replaces a file that an editor or Ansible may be writing at the same moment. Their text always wins. */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/fsuid.h>
#include <sys/stat.h>

#include "conf/text.h"
#include "election/base/try.h"
#include "election/base/words.h"
#include "system/files.h"
#include "system/io.h"

/* Root without CAP_CHOWN can give a file an owner only by creating it as that owner. */
static void act_as(uid_t uid, gid_t gid)
{
        (void)setfsgid(gid); /* neither reports a failure: the new file's owner shows it */
        (void)setfsuid(uid);
}

static int fill(int fd, const struct stat *model, const struct buffer *bytes)
{
        struct stat st;

        if (fstat(fd, &st) < 0)
                return -errno;
        if ((st.st_uid != model->st_uid || st.st_gid != model->st_gid) &&
            fchown(fd, model->st_uid, model->st_gid) < 0)
                return -errno;
        TRY(write_all(fd, bytes->bytes, bytes->n));
        return fchmod(fd, model->st_mode & ALLPERMS) < 0 || fsync(fd) < 0 ? -errno : 0;
}

/* Its name is hidden, so it is no part of the configuration. */
static int write_beside(const char *path, const struct stat *model, const struct buffer *bytes,
                        char ret[static PATH_MAX])
{
        const char *name = basename(path);
        _cleanup_(closep) int fd = -1;
        int r;

        words_print(ret, PATH_MAX, "%.*s.%s.XXXXXX", (int)(name - path), path, name);
        fd = mkostemp(ret, O_CLOEXEC);
        if (fd < 0)
                return -errno;
        r = fill(fd, model, bytes);
        if (r < 0)
                (void)unlink(ret); /* or a hidden file stays */
        return r;
}

/* The kernel grants no read lease while somebody has the file open for writing. */
static bool is_untouched(const char *path, const struct buffer *expected)
{
        _cleanup_(closep) int fd = open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK);
        _cleanup_(buffer_done) struct buffer bytes = { 0 };

        if (fd < 0)
                return false;
        (void)fcntl(fd, F_SETSIG, SIGURG); /* for a broken lease; unlike SIGIO, it is ignored */
        if (fcntl(fd, F_SETLEASE, F_RDLCK) < 0 && errno == EAGAIN)
                return false;
        return read_all(fd, CONF_FILE_MAX, &bytes) == 0 && bytes.n == expected->n &&
               (bytes.n == 0 || memcmp(bytes.bytes, expected->bytes, bytes.n) == 0);
}

static int exchange(const char *a, const char *b)
{
        return renameat2(AT_FDCWD, a, AT_FDCWD, b, RENAME_EXCHANGE) < 0 ? -errno : 0;
}

/* An exchange keeps what it displaces, so an edit that came after the last look can be put back. */
static int install(const char *spare, const char *path, const struct buffer *before,
                   const struct buffer *after)
{
        int r = is_untouched(path, before) ? exchange(spare, path) : -ESTALE;

        if (r == -EINVAL) /* NFS, and OpenZFS before 2.2 */
                r = rename(spare, path) < 0 ? -errno : 0;
        else if (r == 0 && !is_untouched(spare, before)) {
                TRY(exchange(spare, path));
                if (!is_untouched(spare, after)) /* a still newer edit */
                        TRY(exchange(spare, path));
                r = -ESTALE;
        }
        (void)unlink(spare); /* or a hidden file stays */
        return r;
}

/* Without @before, it only tries. */
static int replace_as_owner(const char *path, const struct buffer *before,
                            const struct buffer *after)
{
        char spare[PATH_MAX];
        struct stat st;
        int r;

        if (stat(path, &st) < 0)
                return -errno;
        act_as(st.st_uid, st.st_gid);
        r = write_beside(path, &st, after, spare);
        if (r == 0 && before)
                r = install(spare, path, before, after);
        else if (r == 0)
                (void)unlink(spare); /* as above */
        act_as(geteuid(), getegid());
        return r;
}

int conf_file_try(const char *path)
{
        uint8_t byte = '\n'; /* a full disk refuses it */

        return replace_as_owner(path, NULL, &(struct buffer){ .bytes = &byte, .n = 1 });
}

int conf_file_replace(const char *path, const struct buffer *before, const struct buffer *after)
{
        TRY(replace_as_owner(path, before, after));
        return file_sync_parent(path);
}
