/* Jobs that start the server: as a standby, or as the primary that it was. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/wait.h>
#include <unistd.h>

#include "actions/agent/jobs/environment.h"
#include "actions/postgres/formats/formats.h"
#include "actions/postgres/jobs/base/base.h"
#include "actions/postgres/jobs/config/config.h"
#include "actions/postgres/jobs/wal/wal.h"
#include "election/base/cleanup.h"
#include "system/files.h"
#include "system/oom.h"

#define ROOM_MIN (UINT64_C(16) << 20) /* a server wants that for the next file of its WAL */
/* In the state directory: the next server is to speak English, and this one does. */
#define PLAIN_NEXT "speak-english"
#define PLAIN_NOW "speaks-english"

static int launch(struct work *w, int fd_log, bool plain, pid_t *ret)
{
        const struct settings *s = w->settings;
        char program[PATH_SIZE + 16], config[PATH_SIZE + 32];
        const char *argv[16] = { program, "-D", s->data_dir };
        size_t n = 3;

        snprintf(program, sizeof(program), "%s/postgres", s->bin_dir);
        if (s->own->config_file[0] != '\0') {
                snprintf(config, sizeof(config), "config_file=%s", s->own->config_file);
                argv[n++] = "-c";
                argv[n++] = config;
        }
        /* What ALTER SYSTEM has set is read behind all of our files. */
        if (w->order.details->without_archive) {
                argv[n++] = "-c";
                argv[n++] = "restore_command=";
        }
        if (w->order.details->to_target) {
                argv[n++] = "-c";
                argv[n++] = "recovery_target_action=pause";
                argv[n++] = "-c";
                argv[n++] = "hot_standby=on";
        }
        if (plain) {
                argv[n++] = "-c";
                argv[n++] = "lc_messages=C";
        }
        return work_launch(w, argv, fd_log, ret);
}

