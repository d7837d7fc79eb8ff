/* Making a copy of the primary, and letting it take the place of what is here. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "actions/agent/jobs/place.h"
#include "actions/agent/jobs/swap.h"
#include "actions/mysql/base/base.h"
#include "actions/mysql/jobs/base/base.h"
#include "actions/mysql/jobs/jobs.h"
#include "actions/mysql/jobs/rejoin/rejoin.h"
#include "actions/mysql/tasks/tasks.h"
#include "election/base/cleanup.h"
#include "system/files.h"
#include "system/io.h"

/* Copies the old directory's mode: others may need access, for example to the log. */
static int make_directory(struct work *w, const struct place *p)
{
        struct stat st;
        mode_t mode = stat(p->data, &st) == 0 ? st.st_mode & 0777 : 0700;

        if (mkdir(p->made, 0700) < 0 || chmod(p->made, mode) < 0)
                return work_fail_errno(w, -errno, "cannot create %s", p->made);
        return 0;
}

/* Applies what the primary has written during the copy. Its page size and key plugin are in that file. */
static int prepare(struct work *w, const char *dir)
{
        char file[PATH_SIZE + 120], target[PATH_SIZE + 80];
        const char *const args[] = { file, "--prepare", target, NULL };
        struct backup b;

        work_log("info", "preparing the base backup");
        snprintf(file, sizeof(file), "--defaults-file=%s/backup-my.cnf", dir);
        snprintf(target, sizeof(target), "--target-dir=%s", dir);
        TRY(backup_begin(w, "mariadb-backup", args, -1, -1, &b));
        return backup_end(w, &b);
}

/* The clone must be on disk before it replaces the old data. */
static int sync_all(struct work *w, const char *dir)
{
        _cleanup_(closep) int fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

        work_log("info", "writing the clone to disk");
        return fd < 0 || syncfs(fd) < 0 ? work_fail_errno(w, -errno, "cannot sync %s", dir) : 0;
}

static int clone_mariadb(struct work *w, MYSQL *there, const char *dir)
{
        char before[GTID_TEXT_SIZE];

        TRY(clone_receive(w, there, dir, before));
        TRY(prepare(w, dir));
        return position_note(w, there, dir, before);
}

static int make(struct work *w, MYSQL *there, const struct place *p)
{
        int r;

        r = make_directory(w, p);
        if (r == 0)
                r = sql_dialect(there)->family == FAMILY_MYSQL ? clone_mysql(w, there, p->made)
                                                               : clone_mariadb(w, there, p->made);
        if (r == 0)
                r = identity_note(w, there, p->made);
        if (r == 0)
                r = sync_all(w, p->made);
        if (r < 0)
                /* the first error is what matters; the next copy removes the rest */
                (void)dir_remove(p->made);
        return r;
}

/* Somebody may have started a server since we stopped it. It would write into the directories that we move away. */
static int refuse_server(struct work *w, const struct place *p)
{
        pid_t pids[CLUSTER_PROCESSES_MAX];

        return cluster_processes(&mysql_signs, p->data, pids) <= 0
                       ? 0
                       : work_fail(w, "a server was started in %s outside failoverd", p->data);
}

/* Another release series may be unable to read the files, or may upgrade them irreversibly. */
static int check_programs(struct work *w, MYSQL *there)
{
        unsigned theirs = dialect_version_number(mysql_get_server_info(there));
        char password[PASSWORD_SIZE];
        struct options o;

        TRY(options_read(w, &o));
        TRY(password_read_for(w, o.dialect, password));
        if (o.version / 100 != theirs / 100)
                return work_fail(w, "%s has %s %u.%u, this machine has %s %u.%u",
                                 w->order.primary.name, sql_dialect(there)->name, theirs / 10000,
                                 theirs / 100 % 100, o.dialect->name, o.version / 10000,
                                 o.version / 100 % 100);
        if (o.version != theirs && (o.version < o.dialect->clones_across_patches ||
                                    theirs < o.dialect->clones_across_patches))
                return work_fail(w, "%s has version %s: install the same patch release here",
                                 w->order.primary.name, mysql_get_server_info(there));
        return o.unclonable[0] != '\0' ? work_fail(w, "%s", o.unclonable) : 0;
}

