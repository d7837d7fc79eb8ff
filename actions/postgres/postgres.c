/* PostgreSQL, as an agent has to know it: the table, and how the parts are put together. */
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "actions/agent/passwords.h"
#include "actions/agent/tail.h"
#include "actions/postgres/jobs/base/base.h"
#include "actions/postgres/jobs/probes/escapes.h"
#include "actions/postgres/stages.h"
#include "actions/postgres/tasks/tasks.h"
#include "actions/postgres/titles.h"
#include "election/base/memory.h"

enum {
        PIDFILE_SIZE = 4096,
};

/* --- Events of the sessions */

static void on_ready(void *userdata)
{
        struct agent *a = userdata;

        a->server->pulse.probe_bad = false; /* this new connection has got an answer */
        if (session_is_free(a->server->watching))
                view_hurry(a);
        step_poll(a);
}

static void on_background_ready(void *userdata)
{
        struct agent *a = userdata;

        step_background_look(a);
        /* Without work, this connection was only a test of the login. */
        if (!a->step && session_is_free(a->server->background))
                session_reset(a->server->background);
}

static void on_probing_ready(void *userdata)
{
        round_ready(userdata);
        tasks_offer_loan(userdata);
}

/* A lost connection often is the first sign of a crash, but the pidfd is the proof. */
static void on_lost(void *userdata)
{
        struct agent *a = userdata;

        watch_look(a);
        view_doubt(a);
        step_poll(a);
}

/* The server has refused a login, which access_task may be able to repair. */
static void on_refused(void *userdata)
{
        struct agent *a = userdata;

        task_look(a, &access_task);
        status_send(a, false);
}

/* --- The agent begins and ends */

static int init(struct agent *a)
{
        const struct session_events events = { .on_ready = on_ready,
                                               .on_lost = on_lost,
                                               .on_refused = on_refused };
        const struct session_events background = { .on_ready = on_background_ready,
                                                   .on_refused = on_refused };
        const struct session_events probing = { .on_ready = on_probing_ready,
                                                .on_refused = on_refused };
        const struct settings *settings = &a->settings;
        struct server *s = must_alloc(1, sizeof(*s));

        a->server = s;
        s->watching = session_new(a->base, settings, settings->health_timeout, &events, a);
        s->acting = session_new(a->base, settings, 0, &events, a);
        s->background = session_new(a->base, settings, 0, &background, a);
        s->probing = session_new(a->base, settings, 0, &probing, a);
        session_commit_as_client(s->probing);
        server_read_marker(a);
        view_init(a);
        latch_init(a);
        return 0;
}

static void done(struct agent *a)
{
        struct server *s = a->server;

        if (!s)
                return;
        unit_leave(a);
        cancels_done(a);
        latch_done(a);
        guard_end(a);
        preview_done(a);
        session_free(s->watching);
        session_free(s->acting);
        session_free(s->background);
        session_free(s->probing);
        view_done(a);
        free(s);
        a->server = NULL;
}

static void begin(struct agent *a)
{
        /* The previous agent may have gone on with an upgrade until now. */
        if (a->server->marked.id != 0)
                server_follow_paths(a);
        server_read_marker(a);
        aftermath_read(a);
        unit_look(a);
        server_check_copy(a);
        preview_begin(a);
        view_hurry(a);
        /* A service that has had a master is ours to start, whichever agent has set it up. */
        if (a->epoch.highest > 0)
                task_start(a, &starters_task);
        if (a->epoch.highest > 0 && settings_leave_password_open(&a->settings) &&
            !a->protection.is_active)
                agent_log(a, "warning",
                          PASSFILE_MISSING
                          " as in databases/replication.md, or trust_members = true",
                          a->settings.replication_user);
        a->server->access.is_wanted = true; /* an earlier version may have granted less */
}

static void follow(struct agent *a)
{
        a->server->upstream.may_have_changed = true;
        a->server->access.is_wanted = true;
}

/* --- The server comes and goes */

/* A pid file is a few lines in the page cache, so that the loop may read it. */
static int find(const struct agent *a, struct sighting *ret)
{
        char path[PATH_SIZE + 20], text[PIDFILE_SIZE];
        struct pidfile p;
        ssize_t n;
        int fd, r;

        /* Only pg_upgrade can start a server now, and that one is not ours to look after. */
        if (a->server->marked.phase == UPGRADE_STOP || a->server->marked.phase == UPGRADE_CONVERT)
                return -ENOENT;
        snprintf(path, sizeof(path), "%s/postmaster.pid", a->settings.data_dir);
        fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
        if (fd < 0)
                return -errno;
        n = read(fd, text, sizeof(text) - 1);
        if (n < 0)
                n = -errno;
        close(fd);
        if (n < 0)
                return (int)n;
        text[n] = '\0';
        r = pidfile_parse(text, &p);
        if (r < 0)
                return r;
        *ret = (struct sighting){ .pid = p.pid,
                                  .is_single_user = p.single_user,
                                  .is_stopping = p.state == PIDFILE_STOPPING,
                                  .phase = (int)p.state,
                                  .port = p.port };
        return 0;
}

