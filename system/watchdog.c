/* See Documentation/watchdog/watchdog-api.rst and drivers/watchdog/watchdog_dev.c of Linux. */
#include "system/watchdog.h"

#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <linux/watchdog.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>

#include "election/base/words.h"

enum { DEVICES_MAX = 32 }; /* MAX_DOGS of the kernel */

/* Reads the first line of the sysfs file @attribute of the device at @path. */
static bool read_attribute(const char *path, const char *attribute,
                           char ret[static WATCHDOG_PATH_SIZE])
{
        char name[2 * WATCHDOG_PATH_SIZE];
        FILE *file;
        bool is_read;

        words_print(name, sizeof(name), "/sys/class/watchdog%s/%s", strrchr(path, '/'), attribute);
        file = fopen(name, "re");
        if (!file)
                return false;
        is_read = fgets(ret, WATCHDOG_PATH_SIZE, file) != NULL;
        (void)fclose(file); /* only read from */
        if (is_read)
                ret[strcspn(ret, "\n")] = '\0';
        return is_read;
}

static bool says(const char *path, const char *attribute, const char *value)
{
        char line[WATCHDOG_PATH_SIZE];

        return read_attribute(path, attribute, line) && strcmp(line, value) == 0;
}

/* A driver may set further bits, such as the one for overheating. */
static bool has_caused_last_boot(const char *path)
{
        char line[WATCHDOG_PATH_SIZE];

        return read_attribute(path, "bootstatus", line) &&
               (strtoul(line, NULL, 10) & WDIOF_CARDRESET) != 0;
}

/* The kernel takes "-" for "_" in the name of a parameter. */
static bool sets_noboot(char *line)
{
        static const char option[] = "soft_noboot=";
        const char *found;

        line[strcspn(line, "#")] = '\0';
        for (char *dash = line; (dash = strchr(dash, '-'));)
                *dash = '_';
        found = strstr(line, option);
        return found && strstr(line, "softdog") && strtol(found + strlen(option), NULL, 0) != 0;
}

static bool file_sets_noboot(const char *path)
{
        FILE *file = fopen(path, "re");
        bool is_set = false;
        char *line = NULL;
        size_t size = 0;

        if (!file)
                return false;
        while (!is_set && getline(&line, &size, file) > 0)
                is_set = sets_noboot(line);
        free(line);
        (void)fclose(file); /* only read from */
        return is_set;
}

/* softdog does not show its parameters in sysfs, so we look where they are set. */
static bool softdog_never_resets(char ret_why[static WATCHDOG_WHY_SIZE])
{
        glob_t files = { 0 };
        bool is_set = false;

        (void)glob("{/proc/cmdline,/etc/modules,/{etc,run,lib,usr/local/lib}/modprobe.d/*.conf}",
                   GLOB_BRACE, NULL, &files); /* or there are none */
        for (size_t i = 0; !is_set && i < files.gl_pathc; i++) {
                is_set = file_sets_noboot(files.gl_pathv[i]);
                if (is_set)
                        words_print(ret_why, WATCHDOG_WHY_SIZE,
                                    "softdog resets nothing, because %s sets soft_noboot",
                                    files.gl_pathv[i]);
        }
        globfree(&files);
        return is_set;
}

static bool find_identity(const char *identity, char ret[static WATCHDOG_PATH_SIZE])
{
        for (unsigned i = 0; i < DEVICES_MAX; i++) {
                words_print(ret, WATCHDOG_PATH_SIZE, "/dev/watchdog%u", i);
                if (says(ret, "identity", identity))
                        return true;
        }
        return false;
}

bool watchdog_find(const char *name, struct watchdog_device *ret,
                   char ret_why[static WATCHDOG_WHY_SIZE])
{
        struct watchdog_device d = { 0 };

        words_print(d.path, sizeof(d.path), "%s", name);
        if (name[0] != '/' && !find_identity(name, d.path)) {
                words_print(ret_why, WATCHDOG_WHY_SIZE, "no device has the identity \"%s\"", name);
                return false;
        }
        if (!says(d.path, "nowayout", "0")) {
                words_print(ret_why, WATCHDOG_WHY_SIZE, "%s %s", d.path,
                            says(d.path, "nowayout", "1")
                                    ? "cannot be stopped, because its driver has nowayout=1"
                                    : "is not listed in /sys/class/watchdog");
                return false;
        }
        d.is_running = says(d.path, "state", "active");
        d.is_softdog = says(d.path, "identity", "Software Watchdog");
        if (d.is_softdog && softdog_never_resets(ret_why))
                return false;
        d.has_reset = has_caused_last_boot(d.path);
        *ret = d;
        return true;
}

int watchdog_open(const struct watchdog_device *device)
{
        int fd = open(device->path, O_WRONLY | O_CLOEXEC | O_NOFOLLOW);

        return fd < 0 ? -errno : fd;
}

/* By default, HPE's driver panics 9 s before the timeout. */
static bool clear_pretimeout(int fd)
{
        int seconds = 0;

        (void)ioctl(fd, WDIOC_SETPRETIMEOUT, &seconds); /* only the result counts */
        return ioctl(fd, WDIOC_GETPRETIMEOUT, &seconds) == 0 && seconds == 0;
}

bool watchdog_configure(int fd, usec_t timeout, char ret_why[static WATCHDOG_WHY_SIZE])
{
        const int wanted = (int)(timeout / USEC_PER_SEC);
        struct watchdog_info info = { 0 };
        int seconds = wanted;

        if (ioctl(fd, WDIOC_GETSUPPORT, &info) < 0 || !(info.options & WDIOF_MAGICCLOSE))
                words_print(ret_why, WATCHDOG_WHY_SIZE,
                            "the device would stop if failoverd were killed");
        else if (ioctl(fd, WDIOC_SETTIMEOUT, &seconds) < 0)
                words_print(ret_why, WATCHDOG_WHY_SIZE, "the driver refuses timeout = %ds: %s",
                            wanted, strerror(errno));
        else if (seconds != wanted)
                words_print(ret_why, WATCHDOG_WHY_SIZE, "the driver turns timeout = %ds into %ds",
                            wanted, seconds);
        else if ((info.options & WDIOF_PRETIMEOUT) && !clear_pretimeout(fd))
                words_print(ret_why, WATCHDOG_WHY_SIZE,
                            "the driver keeps a pretimeout, which would panic before timeout = %ds",
                            wanted);
        else
                return true;
        return false;
}

static int set_options(int fd, int options)
{
        return ioctl(fd, WDIOC_SETOPTIONS, &options) < 0 ? -errno : 0;
}

int watchdog_start(int fd)
{
        return set_options(fd, WDIOS_ENABLECARD);
}

int watchdog_feed(int fd)
{
        int unused = 0;

        return ioctl(fd, WDIOC_KEEPALIVE, &unused) < 0 ? -errno : 0;
}

int watchdog_stop(int fd)
{
        return set_options(fd, WDIOS_DISABLECARD);
}