int clone_check(struct work *w, MYSQL *there)
{
        TRY(check_programs(w, there));
        return identity_check(w, there);
}

/* Completes an earlier clone that was interrupted while it replaced the data. */
static int end_earlier(struct work *w, const struct place *p)
{
        if (!place_is_unfinished(w))
                return 0;
        TRY(refuse_server(w, p));
        return place_finish(w, belongings_replace_logs);
}

/* The old server must acknowledge nothing during the clone: those commits could be missing from its replacement. */
static int stop_acknowledging(struct work *w)
{
        _cleanup_(sql_closep) MYSQL *m = NULL;

        if (w->sync->id == 0 || sql_connect_here(w, &m) < 0)
                return 0; /* there may be no server */
        return replica_run(w, m, "STOP REPLICA IO_THREAD");
}

int work_copy(struct work *w)
{
        _cleanup_(sql_closep) MYSQL *there = NULL;
        struct place p;
        int r;

        r = options_check(w); /* now, and not when this server has to take over */
        if (r == 0)
                r = place_find(w, &p);
        if (r == 0)
                r = end_earlier(w, &p);
        if (r == 0)
                r = sql_connect_member(w, &w->order.primary, &there);
        if (r == 0)
                r = clone_check(w, there);
        aside_open(w);
        if (r == 0)
                r = place_clear(w, &p);
        if (r == 0)
                r = place_check(w, &p);
        if (r == 0)
                r = stop_acknowledging(w);
        return r < 0 ? r : make(w, there, &p);
}

int work_abandon(struct work *w)
{
        _cleanup_(sql_closep) MYSQL *there = NULL;

        TRY(place_abandon(w));
        TRY(sql_connect_member(w, &w->order.primary, &there));
        if (sql_dialect(there)->family == FAMILY_MYSQL)
                return clone_mysql_abandon(w, there);
        /* A sender that has begun stops when its connection ends. This is for a request that still waits. */
        return sql_run(w, there, "DELETE FROM " TABLE_COPIES " WHERE member = '%s'",
                       w->settings->node);
}

int work_take(struct work *w)
{
        const char *mark = work_state_file(w, FILTERED_MARK);
        struct place p;

        TRY(place_find(w, &p));
        TRY(refuse_server(w, &p));
        TRY(belongings_carry_over(w, &p));
        TRY(place_take(w, &p, belongings_replace_logs));
        return work_remove(w, mark);
}

/* Nothing can be put beside /var/lib/mysql, and the agent's own directory may be on another disk. */
static enum place_kept keep(struct work *w, struct place *p)
{
        char inside[SWAP_PATH_SIZE];
        enum place_kept kept;

        if (!p->stays)
                return place_keep(w, p);
        work_state_path(w, "data.old", p->old);
        kept = place_keep(w, p);
        if (kept != PLACE_NO_WAY)
                return kept;
        swap_path(p->data, SWAP_KEPT, inside);
        (void)mkdir(inside, 0700); /* else the rename fails */
        swap_path(inside, "data.old", p->old);
        return place_keep(w, p);
}

int work_tidy(struct work *w)
{
        enum place_kept kept;
        struct place p;
        int r;

        aside_open(w);
        r = place_find(w, &p);
        if (r == 0)
                r = place_clear(w, &p); /* a copy that was given up needs room */
        if (r < 0)
                return r;
        kept = keep(w, &p);
        if (kept != PLACE_KEPT)
                r = kept == PLACE_NO_WAY ? -errno : dir_remove(p.replaced);
        if (r < 0)
                work_log("warning", "cannot clean up %s: %s", p.replaced, strerror(-r));
        return 0; /* the server replicates, and that is what was asked for */
}
