/* All three streams are files in memory, so nothing blocks, and no secret is on a command line. */
#include "actions/fence/agent.h"

#include <errno.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/wait.h>

#include "election/base/cleanup.h"
#include "system/io.h"

enum { OUTPUT_MAX = 1024 * 1024 };

/* An agent takes the last of two equal names, and reboots if it finds no action. */
static int write_input(int fd, const struct buffer *options, const char *action)
{
        int r = write_all(fd, options->bytes, options->n);

        if (r == 0 && (dprintf(fd, "action=%s\n", action) < 0 || lseek(fd, 0, SEEK_SET) < 0))
                r = -errno;
        return r;
}

static void read_stream(int fd, struct buffer *ret)
{
        if (lseek(fd, 0, SEEK_SET) == 0)
                (void)read_all(fd, OUTPUT_MAX, ret); /* a part has to do */
        buffer_put_u8(ret, '\0');
}

int agent_run(const char *path, const struct buffer *options, const char *action,
              struct agent_run *ret)
{
        _cleanup_(closep) int input = memfd_create("input", MFD_CLOEXEC);
        _cleanup_(closep) int output = memfd_create("output", MFD_CLOEXEC);
        _cleanup_(closep) int errors = memfd_create("errors", MFD_CLOEXEC);
        int r = input < 0 || output < 0 || errors < 0 ? -errno
                                                      : write_input(input, options, action);
        pid_t pid;

        *ret = (struct agent_run){ 0 };
        if (r < 0)
                return r;
        pid = fork();
        if (pid == 0) {
                if (dup2(input, STDIN_FILENO) >= 0 && dup2(output, STDOUT_FILENO) >= 0 &&
                    dup2(errors, STDERR_FILENO) >= 0)
                        (void)execl(path, path, (char *)NULL);
                perror(path);
                _exit(127);
        }
        if (pid < 0 || waitpid(pid, &ret->status, 0) < 0)
                return -errno;
        read_stream(output, &ret->output);
        read_stream(errors, &ret->errors);
        return 0;
}

void agent_run_done(struct agent_run *run)
{
        buffer_done(&run->output);
        buffer_done(&run->errors);
}
