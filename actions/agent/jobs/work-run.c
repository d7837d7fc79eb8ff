/* Programs that a job runs. It waits for them, and they die with it; only a server goes on. */
#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "actions/agent/database.h"
#include "actions/agent/jobs/environment.h"
#include "actions/agent/jobs/memory-guard.h"
#include "actions/agent/work.h"
#include "election/base/buffer.h"
#include "election/base/memory.h"
#include "election/base/words.h"
#include "system/files.h"
#include "system/fork.h"
#include "system/oom.h"
#include "system/program.h"

enum {
        OUTPUT_MAX = 1024 * 1024, /* of a program whose output is read */
        ARGS_MAX = 256,
        VARIABLES_MAX = 16,
};

/* A program with the lists that it points to. */
struct invocation {
        struct program program;
        const char *argv[ARGS_MAX + 2];
        const char *environment[VARIABLES_MAX + 1];
        struct environment of_server;
        pid_t parent;
        struct memory_guard *guard; /* or NULL */
};

struct output {
        const struct work *work;
        struct buffer *tail;
};

static int prepare(const struct program *p)
{
        const struct invocation *c = p->userdata;

        if (c->guard) {
                c->guard->watched = getpid();
                oom_offer();
        }
        return fork_die_with(c->parent, SIGKILL);
}

static void complain(const struct program *p, int r)
{
        dprintf(STDERR_FILENO, "cannot execute %s: %s\n", p->path, strerror(-r));
}

static void invocation_done(struct invocation *c)
{
        environment_done(&c->of_server);
}

static int invocation_init(struct invocation *c, const struct work *w, const char *path,
                           const char *const *args)
{
        size_t n = 0;

        *c = (struct invocation){
                .program = { path, c->argv, c->environment, prepare, complain, c },
                .argv = { path },
                .parent = getpid(),
                .guard = w->guard,
        };
        for (size_t i = 0; args[i]; i++) {
                if (i == ARGS_MAX)
                        return -E2BIG;
                c->argv[i + 1] = args[i];
        }
        if (w->runs_command || (w->database && cluster_is_program(w->database->signs, path))) {
                environment_init(&c->of_server, w);
                c->program.environment = (const char *const *)c->of_server.list;
                return 0;
        }
        for (const char *const *v = process_environment; *v && n < VARIABLES_MAX; v++)
                c->environment[n++] = *v;
        for (const char *const *v = w->environment; v && *v && n < VARIABLES_MAX; v++)
                c->environment[n++] = *v;
        return 0;
}

int work_begin_program(struct work *w, const char *path, const char *const *args,
                       const int fds[static 3], pid_t *ret)
{
        _cleanup_(invocation_done) struct invocation c = { 0 };
        int r = invocation_init(&c, w, path, args);

        if (r == 0)
                r = program_start(&c.program, fds, ret);
        return r < 0 ? work_fail_errno(w, r, "cannot start %s", path) : 0;
}

/* Keeps the last OUTPUT_MAX / 2 to OUTPUT_MAX bytes. */
static void on_output(void *userdata, const char *bytes, size_t n)
{
        const struct output *o = userdata;
        struct buffer *b = o->tail;

        if (o->work->on_output)
                o->work->on_output(bytes);
        if (b->n + n > OUTPUT_MAX) {
                memmove(b->bytes, b->bytes + b->n - OUTPUT_MAX / 2, OUTPUT_MAX / 2);
                b->n = OUTPUT_MAX / 2;
        }
        buffer_put(b, bytes, n);
}

/*
 * Picks the line of @output that best explains a failure: a fatal one, else the last error, else the last
 * line. Of mysqld's "[ERROR]" lines the first is the cause, and a help text may follow. If that line only
 * says "Aborting", the cause is in an earlier one that has the program's name.
 */
static const char *find_complaint(char *output)
{
        const char *last = "no output", *complaint = NULL, *fatal = NULL, *own = NULL;
        char *rest = output, *line;

        while ((line = strsep(&rest, "\n"))) {
                if (*line == '\0')
                        continue;
                if (strstr(line, "[ERROR] ") && strstr(line, "Aborting") && own)
                        return own;
                if (strstr(line, WORDS_OF(mysqld, "mysqld: ")) ||
                    strstr(line, WORDS_OF(mysqld, "mariadbd: ")))
                        own = line;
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
        const struct program_io io = {
                .input = input,
                .n_input = input ? strlen(input) : 0,
                .on_output = on_output,
                .userdata = &(struct output){ w, &output },
                .merges_errors = true,
        };
        _cleanup_(invocation_done) struct invocation c = { 0 };
        int status = invocation_init(&c, w, path, args);

        if (status == 0)
                status = program_run(&c.program, &io);
        if (status < 0)
                return work_fail_errno(w, status, "cannot start %s", path);
        buffer_put_u8(&output, '\0');
        if (ret_output)
                *ret_output = must_copy(output.bytes, output.n - 1);
        if (!WIFEXITED(status) || WEXITSTATUS(status) != 0)
                return work_fail(w, "%s failed: %s", strrchr(path, '/') + 1,
                                 find_complaint((char *)output.bytes));
        return 0;
}

int work_run_command(struct work *w, const char *path, const char *const *args, char **ret_output)
{
        int r;

        w->runs_command = true;
        r = work_run_path(w, path, args, NULL, ret_output);
        w->runs_command = false;
        return r;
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
                                    char *const *environment, int fd_output)
{
        if (chdir(data_dir) < 0 || setsid() < 0)
                _exit(127);
        process_clean_child(fd_output, 0);
        umask(0077);
        /* A capability, which Red Hat gives to mysqld, would hide that directory in /proc. */
        if (getxattr(argv[0], "security.capability", NULL, 0) > 0 &&
            prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) < 0)
                _exit(127);
        execve(argv[0], (char *const *)(uintptr_t)argv, environment);
        dprintf(STDERR_FILENO, "cannot execute %s: %s\n", argv[0], strerror(errno));
        _exit(127);
}

static void add_preload(struct environment *e, const char *library)
{
        size_t at = environment_find(e, "LD_PRELOAD");

        environment_set(e, "LD_PRELOAD",
                        at < e->n ? work_text("%s %s", library, strchr(e->list[at], '=') + 1)
                                  : library);
}

int work_launch(struct work *w, const char *const *argv, int fd_output, pid_t *ret)
{
        _cleanup_(environment_done) struct environment e = { 0 };
        pid_t pid;

        /* The empty file keeps a later start from somebody's shell from being saved as the server's environment. */
        if (!file_exists(work_state_file(w, ENVIRONMENT_NOTED)))
                (void)file_touch(work_state_file(w, ENVIRONMENT_NOTED)); /* it starts anyway */
        environment_init(&e, w);
        if (w->preload)
                add_preload(&e, w->preload);
        pid = fork();
        if (pid == 0)
                become_server(w->settings->data_dir, argv, e.list, fd_output);
        if (pid < 0)
                return work_fail_errno(w, -errno, "cannot start the server");
        *ret = pid;
        return 0;
}
