/* pause and resume. */
#include <string.h>
#include <unistd.h>

#include "daemon/failoverctl/orders/orders.h"

#define KEEP_TIMEOUT (10 * USEC_PER_SEC)

static enum ctl_exit await_kept(struct waiting *w)
{
        while (!waiting_is_late(w)) {
                const json_t *service = waiting_fetch(w);

                if (bool_at(service, "paused") && bool_at(service, "master_kept") &&
                    !bool_at(service, "master_kept_pending"))
                        return waiting_end(w, CTL_YES,
                                           "paused; the master continues even without a quorum");
                ctl_pause(POLL_INTERVAL);
        }
        return waiting_end(
                w, CTL_TIMED_OUT,
                "paused, but --keep-master is not confirmed yet, so the master may stop if it loses the quorum; "
                "check that all members are up");
}

static void warn_of_waiting_commits(struct waiting *w)
{
        const char *mode = text_at(waiting_fetch(w), "replication.mode");

        if (strcmp(mode, "sync") == 0)
                fputs("failoverctl: warning: without a quorum, commits keep waiting for a synchronous standby; stop each "
                      "standby's database now, and keep all machines up until \"failoverctl status\" reports "
                      "\"unprotected\"\n",
                      stderr);
        else if (strcmp(mode, "strict") == 0)
                fputs("failoverctl: warning: with \"replication = strict\", no commit completes without a standby\n",
                      stderr);
}

enum ctl_exit ctl_pause_service(struct ctl *c)
{
        struct waiting w = waiting_begin(c, KEEP_TIMEOUT);
        char url[CTL_URL_SIZE];
        enum ctl_exit exit_status;

        if (!c->options.keep_master)
                return order_send(c, "pause", "is paused");
        order_url(url, w.service, "pause");
        ctl_url_add(url, "master", "keep");
        exit_status = order_post(c, url);
        if (exit_status == CTL_YES)
                exit_status = await_kept(&w);
        if (exit_status == CTL_YES)
                warn_of_waiting_commits(&w);
        return exit_status;
}

/* Scripts are warned, not asked. */
static void describe_master_is_off(struct plan *p)
{
        fputs("failoverctl: warning: if the master is still running, there will be two masters\n"
              "failoverctl: warning: a standby that takes over lacks all commits that it has not received, "
              "regardless of max_loss\n",
              stderr);
        plan_step(p, "stop waiting for the master, so that a standby can take over");
        if (isatty(STDIN_FILENO))
                plan_risk(p, LOSS);
        p->question = "Is the master's machine off, and do you accept that loss?";
}

enum ctl_exit ctl_resume_service(struct ctl *c)
{
        char url[CTL_URL_SIZE];
        struct plan plan = { .c = c, .order = url };
        enum ctl_exit exit_status;

        order_url_by_options(url, c, "resume");
        plan_step(&plan, "turn automatic failover and repairs on again");
        if (c->options.master_is_off)
                describe_master_is_off(&plan);
        if (!plan_approve(&plan, &exit_status))
                return exit_status;
        if (!c->options.master_is_off &&
            bool_at(ctl_service_in(ctl_fetch_status_here(c), c->options.arguments[0]),
                    "master_kept"))
                return order_send(
                        c, "resume",
                        "is resumed, but cannot fail over until its master has confirmed that");
        return order_send(c, "resume", "is resumed");
}
