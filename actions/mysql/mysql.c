/* MariaDB and MySQL, as an agent has to know it: the table, and how the parts are put together. */
#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "actions/agent/jobs/environment.h"
#include "actions/agent/passwords.h"
#include "actions/mysql/base/base.h"
#include "actions/mysql/stages.h"
#include "actions/mysql/tasks/tasks.h"
#include "election/base/memory.h"
#include "system/proc.h"

/* --- The agent begins and ends */

static int init(struct agent *a)
{
        a->server = must_alloc(1, sizeof(*a->server));
        probe_init(a);
        login_init(a);
        view_init(a);
        return 0;
}

static void done(struct agent *a)
{
        if (!a->server)
                return;
        probe_done(a);
        login_done(a);
        view_done(a);
        free(a->server);
        a->server = NULL;
}

static void begin(struct agent *a)
{
        filtered_begin(a);
        delayed_begin(a);
        view_hurry(a);
}

/* --- The server comes and goes */

/* Returns -EAGAIN while the process is in exec(), and has no command line yet. */
static int describe_process(pid_t pid, struct sighting *ret)
{
        /* the first for mariadb-install-db */
        static const char *const creates[] = { "--bootstrap", "--initialize" };
        char line[4 * PATH_SIZE];
        ssize_t n = proc_read(pid, "cmdline", line, sizeof(line));

        if (n <= 0)
                return -EAGAIN;
        *ret = (struct sighting){ .pid = pid };
        for (size_t i = 0; i < sizeof(creates) / sizeof(creates[0]); i++)
                if (memmem(line, (size_t)n, creates[i], strlen(creates[i])))
                        ret->is_single_user = true;
        return 0;
}

/*
 * Its pid file is wherever its configuration says, so the server is found by /proc. When there is none, the log tells
 * whether the last one was closed.
 */
static int find(const struct agent *a, struct sighting *ret)
{
        static pid_t pids[CLUSTER_PROCESSES_MAX];
        const struct watch *w = &a->watch;

        *ret = (struct sighting){ .pid = w->pid };
        if (w->pid > 0 && proc_start(w->pid) == w->start)
                return 0;
        if (cluster_processes(&mysql_signs, w->data_dir, pids) > 0)
                return describe_process(pids[0], ret);
        ret->pid = 0;
        return !a->server->is_flushed && binlog_is_open(a->settings.data_dir, a->server->log_index)
                       ? 0
                       : -ENOENT;
}

/* The server is one process, so its work counts as progress only while it starts or stops, and has no clients. */
static bool does_long_work(const struct agent *a, pid_t pid)
{
        return pid == a->watch.pid &&
               (a->closing.active ||
                (!a->server->view.known && !session_is_refused(a->server->watching)));
}

static void forget(struct agent *a)
{
        a->server->pending_restart[0] = '\0';
        tasks_forget(a);
        view_forget(a);
        health_forget(a);
}

/* Closes our connection, since a shutdown waits for idle clients. A server whose logs are flushed is killed. */
static bool leave_server(struct agent *a)
{
        session_reset(a->server->watching);
        if (a->server->is_flushed)
                watch_signal(a, SIGKILL);
        return false;
}

static bool is_shutdown_unsafe(const struct agent *a)
{
        /*
         * If MariaDB ends a commit that waits for space, it later writes that transaction again behind its
         * first half, and no standby can read on. A kill leaves only a torn end, which binlog_trim() removes.
         */
        if (a->may_write && a->disk.state == DISK_REFUSES)
                return true;
        /* A shutdown ends the wait for a standby, and may tell clients that they have committed. */
        return a->may_write && !a->server->is_quiet &&
               (!a->sync.wanted.is_known || a->sync.wanted.number > 0 || a->sync.found.number > 0 ||
                a->server->view.waits_for_standby);
}

static bool is_stale(const struct agent *a, struct instant since)
{
        return a->server->view.known && !instant_reached(since, a->server->view.asked);
}

static void look(struct agent *a)
{
        if (login_drop_outdated(a))
                view_hurry(a);
        else
                view_look(a);
}

static void describe(const struct agent *a, struct status *ret)
{
        server_describe(a, ret);
        login_describe(a, ret);
}

