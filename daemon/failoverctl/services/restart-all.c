/*
 * restart --all: the standbys one after the other, then the master, so that clients pause once. A standby cannot
 * lower a limit such as max_connections before its master has, and is then restarted again. Each order goes
 * through the store, and so needs no credentials for other members.
 */
#include <string.h>

#include "daemon/failoverctl/ctl.h"
#include "daemon/problems/problems.h"

#define POLL_INTERVAL (100 * USEC_PER_MSEC)
#define RESTART_TIMEOUT (3600 * USEC_PER_SEC) /* of one node, with its checkpoint */
#define RETURN_TIMEOUT (60 * USEC_PER_SEC) /* until a restarted standby is fit again */

/* NULL if the member here does not answer, or has no such service. It lives as long as @ret_answer. */
static const json_t *ask_service(struct ctl *c, struct ctl_answer *ret_answer)
{
        ctl_ask_one(c, 0, &(struct ctl_question){ .path = "/v1/status" }, ret_answer);
        return ctl_find(json_object_get(ret_answer->body, "services"), "name",
                        c->options.arguments[0]);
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
        const json_t *node = ctl_find(json_object_get(service, "nodes"), "node", name);
        const char *stage = ctl_string(restart, "stage");
        bool is_back = ctl_bool(node, "healthy") &&
                       (ctl_bool(node, "streaming") ||
                        strcmp(ctl_string(service, "holder"), name) == 0);

        if (strcmp(ctl_string(restart, "node"), name) != 0)
                *ret = tell(c, name, CTL_NO,
                            "no answer; check that failoverd runs there and has the same version");
        else if (strcmp(stage, "failed") == 0)
                *ret = tell(c, name, CTL_NO, ctl_string(restart, "text"));
        else if (strcmp(stage, "ok") == 0 && is_back)
                *ret = tell(c, name, CTL_YES, ctl_string(restart, "text"));
        else if (strcmp(stage, "ok") == 0 && *deadline > ctl_now() + RETURN_TIMEOUT)
                *deadline = ctl_now() + RETURN_TIMEOUT;
        return *ret != CTL_TIMED_OUT;
}

static enum ctl_exit restart_one(struct ctl *c, const char *name)
{
        usec_t deadline = ctl_now() + (c->options.timeout ? c->options.timeout : RESTART_TIMEOUT);
        char url[CTL_URL_SIZE] = "/v1/services/";
        enum ctl_exit exit_status;
        struct ctl_answer a;

        ctl_url_append(url, c->options.arguments[0], false);
        ctl_url_append(url, "/restart", true);
        ctl_url_add(url, "to", name);
        ctl_ask_one(c, 0, &(struct ctl_question){ .method = CTL_POST, .path = url }, &a);
        exit_status = a.status == 202 ? CTL_YES : ctl_complain(c, &a);
        ctl_answer_done(&a);
        if (exit_status != CTL_YES)
                return exit_status;
        exit_status = CTL_TIMED_OUT;
        while (ctl_now() < deadline) {
                const json_t *service = ask_service(c, &a);
                bool has_ended = service && look(c, service, name, &deadline, &exit_status);

                ctl_answer_done(&a);
                if (has_ended)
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
        if (ctl_has(node, "delay_ms"))
                return "skipped, because it is a delayed standby";
        if (ctl_bool(node, "other_database") || strcmp(ctl_string(node, "database"), "absent") == 0)
                return "skipped, because it is not cloned yet";
        return NULL;
}

/* The five limits of a standby all begin like this. */
static bool awaits_limit(const json_t *node)
{
        return strstr(ctl_string(node, "pending_restart"), "max_") != NULL;
}

/* Whether that still holds by a probe of @name that is newer than @since, while it streams. */
static bool still_awaits_limit(struct ctl *c, const char *name, usec_t since)
{
        usec_t deadline = ctl_now() + RETURN_TIMEOUT;
        bool awaits = false, is_known = false;

        while (!is_known && ctl_now() < deadline) {
                usec_t passed = ctl_now() - since;
                struct ctl_answer a;
                const json_t *node = ctl_find(json_object_get(ask_service(c, &a), "nodes"), "node",
                                              name);
                const json_t *probe = json_object_get(json_object_get(node, "proofs"), "settings");

                is_known = ctl_bool(node, "streaming") &&
                           strcmp(ctl_string(probe, "state"), "pending") != 0 &&
                           (usec_t)ctl_number(probe, "age_ms") * USEC_PER_MSEC < passed;
                awaits = is_known && awaits_limit(node);
                ctl_answer_done(&a);
                if (!is_known)
                        ctl_pause(POLL_INTERVAL);
        }
        return awaits;
}

static enum ctl_exit restart_master(struct ctl *c, const char *master)
{
        struct ctl_answer a;
        const json_t *service = ask_service(c, &a);
        const json_t *nodes = json_object_get(service, "nodes"), *node;
        const json_t *before = ctl_find(nodes, "node", master);
        bool may_lower = ctl_has(before, "settings") && awaits_limit(before);
        enum ctl_exit exit_status = restart_one(c, master);
        usec_t since = ctl_now();
        size_t i;

        json_array_foreach(nodes, i, node) {
                const char *name = ctl_string(node, "node");

                if (exit_status == CTL_YES && may_lower && node != before &&
                    !why_skipped(service, node) && still_awaits_limit(c, name, since))
                        exit_status = restart_one(c, name);
        }
        ctl_answer_done(&a);
        return exit_status;
}

static bool is_protected(const json_t *service)
{
        return ctl_bool(json_object_get(service, "replication"), "protected");
}

/* A standby that has restarted cannot take over until it is synchronous again. */
static bool await_protection(struct ctl *c)
{
        for (usec_t deadline = ctl_now() + RETURN_TIMEOUT; ctl_now() < deadline;
             ctl_pause(POLL_INTERVAL)) {
                struct ctl_answer a;
                bool is_done = is_protected(ask_service(c, &a));

                ctl_answer_done(&a);
                if (is_done)
                        return true;
        }
        return false;
}

static enum ctl_exit restart_each(struct ctl *c, const json_t *service)
{
        const char *master = ctl_string(service, "holder");
        const json_t *node;
        size_t i;

        if (!ctl_bool(service, "database") || master[0] == '\0') {
                fprintf(stderr,
                        "failoverctl: %s is not a database service, or has no master; see \"failoverctl status\"\n",
                        c->options.arguments[0]);
                return CTL_REFUSED;
        }
        json_array_foreach(json_object_get(service, "nodes"), i, node) {
                const char *name = ctl_string(node, "node");
                enum ctl_exit exit_status = CTL_YES;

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
        return restart_master(c, master);
}

enum ctl_exit ctl_restart_all(struct ctl *c)
{
        struct ctl_answer a;
        const json_t *service = ask_service(c, &a);
        enum ctl_exit exit_status = a.status == 200 ? restart_each(c, service)
                                                    : ctl_complain(c, &a);

        ctl_answer_done(&a);
        return exit_status;
}
