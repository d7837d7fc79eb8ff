/* Problems that the other members' tests show: a database runs, but new connections do not arrive. */
#include "daemon/problems/internal.h"

void problems_of_reach(const struct subject *s, const json_t *node)
{
        const char *text = text_at(node, "reach.text");
        bool has_failed = is_at(node, "reach.state", "failed");

        if (has_failed && s->is_master)
                problem_escalate(problem_add(s, PROBLEM_MASTER_UNREACHABLE, "%s", text));
        else if (has_failed)
                problem_advise(problem_add(s, PROBLEM_STANDBY_CLOSED,
                                           "%s, so no planned change goes there", text),
                               "check the firewall and the database's listen address on %s",
                               s->node);
        else if (is_at(node, "reach.state", "disputed"))
                problem_add(s, PROBLEM_MASTER_UNREACHABLE, "%s, though another member can", text);
        else if (is_at(node, "reach.state", "unknown"))
                problem_add(s, PROBLEM_MASTER_UNREACHABLE,
                            "%s any more, and no client has connected there since", text);
        else if (is_at(node, "reach.state", "unproved"))
                problem_advise(problem_add(s, PROBLEM_EVIDENCE_UNPROVED, "%s", text),
                               "connect to that address from an application's host; if that "
                               "fails, check the firewall on %s",
                               s->node);
}
