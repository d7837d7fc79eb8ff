/*
 * Lets a rewind or flashback outlive its agent, since an interruption would leave no usable database. The job
 * holds a file lock meanwhile. The next agent finds the job by that lock, and begins no step until it has
 * ended.
 */
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>

#include "actions/agent/work.h"
#include "system/fork.h"
#include "system/io.h"

static int open_lock(const struct settings *s, int flags)
{
        char path[PATH_SIZE + 16];

        snprintf(path, sizeof(path), "%s/job-lock", s->state_dir);
        return open(path, flags | O_CLOEXEC | O_NOFOLLOW, 0600);
}

pid_t lasting_find(const struct settings *s)
{
        _cleanup_(closep) int fd = open_lock(s, O_RDONLY);
        struct flock lock = { .l_type = F_WRLCK };

        return fd >= 0 && fcntl(fd, F_GETLK, &lock) == 0 && lock.l_type != F_UNLCK ? lock.l_pid : 0;
}

int lasting_run(struct work *w, int (*part)(struct work *w, void *userdata), void *userdata)
{
        _cleanup_(closep) int fd = open_lock(w->settings, O_WRONLY | O_CREAT);
        pid_t agent = getppid();
        int r;

        if (fd < 0 || fcntl(fd, F_SETLKW, &(struct flock){ .l_type = F_WRLCK }) < 0)
                return work_fail_errno(w, -errno, "cannot lock a file in %s",
                                       w->settings->state_dir);
        (void)signal(SIGPIPE, SIG_IGN); /* nobody may read our log lines any more */
        TRY(fork_die_with(agent, 0));
        r = part(w, userdata);
        if (fork_die_with(agent, SIGTERM) < 0)
                _exit(0);
        return r;
}
