/* Looking into /proc. */
#include "system/proc.h"

#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum {
        STATUS_SIZE = 4096, /* bytes of /proc/PID/status */
};

struct proc_stat {
        char state;
        pid_t parent;
        uint64_t ticks; /* of processor time */
        uint64_t start;
};

pid_t proc_next(DIR *proc)
{
        const struct dirent *entry;

        while ((entry = readdir(proc))) {
                char *end;
                long pid = strtol(entry->d_name, &end, 10);

                if (*end == '\0' && pid > 0 && pid <= INT32_MAX)
                        return (pid_t)pid;
        }
        return 0;
}

ssize_t proc_read(pid_t pid, const char *name, char *ret, size_t size)
{
        char path[64];
        ssize_t n;
        int fd;

        snprintf(path, sizeof(path), "/proc/%d/%s", (int)pid, name);
        fd = open(path, O_RDONLY | O_CLOEXEC);
        if (fd < 0)
                return -errno;
        n = read(fd, ret, size - 1);
        if (n < 0)
                n = -errno;
        close(fd);
        if (n >= 0)
                ret[n] = '\0';
        return n;
}

void proc_read_link(pid_t pid, const char *name, char *ret, size_t size)
{
        char path[64];
        ssize_t n;

        snprintf(path, sizeof(path), "/proc/%d/%s", (int)pid, name);
        n = readlink(path, ret, size - 1);
        ret[n < 0 ? 0 : n] = '\0';
}

static int read_stat(pid_t pid, struct proc_stat *ret)
{
        char text[1024], *rest;
        unsigned long long user, system, start;
        ssize_t n;

        n = proc_read(pid, "stat", text, sizeof(text));
        if (n < 0)
                return (int)n;
        /* The name in parentheses may itself contain any of these characters. */
        rest = strrchr(text, ')');
        if (!rest || sscanf(rest,
                            ") %c %d %*s %*s %*s %*s %*s %*s %*s %*s %*s %llu %llu %*s %*s %*s %*s "
                            "%*s %*s %llu",
                            &ret->state, &ret->parent, &user, &system, &start) != 5)
                return -EINVAL;
        ret->ticks = user + system;
        ret->start = start;
        return 0;
}

static bool is_dead(char state)
{
        return state == 'Z' || state == 'X' || state == 'x';
}

uint64_t proc_look(pid_t pid, bool *ret_stopped)
{
        struct proc_stat stat;
        bool lives = read_stat(pid, &stat) == 0 && !is_dead(stat.state);

        *ret_stopped = lives && (stat.state == 'T' || stat.state == 't');
        return lives ? stat.start : 0;
}

uint64_t proc_start(pid_t pid)
{
        bool stopped;

        return proc_look(pid, &stopped);
}

pid_t proc_parent(pid_t pid)
{
        struct proc_stat stat;

        return read_stat(pid, &stat) < 0 || is_dead(stat.state) ? 0 : stat.parent;
}

bool proc_is_asleep(pid_t pid)
{
        struct proc_stat stat;

        return read_stat(pid, &stat) == 0 && stat.state == 'S';
}

bool proc_is_runnable(pid_t pid)
{
        struct proc_stat stat;

        return read_stat(pid, &stat) == 0 && stat.state == 'R';
}

bool proc_is_stopped(pid_t pid)
{
        bool stopped;

        return proc_look(pid, &stopped) != 0 && stopped;
}

static bool has_kill_pending(const char *status, const char *field)
{
        const char *at = strstr(status, field);

        return at && (strtoull(at + strlen(field), NULL, 16) & (1ull << (SIGKILL - 1))) != 0;
}

bool proc_is_doomed(pid_t pid)
{
        char status[STATUS_SIZE];

        return proc_read(pid, "status", status, sizeof(status)) > 0 &&
               (has_kill_pending(status, "\nSigPnd:") || has_kill_pending(status, "\nShdPnd:"));
}

void proc_title(pid_t pid, char *ret, size_t size)
{
        ssize_t n = proc_read(pid, "cmdline", ret, size);

        while (n > 0 && (ret[n - 1] == '\0' || isspace((unsigned char)ret[n - 1])))
                n--;
        ret[n > 0 ? n : 0] = '\0';
}

static uint64_t io_field(const char *text, const char *name)
{
        const char *at = strstr(text, name);

        return at ? strtoull(at + strlen(name), NULL, 10) : 0;
}

uint64_t proc_work(pid_t pid)
{
        enum { BYTES_PER_TICK = 10 * 1024 };
        struct proc_stat stat;
        char io[512] = "";
        uint64_t bytes;

        (void)proc_read(pid, "io", io, sizeof(io)); /* hidden if it has capabilities */
        /* Asynchronous I/O shows only at the disk. Reading counts least, because whoever polls does it. */
        bytes = io_field(io, "wchar:") +
                (io_field(io, "read_bytes:") + io_field(io, "write_bytes:")) / 4 +
                io_field(io, "rchar:") / 24;
        return read_stat(pid, &stat) < 0 ? 0 : stat.ticks + bytes / BYTES_PER_TICK;
}

bool proc_awaits_disk(pid_t pid)
{
        struct proc_stat stat;

        return read_stat(pid, &stat) == 0 && stat.state == 'D';
}

uint64_t proc_naps(pid_t pid)
{
        static const char field[] = "\nvoluntary_ctxt_switches:";
        char status[STATUS_SIZE];
        const char *at = pid > 0 && proc_read(pid, "status", status, sizeof(status)) > 0
                                 ? strstr(status, field)
                                 : NULL;

        return at ? strtoull(at + strlen(field), NULL, 10) : 0;
}
