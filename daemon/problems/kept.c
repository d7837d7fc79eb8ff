/*
 * During "pause --keep-master", a missing quorum and a silent master are planned work, as long as
 * there is evidence that the master serves.
 */
#include "daemon/problems/internal.h"

static bool serves(const json_t *service, const json_t *node)
{
        return is_at(node, "state", "master") &&
               (!bool_at(service, "database") ||
                (bool_at(node, "writable") && is_at(node, "database", "running")));
}

bool problems_streams_from_master(const json_t *service, const json_t *node)
{
        return !problems_node_is_silent(service, node) && bool_at(node, "streaming") &&
               is_at(node, "upstream", text_at(service, "holder"));
}

static bool is_kept_alive(const json_t *service)
{
        const json_t *nodes = json_object_get(service, "nodes"), *node;
        const json_t *master = find_by(nodes, "node", text_at(service, "holder"));
        size_t i;

        if (!bool_at(service, "paused") || !bool_at(service, "master_independent"))
                return false;
        if (!problems_node_is_silent(service, master))
                return serves(service, master);
        json_array_foreach(nodes, i, node)
                if (problems_streams_from_master(service, node))
                        return true;
        return false;
}

static bool are_all_kept_alive(const json_t *services)
{
        const json_t *service;
        size_t i;

        json_array_foreach(services, i, service)
                if (!is_kept_alive(service))
                        return false;
        return json_array_size(services) > 0;
}

static void excuse(json_t *problem, const char *why)
{
        (void)json_object_update_new(
                problem, json_pack("{s:s, s:b, s:o}", "severity",
                                   problem_severity_name(PROBLEM_WARNING), "planned", true, "text",
                                   json_sprintf("%s (%s)", text_at(problem, "text"),
                                                why))); /* or it stays */
        problem_advise(problem,
                       "when the work is done, start all members and run \"failoverctl resume\"");
}

void problems_excuse_kept(json_t *list, const json_t *status)
{
        const json_t *services = json_object_get(status, "services");
        json_t *problem;
        size_t i;

        json_array_foreach(list, i, problem) {
                const json_t *service = find_by(services, "name", text_at(problem, "service"));

                if (problem_is(problem, PROBLEM_NO_QUORUM) && are_all_kept_alive(services))
                        excuse(problem, "every master is kept, and serves without one");
                if (!is_kept_alive(service))
                        continue;
                if (problem_is(problem, PROBLEM_NODE_SILENT) &&
                    is_at(problem, "node", text_at(service, "holder")))
                        excuse(problem, "a standby is streaming from it");
                if (problem_is(problem, PROBLEM_UNPROTECTED))
                        excuse(problem, "commits wait for no standby under --keep-master");
        }
}
