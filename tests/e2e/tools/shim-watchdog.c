/*
 * A watchdog for processes that are started with this library preloaded. The device is an ordinary
 * file, which gets a line for each call. The folder $SHIM_WATCHDOG takes the place of
 * /sys/class/watchdog, and a file there with the name of a fault turns that fault on.
 */
#include <dlfcn.h>
#include <errno.h>
#include <limits.h>
#include <linux/watchdog.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/syscall.h>
#include <unistd.h>

#define CLASS "/sys/class/watchdog/"

static const char *in_folder(const char *name, char ret[static PATH_MAX])
{
        (void)snprintf(ret, PATH_MAX, "%s/%s", getenv("SHIM_WATCHDOG"), name);
        return ret;
}

static bool has_fault(const char *name)
{
        char path[PATH_MAX];

        return access(in_folder(name, path), F_OK) == 0;
}

FILE *fopen(const char *name, const char *mode)
{
        FILE *(*real)(const char *, const char *);
        char path[PATH_MAX];

        *(void **)&real = dlsym(RTLD_NEXT, "fopen");
        if (strncmp(name, CLASS, strlen(CLASS)) == 0)
                name = in_folder(name + strlen(CLASS), path);
        return real(name, mode);
}

static int note(int fd, const char *call)
{
        if (has_fault(call)) {
                errno = EIO;
                return -1;
        }
        (void)lseek(fd, 0, SEEK_END);
        (void)dprintf(fd, "%s\n", call);
        return 0;
}

int ioctl(int fd, unsigned long request, ...)
{
        va_list ap;
        void *argument;

        va_start(ap, request);
        argument = va_arg(ap, void *);
        va_end(ap);
        switch (request) {
        case WDIOC_GETSUPPORT:
                ((struct watchdog_info *)argument)->options =
                        has_fault("no-magic") ? 0 : WDIOF_MAGICCLOSE | WDIOF_PRETIMEOUT;
                return note(fd, "open");
        case WDIOC_SETTIMEOUT:
                *(int *)argument += has_fault("rounds");
                return note(fd, "timeout");
        case WDIOC_SETPRETIMEOUT:
                if (*(int *)argument == 0)
                        (void)unlink(in_folder("pretimeout", (char[PATH_MAX]){ 0 }));
                return 0;
        case WDIOC_GETPRETIMEOUT:
                *(int *)argument = has_fault("pretimeout") || has_fault("fixed-pretimeout") ? 9 : 0;
                return 0;
        case WDIOC_KEEPALIVE:
                return note(fd, "feed");
        case WDIOC_SETOPTIONS:
                return note(fd, *(int *)argument == WDIOS_ENABLECARD ? "start" : "stop");
        default:
                return (int)syscall(SYS_ioctl, fd, request, argument);
        }
}
