/*
 * restart --all: the standbys one after the other, then the master, so that clients pause once. A standby cannot
 * lower a limit such as max_connections before its master has, and is then restarted again. Each order goes
 * through the store, and so needs no credentials for other members.
 */
#include <string.h>

#include "daemon/failoverctl/procedure/procedure.h"
#include "election/base/status/facts.h"
#include "election/base/words.h"

#define RESTART_TIMEOUT (3600 * USEC_PER_SEC) /* of one node, with its checkpoint */
#define RETURN_TIMEOUT (60 * USEC_PER_SEC) /* until a restarted standby is fit again */
#define RESUME_WITHIN (3600 * USEC_PER_SEC) /* after that, a repeated command starts over */

/* Scripts get one line, or one object, for each node. */
static enum ctl_exit tell(struct run *r, enum ctl_exit exit_status, const char *text)
{
        const char *node = r->node[0] ? r->node : r->here;
        json_auto_t *o = json_pack("{s:s, s:b, s:s}", "node", node, "ok", exit_status == CTL_YES,
                                   "text", text);

        if (r->c->options.json)
                ctl_print_json(o);
        else if (exit_status == CTL_YES)
                printf("%s: %s\n", node, text);
        else
                fprintf(stderr, "failoverctl: %s: %s; no further node was restarted\n", node, text);
        (void)fflush(stdout); /* for people who watch */
        *(bool *)r->userdata = true;
        return exit_status;
}

static enum ctl_exit tell_end(struct run *r, enum ctl_exit exit_status, const char *text)
{
        bool has_told = *(bool *)r->userdata;

        if (exit_status != CTL_YES)
                return tell(r, exit_status, text);
        return has_told ? CTL_YES : tell(r, CTL_YES, "the restart of all nodes is complete");
}

/* NULL for a standby that is restarted. */
static const char *why_skipped(const json_t *service, const json_t *node)
{
        if (problems_node_is_silent(service, node))
                return "skipped, because failoverd does not answer there";
        if (has_value(node, "delay_ms"))
                return "skipped, because it is a delayed standby";
        if (bool_at(node, "other_database") || is_at(node, "database", "absent"))
                return "skipped, because it is not cloned yet";
        return NULL;
}

/* Whether one of the settings that a standby cannot have lower than its master needs a restart. */
static bool awaits_limit(const json_t *node)
{
        static const char *const limits[] = {
                "max_connections", "max_locks_per_transaction", "max_prepared_transactions",
                "max_wal_senders", "max_worker_processes",
        };
        char list[FACT_TEXT_SIZE], *rest = list;
        const char *name;

        words_print(list, sizeof(list), "%s", text_at(node, "pending_restart"));
        if (words_are_cut(list))
                return true; /* the rest may have one */
        while ((name = strsep(&rest, ", ")))
                for (size_t i = 0; i < sizeof(limits) / sizeof(limits[0]); i++)
                        if (strcmp(name, limits[i]) == 0)
                                return true;
        return false;
}

/* --- Whether to begin */

static enum step_state admit(struct run *r)
{
        waiting_for_cluster(&r->waiting, false);
        if (!run_fetch(r) || (bool_at(r->service, "database") && has_text(r->service, "holder")))
                return STEP_READY;
        return run_end_told(
                r,
                ctl_fail(
                        r->c, CTL_REFUSED,
                        "%s is not a database service, or has no master; see \"failoverctl status\"",
                        r->waiting.service));
}

static void find_hazards(struct plan *p, const json_t *service)
{
        const json_t *node;
        size_t i;

        plan_consult(p, (struct hazard_order){ .verb = "restart-all" });
        json_array_foreach(value_at(service, "nodes"), i, node)
                if (why_skipped(service, node))
                        plan_step(p, "%s is %s", text_at(node, "node"), why_skipped(service, node));
}

static void assess(struct run *r, struct plan *p)
{
        find_hazards(p, r->service);
        (void)json_object_set_new(r->notes, "was_protected",
                                  json_boolean(bool_at(r->service, "replication.protected")));
        (void)json_object_set(r->notes, "master", value_at(r->service, "holder"));
}

