/*
 * Appends a line to $SHIM_SYNCS for each sync, rename, removal and new directory of a process that has
 * this library preloaded: process number, call, and the file or its new name.
 */
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

static int note(long result, const char *call, const char *path)
{
        const char *trace = getenv("SHIM_SYNCS");
        int fd;

        if (result < 0 || !trace)
                return (int)result;
        fd = open(trace, O_WRONLY | O_APPEND | O_CLOEXEC);
        if (fd >= 0) {
                (void)dprintf(fd, "%d %s %s\n", (int)getpid(), call,
                              path); /* a gap fails the test */
                (void)close(fd);
        }
        return 0;
}

static int sync_by(long number, const char *call, int fd)
{
        char link[64], path[PATH_MAX] = "";

        (void)snprintf(link, sizeof(link), "/proc/self/fd/%d", fd); /* always fits */
        if (readlink(link, path, sizeof(path) - 1) < 0)
                path[0] = '\0';
        return note(syscall(number, fd), call, path);
}

int fsync(int fd)
{
        return sync_by(SYS_fsync, "sync", fd);
}

int syncfs(int fd)
{
        return sync_by(SYS_syncfs, "syncfs", fd);
}

int renameat2(int from_dir, const char *from, int to_dir, const char *to, unsigned flags)
{
        return note(syscall(SYS_renameat2, from_dir, from, to_dir, to, flags), "rename", to);
}

int rename(const char *from, const char *to)
{
        return renameat2(AT_FDCWD, from, AT_FDCWD, to, 0);
}

int unlink(const char *path)
{
        return note(unlinkat(AT_FDCWD, path, 0), "remove", path);
}

int mkdir(const char *path, mode_t mode)
{
        return note(mkdirat(AT_FDCWD, path, mode), "mkdir", path);
}
