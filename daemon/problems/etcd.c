/* Problems of an external etcd, from the status's "etcd". */
#include <string.h>

#include "daemon/problems/internal.h"

enum {
        FULL_PERCENT = 80,
        FULL_CRITICAL_PERCENT = 95,
        UNCOMPACTED_PERCENT = 10, /* an etcd that is still small may just be young */
};

static void add_unusable(const struct subject *s, const json_t *etcd)
{
        const char *prefix = text_at(etcd, "prefix");

        if (is_at(etcd, "state", "foreign"))
                problem_advise(
                        problem_add(s, PROBLEM_NO_QUORUM,
                                    "the keys below %s in etcd belong to another cluster, or "
                                    "to an earlier data directory of %s",
                                    prefix, s->node),
                        "give each cluster its own prefix; if the data directory was "
                        "replaced, remove the member and add it again");
        else if (is_at(etcd, "state", "newer"))
                problem_advise(problem_add(s, PROBLEM_NO_QUORUM,
                                           "a later version of failoverd has written the keys "
                                           "below %s in etcd",
                                           prefix),
                               "upgrade failoverd on %s", s->node);
        else if (is_at(etcd, "state", "waiting"))
                problem_advise(problem_add(s, PROBLEM_NO_QUORUM,
                                           "%s waits for the other members before it writes to "
                                           "this etcd",
                                           s->node),
                               "start them with the same etcd and prefix%s",
                               json_object_get(etcd, "awaits")
                                       ? "; only if all that are missing are powered off, run "
                                         "\"failoverctl resume SERVICE --master-is-off\""
                                       : "");
        else if (has_text(etcd, "error"))
                problem_advise(problem_add(s, PROBLEM_NO_QUORUM, "%s cannot use etcd: %s", s->node,
                                           text_at(etcd, "error")),
                               "%s", text_at(etcd, "advice"));
        else
                problem_advise(problem_add(s, PROBLEM_NO_QUORUM, "%s is not in step with etcd yet",
                                           s->node),
                               "if this lasts, check that the other members can reach etcd");
}

static void judge_space(const struct subject *s, const json_t *etcd)
{
        json_int_t quota = integer_at(etcd, "quota");
        double percent = quota > 0 ? 100 * (double)integer_at(etcd, "size") / (double)quota : 0;

        if (percent >= FULL_PERCENT) {
                json_t *problem = problem_add(s, PROBLEM_ETCD,
                                              "etcd's database has reached %.0f%% of its quota",
                                              percent);

                problem_advise(problem, "compact and defragment etcd, or raise "
                                        "--quota-backend-bytes");
                if (percent >= FULL_CRITICAL_PERCENT)
                        problem_escalate(problem);
        }
        if (percent >= UNCOMPACTED_PERCENT && is_false_at(etcd, "compacted"))
                problem_advise(problem_add(s, PROBLEM_ETCD,
                                           "etcd has never been compacted, so it grows until it is "
                                           "full"),
                               PROBLEM_COMPACTION_ADVICE);
}

json_t *problems_of_etcd_space(const json_t *etcd)
{
        const struct subject s = { .list = json_array() };

        judge_space(&s, etcd);
        return s.list;
}

void problems_of_members_store(const struct subject *s, const char *here, const json_t *member)
{
        json_t *problem;

        if (bool_at(member, "other_store")) {
                problem = problem_add(s, PROBLEM_ETCD, "%s and %s do not use the same store", here,
                                      s->node);
                problem_advise(
                        problem,
                        "give all members the same etcd block, or none, in the order of "
                        "docs/integrate/etcd.md; if %s is gone for good, restart failoverd on %s",
                        s->node, here);
        } else if (is_false_at(member, "etcd_writable") && strcmp(s->node, here) != 0) {
                problem = problem_add(s, PROBLEM_ETCD,
                                      "%s cannot write to etcd, or only too slowly", s->node);
                problem_advise(
                        problem,
                        "run \"failoverctl status\" there for the cause, and keep all nodes up meanwhile");
        } else {
                return;
        }
        problem_escalate(problem);
}

static void judge_endpoints(const struct subject *s, const json_t *etcd)
{
        const json_t *endpoint;
        size_t i;

        json_array_foreach(json_object_get(etcd, "unusable"), i, endpoint)
                problem_advise(problem_add(s, PROBLEM_ETCD,
                                           "%s cannot use one of etcd's endpoints: %s", s->node,
                                           text_at(endpoint, "error")),
                               "%s", text_at(endpoint, "advice"));
}

void problems_of_etcd(const struct subject *s, const json_t *etcd)
{
        if (!is_at(etcd, "state", "ready")) {
                add_unusable(s, etcd);
        } else if (is_false_at(etcd, "writable")) {
                json_t *problem = problem_add(s, PROBLEM_ETCD, "%s cannot write to etcd: %s",
                                              s->node, text_at(etcd, "error"));

                problem_advise(problem, "%s", text_at(etcd, "advice"));
                problem_escalate(problem);
        } else if (bool_at(etcd, "slow")) {
                json_t *problem = problem_add(
                        s, PROBLEM_ETCD,
                        "etcd answers %s too slowly for a failover: it takes more than a fifth of the TTL",
                        s->node);

                problem_advise(problem,
                               "check etcd's disks and load, and the network to it, or raise ttl");
                problem_escalate(problem);
        } else {
                judge_endpoints(s, etcd);
        }
        if (has_text(etcd, "certificate"))
                problem_advise(problem_add(s, PROBLEM_ETCD, "%s", text_at(etcd, "certificate")),
                               PROBLEM_ETCD_CERTIFICATE_ADVICE);
        if (bool_at(etcd, "store_too_large"))
                problem_advise(problem_add(s, PROBLEM_ETCD,
                                           "the store has more than 1 MiB, and does not fit into "
                                           "etcd"),
                               "stay with the built-in store, or delete the keys of its clients "
                               "first");
        judge_space(s, etcd);
}
