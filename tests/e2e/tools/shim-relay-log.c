/*
 * The disk of a relay log. Each sync adds a byte to the file $SHIM_RELAY_LOG. If there is a file of that
 * name with ".fails" at its end, the sync fails. With ".stalls", it creates ".stalled" and never ends.
 */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

int fdatasync(int fd)
{
        const char *trace = getenv("SHIM_RELAY_LOG");
        char link[64], path[PATH_MAX] = "";
        int out;

        (void)snprintf(link, sizeof(link), "/proc/self/fd/%d", fd); /* always fits */
        if (!trace || readlink(link, path, sizeof(path) - 1) < 0 || !strstr(path, "relay-bin.0"))
                return (int)syscall(SYS_fdatasync, fd);
        (void)snprintf(path, sizeof(path), "%s.fails", trace);
        if (access(path, F_OK) == 0) {
                errno = EIO;
                return -1;
        }
        (void)snprintf(path, sizeof(path), "%s.stalls", trace);
        if (access(path, F_OK) == 0) {
                (void)snprintf(path, sizeof(path), "%s.stalled", trace);
                (void)close(creat(path, 0644));
                for (;;)
                        (void)pause();
        }
        out = open(trace, O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, 0644);
        if (out < 0 || write(out, ".", 1) != 1)
                abort();
        (void)close(out);
        return (int)syscall(SYS_fdatasync, fd);
}
