/* Processes that outlive the command. */
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "daemon/failoverctl/patroni/internal.h"

/* It must not keep the command's terminal or its lock. */
static void detach(const int *kept, size_t n_kept)
{
        int null = open("/dev/null", O_RDWR);

        for (int fd = 0; fd < FD_SETSIZE; fd++) {
                bool is_kept = false;

                for (size_t i = 0; i < n_kept; i++)
                        is_kept |= fd == kept[i];
                if (fd <= STDERR_FILENO)
                        (void)dup2(null, fd);
                else if (!is_kept)
                        (void)close(fd); /* most are not open */
        }
        (void)setsid(); /* a child leads no group, so it cannot fail */
        (void)signal(SIGINT, SIG_DFL);
        (void)signal(SIGTERM, SIG_DFL);
        (void)signal(SIGHUP, SIG_IGN);
}

int background_fork(const char *name, const int *kept, size_t n_kept)
{
        pid_t child = fork();
        int status;

        if (child != 0)
                return child < 0 || waitpid(child, &status, 0) < 0 ? -errno : status ? -EAGAIN : 1;
        detach(kept, n_kept);
        (void)prctl(PR_SET_NAME, name);
        child = fork();
        if (child != 0)
                _exit(child < 0);
        return 0;
}
