/* bootstrap, restore, clone, restart. The end of their step shows in the status of this node. */
#include <string.h>

#include "daemon/failoverctl/machine/disown.h"
#include "daemon/failoverctl/orders/orders.h"
#include "daemon/problems/problems.h"

#define ADMISSION_MAX (10 * USEC_PER_SEC) /* until the master's database lets a new member in */
#define UNHEALTHY_MAX (10 * USEC_PER_SEC) /* of a restarted standby that is no longer rejoining */

static int64_t step_number(const json_t *service)
{
        return integer_at(service, "step_here.number");
}

/* Whether @service is as it was ordered; the text for people is written into @text. */
typedef bool is_set_up(const json_t *status, const json_t *service, char text[static 256]);

bool setup_is_master_here(const json_t *status, const json_t *service, char text[static 256])
{
        const char *here = text_at(status, "node");

        (void)snprintf(text, 256, "%s is the %s %s", here,
                       bool_at(service, "standby_cluster") ? "leader of the standby cluster"
                                                           : "master of",
                       text_at(service, "name"));
        return is_at(service, "holder", here) &&
               is_at(ctl_node_in(service, here), "state", "master");
}

static bool is_recovered_here(const json_t *status, const json_t *service, char text[static 256])
{
        (void)status;
        (void)snprintf(text, 256,
                       "to make this database the master, run: failoverctl restore %s --open",
                       text_at(service, "name"));
        return true;
}

static bool is_streaming_here(const json_t *status, const json_t *service, char text[static 256])
{
        const char *here = text_at(status, "node");
        const json_t *node = ctl_node_in(service, here);

        (void)snprintf(text, 256, "%s streams from %s", here, text_at(node, "upstream"));
        return bool_at(node, "streaming") && bool_at(node, "healthy");
}

static bool is_restarted_here(const json_t *status, const json_t *service, char text[static 256])
{
        const json_t *step = json_object_get(service, "step_here");
        const char *here = text_at(status, "node"), *master = text_at(service, "holder");
        const json_t *node = ctl_node_in(service, here);
        bool follows = master[0] && strcmp(master, here) != 0;

        (void)snprintf(text, 256, "the database on %s has restarted: %s", here,
                       text_at(step, "text"));
        return !follows || (bool_at(node, "streaming") && bool_at(node, "healthy"));
}

/* A step has ended since the order, and not just one that had to make way for it. */
static bool has_ended(const struct waiting *w, const json_t *service)
{
        bool is_ours = !w->step || is_at(service, "step_here.name", w->step);

        return step_number(service) > w->before + (is_ours ? 0 : 1);
}

/* Without that, all may be as it was before the order. */
static bool has_succeeded(const struct waiting *w, const json_t *service)
{
        return has_ended(w, service) && bool_at(service, "step_here.ok");
}

/* The step itself has ended, and badly. */
static bool has_failed(const struct waiting *w, const json_t *service, char text[static 256])
{
        const json_t *step = json_object_get(service, "step_here");

        if (!has_ended(w, service) || bool_at(step, "ok"))
                return false;
        (void)snprintf(text, 256, "%s failed: %s", w->command ? w->command : text_at(step, "name"),
                       text_at(step, "text"));
        return true;
}

/* The restart is over, but waiting will not make the standby healthy. */
static bool stays_unhealthy(struct waiting *w, const json_t *status, const json_t *service,
                            char text[static 256])
{
        const char *here = text_at(status, "node");
        const json_t *node = ctl_node_in(service, here);
        const char *reason = text_at(node, "reason");

        if (!has_succeeded(w, service) || !is_at(node, "database", "running") ||
            bool_at(node, "healthy") || problems_node_has(node, CONDITION_REJOINING)) {
                w->unhealthy_since = 0;
                return false;
        }
        if (w->unhealthy_since == 0)
                w->unhealthy_since = ctl_now();
        (void)snprintf(text, 256, "the database on %s has restarted, but is unhealthy%s%s", here,
                       reason[0] ? ": " : "", reason);
        return ctl_now() - w->unhealthy_since >= UNHEALTHY_MAX;
}