static void forget(struct agent *a)
{
        view_forget(a);
        receivers_forget(a);
        recovery_forget(a);
        a->server->checkpoint_wanted = false;
        a->server->replay = (struct replay){ 0 };
        a->server->speed = (struct replay_speed){ 0 };
        tasks_forget(a);
        health_forget(a);
}

static void appeared(struct agent *a)
{
        forget(a);
        a->server->adopted_at = 0;
        unit_look(a);
        if (!a->watch.foreign)
                view_hurry(a);
}

static void seen(struct agent *a)
{
        guard_look(a);
        latch_look(a);
}

static void gone(struct agent *a)
{
        forget(a);
        guard_end(a);
        unit_look(a);
}

static bool inspected(struct agent *a, const struct findings *found)
{
        a->server->directory = found ? *found : (struct findings){ 0 };
        return found && found->has_control && controldata_is_clean(&found->control);
}

/* --- While it runs */

static bool is_stale(const struct agent *a, struct instant since)
{
        return a->server->view.known && !instant_reached(since, a->server->view.asked);
}

static void look(struct agent *a)
{
        latch_look(a);
        view_look(a);
        recovery_look(a);
        if (crash_is_silent(a))
                crash_look(a);
        step_background_look(a);
}

static bool is_withheld(const struct agent *a)
{
        return a->server->marked.id != 0 && a->watch.state != WATCH_ALIVE;
}

static int lend(struct agent *a, struct loan *ret)
{
        return session_lend(a->server->probing, ret);
}

static void take_back(struct agent *a, bool is_usable)
{
        session_take_back(a->server->probing, is_usable);
}

static void socket_path(const struct settings *s, char *ret, size_t size)
{
        snprintf(ret, size, "%s/.s.PGSQL.%u", s->own->socket_dir, s->port);
}

const struct database postgres = {
        .name = "postgres",
        .settings = &postgres_settings,

        .init = init,
        .done = done,
        .begin = begin,
        .follow = follow,
        .service = &postgres_service,
        .take_upgrade = preview_take,
        .leave = guard_leave,

        .signs = &postgres_signs,
        .find = find,
        .appeared = appeared,
        .seen = seen,
        .gone = gone,

        .look = look,
        .refresh = view_hurry,
.is_stale = is_stale,
.tasks = postgres_tasks,
        .more_proofs = 1U << PROOF_STANDBYS | 1U << PROOF_RECEIVER,
        .role = server_role,
        .position = server_position,
        .find_upstream = server_find_upstream,
        .trouble = server_trouble,
        .does_long_work = recovery_does_long_work,
        .describe = server_describe,
        .add_to_status = server_add_to_status,
        .is_withheld = is_withheld,

        .signals = { [CLOSE_FAST] = SIGINT, [CLOSE_IMMEDIATE] = SIGQUIT },
        .is_rest_needless = shutdown_is_rest_needless,
        .socket_path = socket_path,

        .details_size = sizeof(struct details),
        .findings_size = sizeof(struct findings),
        .environment = jobs_environment,
        .add_variables = jobs_add_variables,
        .find_unit = jobs_unit_of_cluster,
        .prepare = jobs_prepare,
        .inspect = work_inspect,
        .after_close = work_after_shutdown,
        .synchronize = work_synchronize,
        .inspected = inspected,

        .grants = work_grants,
        .passwords = &postgres_passwords,
        .protection = &postgres_protection,
        .send_tail = work_send_tail,
        .preflight = work_preflight,
        .name_unit = work_name_unit,
        .disown = work_disown,
        .disconnect_standbys = work_disconnect_standbys,

        .lend = lend,
        .take_back = take_back,
        .try_commit = commit_probe_try,
        .stamp = work_stamp_server,
        .find_unflushed = escapes_find_unflushed,
        .try_login = work_try_login,
        .find_streaming = work_find_streaming,

        .log_name = "pg_wal",
        .permanent_name = "global/pg_control",
        .scratch_name = "pgsql_tmp.failoverd",
        .find_log = server_find_log,

        .steps = {
                [FAILOVER_STEP_START] = &step_start,
                [FAILOVER_STEP_PROMOTE] = &step_promote,
                [FAILOVER_STEP_RESTART] = &step_restart,
                [FAILOVER_STEP_LEAD] = &step_lead,
                [FAILOVER_STEP_DEMOTE] = &step_demote,
                [FAILOVER_STEP_FOLLOW] = &step_follow,
                [FAILOVER_STEP_REJOIN] = &step_rejoin,
                [FAILOVER_STEP_CLONE] = &step_clone,
                [FAILOVER_STEP_BOOTSTRAP] = &step_bootstrap,
                [FAILOVER_STEP_FREEZE] = &step_freeze,
                [FAILOVER_STEP_SEND_TAIL] = &step_send_tail,
                [FAILOVER_STEP_FETCH_TAIL] = &step_fetch_tail,
                [FAILOVER_STEP_UNFREEZE] = &step_unfreeze,
                [FAILOVER_STEP_POSITION] = &step_position,
                [FAILOVER_STEP_CHECKPOINT] = &step_checkpoint,
                [FAILOVER_STEP_SLOTS] = &step_slots,
                [FAILOVER_STEP_UPGRADE] = &step_upgrade,
        },
        .notes_size = sizeof(struct notes),
        .take_args = stages_take_args,
        .end_step = stages_end_step,
};