/* Since the interruption, the settings may have changed again, and so may the master. */
static void resume(struct run *r)
{
        int64_t passed = integer_at(r->status, "time_ms") - integer_at(r->notes, "ordered_ms");
        bool is_stale = has_text(r->service, "holder") &&
                        (passed > (int64_t)(RESUME_WITHIN / USEC_PER_MSEC) ||
                         !is_at(r->service, "holder", text_at(r->notes, "master")));
        const json_t *node;
        size_t i;

        json_array_foreach(value_at(r->service, "nodes"), i, node)
                if (is_stale || (has_text(node, "pending_restart") && !awaits_limit(node)))
                        run_undo_mark(r, "restart", text_at(node, "node"));
        if (!is_stale)
                return;
        (void)json_object_del(r->notes, "may_lower"); /* if it is there */
        (void)json_object_del(r->notes, "ordered");
        (void)json_object_set(r->notes, "master", value_at(r->service, "holder"));
}

/* --- The steps */

static const json_t *node_of(const struct run *r)
{
        return ctl_node_in(r->service, r->node);
}

/* A node that falls silent during its restart is a failure, and is not skipped. */
static bool is_skipped(const struct run *r)
{
        return why_skipped(r->service, node_of(r)) && !is_at(r->notes, "ordered", r->node);
}

static bool is_restarted(const struct run *r)
{
        return !is_skipped(r);
}

static enum step_state look_skipped(struct run *r)
{
        (void)tell(r, CTL_YES, why_skipped(r->service, node_of(r)));
        return STEP_DONE;
}

/* The key of the order has a new index once that has been sent. */
static enum step_state look_restarted(struct run *r)
{
        const json_t *restart = value_at(r->service, "restart"), *node = node_of(r);
        bool is_back = bool_at(node, "healthy") &&
                       (bool_at(node, "streaming") || is_at(r->service, "holder", r->node));

        if (!r->has_acted && (!r->is_begun || !is_at(r->notes, "ordered", r->node) ||
                              !is_at(restart, "node", r->node) ||
                              integer_at(restart, "index") <= integer_at(r->notes, "index"))) {
                (void)json_object_update_new(
                        r->notes, json_pack("{s:s, s:O, s:I}", "ordered", r->node, "ordered_ms",
                                            value_at(r->status, "time_ms"), "index",
                                            (json_int_t)integer_at(restart, "index")));
                return STEP_READY;
        }
        if (!is_at(restart, "node", r->node))
                return run_end(
                        r, CTL_NO,
                        "no answer; check that failoverd runs there and has the same version");
        if (problems_node_is_silent(r->service, node))
                return run_end(r, CTL_NO, "failoverd has stopped answering there");
        if (is_at(restart, "stage", "failed"))
                return run_end(r, CTL_NO, "%s", text_at(restart, "text"));
        if (!is_at(restart, "stage", "ok"))
                return STEP_WAITS;
        if (is_back) {
                (void)tell(r, CTL_YES, text_at(restart, "text"));
                return STEP_DONE;
        }
        if (r->deadline > ctl_now() + RETURN_TIMEOUT)
                r->deadline = ctl_now() + RETURN_TIMEOUT;
        return run_wait(r, "%s has restarted, but is not fit yet", r->node);
}

static enum ctl_exit send_order(struct run *r)
{
        char url[CTL_URL_SIZE];

        order_url(url, r->waiting.service, "restart");
        ctl_url_add(url, "to", r->node);
        if (r->waiting.c->options.force)
                ctl_url_add(url, "force", "true");
        return run_post(r, url);
}

static bool was_protected(const struct run *r)
{
        return bool_at(r->notes, "was_protected");
}

/* A standby that has restarted cannot take over until it is synchronous again. */
static enum step_state look_protected(struct run *r)
{
        if (bool_at(r->service, "replication.protected"))
                return STEP_DONE;
        return run_wait(r, "no standby has become synchronous again");
}

