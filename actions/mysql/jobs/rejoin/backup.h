/* MariaDB's programs for copies. What they say goes to a log, because their output is the copy itself. */
#pragma once

#include "actions/agent/work.h"

struct backup {
        const char *program;
        pid_t pid;
};

/*
 * Starts @program with @args (NULL at the end); it reads from @fd_input and writes to @fd_output, or neither if that is
 * -1. Returns 0, or fails the job.
 */
int backup_begin(struct work *w, const char *program, const char *const *args, int fd_input,
                 int fd_output, struct backup *ret);

/* Waits for its end. Returns 0 if it has succeeded, or fails the job with what it complained about. */
int backup_end(struct work *w, const struct backup *b);
