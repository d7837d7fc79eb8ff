/* Orders that take a database away for a while: clone and restart. */
#include "daemon/hazards/internal.h"

static bool streams(const json_t *service, const json_t *node)
{
        return bool_at(node, "streaming") && !problems_node_is_silent(service, node) &&
               !is_at(service, "holder", text_at(node, "node"));
}

bool hazard_is_healthy_standby(const json_t *service, const char *name)
{
        const json_t *node = hazard_node(service, name);

        return streams(service, node) && bool_at(node, "healthy");
}

bool hazard_commits_need(const json_t *service, const char *name)
{
        const json_t *own = hazard_node(service, name), *node;
        json_int_t n_others = 0;
        size_t i;

        /* A master that is kept alone waits for nobody. */
        if (!is_at(service, "replication.mode", "strict") ||
            integer_at(service, "replication.awaited") == 0 || !bool_at(own, "synchronous") ||
            !streams(service, own))
                return false;
        json_array_foreach(value_at(service, "nodes"), i, node)
                n_others += node != own && streams(service, node) &&
                            !problems_node_has(node, CONDITION_NEVER_SYNCHRONOUS);
        return n_others + 1 == integer_at(service, "replication.awaited");
}

void hazards_of_clone(const struct hazard_case *c)
{
        if (hazard_commits_need(c->service, c->node))
                hazard_add(
                        c, HAZARD_REFUSED, "commits_wait",
                        "with replication = strict, all commits would wait until %s is a standby again",
                        c->node);
        if (hazard_is_healthy_standby(c->service, c->node))
                hazard_add(
                        c, HAZARD_WEAKER, "healthy_standby",
                        "%s is a healthy standby of %s, and cannot take over until its clone is done",
                        c->node, c->order->service);
}

/* A standby is back within seconds, so its absence matters only if clients feel it. */
static void judge_absence(const struct hazard_case *c, const char *name)
{
        if (hazard_commits_need(c->service, name))
                hazard_add(c, HAZARD_WEAKER, "commits_wait",
                           "with replication = strict, all commits wait while %s restarts", name);
}

void hazards_of_restart(const struct hazard_case *c)
{
        json_t *invalid = hazard_add_problem(c, c->node, PROBLEM_SETTINGS_INVALID);

        if (invalid) /* the restart reads the files as they are then */
                (void)json_object_set_new(invalid, "rechecked", json_true());
        judge_absence(c, c->node);
}

static bool is_skipped(const json_t *node)
{
        return has_value(node, "delay_ms") || bool_at(node, "other_database") ||
               is_at(node, "database", "absent");
}

void hazards_of_restart_all(const struct hazard_case *c)
{
        const json_t *node;
        size_t i;

        json_array_foreach(value_at(c->service, "nodes"), i, node) {
                const char *name = text_at(node, "node");

                if (problems_node_is_silent(c->service, node)) {
                        hazard_add(
                                c, HAZARD_OUTAGE, "node_silent",
                                "failoverd does not answer on %s, which would keep its old settings and could not take over",
                                name);
                } else if (!is_skipped(node)) {
                        hazard_add_problem(c, name, PROBLEM_SETTINGS_INVALID);
                        hazard_add_problem(c, name, PROBLEM_CREDENTIALS_FAIL);
                        judge_absence(c, name);
                }
        }
}
