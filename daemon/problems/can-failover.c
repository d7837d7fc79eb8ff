/* Whether a service can fail over, as selected from the list of problems. */
#include "daemon/problems/internal.h"

/* The problem of @service or of the cluster with the earliest of @codes, or NULL. */
static const json_t *first_of(const json_t *list, const json_t *service,
                              const enum problem_code *codes, size_t n)
{
        const json_t *problem;
        size_t i;

        for (size_t k = 0; k < n; k++)
                json_array_foreach(list, i, problem)
                        if (problem_is(problem, codes[k]) &&
                            (!has_text(problem, "service") ||
                             is_at(problem, "service", text_at(service, "name"))))
                                return problem;
        return NULL;
}

const json_t *problems_blinding(const json_t *list, const json_t *service)
{
        static const enum problem_code codes[] = { PROBLEM_REMOVED, PROBLEM_NO_QUORUM,
                                                   PROBLEM_NOT_CURRENT, PROBLEM_NOT_VOTING };

        return first_of(list, service, codes, sizeof(codes) / sizeof(codes[0]));
}

/* A rejoining node is in the way only if no other standby is ready. */
static const json_t *find_obstacle(const json_t *list, const json_t *service, bool lacks_standby)
{
        static const enum problem_code codes[] = { PROBLEM_NO_MASTER, PROBLEM_PAUSED,
                                                   PROBLEM_CANNOT_FAIL_OVER, PROBLEM_REJOINING };

        return first_of(list, service, codes, sizeof(codes) / sizeof(codes[0]) - !lacks_standby);
}

/* The successor would take over, but might not serve well. A member's answer has this already. */
static void add_reservation(json_t *answer, const json_t *list, const json_t *service)
{
        const json_t *problem;
        size_t i;

        if (!has_text(answer, "successor") || has_text(answer, "code"))
                return;
        json_array_foreach(list, i, problem) {
                if ((!problem_is(problem, PROBLEM_SETTINGS_INVALID) &&
                     !problem_is(problem, PROBLEM_CANNOT_PROMOTE)) ||
                    !is_at(problem, "service", text_at(service, "name")) ||
                    !is_at(problem, "node", text_at(answer, "successor")))
                        continue;
                (void)json_object_set_new(answer, "reason",
                                          json_sprintf("%s, but %s", text_at(answer, "reason"),
                                                       text_at(problem, "text")));
                (void)json_object_set(answer, "code", json_object_get(problem, "code"));
                return;
        }
}

const json_t *problems_local_slots(const json_t *list, const json_t *service)
{
        return first_of(list, service, &(enum problem_code){ PROBLEM_LOCAL_SLOTS }, 1);
}

bool problems_restarts_in_place(const json_t *service)
{
        const char *master = text_at(service, "holder");

        return is_at(service, "on_crash", "restart") ||
               has_text(problems_node_named(service, master), "local_slots") ||
               find_by(value_at(service, "replication.escapes"), "node", master);
}

const char *problems_switchover_hazard(const json_t *status, const char *service, const char *node)
{
        const json_t *problem;
        size_t i;

        json_array_foreach(value_at(status, "problems"), i, problem)
                if (is_at(problem, "service", service) && is_at(problem, "node", node) &&
                    (problem_is(problem, PROBLEM_STANDBY_STALLED) ||
                     problem_is(problem, PROBLEM_REPLAY_STALLED) ||
                     problem_is(problem, PROBLEM_CANNOT_PROMOTE)))
                        return text_at(problem, "text");
        return NULL;
}

/* A rejoin that reports progress may have to copy everything. */
static json_t *describe_rejoin(const json_t *service, const json_t *problem)
{
        const char *name = text_at(problem, "node");
        const char *progress = text_at(problems_node_named(service, name), "progress");

        return json_sprintf("%s is still rejoining%s%s", name,
                            progress[0] ? ": " : ", which normally takes a few seconds", progress);
}

json_t *problems_can_failover(const json_t *list, const json_t *service)
{
        const json_t *readiness = json_object_get(service, "can_failover");
        const json_t *problem = problems_blinding(list, service);
        json_t *possible = problem ? json_null() : json_false(), *answer;

        if (!problem)
                problem = find_obstacle(list, service, integer_at(readiness, "candidates") == 0);
        answer = json_deep_copy(readiness);
        if (problems_local_slots(list, service))
                (void)json_object_set(answer, "notice",
                                      json_object_get(problems_local_slots(list, service), "text"));
        if (!problem) {
                add_reservation(answer, list, service);
                return answer;
        }
        if (problem_is_planned(problem))
                (void)json_object_set_new(answer, "planned", json_true());
        if (problem_is(problem, PROBLEM_REJOINING))
                (void)json_object_set_new(answer, "reason", describe_rejoin(service, problem));
        else if (!is_false_at(readiness, "possible") || json_is_null(possible))
                /* If it said no already, its reason has the details of each standby. */
                (void)json_object_set(answer, "reason", json_object_get(problem, "text"));
        (void)json_object_update_new(answer,
                                     json_pack("{s:o, s:n, s:O}", "possible", possible, "successor",
                                               "code", json_object_get(problem, "code")));
        return answer;
}
