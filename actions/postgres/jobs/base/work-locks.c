/* The locks that a dead server left: its lock files, and its shared memory. */
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "actions/postgres/jobs/base/base.h"
#include "actions/postgres/titles.h"
#include "election/base/cleanup.h"
#include "system/clock.h"
#include "system/files.h"
#include "system/proc.h"

/* PID_MAX_LIMIT: no process has this pid, or one with more digits */
#define NO_PROCESS "4194304"
/* for the kernel to free what killed processes had mapped */
#define MEMORY_LIMIT (10 * USEC_PER_SEC)

enum {
        ZOMBIE_ROUNDS = 5, /* of work_wait(), for a dead server's parent to take notice */
        LOCK_SIZE = 4096,
};

static pid_t first_line_pid(const char *path)
{
        _cleanup_(freep) char *text = NULL;

        return file_read(path, &text) < 0 ? 0 : (pid_t)labs(strtol(text, NULL, 10));
}

/* Dead for /proc, and alive for kill(): nobody has asked for its exit status yet. */
static bool is_zombie(pid_t pid)
{
        return pid > 0 && proc_start(pid) == 0 && kill(pid, 0) == 0;
}

/*
 * Replaces @pid in the lock file by an impossible one. Removing the file could hit that of a server which
 * somebody starts just now, and the server needs it to find the old shared memory.
 */
static void release_lock(const char *path, pid_t pid)
{
        char old[LOCK_SIZE], new[LOCK_SIZE + sizeof(NO_PROCESS)];
        int fd = open(path, O_RDWR | O_CLOEXEC | O_NOFOLLOW);
        ssize_t n;

        if (fd < 0)
                return; /* the server complains about it */
        n = read(fd, old, sizeof(old) - 1);
        old[n > 0 ? n : 0] = '\0';
        if (labs(strtol(old, NULL, 10)) == pid) {
                snprintf(new, sizeof(new), NO_PROCESS "%s", old + strcspn(old, "\n"));
                (void)!pwrite(fd, new, strlen(new), 0); /* likewise */
        }
        close(fd);
}

/* The lock stands if its pid is a server in @data_dir; with NULL, if it is any server. */
static void release_stale_lock(struct work *w, const char *path, const char *data_dir)
{
        pid_t pid = first_line_pid(path);

        for (unsigned i = 0; i < ZOMBIE_ROUNDS && is_zombie(pid); i++)
                if (!work_wait(w))
                        return;
        /* After a reboot, any process may have that pid. */
        if (pid > 0 && (is_zombie(pid) || cluster_process_is_other(&postgres_signs, data_dir, pid)))
                release_lock(path, pid);
}

int postmaster_find_memory(const char *pid_file, struct shmid_ds *ret)
{
        _cleanup_(freep) char *text = NULL;
        struct pidfile p;

        /* The id may have been reused, but not by the same pid. */
        if (file_read(pid_file, &text) < 0 || pidfile_parse(text, &p) < 0 ||
            shmctl(p.memory, IPC_STAT, ret) < 0 || ret->shm_cpid != p.pid)
                return -ENOENT;
        return p.memory;
}

static bool is_old_memory_in_use(const struct work *w, const char *pid_file)
{
        struct shmid_ds segment;

        return postmaster_find_memory(pid_file, &segment) >= 0 && segment.shm_nattch > 0 &&
               !work_finds_server(w);
}

/*
 * A killed process stops looking like a server before the kernel has taken its page tables apart, which can take
 * seconds with large shared buffers. Until then it is attached to the old segment, and a new server refuses to start.
 */
static void wait_for_old_memory(const struct work *w, const char *pid_file)
{
        struct instant limit = instant_after(clock_now(), MEMORY_LIMIT);

        if (!is_old_memory_in_use(w, pid_file))
                return;
        work_log("info", "waiting for killed processes to release the old shared memory");
        while (work_wait(w) && is_old_memory_in_use(w, pid_file))
                if (instant_reached(limit, clock_now()))
                        return; /* the server complains about it */
}

void work_release_stale_locks(struct work *w)
{
        _cleanup_(freep) char *real = realpath(w->settings->data_dir, NULL);
        char path[PATH_SIZE + 64];

        work_path(w, "postmaster.pid", path);
        wait_for_old_memory(w, path);
        if (real)
                release_stale_lock(w, path, real);
        snprintf(path, sizeof(path), "%s/.s.PGSQL.%u.lock", w->settings->own->socket_dir,
                 w->settings->port);
        release_stale_lock(w, path, NULL);
}
