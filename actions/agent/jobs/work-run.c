/* Programs that a job runs. It waits for them, and they die with it; only a server goes on. */
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "actions/agent/work.h"
#include "election/base/buffer.h"
#include "election/base/memory.h"
#include "system/fork.h"

enum {
        OUTPUT_MAX = 1024 * 1024, /* of a program whose output is read */
        ARGS_MAX = 80,
        VARIABLES_MAX = 16,
};

struct program {
        pid_t pid;
        int fd_output;
};

/* The input goes through a file without a name: a pipe could block us before the output is read. */
static int make_input(const char *input)
{
        size_t n = input ? strlen(input) : 0;
        int fd = -1;

        if (!input)
                return open("/dev/null", O_RDONLY | O_CLOEXEC);
        fd = memfd_create("input", MFD_CLOEXEC);
        if (fd >= 0 && (write(fd, input, n) != (ssize_t)n || lseek(fd, 0, SEEK_SET) != 0)) {
                close(fd);
                return -1;
        }
        return fd;
}

static _Noreturn void execute(const struct work *w, const char *path, char *const *argv,
                              const int fds[static 3], pid_t parent)
{
        const char *environment[VARIABLES_MAX + 1];
        size_t n = 0;

        for (const char *const *v = process_environment; *v && n < VARIABLES_MAX; v++)
                environment[n++] = *v;
        for (const char *const *v = w->environment; v && *v && n < VARIABLES_MAX; v++)
                environment[n++] = *v;
        environment[n] = NULL;
        if (fork_die_with(parent, SIGKILL) < 0)
                _exit(127);
        for (int i = 0; i < 3; i++)
                if (dup2(fds[i], i) < 0)
                        _exit(127);
        execve(path, argv, (char *const *)(uintptr_t)environment);
        dprintf(2, "cannot execute %s: %s\n", path, strerror(errno));
        _exit(127);
}

int work_begin_program(struct work *w, const char *path, const char *const *args,
                       const int fds[static 3], pid_t *ret)
{
        const char *argv[ARGS_MAX + 2] = { path };
        pid_t parent = getpid(), pid;

        for (size_t i = 0; args[i]; i++) {
                if (i == ARGS_MAX)
                        return work_fail_errno(w, -E2BIG, "cannot start %s", path);
                argv[i + 1] = args[i];
        }
        pid = fork();
        if (pid == 0)
                execute(w, path, (char *const *)(uintptr_t)argv, fds, parent);
        if (pid < 0)
                return work_fail_errno(w, -errno, "cannot start %s", path);
        *ret = pid;
        return 0;
}

static int start_program(struct work *w, const char *path, const char *const *args,
                         const char *input, struct program *ret)
{
        int fds[2], fd_input, r;

        fd_input = make_input(input);
        if (fd_input < 0 || pipe2(fds, O_CLOEXEC) < 0)
                return work_fail_errno(w, -errno, "cannot start %s", path);
        r = work_begin_program(w, path, args, (const int[]){ fd_input, fds[1], fds[1] }, &ret->pid);
        close(fd_input);
        close(fds[1]);
        if (r < 0)
                close(fds[0]);
        else
                ret->fd_output = fds[0];
        return r;
}

/* Reads everything until the end; keeps the last OUTPUT_MAX / 2 to OUTPUT_MAX bytes. */
static void read_all(const struct work *w, int fd, struct buffer *b)
{
        char bytes[4096];
        ssize_t n;

        while ((n = read(fd, bytes, sizeof(bytes) - 1)) != 0) {
                if (n < 0 && errno == EINTR)
                        continue;
                if (n < 0)
                        break;
                bytes[n] = '\0';
                if (w->on_output)
                        w->on_output(bytes);
                if (b->n + (size_t)n > OUTPUT_MAX) {
                        memmove(b->bytes, b->bytes + b->n - OUTPUT_MAX / 2, OUTPUT_MAX / 2);
                        b->n = OUTPUT_MAX / 2;
                }
                buffer_put(b, bytes, (size_t)n);
        }
        buffer_put_u8(b, '\0');
}

/*
 * The last line with a complaint, what is fatal first, or else the last line of all. Of those with
 * "[ERROR]" the first is the cause of the others, and a help text with any words may follow it.
 */
static const char *find_complaint(char *output)
{
        const char *last = "no output", *complaint = NULL, *fatal = NULL;
        char *rest = output, *line;

        while ((line = strsep(&rest, "\n"))) {
                if (*line == '\0')
                        continue;
                if (strstr(line, "[ERROR] "))
                        return strstr(line, "[ERROR] ") + strlen("[ERROR] ");
                last = line;
                if (strstr(line, "FATAL:") || strstr(line, "PANIC:"))
                        fatal = line;
                else if (strstr(line, "error:") || strstr(line, "ERROR:"))
                        complaint = line;
        }
        return fatal ? fatal : complaint ? complaint : last;
}

int work_run_path(struct work *w, const char *path, const char *const *args, const char *input,
                  char **ret_output)
{
        _cleanup_(buffer_done) struct buffer output = { 0 };
        struct program p = { 0 };
        int status = 0, r;

        r = start_program(w, path, args, input, &p);
        if (r < 0)
                return r;
        read_all(w, p.fd_output, &output);
        close(p.fd_output);
        while (waitpid(p.pid, &status, 0) < 0 && errno == EINTR)
                ;
        if (ret_output)
                *ret_output = must_copy(output.bytes, output.n - 1);
        if (!WIFEXITED(status) || WEXITSTATUS(status) != 0)
                return work_fail(w, "%s failed: %s", strrchr(path, '/') + 1,
                                 find_complaint((char *)output.bytes));
        return 0;
}

int work_run(struct work *w, const char *program, const char *const *args, const char *input,
             char **ret_output)
{
        char path[PATH_SIZE + 32];

        snprintf(path, sizeof(path), "%s/%s", w->settings->bin_dir, program);
        return work_run_path(w, path, args, input, ret_output);
}

/*
 * Enters the data directory before it leaves our process group: whoever closes the database then
 * finds it, either as one of our group or by its working directory.
 */
static _Noreturn void become_server(const char *data_dir, const char *const *argv,
                                    const char *const *environment, int fd_output)
{
        if (chdir(data_dir) < 0 || setsid() < 0)
                _exit(127);
        process_clean_child(fd_output);
        umask(0077);
        execve(argv[0], (char *const *)(uintptr_t)argv, (char *const *)(uintptr_t)environment);
        dprintf(STDERR_FILENO, "cannot execute %s: %s\n", argv[0], strerror(errno));
        _exit(127);
}

int work_launch(struct work *w, const char *const *argv, const char *const *environment,
                int fd_output, pid_t *ret)
{
        pid_t pid = fork();

        if (pid == 0)
                become_server(w->settings->data_dir, argv, environment, fd_output);
        if (pid < 0)
                return work_fail_errno(w, -errno, "cannot start the server");
        *ret = pid;
        return 0;
}