/* What the agent here has said since the last look; only counted, unless @show. */
static void hear_agent(struct waiting *w, bool show)
{
        char url[CTL_URL_SIZE];
        struct ctl_answer a;
        const json_t *line;
        size_t i;

        order_url(url, w->service, "progress");
        order_ask(w->c, CTL_GET, url, &a);
        json_array_foreach(json_object_get(a.body, "lines"), i, line) {
                if (integer_at(line, "number") <= w->said)
                        continue;
                w->said = integer_at(line, "number");
                if (!show || w->c->options.json)
                        continue;
                if (bool_at(line, "passing")) {
                        waiting_show_figure(w, text_at(line, "text"));
                } else {
                        waiting_begin_line(w);
                        puts(text_at(line, "text"));
                }
        }
        (void)fflush(stdout); /* for people who watch */
        ctl_answer_done(&a);
}

static enum ctl_exit follow_set_up(struct waiting *w, const char *url, is_set_up *is_done)
{
        char text[256];

        for (; !waiting_is_late(w); ctl_pause(POLL_INTERVAL)) {
                const json_t *service = waiting_fetch(w), *status = w->c->status.body;

                hear_agent(w, true);
                waiting_show_progress(w, service);
                if (!service)
                        continue;
                if (w->started != 0 && integer_at(status, "started_ms") != w->started)
                        return waiting_end(
                                w, CTL_UNKNOWN,
                                "failoverd has restarted here; see \"failoverctl status\", and repeat the command if necessary");
                if (has_succeeded(w, service) && is_done(status, service, text))
                        return waiting_end(w, CTL_YES, text);
                if (has_failed(w, service, text) && ctl_now() < w->retries_until) {
                        enum ctl_exit exit_status;

                        w->before = step_number(service);
                        ctl_pause(USEC_PER_SEC);
                        exit_status = order_post(w->c, url);
                        if (exit_status != CTL_YES)
                                return exit_status;
                }
                if (has_failed(w, service, text) ||
                    (is_done == is_restarted_here && stays_unhealthy(w, status, service, text)))
                        return waiting_end(w, CTL_NO, text);
        }
        return waiting_end_late(w);
}

static void describe_first(struct plan *p, const json_t *service)
{
        const struct ctl_options *o = &p->c->options;
        const char *here = text_at(p->c->status.body, "node");

        if (o->initdb)
                plan_step(p, "create a new database on %s", here);
        else if (o->open)
                plan_step(p, "end the recovery on %s", here);
        else if (o->adopt)
                plan_step(p, "set up the database on %s for replication%s", here,
                          o->restart ? ", and restart it if its settings need that" : "");
        else
                plan_step(p, "replace the database on %s with a clone of the upstream", here);
        plan_step(p, "give the lease and the addresses to %s", here);
        plan_step(p, "shut down the service's writable databases on other nodes");
        if (o->open)
                plan_step(p, "resume the service, and rewind or clone its standbys");
        elsewhere_find_risk(p, service, here);
}

static void describe_recovery(struct plan *p, const json_t *service)
{
        const char *here = text_at(p->c->status.body, "node");

        if (is_at(service, "holder", here))
                plan_step(p, "give up the lease and the addresses");
        plan_step(p, "recover the backup on %s to its target, and keep it read-only", here);
}

static void describe_clone(struct plan *p, const json_t *service)
{
        const char *here = text_at(p->c->status.body, "node");
        const json_t *own = ctl_node_in(service, here), *node;
        bool has_other = false;
        size_t i;

        json_array_foreach(value_at(service, "nodes"), i, node)
                has_other |= node != own && bool_at(node, "streaming") &&
                             !problems_node_is_silent(service, node) &&
                             !problems_node_has(node, CONDITION_NEVER_SYNCHRONOUS);
        if (is_at(service, "replication.mode", "strict") && bool_at(own, "synchronous") &&
            bool_at(own, "streaming") && !has_other)
                plan_hazard(
                        p,
                        "with replication = strict, all commits would wait until %s is a standby again",
                        here);
        plan_step(p, "copy the database of %s to %s", text_at(service, "holder"), here);
        if (!is_at(own, "database", "absent"))
                plan_step(p, "replace the database on %s with the copy", here);
        plan_step(p, "start the copy as a standby");
}

static void describe_restart(struct plan *p, const json_t *service)
{
        const char *here = text_at(p->c->status.body, "node");

        /* A real restart reads the files as they are now. */
        if (p->c->options.dry_run)
                plan_avoid(p, here, PROBLEM_SETTINGS_INVALID);
        restart_describe_node(p, service, here);
}

struct set_up_kind {
        const char *verb;
        void (*describe)(struct plan *p, const json_t *service);
        is_set_up *is_done;
        struct need (*need)(const struct ctl *c, const json_t *service); /* or NULL */
};

