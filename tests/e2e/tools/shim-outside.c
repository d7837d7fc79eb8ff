/*
 * LDAP and NFS that hang, for processes that are started with this library preloaded. Users are not
 * looked up while $SHIM_OUTSIDE/ldap-hangs exists, and paths with "/nfs/" wait for nfs-hangs. Whoever
 * waits adds a line to that file.
 */
#undef _FORTIFY_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <grp.h>
#include <limits.h>
#include <pwd.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

static void wait_for(const char *server, const char *subject)
{
        char path[PATH_MAX];
        int fd;

        (void)snprintf(path, sizeof(path), "%s/%s-hangs", getenv("SHIM_OUTSIDE"), server);
        fd = openat(AT_FDCWD, path, O_WRONLY | O_APPEND | O_CLOEXEC);
        if (fd < 0)
                return;
        (void)dprintf(fd, "%s\n", subject);
        (void)close(fd);
        while (access(path, F_OK) == 0)
                (void)usleep(500000);
}

struct passwd *getpwnam(const char *name)
{
        struct passwd *(*real)(const char *);

        *(void **)&real = dlsym(RTLD_NEXT, "getpwnam");
        wait_for("ldap", name);
        return real(name);
}

int getgrouplist(const char *name, gid_t group, gid_t *groups, int *n)
{
        int (*real)(const char *, gid_t, gid_t *, int *);

        *(void **)&real = dlsym(RTLD_NEXT, "getgrouplist");
        wait_for("ldap", name);
        return real(name, group, groups, n);
}

int stat(const char *path, struct stat *st)
{
        if (strstr(path, "/nfs/"))
                wait_for("nfs", path);
        return fstatat(AT_FDCWD, path, st, 0);
}

int open(const char *path, int flags, ...)
{
        va_list ap;
        mode_t mode;

        va_start(ap, flags);
        mode = va_arg(ap, mode_t);
        va_end(ap);
        if (strstr(path, "/nfs/"))
                wait_for("nfs", path);
        return openat(AT_FDCWD, path, flags, mode);
}