static bool try_commit(struct agent *a)
{
        if (probe_try(a))
                return true;
        if (!a->server->pulse.hurry)
                view_hurry(a);
        return false;
}

static void appeared(struct agent *a)
{
        a->server->is_quiet = a->server->is_flushed = false;
        forget(a);
        if (!a->watch.foreign)
                view_hurry(a);
}

static bool inspected(struct agent *a, const struct findings *found)
{
        a->server->directory = found ? *found : (struct findings){ 0 };
        if (found && found->log_index[0] != '\0')
                memcpy(a->server->log_index, found->log_index, sizeof(found->log_index));
        if (a->server->is_flushed) {
                a->server->directory.is_clean = true;
                a->server->directory.gtids = a->server->flushed;
        }
        return a->server->directory.is_clean;
}

static bool find_log(const char *data_dir, struct commit_log *ret)
{
        ret->file_size = UINT64_C(16) << 20;
        return snprintf(ret->dir, sizeof(ret->dir), "%s", data_dir) < (int)sizeof(ret->dir);
}

static void socket_path(const struct settings *s, char *ret, size_t size)
{
        snprintf(ret, size, "%s", s->own->socket);
}

const struct database mysql = {
        .name = "mysql",
        .settings = &mysql_settings,

        .init = init,
        .done = done,
        .begin = begin,

        .signs = &mysql_signs,
        .find = find,
        .appeared = appeared,
        .gone = forget,

        .look = look,
        .refresh = view_hurry,
.is_stale = is_stale,
.tasks = mysql_tasks,
        .role = server_role,
        .position = server_position,
        .find_upstream = server_find_upstream,
        .trouble = server_trouble,
        .does_long_work = does_long_work,
        .describe = describe,

        /* InnoDB recovers what a killed server had committed; there is no quicker way to end one. */
        .signals = { [CLOSE_FAST] = SIGTERM, [CLOSE_IMMEDIATE] = SIGKILL },
        .socket_path = socket_path,
        .is_rest_needless = leave_server,
        .is_shutdown_unsafe = is_shutdown_unsafe,

        .details_size = sizeof(struct details),
        .findings_size = sizeof(struct findings),
        .find_unit = jobs_find_unit,
        .inspect = work_inspect,
        .after_close = work_inspect,
        .inspected = inspected,
        .synchronize = work_synchronize,

        .send_tail = work_send_tail,

        .grants = work_grants,
        .passwords = &mysql_passwords,
        .protection = &mysql_protection,
        .service = &mysql_service,
        .preflight = work_preflight,
        .verify = work_verify,
        .disconnect_standbys = work_disconnect_standbys,

        .lend = login_lend,
        .take_back = login_take_back,
        .try_commit = try_commit,
        .stamp = work_stamp_server,
        .find_unflushed = work_find_unflushed,
        .try_login = work_try_login,
        .on_login = drift_take,
        .find_streaming = work_find_streaming,
        .more_proofs = 1U << PROOF_STANDBYS | 1U << PROOF_RECEIVER,

        .log_name = "the binary log",
        .permanent_name = "mysql",
        .scratch_name = "failoverd.tmp",
        .find_log = find_log,

        .steps = {
                [FAILOVER_STEP_START] = &step_start,
                [FAILOVER_STEP_PROMOTE] = &step_promote,
                [FAILOVER_STEP_RESTART] = &step_restart,
                [FAILOVER_STEP_DEMOTE] = &step_demote,
                [FAILOVER_STEP_FOLLOW] = &step_follow,
                [FAILOVER_STEP_REJOIN] = &step_rejoin,
                [FAILOVER_STEP_CLONE] = &step_clone,
                [FAILOVER_STEP_BOOTSTRAP] = &step_bootstrap,
                [FAILOVER_STEP_FREEZE] = &step_freeze,
                [FAILOVER_STEP_UNFREEZE] = &step_unfreeze,
                [FAILOVER_STEP_POSITION] = &step_position,
                [FAILOVER_STEP_CHECKPOINT] = &step_checkpoint,
                [FAILOVER_STEP_SLOTS] = &step_slots,
                [FAILOVER_STEP_SEND_TAIL] = &step_offer_tail,
                [FAILOVER_STEP_FETCH_TAIL] = &step_fetch_tail,
        },
        .notes_size = sizeof(struct notes),
        .take_args = stages_take_args,
};
