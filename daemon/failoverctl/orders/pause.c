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

static void describe_pause(struct plan *p, const json_t *service)
{
        const struct ctl_options *o = &p->c->options;
        const char *master = !o->keep_master ? NULL : o->force ? "alone" : "keep";

        (void)service;
        plan_consult(p, (struct hazard_order){ .verb = "pause", .master = master });
        if (o->json && !master)
                p->notes[0] = '\0'; /* advice for people, on every pause */
        plan_step(p, "turn automatic failover and repairs off");
        if (master)
                plan_step(
                        p,
                        "let the master serve without a quorum, and while its failoverd is stopped");
}

static bool approve_pause(struct ctl *c, enum ctl_exit *ret)
{
        char url[CTL_URL_SIZE];
        struct plan plan = { .c = c, .order = url };

        order_url(url, c->options.arguments[0], "pause");
        if (c->options.keep_master)
                ctl_url_add(url, "master", c->options.force ? "alone" : "keep");
        *ret = plan_make(&plan, describe_pause);
        return *ret == CTL_YES && plan_approve(&plan, ret);
}

enum ctl_exit ctl_pause_service(struct ctl *c)
{
        struct waiting w = waiting_begin(c, KEEP_TIMEOUT);
        enum ctl_exit exit_status;

        if (c->options.force && !c->options.keep_master)
                return ctl_fail(c, CTL_USAGE, "pause takes --force only with --keep-master");
        if (!approve_pause(c, &exit_status))
                return exit_status;
        if (!c->options.keep_master)
                return order_send(c, "pause", "is paused");
        exit_status = pause_keep_master(c, c->options.force);
        if (exit_status != CTL_YES)
                return exit_status;
        ctl_on_interrupt("the service stays paused; to end that, run: failoverctl resume %s",
                         w.service);
        if (!waiting_until(&w, is_kept, NULL))
                return waiting_end(&w, CTL_TIMED_OUT, PAUSE_NOT_KEPT);
        return waiting_end(&w, CTL_YES, "paused; the master continues even without a quorum");
}

/* While there is a hazard, plan_make() gives a standby the time to notice the death of its master. */
static void describe_master_is_off(struct plan *p, const json_t *service)
{
        (void)service;
        plan_consult(p, (struct hazard_order){ .verb = "resume", .master = "off" });
        plan_step(p, "stop waiting for the master, so that a standby can take over");
        if (!isatty(STDIN_FILENO))
                p->risk[0] = '\0'; /* scripts are warned, not asked */
        p->question = "Is the master's machine off, and do you accept that loss?";
}

enum ctl_exit ctl_resume_service(struct ctl *c)
{
        char url[CTL_URL_SIZE];
        struct plan plan = { .c = c, .order = url };
        enum ctl_exit exit_status;

        exit_status = c->options.master_is_off ? plan_make(&plan, describe_master_is_off) : CTL_YES;
        if (exit_status != CTL_YES)
                return exit_status;
        order_url_by_options(url, c, "resume");
        plan_step(&plan, "turn automatic failover and repairs on again");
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
