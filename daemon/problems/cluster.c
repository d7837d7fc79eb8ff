/* Problems that concern no single service: the quorum, the members, certificates, the log's disk. */
#include "daemon/problems/internal.h"

static void judge_member(json_t *list, const char *here, const json_t *member)
{
        const struct subject s = { .list = list, .node = text_at(member, "name") };
        const char *reason = text_at(member, "reason");

        if (!is_true(member, "connected"))
                problem_add(&s, PROBLEM_MEMBER_UNREACHABLE, "%s cannot reach member %s%s%s", here,
                            s.node, colon_before(reason), reason);
        else if (is_false(member, "up"))
                problem_add(&s, PROBLEM_MEMBER_SILENT, "%s does not respond", s.node);
}

static void judge_certificates(const struct subject *s, const json_t *status)
{
        const json_t *tls = json_object_get(status, "tls"), *text;
        json_int_t expires = number_at(tls, "expires");
        bool has_expired = expires > 0 && expires < number_at(status, "time_ms") / 1000;
        size_t i;

        json_array_foreach(json_object_get(tls, "problems"), i, text) {
                json_t *problem;

                if (!json_is_string(text))
                        continue;
                problem = problem_add(s, PROBLEM_CERTIFICATE, "%s", json_string_value(text));
                if (has_expired)
                        problem_escalate(problem);
        }
}

void problems_of_cluster(json_t *list, const json_t *status)
{
        const struct subject s = { .list = list, .node = text_at(status, "node") };
        const json_t *raft = json_object_get(status, "raft"), *member;
        const json_t *disk = json_object_get(status, "disk");
        size_t i;

        judge_certificates(&s, status);
        if (!has_text(raft, "leader"))
                problem_add(&s, PROBLEM_NO_QUORUM,
                            "no quorum: %s cannot reach a majority of the members", s.node);
        json_array_foreach(json_object_get(status, "members"), i, member)
                judge_member(list, s.node, member);
        if (has_text(disk, "state") && !is_word(disk, "state", "well"))
                problem_add(&s, PROBLEM_LOG_DISK,
                            "failoverd's disk on %s is full or accepts no writes", s.node);
        if (!is_true(raft, "current"))
                problem_add(&s, PROBLEM_NOT_CURRENT,
                            "%s has not caught up with the cluster since its start, so its view of "
                            "the services is outdated",
                            s.node);
}
