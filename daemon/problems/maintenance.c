/*
 * A member is in maintenance, or restarts failoverd. The redundancy that its absence costs is a
 * notice. What clients feel, and what another member adds, keeps its severity.
 */
#include "daemon/problems/internal.h"

enum { ELECTION_MAX_MSEC = 2000 };

static bool says_standby_is_away(const json_t *problem)
{
        return problem_is(problem, PROBLEM_NODE_SILENT) ||
               problem_is(problem, PROBLEM_DATABASE_DOWN) ||
               problem_is(problem, PROBLEM_DATABASE_UNHEALTHY) ||
               problem_is(problem, PROBLEM_NOT_STREAMING) ||
               problem_is(problem, PROBLEM_STANDBY_LAGS);
}

/* A daemon that has just started has yet to ask its agent, and to renew the lease that it adopts. */
static bool is_adopting(const json_t *problem, const json_t *node)
{
        if (problem_is(problem, PROBLEM_DATABASE_DOWN))
                return is_at(node, "database", "unknown");
        if (problem_is(problem, PROBLEM_DATABASE_UNHEALTHY))
                return !has_text(node, "reason");
        return problem_is(problem, PROBLEM_MASTER_NOT_SERVING) && bool_at(node, "writable");
}

/* Its lease is extended for the restart, and a standby shows that its database still runs. */
static bool serves_in_silence(const json_t *problem, const json_t *service)
{
        const json_t *node;
        size_t i;

        json_array_foreach(json_object_get(service, "nodes"), i, node)
                if (problems_streams_from_master(service, node))
                        return problem_is(problem, PROBLEM_NODE_SILENT) &&
                               bool_at(service, "respite");
        return false;
}

static bool is_expected_of_service(const struct absence *a, const json_t *problem,
                                   const json_t *service)
{
        const json_t *node = problems_node_named(service, a->name);

        if (!is_at(problem, "node", a->name))
                return absence_costs_redundancy(a, problem, service);
        if (!is_at(service, "holder", a->name))
                return says_standby_is_away(problem);
        return bool_at(a->member, "restarting") &&
               (is_adopting(problem, node) || serves_in_silence(problem, service));
}

static bool is_expected(const struct absence *a, const json_t *problem)
{
        const json_t *service;
        size_t i;

        json_array_foreach(json_object_get(a->status, "services"), i, service)
                if (is_at(problem, "service", text_at(service, "name")))
                        return is_expected_of_service(a, problem, service);
        if (problem_is(problem, PROBLEM_NO_QUORUM)) /* the leadership moves */
                return integer_at(a->status, "raft.quorum_margin") >= 0 &&
                       integer_at(a->status, "time_ms") -
                                       integer_at(a->status, "raft.leaderless_since_ms") <
                               ELECTION_MAX_MSEC;
        return is_at(problem, "node", a->name) && problem_says_member_is_away(problem);
}

/* Returns whether the member is in maintenance. Its reports say so a moment longer than the store. */
static bool judge_maintenance(json_t *list, const struct absence *a)
{
        bool is_on = bool_at(a->member, "maintenance");
        const char *held = "";
        const json_t *service;
        size_t i;

        json_array_foreach(json_object_get(a->status, "services"), i, service) {
                const json_t *node = problems_node_named(service, a->name);

                is_on |= !problems_node_is_silent(service, node) &&
                         problems_node_has(node, CONDITION_MAINTENANCE);
                if (is_at(service, "holder", a->name))
                        held = text_at(service, "name");
        }
        if (is_on)
                problem_add(&(struct subject){ .list = list, .node = a->name }, PROBLEM_MAINTENANCE,
                            "%s is in maintenance, %s%s", a->name,
                            held[0] ? "but is the master of " : "and takes over no service", held);
        return is_on;
}

static const char *short_absence_of(const json_t *member)
{
        if (bool_at(member, "returning"))
                return "the return from maintenance of";
        return bool_at(member, "restarting") ? "a restart of failoverd on" : NULL;
}

void problems_of_maintenance(json_t *list, const json_t *status)
{
        struct absence a = { .list = list, .status = status };
        json_t *problem;
        size_t i, k;

        json_array_foreach(json_object_get(status, "members"), i, a.member) {
                const char *work = "maintenance of";

                a.name = text_at(a.member, "name");
                if (!judge_maintenance(list, &a))
                        work = short_absence_of(a.member);
                json_array_foreach(list, k, problem)
                        if (work && problem_severity(problem) != PROBLEM_NOTICE &&
                            is_expected(&a, problem))
                                problem_excuse(problem, work, a.name);
        }
}
