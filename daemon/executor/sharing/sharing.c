/* One child at a time works on the files, which may hang. Its report is passed on once they are reloaded. */
#include "daemon/executor/sharing/sharing.h"

#include <signal.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <unistd.h>

#include "daemon/base/journal.h"
#include "daemon/executor/files.h"
#include "daemon/executor/internal.h"
#include "system/fork.h"
#include "system/json.h"

#define RETRY (5 * USEC_PER_SEC) /* a repair may change no file, as when a disk gets room */
#define BUSY_PAUSE (50 * USEC_PER_MSEC)

enum { JOB_SECONDS_MAX = 20 };

struct job {
        const struct executor *x;
        pid_t parent;
};

static int run_job(const void *userdata)
{
        const struct job *job = userdata;
        const struct executor *x = job->x;

        (void)prctl(PR_SET_NAME, "failoverd-edit");
        (void)signal(SIGHUP, SIG_IGN); /* "pkill -HUP failoverd" reaches us too */
        if (fork_die_with(job->parent, SIGKILL) < 0)
                return 1;
        (void)alarm(JOB_SECONDS_MAX);
        sharing_job(x->config->path, x->conf, x->sharing.request, x->sharing.result);
        return 0;
}

/* Takes @report. */
static void tell(struct executor *x, json_t *report)
{
        if (bool_at(x->conf_watch.report, "refused") && !has_text(report, "error"))
                (void)json_object_set_new(report, "error",
                                          json_string("a reload was refused; see its journal"));
        if (has_text(report, "error"))
                loop_timer_start(&x->sharing.timer, RETRY);
        (void)json_object_set(report, "wanted", value_at(x->sharing.request, "current.version"));
        (void)json_object_set_new(report, "restart_due", json_boolean(x->sharing.is_restart_due));
        executor_tell_engine(x, json_pack("{s:s, s:o}", "type", "config", "report", report));
}

static bool has_timing(const struct conf_cluster *c, const struct sharing_result *r)
{
        return c->profile == r->profile && c->heartbeat == r->heartbeat &&
               c->election_timeout == r->election_timeout;
}

static void on_ended(struct child *child, int status, void *userdata)
{
        struct executor *x = userdata;
        struct sharing *s = &x->sharing;
        json_t *report = status == 0 ? json_loads(s->result->report, 0, NULL) : NULL;

        (void)child;
        s->may_restart |= s->result->changes_timing;
        if (s->result->heartbeat != 0 && !s->result->has_written)
                s->may_restart = s->is_restart_due = s->may_restart &&
                                                     !has_timing(&x->conf->cluster, s->result);
        if (s->result->has_written) {
                log_info("the files have got a change from \"failoverctl config\"");
                s->reload(x);
        }
        if (s->result->has_written || s->is_outdated) {
                json_decref(report);
                sharing_look(x);
                return;
        }
        tell(x, report ? report : json_pack("{s:s}", "error", "its files do not answer"));
}

static void on_due(void *userdata)
{
        struct executor *x = userdata;
        struct sharing *s = &x->sharing;
        const struct job job = { x, getpid() };
        struct user self;
        int r;

        if (child_is_running(&s->child) || x->is_stopping)
                return;
        if (x->reload.reading || x->reload.is_under_way) {
                loop_timer_start(&s->timer, BUSY_PAUSE);
                return;
        }
        s->is_outdated = s->is_restart_due = false;
        *s->result = (struct sharing_result){ 0 };
        r = users_find(x->users, USERS_SELF, &self);
        if (r == 0)
                r = child_run(x->base, &self, run_job, &job, &s->child);
        if (r < 0)
                tell(x, json_pack("{s:s}", "error", "it cannot start a process"));
}

void sharing_look(struct executor *x)
{
        if (!x->sharing.request)
                return;
        x->sharing.is_outdated = true;
        loop_timer_start(&x->sharing.timer, 0);
}

void sharing_take(struct executor *x, json_t *message, void (*reload)(struct executor *x))
{
        struct sharing *s = &x->sharing;

        if (!s->result) {
                void *memory = mmap(NULL, sizeof(*s->result), PROT_READ | PROT_WRITE,
                                    MAP_SHARED | MAP_ANONYMOUS, -1, 0);

                if (memory == MAP_FAILED) {
                        (void)log_error(0, "no memory for a change of the configuration");
                        return;
                }
                s->result = memory;
                s->reload = reload;
                s->child = (struct child){ .pid_fd = -1,
                                           .priority = PRIORITY_ORDINARY,
                                           .on_ended = on_ended,
                                           .userdata = x };
                loop_timer_init(&s->timer, x->base, on_due, x);
        }
        json_decref(s->request);
        s->request = json_incref(message);
        sharing_look(x);
}

void sharing_restart_engine(struct executor *x)
{
        struct sharing *s = &x->sharing;

        if (!s->is_restart_due || x->is_stopping)
                return;
        log_info("restarting the engine for the cluster's new timing");
        x->conf->cluster.profile = s->result->profile;
        x->conf->cluster.heartbeat = s->result->heartbeat;
        x->conf->cluster.election_timeout = s->result->election_timeout;
        files_write_conf(x);
        s->may_restart = s->is_restart_due = false;
        s->is_restarting = true;
        child_signal(&x->engine.supervisor.child, SIGTERM);
}

void sharing_done(struct sharing *s)
{
        if (!s->result)
                return;
        child_signal(&s->child, SIGKILL);
        child_abandon(&s->child);
        loop_timer_done(&s->timer);
        (void)munmap(s->result, sizeof(*s->result)); /* it is ours */
        json_decref(s->request);
}
