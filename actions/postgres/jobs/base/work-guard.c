/*
 * Keeps others, such as a unit at boot, from starting a second primary. A running primary has a
 * standby.signal (the "guard"), so any later start gives a standby. During a rewind or clone, the directory's
 * mode forbids any start.
 */
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "actions/agent/jobs/place.h"
#include "actions/postgres/formats/formats.h"
#include "actions/postgres/jobs/base/base.h"
#include "actions/postgres/titles.h"
#include "election/base/cleanup.h"
#include "system/clock.h"
#include "system/files.h"

#define NAP_MSEC 1 /* short: the server is unguarded from the removal until we notice it */

static bool is_later(const struct timespec *a, const struct timespec *b)
{
        return a->tv_sec != b->tv_sec ? a->tv_sec > b->tv_sec : a->tv_nsec > b->tv_nsec;
}

/*
 * Whether the starting server has read the signal files, so that the guard no longer affects it. It writes
 * its pid file before that, and its control file afterwards.
 */
static bool has_read_signals(struct work *w)
{
        _cleanup_(freep) char *text = NULL;
        char pid_path[PATH_SIZE], control_path[PATH_SIZE];
        struct stat pid_stat, control_stat;
        struct pidfile p;

        work_path(w, "postmaster.pid", pid_path);
        work_path(w, "global/pg_control", control_path);
        if (file_read(pid_path, &text) < 0 || pidfile_parse(text, &p) < 0)
                return false;
        if (p.state != PIDFILE_STARTING)
                return p.state != PIDFILE_UNKNOWN;
        return stat(pid_path, &pid_stat) == 0 && stat(control_path, &control_stat) == 0 &&
               is_later(&control_stat.st_mtim, &pid_stat.st_mtim);
}

/*
 * The guard is a link, so that a restored backup does not become a standby: pg_basebackup skips links, and in
 * other copies it dangles. An existing link is replaced, since it may lead to an earlier state directory.
 */
static int put_link(const char *target, const char *path)
{
        char aside[PATH_SIZE + 32];

        snprintf(aside, sizeof(aside), "%s.failoverd-new", path);
        if ((unlink(aside) < 0 && errno != ENOENT) || symlink(target, aside) < 0 ||
            rename(aside, path) < 0)
                return -errno;
        return file_sync_parent(path);
}

bool work_is_guarded(struct work *w)
{
        struct stat st;

        return lstat(work_file(w, "standby.signal"), &st) == 0 && S_ISLNK(st.st_mode);
}

/* --- While files are replaced */

bool work_finds_server(const struct work *w)
{
        _cleanup_(freep) char *real = realpath(w->settings->data_dir, NULL);
        pid_t pids[CLUSTER_PROCESSES_MAX];

        return real && cluster_processes(&postgres_signs, real, pids) > 0;
}

/*
 * PostgreSQL refuses to start in a directory that other users may enter. That mode outlasts the agent and a
 * power failure, whereas Debian's pg_ctlcluster would remove a lock file of ours.
 */
int work_keep_servers_out(struct work *w)
{
        const char *dir = w->settings->data_dir;
        struct stat st;

        if (stat(dir, &st) < 0 && errno == ENOENT)
                return 0;
        if (chmod(dir, (st.st_mode & 07777) | S_IXOTH) < 0)
                return work_fail_errno(w, -errno, "cannot change the mode of %s", dir);
        /*
         * A server may have checked the mode just before. Give it time to enter the directory, where we can
         * find it.
         */
        (void)work_wait(w);
        if (!work_finds_server(w))
                return 0;
        work_let_servers_in(w, dir);
        return work_fail(w, "a server was started in %s outside failoverd", dir);
}

void work_let_servers_in(const struct work *w, const char *dir)
{
        struct stat st;

        if (!file_exists(work_state_file(w, WORK_REWIND_MARK)) && !place_is_unfinished(w) &&
            stat(dir, &st) == 0 && (st.st_mode & S_IXOTH))
                /* the server complains about it if that fails */
                (void)chmod(dir, st.st_mode & 07776);
}

/* --- While a primary runs */

static bool touch_in(const char *dir, char ret[static PATH_SIZE])
{
        return dir && snprintf(ret, PATH_SIZE, "%s/" WORK_GUARD_BESIDE, dir) < PATH_SIZE &&
               file_touch(ret) == 0;
}

/* The state directory is the last resort: it is moved away in a recovery, and the link then guards nothing. */
static int make_target(struct work *w, char ret[static PATH_SIZE])
{
        _cleanup_(freep) char *parent = NULL;
        const struct passwd *owner;

        work_path(w, "..", ret);
        parent = realpath(ret, NULL);
        if (touch_in(parent, ret))
                return 0;
        owner = getpwuid(geteuid());
        if (owner && touch_in(owner->pw_dir, ret))
                return 0;
        work_state_path(w, WORK_GUARD, ret);
        return file_touch(ret);
}

int work_guard(struct work *w)
{
        const char *path = work_file(w, "standby.signal");
        char target[PATH_SIZE];
        int r;

        r = make_target(w, target);
        if (r < 0)
                return work_fail_errno(w, r, "cannot write %s", target);
        /* Wait until the promotion has removed the old file: the server exits if it cannot remove it. */
        while ((w->order.details->promoting && file_exists(path)) || !has_read_signals(w)) {
                if (instant_reached(w->order.deadline, clock_now()))
                        return 0;
                (void)poll(NULL, 0, NAP_MSEC);
        }
        r = put_link(target, path);
        if (r < 0)
                return work_fail_errno(w, r, "cannot write %s", path);
        return 0;
}

int work_guard_plainly(struct work *w)
{
        const char *path = work_file(w, "standby.signal");
        const char *aside = work_text("%s.failoverd-new", path);
        int fd;

        if (!work_is_guarded(w))
                return 0;
        fd = open(aside, O_WRONLY | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0640);
        if (fd < 0)
                return -errno;
        close(fd);
        /*
         * Not synced, because the next agent is waiting. After a power failure, either the link or the file
         * will do.
         */
        return rename(aside, path) < 0 ? -errno : 0;
}

int work_guard_notes(struct work *w)
{
        const char *path = work_file(w, "promote");

        /* A leftover request for promotion would make the server writable after the crash of a backend. */
        if (unlink(path) < 0 && errno != ENOENT)
                return work_fail_errno(w, -errno, "cannot remove %s", path);
        /*
         * If it is started as a standby, it must follow nobody. Its control file then forgets that it was a
         * primary, so note that too.
         */
        TRY(work_write_replication_conf(w, w->settings->data_dir, NULL, ARCHIVE_OFF));
        return work_note_own_timeline(w);
}
