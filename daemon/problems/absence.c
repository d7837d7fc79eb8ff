/*
 * What follows from the absence of a member. Scripts and alerts get each consequence as a problem of
 * its own. People get one problem, because there is one machine to repair.
 */
#include "daemon/problems/internal.h"

bool problem_says_member_is_away(const json_t *problem)
{
        return problem_is(problem, PROBLEM_MEMBER_UNREACHABLE) ||
               problem_is(problem, PROBLEM_MEMBER_SILENT);
}

static bool is_about_redundancy(const json_t *problem)
{
        return problem_is(problem, PROBLEM_CANNOT_FAIL_OVER) ||
               problem_is(problem, PROBLEM_UNPROTECTED) ||
               problem_is(problem, PROBLEM_TOO_FEW_STANDBYS) ||
               problem_is(problem, PROBLEM_ONE_SITE);
}

/* Whether somebody else has a fault that would explain the lack of votes, or of standbys. */
static bool has_other_cause(const struct absence *a, const json_t *service, bool lacks_votes)
{
        const json_t *p;
        size_t i;

        json_array_foreach(a->list, i, p) {
                if (!has_text(p, "node") || is_at(p, "node", a->name) ||
                    problem_severity(p) == PROBLEM_NOTICE)
                        continue;
                if (problem_says_member_is_away(p) ||
                    (!has_text(p, "service") && problem_severity(p) == PROBLEM_CRITICAL))
                        return true;
                if (!lacks_votes && is_at(p, "service", text_at(service, "name")) &&
                    !is_at(p, "node", text_at(service, "holder")))
                        return true;
        }
        /* Its own links do not count, because it reaches the others one by one when it returns. */
        return problems_link_is_broken_without(a->status, a->name) ||
               bool_at(service, "replication.foreign_acks");
}

static bool is_the_missing_standby(const struct absence *a, const json_t *service)
{
        return problems_node_named(service, a->name) && !is_at(service, "holder", a->name) &&
               !has_other_cause(a, service, false);
}

bool absence_costs_redundancy(const struct absence *a, const json_t *problem, const json_t *service)
{
        if (problem_is(problem, PROBLEM_CANNOT_FAIL_OVER) &&
            integer_at(service, "can_failover.candidates") > 0) /* so it lacks votes */
                return is_false_at(service, "can_failover.possible") &&
                       !has_other_cause(a, service, true);
        if (problem_is(problem, PROBLEM_UNPROTECTED) && bool_at(service, "paused") &&
            bool_at(service, "master_kept"))
                return false; /* the pause has caused that */
        return is_about_redundancy(problem) && is_the_missing_standby(a, service);
}

static bool says_master_is_missed(const json_t *problem)
{
        return problem_is(problem, PROBLEM_NOT_STREAMING) ||
               problem_is(problem, PROBLEM_STANDBY_STALLED) ||
               problem_is(problem, PROBLEM_CREDENTIALS_FAIL);
}

/* The last report of a dead machine counts for one TTL, and its faults are no consequences. */
static bool is_consequence(const struct absence *a, const json_t *problem)
{
        const json_t *service = find_by(value_at(a->status, "services"), "name",
                                        text_at(problem, "service"));

        if (!service)
                return false;
        if (is_at(problem, "node", a->name))
                return problem_is(problem, PROBLEM_NODE_SILENT) ||
                       problem_is(problem, PROBLEM_STANDBY_CLOSED);
        if (problem_is(problem, PROBLEM_COMMITS_BLOCKED))
                return is_the_missing_standby(a, service);
        if (says_master_is_missed(problem))
                return is_at(service, "holder", a->name);
        return absence_costs_redundancy(a, problem, service);
}

static bool is_cause(const json_t *problem, const char *name)
{
        return problem_says_member_is_away(problem) && is_at(problem, "node", name) &&
               problem_severity(problem) != PROBLEM_NOTICE;
}

static json_t *cause_in(const json_t *list, const char *name)
{
        json_t *problem;
        size_t i;

        json_array_foreach(list, i, problem)
                if (is_cause(problem, name))
                        return problem;
        return NULL;
}

void problems_name_causes(json_t *list, const json_t *status)
{
        struct absence a = { .list = list, .status = status };
        json_t *problem;
        size_t i, k;

        json_array_foreach(json_object_get(status, "members"), i, a.member) {
                a.name = text_at(a.member, "name");
                if (is_at(status, "node", a.name) || !cause_in(list, a.name))
                        continue;
                json_array_foreach(list, k, problem)
                        if (problem_severity(problem) != PROBLEM_NOTICE &&
                            is_consequence(&a, problem))
                                (void)json_object_set_new(problem,
                                                          "caused_by", /* or it stands alone */
                                                          json_string(a.name));
        }
}

static void add_effect(json_t *cause, json_t *effect)
{
        if (!json_object_get(cause, "effects"))
                (void)json_object_set_new(cause, "effects", json_array());
        (void)json_array_append(json_object_get(cause, "effects"), effect);
        if (problem_severity(effect) > problem_severity(cause))
                (void)json_object_set(cause, "severity", json_object_get(effect, "severity"));
}

json_t *problems_by_cause(const json_t *list, const char *service)
{
        json_t *groups = json_array(), *problem;
        size_t i;

        /* The problems of members come before those of services, so a cause is there already. */
        json_array_foreach(list, i, problem) {
                json_t *cause = has_text(problem, "caused_by")
                                        ? cause_in(groups, text_at(problem, "caused_by"))
                                        : NULL;

                if (service && has_text(problem, "service") && !is_at(problem, "service", service))
                        continue;
                if (problem_is(problem, PROBLEM_PROCEDURE_RUNNING) && has_text(problem, "service"))
                        continue;
                if (cause)
                        add_effect(cause, problem);
                else
                        (void)json_array_append_new(groups, json_copy(problem));
        }
        return groups;
}
