/*
 * A file system that knows no flags of renameat2(), as OpenZFS before 2.2 and most of FUSE, for processes that are
 * started with this library preloaded. $SHIM_RENAME_TRACE gets a line for each call that was refused.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

int renameat2(int from_dir, const char *from, int to_dir, const char *to, unsigned flags)
{
        const char *file = getenv("SHIM_RENAME_TRACE");
        int fd;

        if (flags == 0)
                return renameat(from_dir, from, to_dir, to);
        fd = file ? open(file, O_WRONLY | O_APPEND | O_CLOEXEC) : -1;
        if (fd >= 0) {
                dprintf(fd, "%s %s\n", from, to);
                (void)close(fd);
        }
        errno = EINVAL;
        return -1;
}
