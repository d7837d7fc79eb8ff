/* What the kernel says of this machine: whether a process runs, and whether a link is up. */
#include <errno.h>
#include <net/if.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

#include "daemon/checks/internal.h"
#include "system/io.h"
#include "system/proc.h"

enum { COMM_MAX = 15 }; /* the kernel keeps so many bytes of a process's name */

/* Returns 1 or 0, or a negative errno. The rest of a long name is in the command line. */
static int has_name(pid_t pid, const char *name)
{
        char comm[COMM_MAX + 2], line[CONF_VALUE_MAX];
        ssize_t n = proc_read(pid, "comm", comm, sizeof(comm));

        if (n <= 0)
                return n == -ENOENT || n == -ESRCH ? 0 : (int)n;
        comm[n - 1] = '\0';
        if (strncmp(comm, name, COMM_MAX) != 0)
                return 0;
        if (strlen(name) <= COMM_MAX)
                return 1;
        n = proc_read(pid, "cmdline", line, sizeof(line));
        return n > 0 && memmem(line, (size_t)n, name, strlen(name));
}

struct result probe_process(const struct probe *p)
{
        DIR *proc = opendir("/proc");
        int error = 0;
        pid_t pid;

        if (!proc)
                return result_of(RESULT_UNKNOWN, "cannot read /proc: %s", strerror(errno));
        while ((pid = proc_next(proc)) > 0) {
                int r = has_name(pid, p->subject);

                if (r > 0 && proc_start(pid) > 0) /* a zombie has none */
                        break;
                if (r < 0)
                        error = r;
        }
        (void)closedir(proc); /* only read from */
        if (pid > 0)
                return result_of(RESULT_OK, "%s is running as process %d", p->subject, (int)pid);
        if (error < 0)
                return result_of(RESULT_UNKNOWN, "cannot read /proc: %s", strerror(-error));
        if (proc_start(1) == 0)
                return result_of(RESULT_UNKNOWN, "/proc hides the processes of other users");
        return result_of(RESULT_CRITICAL, "%s is not running", p->subject);
}

struct result probe_interface(const struct probe *p)
{
        _cleanup_(closep) int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
        struct ifreq request = { 0 };

        (void)snprintf(request.ifr_name, IFNAMSIZ, "%.*s", IFNAMSIZ - 1, p->subject); /* fits */
        if (fd < 0 || ioctl(fd, SIOCGIFFLAGS, &request) < 0)
                return result_of(errno == ENODEV ? RESULT_CRITICAL : RESULT_UNKNOWN, "%s: %s",
                                 p->subject, strerror(errno));
        if (!(request.ifr_flags & IFF_UP))
                return result_of(RESULT_CRITICAL, "%s is down", p->subject);
        if (!(request.ifr_flags & IFF_RUNNING))
                return result_of(RESULT_CRITICAL, "%s has no carrier", p->subject);
        return result_of(RESULT_OK, "%s is up", p->subject);
}