static const struct set_up_kind first = { "bootstrap", describe_first, setup_is_master_here,
                                          need_of_bootstrap };
static const struct set_up_kind recovery = { "bootstrap", describe_recovery, is_recovered_here,
                                             NULL };
static const struct set_up_kind cloning = { "clone", describe_clone, is_streaming_here,
                                            need_of_clone };
static const struct set_up_kind restart = { "restart", describe_restart, is_restarted_here, NULL };

static enum ctl_exit set_up(struct ctl *c, const struct set_up_kind *kind, const char *method)
{
        struct waiting w = waiting_begin(c, SETUP_TIMEOUT);
        enum ctl_exit exit_status;
        char url[CTL_URL_SIZE];
        struct plan plan = { .c = c, .order = url };

        w.step = kind == &cloning ? "clone" : NULL;
        w.command = kind == &recovery || c->options.open ? "restore" : NULL;
        w.needs_positions = method != NULL;
        order_url_by_options(url, c, kind->verb);
        if (method)
                ctl_url_add(url, "method", method);
        if (c->options.yes)
                ctl_url_add(url, "confirmed", "true");
        w.changed = json_false();
        if (kind->need && !need_await(&w, kind->need, &exit_status))
                return exit_status;
        waiting_for_cluster(&w);
        exit_status = plan_make(&plan, kind->describe);
        if (exit_status == CTL_YES && c->options.dry_run && method &&
            strcmp(method, "adopt") == 0 && ctl_adoption_needs_restart(c))
                return ctl_fail(
                        c, CTL_NO,
                        "the server must be restarted once for its settings: repeat with --restart");
        if (exit_status != CTL_YES || !plan_approve(&plan, &exit_status))
                return exit_status;
        w.before = step_number(waiting_fetch(&w));
        w.started = integer_at(c->status.body, "started_ms");
        w.changed = json_true();
        w.retries_until = kind == &cloning && w.has_waited ? ctl_now() + ADMISSION_MAX : 0;
        hear_agent(&w, false);
        exit_status = order_post(c, url);
        if (exit_status == CTL_YES)
                exit_status = follow_set_up(&w, url, kind->is_done);
        if (exit_status == CTL_YES)
                disown_relieve_unit(c, kind != &restart);
        return exit_status;
}

/* The reason of a failure is one thing; there may be more. */
static enum ctl_exit point_to_preflight(const struct ctl *c, enum ctl_exit exit_status)
{
        if (exit_status == CTL_NO && !c->options.json)
                fprintf(stderr,
                        "failoverctl: to see all that is missing here, run: failoverctl preflight %s\n",
                        c->options.arguments[0]);
        return exit_status;
}

enum ctl_exit ctl_bootstrap(struct ctl *c)
{
        if (c->options.standby ? c->options.initdb || c->options.restart
                               : c->options.initdb == c->options.adopt) {
                fputs("failoverctl: give either --initdb or --adopt, or else --standby with or without --adopt\n",
                      stderr);
                return CTL_USAGE;
        }
        if (c->options.standby)
                return set_up(c, &first, c->options.adopt ? "follow-adopt" : "follow-clone");
        return point_to_preflight(c, set_up(c, &first,
                                            c->options.initdb    ? "initdb"
                                            : c->options.restart ? "adopt-restart"
                                                                 : "adopt"));
}

enum ctl_exit ctl_restore(struct ctl *c)
{
        const json_t *service;
        enum ctl_exit exit_status;

        if (!c->options.open)
                return set_up(c, &recovery, "recover");
        exit_status = set_up(c, &first, "adopt-recovered");
        if (exit_status != CTL_YES || c->options.dry_run)
                return exit_status;
        /* Until a renewal has recorded the new timeline, a failover could choose a standby and undo the restore. */
        service = ctl_service_in(ctl_fetch_status_here(c), c->options.arguments[0]);
        ctl_pause((usec_t)integer_at(service, "ttl_ms") * USEC_PER_MSEC / 2);
        return order_send(c, "resume",
                          c->options.json ? NULL : "is resumed, and its standbys are rejoining");
}

enum ctl_exit ctl_clone(struct ctl *c)
{
        return point_to_preflight(c, set_up(c, &cloning, NULL));
}

enum ctl_exit ctl_restart(struct ctl *c)
{
        enum ctl_exit exit_status = ctl_ask_for_service(c);

        if (exit_status != CTL_YES)
                return exit_status;
        return c->options.all ? ctl_restart_all(c) : set_up(c, &restart, NULL);
}
