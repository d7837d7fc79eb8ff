/* What would follow if a paused service were resumed now. It informs people; no decision uses it. */
#include "daemon/problems/internal.h"

/* The best node other than the master that may take over, or NULL. */
static const char *find_successor(const json_t *service, const json_t *verdicts)
{
        const json_t *verdict;
        size_t i;

        json_array_foreach(verdicts, i, verdict) {
                const char *name = text_at(verdict, "node");

                if (bool_at(verdict, "eligible") && !is_at(service, "holder", name) &&
                    !bool_at(problems_node_named(service, name), "unreachable"))
                        return name;
        }
        return NULL;
}

/* Takes @opening, and returns it with the reason of each node but the master. */
static json_t *with_reasons(json_t *opening, const json_t *service, const json_t *verdicts)
{
        const json_t *verdict;
        size_t i;

        json_array_foreach(verdicts, i, verdict) {
                const char *name = text_at(verdict, "node");
                json_auto_t *before = NULL;

                if (is_at(service, "holder", name))
                        continue;
                before = opening;
                opening = json_sprintf("%s %s: %s.", text_at(before, ""), name,
                                       bool_at(verdict, "eligible") ? "it does not answer"
                                                                    : text_at(verdict, "reason"));
        }
        return opening;
}

/* What rules a failover out whatever the nodes have, or NULL. */
static const char *find_bar(const json_t *service)
{
        const json_t *master = problems_node_named(service, text_at(service, "holder"));

        if (is_at(service, "lease", "unused") && bool_at(service, "database"))
                return "the service has never had a master, and needs \"failoverctl bootstrap\"";
        if (bool_at(service, "deposed"))
                return "its standby cluster was promoted";
        if (bool_at(service, "master_unknown") ||
            (bool_at(service, "master_kept") &&
             (problems_node_is_silent(service, master) || bool_at(master, "unreachable"))))
                return "the master does not answer, but may still serve; only if its machine is off, "
                       "run \"failoverctl resume --master-is-off\"";
        return is_at(service, "mode", "manual") ? "the service is in manual mode" : NULL;
}

json_t *problems_foresee_resume(const json_t *service, const json_t *verdicts)
{
        const char *holder = text_at(service, "holder"), *bar = find_bar(service);
        const char *successor = find_successor(service, verdicts);
        bool is_served = is_at(service, "headline.state", "served");

        if (bar)
                return json_sprintf("Repairs start again, but no failover follows: %s.", bar);
        if (is_served && successor)
                return json_sprintf("%s stays the master. Failover and repairs start again.",
                                    holder);
        if (is_served)
                return with_reasons(
                        json_sprintf(
                                "%s stays the master, and repairs start again. No other node could take over now.",
                                holder),
                        service, verdicts);
        if (successor && holder[0])
                return json_sprintf("Repairs start again. Unless %s recovers, %s takes over.",
                                    holder, successor);
        if (successor)
                return json_sprintf("%s takes over, and repairs start again.", successor);
        return with_reasons(
                json_sprintf(
                        "No node can take over now. Repairs start again, but the service stays down until %s%s.",
                        holder[0] ? holder : "one of them", holder[0] ? " recovers" : " is fit"),
                service, verdicts);
}
