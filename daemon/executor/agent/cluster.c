/*
 * Killing a database without its agent: the postmaster that the agent has named, and whatever
 * works in the data directory. Looking into other users' processes needs a power that the executor
 * has given up, so a child does it as the database's own user.
 */
#include <dirent.h>
#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "conf/upgraded.h"
#include "daemon/base/journal.h"
#include "daemon/executor/agent/agent.h"
#include "daemon/executor/agent/database.h"
#include "daemon/executor/child.h"
#include "daemon/executor/internal.h"
#include "election/base/compat.h"
#include "system/proc.h"

#define KILL_ROUND_NSEC (2 * 1000 * 1000) /* between two looks at the processes */
#define KILL_ROUNDS_MAX 200

enum {
        PROC_PATH_SIZE = 64, /* "/proc/", a number, and a file in it */
};

bool cluster_is_alive(const struct agent *a)
{
        const struct database *d = &a->database;

        return d->postmaster > 0 && proc_start(d->postmaster) == d->postmaster_start;
}

bool cluster_is_in(const struct agent *a, const char *directory)
{
        struct stat ours, st;

        return strcmp(a->conf->data_dir, directory) == 0 ||
               (stat(a->conf->data_dir, &ours) == 0 && stat(directory, &st) == 0 && ours.st_dev == st.st_dev &&
                ours.st_ino == st.st_ino);
}

/* By a pidfd, so that nobody else who has got the number meanwhile is hit. */
void cluster_kill_postmaster(const struct agent *a)
{
        const struct database *d = &a->database;
        int fd;

        if (d->postmaster <= 0)
                return;
        fd = pidfd_open(d->postmaster, 0);
        if (fd < 0)
                return;
        if (proc_start(d->postmaster) == d->postmaster_start)
                /* If it fails the child tries as well, and the proof fails. */
                (void)pidfd_send_signal(fd, SIGKILL, NULL, 0);
        (void)close(fd);
}

/* Whether the working directory of the process @pid is @directory (or was, under its name). */
static bool works_in(pid_t pid, const char *directory, const struct stat *st)
{
        char path[PROC_PATH_SIZE], target[CONF_VALUE_MAX + 16];
        struct stat cwd;
        size_t n_dir = strlen(directory);

        (void)snprintf(path, sizeof(path), "/proc/%d/cwd", (int)pid); /* fits */
        if (st && stat(path, &cwd) == 0 && cwd.st_dev == st->st_dev && cwd.st_ino == st->st_ino)
                return true;
        proc_read_link(pid, "cwd", target, sizeof(target));
        return strncmp(target, directory, n_dir) == 0 &&
               (target[n_dir] == '\0' || strcmp(target + n_dir, " (deleted)") == 0);
}

/* Kills all that work in @directory. Returns how many there were, or a negative errno. */
static int kill_all_in(const char *directory)
{
        struct stat st, *known = stat(directory, &st) == 0 ? &st : NULL;
        DIR *proc = opendir("/proc");
        pid_t pid;
        int n = 0;

        if (!proc)
                return -errno;
        while ((pid = proc_next(proc)) > 0) {
                if (pid == getpid() || !works_in(pid, directory, known))
                        continue;
                (void)kill(pid, SIGKILL); /* that it works shows in the next round */
                n++;
        }
        (void)closedir(proc); /* only read from */
        return n;
}

/* In the child: 0 when it is proved that nothing is left, else 1. */
static int kill_cluster(const void *arg)
{
        const struct agent *a = arg;
        const struct service *s = a->holding.service;
        const struct timespec wait = { .tv_nsec = KILL_ROUND_NSEC };
        const char *directory = a->conf->data_dir;
        /* Our databases work in their data directories; others surely do if one was seen there, or named. */
        bool is_known = conf_database_is_ours(a->conf) || a->database.postmaster > 0;
        struct installation now = { 0 };
        bool has_moved;

        if (!directory || !directory[0])
                return 1; /* nobody but the agent knows its processes */
        /* A major upgrade may have moved it since the agent last spoke. */
        has_moved = conf_find_installation(s->executor->conf, s->conf, &now) && strcmp(now.data_dir, directory) != 0;
        for (int round = 0; round < KILL_ROUNDS_MAX; round++) {
                int n = kill_all_in(directory), n_moved = has_moved ? kill_all_in(now.data_dir) : 0;

                is_known |= n > 0;
                if (n == 0 && n_moved == 0 && !cluster_is_alive(a))
                        return is_known ? 0 : 1;
                cluster_kill_postmaster(a);
                (void)nanosleep(&wait, NULL); /* shorter is as good */
        }
        return 1;
}

static void on_killer_ended(struct child *c, int status, void *userdata)
{
        struct agent *a = userdata;
        char words[REASON_SIZE];

        (void)c;
        if (WIFEXITED(status) && WEXITSTATUS(status) == 0) {
                database_closed(a);
                return;
        }
        child_describe_own_end(status, words, sizeof(words));
        (void)log_error(0, "cannot verify that all processes of the database of %s are killed (%s)",
                        a->holding.service->conf->name, words);
}

void cluster_kill(struct agent *a)
{
        int r;

        cluster_kill_postmaster(a);
        if (child_is_running(&a->killer))
                return;
        a->killer.on_ended = on_killer_ended;
        a->killer.userdata = a;
        r = child_run(a->holding.service->executor->base, &a->user, kill_cluster, a, &a->killer);
        if (r < 0)
                (void)log_error(r, "cannot start killing the database of %s", a->holding.service->conf->name);
}

void cluster_kill_cancel(struct agent *a)
{
        /* Stopped before anybody can start a new database in the same directory. */
        child_signal(&a->killer, SIGKILL);
}
