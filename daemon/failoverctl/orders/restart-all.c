/*
 * restart --all: the standbys one after the other, then the master, so that clients pause once. A standby cannot
 * lower a limit such as max_connections before its master has, and is then restarted again. Each order goes
 * through the store, and so needs no credentials for other members.
 */
#include <string.h>

#include "daemon/failoverctl/orders/orders.h"
#include "daemon/problems/problems.h"
#include "election/base/status/facts.h"
#include "election/base/words.h"

#define RESTART_TIMEOUT (3600 * USEC_PER_SEC) /* of one node, with its checkpoint */
#define RETURN_TIMEOUT (60 * USEC_PER_SEC) /* until a restarted standby is fit again */

/* NULL if the member here does not answer, or has no such service. */
static const json_t *fetch_service(struct ctl *c)
{
        return ctl_service_in(ctl_fetch_status_here(c), c->options.arguments[0]);
}

static enum ctl_exit tell(const struct ctl *c, const char *node, enum ctl_exit exit_status,
                          const char *text)
{
        json_t *o = json_pack("{s:s, s:b, s:s}", "node", node, "ok", exit_status == CTL_YES, "text",
                              text);

        if (c->options.json)
                ctl_print_json(o);
        else if (exit_status == CTL_YES)
                printf("%s: %s\n", node, text);
        else
                fprintf(stderr, "failoverctl: %s: %s; no further node was restarted\n", node, text);
        (void)fflush(stdout); /* for people who watch */
        json_decref(o);
        return exit_status;
}

/* Returns whether the restart of @name has ended. @deadline moves up when only its return is left to wait for. */
static bool look(struct ctl *c, const json_t *service, const char *name, usec_t *deadline,
                 enum ctl_exit *ret)
{
        const json_t *restart = json_object_get(service, "restart");
        const json_t *node = ctl_node_in(service, name);
        const char *stage = text_at(restart, "stage");
        bool is_back = bool_at(node, "healthy") &&
                       (bool_at(node, "streaming") || is_at(service, "holder", name));

        if (!is_at(restart, "node", name))
                *ret = tell(c, name, CTL_NO,
                            "no answer; check that failoverd runs there and has the same version");
        else if (problems_node_is_silent(service, node))
                *ret = tell(c, name, CTL_NO, "failoverd has stopped answering there");
        else if (strcmp(stage, "failed") == 0)
                *ret = tell(c, name, CTL_NO, text_at(restart, "text"));
        else if (strcmp(stage, "ok") == 0 && is_back)
                *ret = tell(c, name, CTL_YES, text_at(restart, "text"));
        else if (strcmp(stage, "ok") == 0 && *deadline > ctl_now() + RETURN_TIMEOUT)
                *deadline = ctl_now() + RETURN_TIMEOUT;
        return *ret != CTL_TIMED_OUT;
}

static enum ctl_exit restart_one(struct ctl *c, const char *name)
{
        usec_t deadline = ctl_now() + (c->options.timeout ? c->options.timeout : RESTART_TIMEOUT);
        char url[CTL_URL_SIZE];
        enum ctl_exit exit_status;

        order_url(url, c->options.arguments[0], "restart");
        ctl_url_add(url, "to", name);
        exit_status = order_post(c, url);
        if (exit_status != CTL_YES)
                return exit_status;
        exit_status = CTL_TIMED_OUT;
        while (ctl_now() < deadline) {
                const json_t *service = fetch_service(c);

                if (service && look(c, service, name, &deadline, &exit_status))
                        return exit_status;
                ctl_pause(POLL_INTERVAL);
        }
        return tell(c, name, CTL_TIMED_OUT, "timed out; see \"failoverctl status\"");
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

/* Whether that still holds by a probe of @name that is newer than @since, while it streams. */
static bool still_awaits_limit(struct ctl *c, const char *name, usec_t since)
{
        usec_t deadline = ctl_now() + RETURN_TIMEOUT;

        for (; ctl_now() < deadline; ctl_pause(POLL_INTERVAL)) {
                usec_t passed = ctl_now() - since;
                const json_t *node = ctl_node_in(fetch_service(c), name);
                const json_t *probe = value_at(node, "proofs.settings");

                if (bool_at(node, "streaming") && !is_at(probe, "state", "pending") &&
                    (usec_t)integer_at(probe, "age_ms") * USEC_PER_MSEC < passed)
                        return awaits_limit(node);
        }
        return false;
}

static enum ctl_exit restart_master(struct ctl *c, const char *master)
{
        json_t *service = json_deep_copy(fetch_service(c)); /* outlives the next status */
        const json_t *nodes = json_object_get(service, "nodes"), *node;
        const json_t *before = find_by(nodes, "node", master);
        bool may_lower = has_value(before, "settings") && awaits_limit(before);
        enum ctl_exit exit_status = restart_one(c, master);
        usec_t since = ctl_now();
        size_t i;

