/* Runs a program and blocks until it has ended. An event loop needs system/process.h instead. */
#pragma once

#include <stdbool.h>
#include <sys/types.h>

#include "election/base/buffer.h"
#include "election/base/time.h"

/* For the environment of a program that may run tools which the administrator has installed. */
#define PROGRAM_SEARCH_PATH "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"

enum { PROGRAM_OUTPUT_MAX = 1024 * 1024 };

struct program {
        const char *path;
        const char *const *argv;
        const char *const *environment; /* NULL: ours */

        /* Both run in the child, which has its standard streams by then. */
        int (*prepare)(const struct program *p); /* returns 0 or a negative errno; may be NULL */
        /* Prints why it cannot run, and may be NULL. The child then exits with 127. */
        void (*complain)(const struct program *p, int r);
        void *userdata;
};

/* Input and output of program_run(). Exactly one of @on_output and @output is set. */
struct program_io {
        const void *input; /* NULL: /dev/null */
        size_t n_input;

        /* Gets the output as it comes, until its last writer has closed it. A NUL follows the @n bytes. */
        void (*on_output)(void *userdata, const char *bytes, size_t n);
        void *userdata;
        bool merges_errors; /* standard error is a part of the output */

        /* These get at most PROGRAM_OUTPUT_MAX bytes and a NUL when the program itself has ended. */
        struct buffer *output;
        struct buffer *errors; /* NULL: it shares our standard error, unless @merges_errors */
        /* Only with @output; 0: none. With a limit, no process survives in a group that the program leads. */
        usec_t timeout;
};

/*
 * Returns the status as of waitpid(), -ETIMEDOUT, or another negative errno. Resets the caller's
 * SIGCHLD to its default action.
 */
int program_run(const struct program *p, const struct program_io *io);

/*
 * Runs @argv, which is searched in PATH, with our standard streams. @environment may be NULL for ours.
 * Returns the status as of waitpid(), or a negative errno if it cannot start.
 */
int program_call(char *const *argv, char *const *environment);

/* Only starts it, with @fds as its standard streams. Returns 0 or a negative errno. */
int program_start(const struct program *p, const int fds[static 3], pid_t *ret);