/* A server that never stays up is not seen by the task that rotates its log. */
static int open_log(struct work *w, char path[static PATH_SIZE])
{
        struct stat st;

        work_state_path(w, SERVER_LOG_OWN, path);
        if (stat(path, &st) == 0 && st.st_size > OWN_LOG_SIZE_MAX && server_log_rotate(w) < 0)
                w->error[0] = '\0'; /* it grows on */
        server_log_path(w, path);
        return open(path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
}

static bool is_full(const char *path)
{
        struct statvfs fs;

        return statvfs(path, &fs) == 0 && (uint64_t)fs.f_bavail * fs.f_frsize < ROOM_MIN;
}

/* A server that ends for want of room says so in its own language, if it still can. */
static int explain_room(struct work *w, int error)
{
        const char *full = w->settings->data_dir;
        char wal[PATH_SIZE], why[TEXT_SIZE];

        work_path(w, "pg_wal", wal);
        if (!is_full(full) && is_full(wal))
                full = wal;
        else if (!is_full(full))
                return error;
        memcpy(why, w->error, sizeof(why));
        w->found->cause = CAUSE_HERE;
        return work_fail(w, "the disk of %.100s is full: %s", full, why);
}

/*
 * Whether the log is in another language, in which no reason is found. The next start then speaks English, and so
 * does its server until the one after that.
 */
static bool has_foreign_log(struct work *w)
{
        static const char *const english[] = { "", "C", "POSIX" };
        _cleanup_(freep)
        char *language = NULL;
        char mark[PATH_SIZE];

        work_state_path(w, PLAIN_NOW, mark);
        if (file_exists(mark))
                return false;
        if (work_get_setting(w, NULL, "lc_messages", &language) < 0)
                return false;
        for (size_t i = 0; i < sizeof(english) / sizeof(english[0]); i++)
                if (strcmp(language, english[i]) == 0)
                        return false;
        if (strncmp(language, "en", 2) == 0 || strncmp(language, "C.", 2) == 0)
                return false;
        work_state_path(w, PLAIN_NEXT, mark);
        return file_touch(mark) == 0;
}

int work_explain(struct work *w)
{
        char log[PATH_SIZE], reason[TEXT_SIZE];

        server_log_path(w, log);
        if (has_foreign_log(w))
                return work_fail(w, "the server exited during startup; the next start will show why, or see %.150s",
                                 log);
        server_log_reason(log, 0, reason);
        return explain_room(w, work_fail(w, "the server exited during startup: %s", reason));
}

static bool server_is_up(struct work *w, pid_t pid)
{
        _cleanup_(freep)
        char *text = NULL;
        char path[PATH_SIZE];
        struct pidfile p;

        work_path(w, "postmaster.pid", path);
        if (file_read(path, &text) < 0 || pidfile_parse(text, &p) < 0)
                return false;
        return (pid == 0 || p.pid == pid) && p.state != PIDFILE_UNKNOWN;
}

/*
 * Until the pid file tells a state; what comes then is seen by the agent. When two start it at once, as at a
 * boot, one of them finds the other's lock file and ends: then it is the other's server that is waited for.
 */
static int wait_for_server(struct work *w, pid_t pid, const char *log, off_t log_size)
{
        char reason[TEXT_SIZE];

        while (!server_is_up(w, pid)) {
                if (pid > 0 && waitpid(pid, NULL, WNOHANG) == pid)
                        pid = 0;
                if (pid == 0 && !work_finds_server(w)) {
                        server_log_reason(log, log_size, reason);
                        return work_fail(w, "the server did not start: %s", reason);
                }
                if (!work_wait(w))
                        return work_fail(w, "the server did not start in time");
        }
        return 0;
}

static bool takes_plain_mark(const struct work *w)
{
        char next[PATH_SIZE], now[PATH_SIZE];

        work_state_path(w, PLAIN_NEXT, next);
        work_state_path(w, PLAIN_NOW, now);
        if (rename(next, now) == 0)
                return true;
        (void)unlink(now); /* at worst the next reason is not found */
        return false;
}

static int start_directly(struct work *w)
{
        char log[PATH_SIZE];
        bool plain = takes_plain_mark(w);
        struct stat st = { 0 };
        int fd_log, r;
        pid_t pid;

        fd_log = open_log(w, log);
        if (fd_log < 0 || fstat(fd_log, &st) < 0)
                return work_fail_errno(w, -errno, "cannot open %s", log);
        r = launch(w, fd_log, plain, &pid);
        close(fd_log);
        if (r < 0)
                return r;
        return wait_for_server(w, pid, log, st.st_size);
}

static int start_by_command(struct work *w)
{
        char *const *args = w->settings->start_command.args;
        int r;

        r = work_run_command(w, args[0], (const char *const *)args + 1, NULL);
        if (r < 0 && work_finds_server(w))
                r = 0; /* others were faster */
        /* A script or a unit may still be for the version before an upgrade. */
        if (w->settings->own->former != 0 && !work_finds_server(w)) {
                work_log("warning", "start_command has not started PostgreSQL %u%s%s; starting it directly",
                         w->settings->own->major, r < 0 ? ": " : "", r < 0 ? w->error : "");
                w->error[0] = '\0';
                return start_directly(w);
        }
        while (r == 0 && !server_is_up(w, 0))
                if (!work_wait(w))
                        return work_fail(w, "start_command did not start the server in time");
        return r;
}

/* When a server last got so far that configuration, libraries, port and memory were good. */
static struct timespec options_written(struct work *w)
{
        char path[PATH_SIZE];
        struct stat st;

        work_path(w, "postmaster.opts", path);
        return stat(path, &st) < 0 ? (struct timespec){ 0 } : st.st_mtim;
}

static int start(struct work *w)
{
        struct timespec before = options_written(w), now;
        bool by_command = w->settings->start_command.n > 0 && !w->order.details->to_target;
        int r;

        if (work_listen_allow(w) < 0)
                work_log("warning", "%s", w->error);
        w->error[0] = '\0';
        work_release_stale_locks(w);
        oom_spare(); /* the server, which begins as a child of ours */
        r = by_command ? start_by_command(w) : start_directly(w);
        if (r < 0 && !by_command && !work_finds_server(w) && has_foreign_log(w))
                r = start_directly(w);
        oom_expose();
        now = options_written(w);
        if (r < 0 && now.tv_sec == before.tv_sec && now.tv_nsec == before.tv_nsec)
                w->found->cause = CAUSE_HERE;
        return r < 0 ? explain_room(w, r) : 0;
}

static int check_directory(struct work *w)
{
        char mark[PATH_SIZE];
        int r;

        r = place_finish(w, parts_settle);
        if (r == 0)
                r = work_look(w, w->settings->data_dir);
        if (r < 0)
                return r;
        if (w->found->absent)
                return work_fail(w, "there is no database in %s", w->settings->data_dir);
        if (w->found->version != w->settings->own->major)
                return work_fail(w, "%s has version %u, not %u", w->settings->data_dir,
                                 w->found->version, w->settings->own->major);
        work_state_path(w, WORK_REWIND_MARK, mark);
        if (file_exists(mark))
                return work_fail(w, "a rewind of %.180s was interrupted, so it must be cloned",
                                 w->settings->data_dir);
        work_let_servers_in(w, w->settings->data_dir); /* a copy was cut off */
        /* An operator may have gone back to an older version. At worst, the next start notes that. */
        (void)installations_end_with(w->settings->state_dir, w->found->version);
        return work_include_conf(w, w->settings->data_dir);
}

static bool has_label(const struct work *w)
{
        char label[PATH_SIZE];

        work_path(w, "backup_label", label);
        return file_exists(label);
}

/* A copy has the control file of its primary, and a label; it is a part of that one's history. */
static enum archive_use may_use_archive(struct work *w)
{
        if (w->order.details->without_archive || work_is_guarded(w))
                return ARCHIVE_OFF;
        if (has_label(w))
                return ARCHIVE_ON;
        return controldata_was_primary(&w->found->control) ? ARCHIVE_OFF : ARCHIVE_AS_IT_WAS;
}

/* Not synced: if the power fails now, all the better when it is there again. */
static int remove_signal(struct work *w, const char *name)
{
        char path[PATH_SIZE];

        work_path(w, name, path);
        if (unlink(path) < 0 && errno != ENOENT)
                return work_fail_errno(w, -errno, "cannot remove %s", path);
        return 0;
}

int work_start(struct work *w)
{
        const char *dir = w->settings->data_dir;
        enum archive_use archive;
        int r;

        environment_note_unit(w);
        r = check_directory(w);
        archive = may_use_archive(w); /* before the marks change */
        if (r == 0)
                r = w->order.has_primary ? restore_refuse_targeted(w) : restore_refuse_pending(w);
        if (r == 0 && w->order.has_primary)
                r = work_admit_members_once(w);
        if (r == 0 && has_label(w))
                r = restore_move_command(w);
        if (r == 0)
                r = work_keep_own_timeline(w);
        if (r == 0)
                r = work_mark_standby(w, dir);
        if (r == 0)
                r = remove_signal(w, "recovery.signal");
        if (r == 0)
                r = work_write_replication_conf(w, dir, w->order.has_primary ? &w->order.primary : NULL, archive);
        if (r == 0)
                service_write_before_start(w);
        if (r == 0)
                r = overrides_renew(w, NULL);
        if (r == 0)
                r = work_raise_limits(w, dir);
        return r < 0 ? explain_room(w, r) : start(w);
}

int work_restart(struct work *w)
{
        char path[PATH_SIZE];
        int r;

        r = check_directory(w);
        if (r == 0)
                r = restore_refuse_pending(w);
        if (r < 0)
                return r;
        if ((!controldata_was_primary(&w->found->control) && !work_is_guarded(w)) || work_is_just_linked(w))
                return work_fail(w, "the last server here was a standby; promote it instead");
        r = work_write_replication_conf(w, w->settings->data_dir, NULL, ARCHIVE_OFF);
        if (r == 0)
                service_write_before_start(w);
        if (r == 0)
                r = overrides_renew(w, NULL);
        if (r == 0)
                r = work_review_limits(w, w->settings->data_dir);
        if (r == 0)
                r = remove_signal(w, "recovery.signal");
        if (r == 0)
                r = remove_signal(w, "standby.signal");
        if (r == 0)
                r = start(w);
        /* The agent sees to a server that runs; nobody else may start this one as it is. */
        work_path(w, "standby.signal", path);
        if (r < 0)
                (void)file_touch(path); /* the first error is what matters */
        return r;
}

int work_start_adopted(struct work *w)
{
        TRY(work_look(w, w->settings->data_dir));
        if (!work_may_start_in_place(w) ||
            w->found->control.checkpoint != w->order.details->adopted_at)
                return work_start(w);
        environment_note_unit(w);
        TRY(work_preset_sync(w));
        return work_restart(w);
}

/* With standby.signal, a target that the archive does not reach would be waited for for ever. */
int work_recover(struct work *w)
{
        int r;

        r = check_directory(w);
        if (r == 0)
                r = work_renew_includes(w);
        if (r == 0)
                r = restore_prepare(w);
        if (r < 0 || !w->found->has_target)
                return r;
        r = work_raise_limits(w, w->settings->data_dir);
        if (r == 0)
                r = remove_signal(w, "standby.signal");
        return r < 0 ? r : start(w);
}
