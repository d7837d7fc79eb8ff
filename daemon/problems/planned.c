/*
 * What a restart, a switchover or an upgrade causes while it runs normally is a notice. The node that does the
 * work says how long that is the case. A problem with another cause keeps its severity.
 */
#include "daemon/problems/internal.h"

const json_t *problems_node_named(const json_t *service, const char *name)
{
        const json_t *node;
        size_t i;

        json_array_foreach(json_object_get(service, "nodes"), i, node)
                if (is_at(node, "node", name))
                        return node;
        return NULL;
}

static bool is_taking_over(const json_t *node)
{
        return is_at(node, "state", "candidate") || is_at(node, "state", "campaigning") ||
               is_at(node, "state", "promoting") || bool_at(node, "awaits_commit");
}

static bool has_reconnecting_standby(const json_t *service)
{
        const json_t *node;
        size_t i;

        json_array_foreach(json_object_get(service, "nodes"), i, node)
                if (!problems_node_is_silent(service, node) && is_at(node, "state", "standby") &&
                    is_at(node, "database", "running") && !bool_at(node, "streaming"))
                        return true;
        return false;
}

/* For a problem of the node that does the work. */
static bool is_expected_on(const json_t *problem, const json_t *worker)
{
        /* A database that has just started counts as healthy only after several checks. */
        if (is_at(worker, "state", "master") && !bool_at(worker, "awaits_commit"))
                return problem_is(problem, PROBLEM_DATABASE_UNHEALTHY) &&
                       !has_text(worker, "reason");
        if (problem_is(problem, PROBLEM_DATABASE_DOWN))
                return is_at(worker, "database", "stopping") || is_at(worker, "database", "down") ||
                       is_at(worker, "database", "starting");
        return problem_is(problem, PROBLEM_DATABASE_UNHEALTHY) ||
               problem_is(problem, PROBLEM_HANDOVER_PENDING) ||
               problem_is(problem, PROBLEM_MASTER_NOT_SERVING);
}

static bool is_expected(const json_t *problem, const json_t *service, const json_t *worker)
{
        bool switches = problems_node_has(worker, CONDITION_SWITCHOVER);
        bool takes_standby = switches || !is_at(service, "holder", text_at(worker, "node"));

        if (is_at(problem, "node", text_at(worker, "node")))
                return is_expected_on(problem, worker);
        if (has_text(problem, "node"))
                return switches && problem_is(problem, PROBLEM_MASTER_NOT_SERVING) &&
                       is_taking_over(problems_node_named(service, text_at(problem, "node")));
        if (problem_is(problem, PROBLEM_CANNOT_FAIL_OVER))
                return takes_standby && integer_at(service, "can_failover.candidates") == 0;
        if (problem_is(problem, PROBLEM_COMMITS_BLOCKED))
                return takes_standby || has_reconnecting_standby(service);
        return switches && problem_is(problem, PROBLEM_NO_MASTER);
}

void problem_excuse(json_t *problem, const char *work, const char *node)
{
        (void)json_object_update_new(
                problem, json_pack("{s:s, s:b, s:o, s:s}", "severity",
                                   problem_severity_name(PROBLEM_NOTICE), "planned", true, "text",
                                   json_sprintf("%s (%s %s is under way)", text_at(problem, "text"),
                                                work, node),
                                   "advice", "wait until that work is done")); /* or it stays */
}

static bool does_planned_work(const json_t *service, const json_t *node)
{
        return !problems_node_is_silent(service, node) &&
               (problems_node_has(node, CONDITION_RESTART) ||
                problems_node_has(node, CONDITION_SWITCHOVER));
}

static bool is_alarm(const json_t *problem)
{
        return problem_severity(problem) == PROBLEM_CRITICAL ||
               (problem_is(problem, PROBLEM_HANDOVER_PENDING) && !problem_is_planned(problem));
}

/* All databases pause together. One that does not take part, or has failed to, has its own problems. */
static bool is_expected_in_upgrade(const json_t *problem, const json_t *service)
{
        static const enum problem_code codes[] = {
                PROBLEM_MASTER_NOT_SERVING, PROBLEM_DATABASE_DOWN,   PROBLEM_DATABASE_UNHEALTHY,
                PROBLEM_NOT_WRITABLE,       PROBLEM_NOT_STREAMING,   PROBLEM_CANNOT_FAIL_OVER,
                PROBLEM_UNPROTECTED,        PROBLEM_COMMITS_BLOCKED, PROBLEM_MASTER_UNREACHABLE,
        };
        const json_t *node = problems_node_named(service, has_text(problem, "node")
                                                                  ? text_at(problem, "node")
                                                                  : text_at(service, "holder"));

        if (problems_node_is_silent(service, node) || !problems_node_has(node, CONDITION_UPGRADE))
                return false;
        for (size_t i = 0; i < sizeof(codes) / sizeof(codes[0]); i++)
                if (problem_is(problem, codes[i]))
                        return true;
        return false;
}

void problems_excuse_planned_work(const struct subject *s, const json_t *service)
{
        const json_t *node;
        json_t *problem;
        size_t i, k;

        json_array_foreach(s->list, k, problem)
                if (is_at(problem, "service", s->service) &&
                    is_expected_in_upgrade(problem, service))
                        problem_excuse(problem, "an upgrade of", s->service);
        json_array_foreach(json_object_get(service, "nodes"), i, node) {
                if (!does_planned_work(service, node))
                        continue;
                json_array_foreach(s->list, k, problem)
                        if (is_at(problem, "service", s->service) && is_alarm(problem) &&
                            is_expected(problem, service, node))
                                problem_excuse(problem,
                                               problems_node_has(node, CONDITION_SWITCHOVER)
                                                       ? "a switchover from"
                                                       : "a restart on",
                                               text_at(node, "node"));
        }
}

bool problem_is_planned(const json_t *problem)
{
        return bool_at(problem, "planned");
}
