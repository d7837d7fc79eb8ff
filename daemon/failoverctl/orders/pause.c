/* pause and resume. */
#include <string.h>
#include <unistd.h>

#include "daemon/failoverctl/orders/orders.h"

#define KEEP_TIMEOUT (10 * USEC_PER_SEC)

enum ctl_exit pause_keep_master(struct ctl *c, bool is_alone)
{
        char url[CTL_URL_SIZE];

        order_url(url, c->options.arguments[0], "pause");
        ctl_url_add(url, "master", is_alone ? "alone" : "keep");
        return order_post(c, url);
}

bool pause_is_kept(const json_t *service)
{
        return bool_at(service, "paused") && bool_at(service, "master_kept") &&
               !bool_at(service, "master_kept_pending");
}

static bool is_kept(struct waiting *w, const json_t *service, void *userdata)
{
        (void)w;
        (void)userdata;
        return pause_is_kept(service);
}

static const char *caveat_of(const json_t *service)
{
        if (!bool_at(service, "master_independent"))
                return "the master may run an earlier version: then it shuts down if its failoverd stops, and its commits still wait for a synchronous standby";
        if (integer_at(service, "replication.awaited") > 0)
                return "with \"replication = strict\", no commit completes without a standby; to do without one until the resume, add --force";
        if (is_at(service, "replication.mode", "sync") ||
            is_at(service, "replication.mode", "strict"))
                return "until the resume, commits wait for no standby, and are safe on the master only";
        return NULL;
}

static enum ctl_exit try_pause(struct ctl *c)
{
        char url[CTL_URL_SIZE];
        struct plan plan = { .c = c, .order = url };

        order_url(url, c->options.arguments[0], "pause");
        plan_step(&plan, "turn automatic failover and repairs off");
        if (c->options.keep_master) {
                ctl_url_add(url, "master", c->options.force ? "alone" : "keep");
                plan_step(
                        &plan,
                        "let the master serve without a quorum, and while its failoverd is stopped");
        }
        return plan_judge(&plan);
}

enum ctl_exit ctl_pause_service(struct ctl *c)
{
        struct waiting w = waiting_begin(c, KEEP_TIMEOUT);
        enum ctl_exit exit_status;
        const json_t *service;

        if (c->options.force && !c->options.keep_master)
                return ctl_fail(c, CTL_USAGE, "pause takes --force only with --keep-master");
        if (c->options.dry_run)
                return try_pause(c);
        if (!c->options.keep_master) {
                exit_status = order_send(c, "pause", "is paused");
                if (exit_status == CTL_YES && !c->options.json)
                        fputs("failoverctl: warning: the master shuts down until the resume if its failoverd stops or loses the quorum; --keep-master avoids that\n",
                              stderr);
                return exit_status;
        }
        exit_status = pause_keep_master(c, c->options.force);
        if (exit_status != CTL_YES)
                return exit_status;
        ctl_on_interrupt("the service stays paused; to end that, run: failoverctl resume %s",
                         w.service);
        if (!waiting_until(&w, is_kept, NULL))
                return waiting_end(&w, CTL_TIMED_OUT, PAUSE_NOT_KEPT);
        service = ctl_service_in(c->status.body, w.service);
        if (caveat_of(service))
                fprintf(stderr, "failoverctl: warning: %s\n", caveat_of(service));
        return waiting_end(&w, CTL_YES, "paused; the master continues even without a quorum");
}

/* Scripts are warned, not asked. */
static void describe_master_is_off(struct plan *p)
{
        fputs("failoverctl: warning: if the master is still running, even without failoverd, there will be two masters\n"
              "failoverctl: warning: a standby that takes over lacks all commits that it has not received, "
              "regardless of max_loss\n",
              stderr);
        plan_step(p, "stop waiting for the master, so that a standby can take over");
        if (isatty(STDIN_FILENO))
                plan_risk(p, LOSS);
        p->question = "Is the master's machine off, and do you accept that loss?";
}

static bool has_stepped_down(const json_t *service, const char *master)
{
        const json_t *node = ctl_node_in(service, master);

        return !problems_node_is_silent(service, node) && is_at(node, "role", "standby");
}

/*
 * A kept master whose failoverd is stopped looks just like a dead one. The member objects too, but a
 * hazard gives the standby time to notice a death.
 */
static void find_live_master(struct plan *p, const json_t *service)
{
        const char *master = text_at(service, "holder");
        const json_t *node;
        size_t i;

        if (!bool_at(service, "master_kept") || has_stepped_down(service, master))
                return;
        json_array_foreach(value_at(service, "nodes"), i, node)
                if (problems_streams_from_master(service, node))
                        plan_hazard(p, "%s still streams from %s, so there would be two masters",
                                    text_at(node, "node"), master);
}

enum ctl_exit ctl_resume_service(struct ctl *c)
{
        char url[CTL_URL_SIZE];
        struct plan plan = { .c = c, .order = url };
        enum ctl_exit exit_status;

        exit_status = c->options.master_is_off ? plan_make(&plan, find_live_master) : CTL_YES;
        if (exit_status != CTL_YES)
                return exit_status;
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