/* A new master has not been checked for this, and the old one has not been restarted in its turn. */
static enum step_state look_same_master(struct run *r)
{
        words_print(r->node, sizeof(r->node), "%s", text_at(r->notes, "master"));
        return run_end(r, CTL_NO, "it is no longer the master");
}

/* The standbys may have taken long, so the checks are made again. */
static enum step_state look_at_master(struct run *r)
{
        struct plan plan = { .c = r->c };
        enum ctl_exit exit_status;

        if (r->is_begun && is_at(r->notes, "ordered", r->node))
                return look_restarted(r);
        exit_status = plan_make(&plan, find_hazards);
        if (exit_status != CTL_YES)
                return run_end_told(r, exit_status);
        if (!run_fetch(r))
                return STEP_WAITS;
        if (!is_at(r->service, "holder", r->node))
                return look_same_master(r);
        if (plan.hazard[0] && !r->c->options.force)
                return run_end(r, CTL_NO, "%s", plan.hazard);
        (void)json_object_set_new(
                r->notes, "may_lower",
                json_boolean(has_value(node_of(r), "settings") && awaits_limit(node_of(r))));
        return look_restarted(r);
}

static bool has_other_master(const struct run *r)
{
        const char *master = text_at(r->notes, "master");

        return has_text(r->service, "holder") && !is_at(r->service, "holder", master) &&
               !has_value(r->notes,
                          "may_lower"); /* which is noted as the master's restart begins */
}

static bool may_be_lowered(const struct run *r)
{
        return bool_at(r->notes, "may_lower") && is_restarted(r);
}

/* It takes a probe of the standby's settings that is newer than the master's restart. */
static enum step_state look_lowered(struct run *r)
{
        const json_t *node = node_of(r), *probe = value_at(node, "proofs.settings");
        int64_t passed;

        if (!has_value(r->notes, "lowered_ms"))
                (void)json_object_set(r->notes, "lowered_ms", value_at(r->status, "time_ms"));
        if (r->is_begun && is_at(r->notes, "ordered", r->node))
                return look_restarted(r);
        passed = integer_at(r->status, "time_ms") - integer_at(r->notes, "lowered_ms");
        if (!bool_at(node, "streaming") || is_at(probe, "state", "pending") ||
            integer_at(probe, "age_ms") >= passed)
                return passed < (int64_t)(RETURN_TIMEOUT / USEC_PER_MSEC) ? STEP_WAITS : STEP_DONE;
        if (!awaits_limit(node))
                return STEP_DONE;
        r->is_begun = false;
        return look_restarted(r);
}

/* clang-format off */
static const struct step steps[] = {
        { "same",    NULL,         .applies = has_other_master, .look = look_same_master },
        { "restart", NULL,         STEP_ON_STANDBYS, is_skipped,   look_skipped, .limit = 0 },
        { "restart", RESTART_TEXT, STEP_ON_STANDBYS, is_restarted, look_restarted, send_order, .limit = RESTART_TIMEOUT },
        { "protect", "wait until a standby is synchronous again", STEP_ON_MASTER, was_protected, look_protected,
          .limit = RETURN_TIMEOUT },
        { "restart", RESTART_TEXT "; clients pause", STEP_ON_MASTER, NULL, look_at_master, send_order, .limit = RESTART_TIMEOUT },
        { "lower",   "restart the database on {node} again, if it waits to lower a limit", STEP_ON_STANDBYS, may_be_lowered,
          look_lowered, send_order, .limit = RESTART_TIMEOUT },
};
/* clang-format on */

const struct procedure restart_all = { "restart-all",       "restart {service} --all",
                                       STEPS(steps),        .covers_service = true,
                                       .is_anywhere = true, .admit = admit,
                                       .assess = assess,    .resume = resume,
                                       .tell_end = tell_end };

enum ctl_exit ctl_restart_all(struct ctl *c)
{
        bool has_told = false;

        return procedure_run(c, &restart_all, &has_told);
}
