/* Problems of synchronous replication. The mode is this member's; the rest is the master's. */
#include <inttypes.h>

#include "daemon/problems/internal.h"

static void judge_standbys(const struct subject *s, const json_t *replication)
{
        int64_t copies = integer_at(replication, "copies");
        int64_t wanted = integer_at(replication, "wanted");

        if (bool_at(replication, "foreign_acks"))
                problem_advise(
                        problem_add(
                                s, PROBLEM_UNPROTECTED,
                                "something other than a standby can acknowledge the commits of service %s: they are "
                                "safe on the master only, and there is no automatic failover",
                                s->service),
                        "sync_bypassed names the cause; if that is a replica, stop it or make it asynchronous");
        else if (bool_at(replication, "waits"))
                problem_add(s, PROBLEM_COMMITS_BLOCKED,
                            "commits of service %s are blocked: too few synchronous standbys are "
                            "streaming (%" PRId64 " needed)",
                            s->service, integer_at(replication, "awaited"));
        else if (bool_at(replication, "one_site"))
                problem_add(s, PROBLEM_ONE_SITE,
                            "commits of service %s are safe at the master's site only: no standby "
                            "at another site keeps up",
                            s->service);
        else if (copies >= wanted)
                return;
        else if (copies > 0)
                problem_add(s, PROBLEM_TOO_FEW_STANDBYS,
                            "commits of service %s wait for %" PRId64 " of the %" PRId64
                            " configured standbys",
                            s->service, copies, wanted);
        else if (has_text(replication, "since"))
                problem_add(s, PROBLEM_UNPROTECTED,
                            "service %s has had no synchronous standby since %s: its commits are "
                            "safe on the master only, and there is no automatic failover",
                            s->service, text_at(replication, "since"));
        else
                problem_add(s, PROBLEM_UNPROTECTED, "service %s has no synchronous standby",
                            s->service);
}

void problems_of_replication(const struct subject *s, const json_t *replication)
{
        const json_t *escape;
        size_t i;

        judge_standbys(s, replication);
        if (bool_at(replication, "differs"))
                problem_add(s, PROBLEM_REPLICATION_DIFFERS,
                            "service %s has replication = %s on this member, but its master is %s",
                            s->service, text_at(replication, "mode"),
                            is_at(replication, "mode", "async") ? "synchronous" : "asynchronous");
        json_array_foreach(json_object_get(replication, "escapes"), i, escape) {
                const struct subject n = { .list = s->list,
                                           .service = s->service,
                                           .node = text_at(escape, "node") };

                problem_add(&n, PROBLEM_SYNC_BYPASSED,
                            "commits of service %s can bypass synchronous replication on %s: %s",
                            s->service, n.node, text_at(escape, "text"));
        }
}

json_t *problems_find_in_replication(const json_t *object, const char *service)
{
        const struct subject s = { .list = json_array(), .service = service };

        problems_of_replication(&s, json_object_get(object, "replication"));
        return s.list;
}
