/* Input and collected output are files in memory, so that neither side can block the other. */
#include "system/program.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <sys/mman.h>
#include <sys/wait.h>

#include "election/base/cleanup.h"
#include "election/base/compat.h"
#include "election/base/try.h"
#include "system/io.h"

/* Returns only if it fails. */
static int execute(const struct program *p, const int fds[static 3])
{
        for (int i = 0; i < 3; i++)
                if (fds[i] != i && dup2(fds[i], i) < 0)
                        return -errno;
        if (p->prepare)
                TRY(p->prepare(p));
        (void)execve(p->path, (char *const *)(uintptr_t)p->argv,
                     p->environment ? (char *const *)(uintptr_t)p->environment : environ);
        return -errno;
}

int program_start(const struct program *p, const int fds[static 3], pid_t *ret)
{
        pid_t pid = fork();

        if (pid < 0)
                return -errno;
        if (pid == 0) {
                int r = execute(p, fds);

                if (p->complain)
                        p->complain(p, r);
                _exit(127);
        }
        *ret = pid;
        return 0;
}

static int reap(pid_t pid)
{
        int status;

        while (waitpid(pid, &status, 0) < 0)
                if (errno != EINTR)
                        return -errno;
        return status;
}

int program_call(char *const *argv, char *const *environment)
{
        pid_t pid;
        int error = posix_spawnp(&pid, argv[0], NULL, NULL, argv,
                                 environment ? environment : environ);

        return error != 0 ? -error : reap(pid);
}

static int reap_within(pid_t pid, usec_t timeout)
{
        _cleanup_(closep) int fd = pidfd_open(pid, 0);
        struct pollfd end = { .fd = fd, .events = POLLIN };
        int n = fd < 0 ? -1 : poll(&end, 1, (int)(timeout / USEC_PER_MSEC));
        int error = n < 0 ? -errno : -ETIMEDOUT, status;

        (void)kill(-pid, SIGKILL); /* it is not reaped, so the group is still its own */
        (void)kill(pid, SIGKILL);
        status = reap(pid);
        return n > 0 ? status : error;
}

static int run_with_pipe(const struct program *p, const struct program_io *io, int input)
{
        char bytes[4096];
        int fds[2], r;
        pid_t pid = 0;
        ssize_t n;

        if (pipe2(fds, O_CLOEXEC) < 0)
                return -errno;
        r = program_start(
                p, (const int[]){ input, fds[1], io->merges_errors ? fds[1] : STDERR_FILENO },
                &pid);
        closep(&fds[1]);
        while ((n = read(fds[0], bytes, sizeof(bytes) - 1)) != 0) {
                if (n < 0 && errno == EINTR)
                        continue;
                if (n < 0)
                        break;
                bytes[n] = '\0';
                io->on_output(io->userdata, bytes, (size_t)n);
        }
        closep(&fds[0]);
        return r < 0 ? r : reap(pid);
}

static void collect(int fd, struct buffer *ret)
{
        if (lseek(fd, 0, SEEK_SET) == 0)
                (void)read_all(fd, PROGRAM_OUTPUT_MAX, ret); /* a part has to do */
        buffer_put_u8(ret, '\0');
}

static int run_with_files(const struct program *p, const struct program_io *io, int input)
{
        _cleanup_(closep) int output = memfd_create("output", MFD_CLOEXEC);
        _cleanup_(closep) int errors = memfd_create("errors", MFD_CLOEXEC);
        int fds[] = { input, output, io->merges_errors ? output : STDERR_FILENO }, status;
        pid_t pid = 0;

        if (output < 0 || errors < 0)
                return -errno;
        if (io->errors)
                fds[2] = errors;
        TRY(program_start(p, fds, &pid));
        status = io->timeout > 0 ? reap_within(pid, io->timeout) : reap(pid);
        collect(output, io->output);
        if (io->errors)
                collect(errors, io->errors);
        return status;
}

int program_run(const struct program *p, const struct program_io *io)
{
        _cleanup_(closep) int input = io->input ? memfd_create("input", MFD_CLOEXEC)
                                                : open("/dev/null", O_RDONLY | O_CLOEXEC);

        assert(io->on_output ? !io->output && !io->errors && io->timeout == 0 : io->output != NULL);
        if (input < 0)
                return -errno;
        (void)signal(SIGCHLD, SIG_DFL); /* if it is ignored by inheritance, the status is lost */
        if (io->input)
                TRY(write_all_at(input, io->input, io->n_input, 0));
        return io->on_output ? run_with_pipe(p, io, input) : run_with_files(p, io, input);
}
