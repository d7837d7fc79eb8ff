/* Problems of fence devices, and of a service whose failover depends on one. */
#include "daemon/problems/internal.h"

static void judge_test(const struct subject *s, const json_t *test)
{
        const char *by = text_at(test, "by");
        json_t *problem = NULL;

        if (is_at(test, "result", "failed"))
                problem = problem_add(s, PROBLEM_FENCE_DEVICE,
                                      "%s cannot use the fence device of %s: %s", by, s->node,
                                      text_at(test, "text"));
        else if (is_at(test, "result", "wrong"))
                problem = problem_add(
                        s, PROBLEM_FENCE_DEVICE,
                        "the fence device of %s is not believed: it has reported to %s that the "
                        "machine is off while it was running",
                        s->node, by);
        else if (is_at(test, "result", "missing"))
                problem = problem_add(s, PROBLEM_FENCE_DEVICE,
                                      "%s has no recent test of the fence device of %s", by,
                                      s->node);
        else if (is_at(test, "result", "pending"))
                problem_add(s, PROBLEM_EVIDENCE_PENDING,
                            "%s has yet to test the fence device of %s", by, s->node);
        if (problem)
                problem_advise(problem,
                               "check the fence block and its secrets_file on %s, and reload there",
                               by);
}

void problems_of_fence_device(const struct subject *s, const json_t *member)
{
        const json_t *test;
        size_t i;

        json_array_foreach(value_at(member, "fence.tests"), i, test)
                judge_test(s, test);
}

static const json_t *device_of(const json_t *status, const char *member)
{
        return json_object_get(find_by(json_object_get(status, "members"), "name", member),
                               "fence");
}

bool problems_member_is_off(const json_t *status, const char *name)
{
        const json_t *device = device_of(status, name);
        const json_t *off = find_by(json_object_get(device, "tests"), "result", "off");

        /* A text says that it may be suspended instead. */
        return is_at(device, "state", "passed") && off && !has_text(off, "text") &&
               !find_by(json_object_get(device, "tests"), "result", "on");
}

/* What would happen to the master's @device if the master failed now. */
static void judge_successors(const struct subject *s, const json_t *service, const json_t *device)
{
        const json_t *tests = json_object_get(device, "tests"), *node;
        const char *master = text_at(service, "holder");
        const char *next = text_at(service, "can_failover.successor");
        size_t i;

        json_array_foreach(json_object_get(service, "nodes"), i, node) {
                const struct subject n = { s->list, s->service, text_at(node, "node"), false };

                if (strcmp(n.node, master) != 0 && !problems_node_is_silent(service, node) &&
                    !find_by(tests, "by", n.node))
                        problem_add(&n, PROBLEM_EVIDENCE_UNPROVED,
                                    "it is not proved that %s would power off %s: it may lack the "
                                    "fence block",
                                    n.node, master);
        }
        if (is_at(service, "fencing.on_failure", "wait") &&
            (is_at(find_by(tests, "by", next), "result", "failed") ||
             (next[0] != '\0' && find_by(tests, "result", "wrong"))))
                problem_advise(problem_add(s, PROBLEM_CANNOT_FAIL_OVER,
                                           "service %s cannot fail over: %s would wait for the "
                                           "fence device of %s",
                                           s->service, next, master),
                               "repair the device, or set on_fence_failure = promote");
}

void problems_of_fencing(const struct subject *s, const json_t *status, const json_t *service)
{
        const json_t *fencing = json_object_get(service, "fencing");
        const char *holder = text_at(service, "holder"), *victim = text_at(fencing, "powering_off");
        const json_t *device = device_of(status, holder);

        if (integer_at(fencing, "failures") > 0)
                problem_advise(
                        problem_add(&(struct subject){ s->list, s->service, victim, false },
                                    PROBLEM_FENCE_FAILED,
                                    "service %s has no master: %s cannot power off %s, and waits",
                                    s->service, holder, victim),
                        "make sure that %s is off, then run \"failoverctl failover %s --to %s\"",
                        victim, s->service, holder);
        else if (fencing && device && !is_at(fencing, "policy", "off"))
                judge_successors(s, service, device);
}