        json_array_foreach(nodes, i, node) {
                const char *name = text_at(node, "node");

                if (exit_status == CTL_YES && may_lower && node != before &&
                    !why_skipped(service, node) && still_awaits_limit(c, name, since))
                        exit_status = restart_one(c, name);
        }
        json_decref(service);
        return exit_status;
}

static bool is_protected(const json_t *service)
{
        return bool_at(service, "replication.protected");
}

/* A standby that has restarted cannot take over until it is synchronous again. */
static bool await_protection(struct ctl *c)
{
        for (usec_t deadline = ctl_now() + RETURN_TIMEOUT; ctl_now() < deadline;
             ctl_pause(POLL_INTERVAL)) {
                if (is_protected(fetch_service(c)))
                        return true;
        }
        return false;
}

void restart_describe_node(struct plan *p, const json_t *service, const char *name)
{
        plan_step(p, "check the configuration of the database on %s, and restart it%s", name,
                  is_at(service, "holder", name) ? "; clients pause" : "");
}

static void describe(struct plan *p, const json_t *service)
{
        const char *master = text_at(service, "holder");
        const json_t *node;
        size_t i;

        json_array_foreach(value_at(service, "nodes"), i, node) {
                const char *name = text_at(node, "node");

                if (problems_node_is_silent(service, node))
                        plan_hazard(
                                p,
                                "failoverd does not answer on %s, which would keep its old settings and could not take over",
                                name);
                if (why_skipped(service, node)) {
                        plan_step(p, "%s is %s", name, why_skipped(service, node));
                        continue;
                }
                plan_avoid(p, name, PROBLEM_SETTINGS_INVALID);
                plan_avoid(p, name, PROBLEM_CREDENTIALS_FAIL);
                if (!ctl_is_holder(service, node))
                        restart_describe_node(p, service, name);
        }
        restart_describe_node(p, service, master);
}

/* The standbys may have taken long, so the checks are made again. */
static enum ctl_exit check_again(struct ctl *c, const char *master)
{
        struct plan plan = { .c = c };
        enum ctl_exit exit_status = plan_make(&plan, describe);

        if (exit_status != CTL_YES)
                return exit_status;
        if (!is_at(fetch_service(c), "holder", master))
                return tell(c, master, CTL_NO, "it is no longer the master");
        return plan.hazard[0] && !c->options.force ? tell(c, master, CTL_NO, plan.hazard) : CTL_YES;
}

static enum ctl_exit restart_each(struct ctl *c, const json_t *service)
{
        const char *master = text_at(service, "holder");
        enum ctl_exit exit_status = CTL_YES;
        const json_t *node;
        size_t i;

        json_array_foreach(json_object_get(service, "nodes"), i, node) {
                const char *name = text_at(node, "node");

                if (strcmp(name, master) == 0)
                        continue;
                if (why_skipped(service, node))
                        (void)tell(c, name, CTL_YES, why_skipped(service, node));
                else
                        exit_status = restart_one(c, name);
                if (exit_status != CTL_YES)
                        return exit_status;
        }
        if (is_protected(service) && !await_protection(c))
                return tell(c, master, CTL_TIMED_OUT,
                            "not restarted, because no standby has become synchronous again");
        exit_status = check_again(c, master);
        return exit_status == CTL_YES ? restart_master(c, master) : exit_status;
}

enum ctl_exit ctl_restart_all(struct ctl *c)
{
        const char *name = c->options.arguments[0];
        struct plan plan = { .c = c };
        enum ctl_exit exit_status = plan_make(&plan, describe);
        json_auto_t *service = json_deep_copy(
                ctl_service_in(c->status.body, name)); /* outlives the next status */

        if (exit_status != CTL_YES)
                return exit_status;
        if (!bool_at(service, "database") || !has_text(service, "holder"))
                return ctl_fail(
                        c, CTL_REFUSED,
                        "%s is not a database service, or has no master; see \"failoverctl status\"",
                        name);
        return plan_approve(&plan, &exit_status) ? restart_each(c, service) : exit_status;
}
