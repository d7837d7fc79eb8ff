/* Finding the processes of a database cluster in /proc. */
#include "actions/agent/cluster.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "election/base/cleanup.h"
#include "system/io.h"
#include "system/proc.h"

bool cluster_is_program(const struct cluster_signs *signs, const char *path)
{
        const char *base = strrchr(path, '/');
        size_t n;

        base = base ? base + 1 : path;
        n = strcspn(base, " ");
        for (const char *const *name = signs->programs; *name; name++)
                if (n == strlen(*name) && strncmp(base, *name, n) == 0)
                        return true;
        return false;
}

/*
 * An agent's child that has entered the data directory is about to execute the server. The agent
 * itself and its other children stay in the root directory.
 */
static bool is_agent_program(const char *path)
{
        char own[PATH_MAX];

        proc_read_link(getpid(), "exe", own, sizeof(own));
        return own[0] != '\0' && strcmp(path, own) == 0;
}

static bool owner_is_us(pid_t pid)
{
        struct stat st;
        char path[64];

        snprintf(path, sizeof(path), "/proc/%d", (int)pid);
        return stat(path, &st) == 0 && st.st_uid == geteuid();
}

/* By the name alone: the link to the program is hidden, too. */
static bool is_hidden_server(const struct cluster_signs *signs, const char *data_dir, pid_t pid)
{
        char name[32];

        if (!signs->has_open || proc_read(pid, "comm", name, sizeof(name)) < 0)
                return false;
        name[strcspn(name, "\n")] = '\0';
        return cluster_is_program(signs, name) && signs->has_open(data_dir, pid);
}

enum cluster_owner cluster_process_owner(const struct cluster_signs *signs, const char *data_dir, pid_t pid)
{
        char path[PATH_MAX];

        if (pid == getpid() || proc_start(pid) == 0)
                return CLUSTER_NOBODY;
        if (!owner_is_us(pid)) {
                char name[32];

                if (proc_read(pid, "comm", name, sizeof(name)) < 0)
                        return CLUSTER_NOBODY;
                name[strcspn(name, "\n")] = '\0';
                return cluster_is_program(signs, name) ? CLUSTER_FOREIGN : CLUSTER_NOBODY;
        }
        proc_read_link(pid, "cwd", path, sizeof(path));
        if (path[0] == '\0' && is_hidden_server(signs, data_dir, pid))
                return CLUSTER_OURS;
        if (strcmp(path, data_dir) != 0)
                return CLUSTER_NOBODY;
        proc_read_link(pid, "exe", path, sizeof(path));
        return cluster_is_program(signs, path) || is_agent_program(path) ? CLUSTER_OURS : CLUSTER_NOBODY;
}

bool cluster_process_is_other(const struct cluster_signs *signs, const char *data_dir, pid_t pid)
{
        char program[PATH_MAX], dir[PATH_MAX];

        if (!owner_is_us(pid) || proc_start(pid) == 0)
                return false;
        proc_read_link(pid, "exe", program, sizeof(program));
        proc_read_link(pid, "cwd", dir, sizeof(dir));
        if (program[0] == '\0' || dir[0] == '\0')
                return false;
        return !cluster_is_program(signs, program) || (data_dir && strcmp(dir, data_dir) != 0);
}

pid_t cluster_process_command(pid_t parent)
{
        _cleanup_(closedirp)
        DIR *proc = opendir("/proc");
        pid_t pid;

        while (proc && (pid = proc_next(proc)) > 0)
                if (owner_is_us(pid) && proc_parent(pid) == parent)
                        return pid;
        return 0;
}

int cluster_processes(const struct cluster_signs *signs, const char *data_dir, pid_t *ret)
{
        _cleanup_(closedirp)
        DIR *proc = NULL;
        pid_t pid;
        int n = 0;

        proc = opendir("/proc");
        if (!proc)
                return -errno;
        while (n < CLUSTER_PROCESSES_MAX && (pid = proc_next(proc)) > 0) {
                if (!owner_is_us(pid) ||
                    cluster_process_owner(signs, data_dir, pid) != CLUSTER_OURS)
                        continue;
                if (!signs->is_harmless || !signs->is_harmless(pid))
                        ret[n++] = pid;
        }
        return n;
}

bool cluster_is_orphaned(const struct cluster_signs *signs, const char *data_dir)
{
        pid_t pids[CLUSTER_PROCESSES_MAX];
        int n = cluster_processes(signs, data_dir, pids);

        for (int i = 0; i < n; i++)
                if (!signs->is_child || !signs->is_child(pids[i]))
                        return false;
        return n > 0;
}
