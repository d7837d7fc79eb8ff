/* Runs clone_command, and checks what it has left. */
#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "actions/agent/jobs/swap.h"
#include "actions/postgres/jobs/base/base.h"
#include "actions/postgres/jobs/config/config.h"
#include "actions/postgres/jobs/rejoin/rejoin.h"
#include "system/files.h"
#include "system/fork.h"

enum { MEASURE_SECONDS = 5 };

/*
 * Starts a child that shows how @dir grows: the command may only wait while another machine writes
 * there. The child leaves the job's process group, so that its own work is not taken for progress.
 */
static pid_t show_growth(struct work *w, const char *dir)
{
        pid_t job = getpid(), pid = fork();

        if (pid != 0)
                return pid;
        if (setpgid(0, 0) < 0 || fork_die_with(job, SIGKILL) < 0)
                _exit(1);
        for (;;) {
                _cleanup_(freep) char *size = NULL;

                (void)sleep(MEASURE_SECONDS); /* shorter is as good */
                if (work_run_path(w, "/usr/bin/du", (const char *const[]){ "-sm", dir, NULL }, NULL,
                                  &size) == 0)
                        work_log("progress", "%llu MiB restored", strtoull(size, NULL, 10));
        }
}

static int run_command(struct work *w, const char *dir)
{
        const char *variable = work_text("PGDATA=%s", dir);
        const char *const args[] = { variable, "/bin/sh", "-c", w->settings->own->clone_command,
                                     NULL };
        _cleanup_(PQclearp) PGresult *mode = NULL;
        char why[TEXT_SIZE];
        pid_t meter;
        int r;

        TRY(source_ask(w, "SHOW data_directory_mode", 1, &mode));
        if (mkdir(dir, 0700) < 0 ||
            chmod(dir, (mode_t)strtoul(PQgetvalue(mode, 0, 0), NULL, 8)) < 0)
                return work_fail_errno(w, -errno, "cannot create %s", dir);
        meter = show_growth(w, dir);
        r = work_run_command(w, "/usr/bin/env", args, NULL);
        if (meter > 0 && kill(meter, SIGKILL) == 0)
                (void)waitpid(meter, NULL, 0); /* it has no result */
        if (r == 0)
                return 0;
        memcpy(why, w->error, sizeof(why));
        return work_fail(w, "clone_command%s", why + strcspn(why, " "));
}

static int check_identity(struct work *w, const struct source *source, const char *dir)
{
        const struct findings before = *w->found;
        int r;

        w->found->absent = false;
        r = work_look(w, dir);
        if (r == 0 && w->found->absent)
                r = work_fail(w, "clone_command has left no database in $PGDATA");
        else if (r == 0 && strcmp(w->found->control.system_id, source->system_id) != 0)
                r = work_fail(w,
                              "clone_command has restored a different database from the one on %s",
                              w->order.primary.name);
        *w->found = before;
        return r;
}

/* A standby.signal may be a link to another machine's file. */
static int clear_signals(struct work *w, const char *dir)
{
        static const char *const names[] = { "recovery.signal", "standby.signal" };
        char path[SWAP_PATH_SIZE];

        for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
                swap_path(dir, names[i], path);
                if (unlink(path) < 0 && errno != ENOENT)
                        return work_fail_errno(w, -errno, "cannot remove %s", path);
        }
        return 0;
}

/* Moves a restored pg_wal to its own disk, where pg_basebackup would have put it. */
static int move_wal(struct work *w, const char *dir, const struct part *part)
{
        char from[SWAP_PATH_SIZE], to[SWAP_PATH_SIZE];
        const char *const args[] = { "-T", from, to, NULL };

        swap_path(dir, "pg_wal", from);
        swap_path(part->dir, SWAP_NEW, to);
        TRY(work_run_path(w, "/bin/mv", args, NULL, NULL));
        if (symlink(to, from) < 0)
                return work_fail_errno(w, -errno, "cannot create %s", from);
        return 0;
}

static int restore(struct work *w, const struct source *source, const struct place *p,
                   const struct parts *parts)
{
        const char *const sync[] = { "--sync-only", "-D", p->made, NULL };
        char wal[SWAP_PATH_SIZE];
        struct stat st;

        if (file_exists(work_state_file(w, WORK_COPY_MARK)))
                return work_fail(w, w->settings->own->former != 0 && w->found->absent
                                            ? "the backups may be from before the upgrade"
                                            : "the last clone has never streamed");
        if (parts->n > 0 && !parts->list[0].is_wal)
                return work_fail(
                        w, "clone_command cannot restore tablespaces alongside the existing ones");
        work_log("info", "restoring a backup into %s with clone_command", p->made);
        TRY(run_command(w, p->made));
        TRY(check_identity(w, source, p->made));
        swap_path(p->made, "pg_wal", wal);
        if (lstat(wal, &st) < 0 || !S_ISDIR(st.st_mode))
                return work_fail(w, "clone_command must create pg_wal as a directory");
        TRY(clear_signals(w, p->made));
        TRY(carried_take_from_primary(w, p->made));
        if (parts->n > 0)
                TRY(move_wal(w, p->made, &parts->list[0]));
        return work_run(w, "initdb", sync, NULL, NULL);
}

bool backup_restore(struct work *w, const struct source *source, const struct place *p,
                    const struct parts *parts)
{
        if (w->settings->own->clone_command[0] == '\0' || w->order.details->from_primary)
                return false;
        if (restore(w, source, p, parts) == 0)
                return true;
        work_log("warning", "%s; using pg_basebackup instead", w->error);
        w->error[0] = '\0';
        (void)dir_remove(p->made); /* pg_basebackup complains about what is left */
        (void)parts_clear(parts);
        return false;
}
