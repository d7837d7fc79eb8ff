/* Runs MariaDB's backup programs, and finds the cause of a failure in their logs. */
#include "actions/mysql/jobs/rejoin/rejoin.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "election/base/cleanup.h"
#include "election/base/words.h"
#include "system/files.h"
#include "system/io.h"

enum {
        LOG_NAME_SIZE = 40,
};

static void log_path(const struct work *w, const char *program, char ret[static PATH_SIZE])
{
        char name[LOG_NAME_SIZE];

        snprintf(name, sizeof(name), "%s.log", program);
        work_state_path(w, name, ret);
}

int backup_begin(struct work *w, const char *program, const char *const *args, int fd_input,
                 int fd_output, struct backup *ret)
{
        char path[PATH_SIZE], log[PATH_SIZE];
        _cleanup_(closep) int fd_null = open("/dev/null", O_RDWR | O_CLOEXEC);
        _cleanup_(closep) int fd_log = -1;

        log_path(w, program, log);
        fd_log = open(log, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC | O_NOFOLLOW, 0600);
        if (fd_log < 0 || fd_null < 0)
                return work_fail_errno(w, -errno, "cannot open %s", log);
        snprintf(path, sizeof(path), "%.*s/%s", PATH_MAX_GIVEN, w->settings->bin_dir, program);
        if (access(path, X_OK) < 0)
                return work_fail(w, "%s is missing: install the package that provides it", path);
        ret->program = program;
        return work_begin_program(w, path, args,
                                  (const int[]){ fd_input < 0 ? fd_null : fd_input,
                                                 fd_output < 0 ? fd_null : fd_output, fd_log },
                                  &ret->pid);
}

/* "[00] FATAL ERROR: 2026-12-24 00:07:07 cannot ..." */
static const char *skip_stamp(const char *line)
{
        unsigned n_words = 0;

        if (strncmp(line, "[0", 2) == 0)
                line += strcspn(line, " ") + 1;
        if (strncmp(line, WORDS_OF(mariabackup, "FATAL ERROR: "), strlen("FATAL ERROR: ")) == 0)
                line += strlen("FATAL ERROR: ");
        while (n_words < 2 && *line >= '0' && *line <= '9' &&
               strchr(line, ' ')) { /* day and time */
                line = strchr(line, ' ') + 1;
                n_words++;
        }
        return line;
}

/* The first error is the cause of the others; else it is what was said last. */
static void find_complaint(const char *path, char ret[static TEXT_SIZE])
{
        _cleanup_(freep) char *text = NULL;
        char *line, *rest;

        snprintf(ret, TEXT_SIZE, "see %.200s", path);
        if (file_read(path, &text) < 0)
                return;
        if (strstr(text, WORDS_OF(mariabackup, "increasing the innodb_log_file_size"))) {
                snprintf(
                        ret, TEXT_SIZE,
                        "the redo log was overwritten before it was copied; raise innodb_log_file_size or clone_max_rate");
                return;
        }
        rest = text;
        while ((line = strsep(&rest, "\n"))) {
                if (*line != '\0')
                        snprintf(ret, TEXT_SIZE, "%.200s", skip_stamp(line));
                if (strstr(line, "ERROR") || strstr(line, "Error") ||
                    strstr(line, WORDS_OF(mariabackup, "Was only able to copy")))
                        return;
        }
}

int backup_end(struct work *w, const struct backup *b)
{
        char path[PATH_SIZE], complaint[TEXT_SIZE];
        int status = 0;

        while (waitpid(b->pid, &status, 0) < 0 && errno == EINTR)
                ;
        if (WIFEXITED(status) && WEXITSTATUS(status) == 0)
                return 0;
        if (WIFSIGNALED(status))
                return work_fail(w, "%s was killed by signal %d", b->program, WTERMSIG(status));
        log_path(w, b->program, path);
        find_complaint(path, complaint);
        return work_fail(w, "%s failed: %s", b->program, complaint);
}
