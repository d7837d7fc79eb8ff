/* Problems that concern no single service: the quorum, the members, certificates, local files. */
#include <inttypes.h>

#include "daemon/problems/internal.h"

/* The plugin's default thresholds are the same. */
enum { CLOCK_OFFSET_MAX_MSEC = 1000, FREE_LOW_PERCENT = 10, FREE_CRITICAL_PERCENT = 5 };

/* With this much free, failoverd's own disk is never low. By default the store needs 160 MiB. */
enum { OWN_FREE_ENOUGH_BYTES = 1024 * 1024 * 1024 };

void problems_of_disk_space(const struct subject *s, const json_t *disk, const char *whose)
{
        json_int_t size = integer_at(disk, "size");
        double percent = size > 0 ? 100 * (double)integer_at(disk, "free") / (double)size : 100;
        json_t *problem;

        if (percent >= FREE_LOW_PERCENT)
                return;
        problem = problem_add(s, PROBLEM_DISK_LOW, "%s disk on %s has only %.1f%% free", whose,
                              s->node, percent);
        if (percent < FREE_CRITICAL_PERCENT)
                problem_escalate(problem);
}

static void judge_own_space(const struct subject *s, const json_t *disk)
{
        if (integer_at(disk, "free") < OWN_FREE_ENOUGH_BYTES)
                problems_of_disk_space(s, disk, "failoverd's");
}

static void add_refused_reload(const struct subject *s)
{
        problem_advise(problem_add(s, PROBLEM_CONFIG_INVALID,
                                   "%s has refused a reload, and still uses its old configuration",
                                   s->node),
                       "run \"failoverctl reload\" there to see why");
}

static void add_hung_disk(const struct subject *s)
{
        problem_advise(problem_add(s, PROBLEM_LOG_DISK, "failoverd's disk on %s hangs", s->node),
                       "check the storage of failoverd's data directory on %s", s->node);
}

static void judge_watchdog(const struct subject *s, const json_t *watchdog)
{
        const char *service = text_at(watchdog, "unguarded");

        if (is_false_at(watchdog, "usable"))
                problem_add(s, PROBLEM_WATCHDOG, "the watchdog of %s is unusable%s: %s", s->node,
                            is_at(watchdog, "mode", "required") ? ", so it cannot become master"
                                                                : "",
                            text_at(watchdog, "reason"));
        else if (service[0])
                problem_advise(problem_add(s, PROBLEM_WATCHDOG,
                                           "the watchdog of %s does not guard service %s, whose "
                                           "lease was granted with a shorter ttl",
                                           s->node, service),
                               "run \"failoverctl switchover %s\"", service);
}

static json_int_t time_to_reset(const json_t *member)
{
        const json_t *watchdog = json_object_get(member, "watchdog");

        return integer_at(watchdog, "timeout_ms") + integer_at(watchdog, "lateness_ms");
}

/* A standby works out from its own times when a silent master has stopped, and stops replicating. */
static void judge_watchdog_times(json_t *list, const json_t *members)
{
        const json_t *first = NULL, *member;
        size_t i;

        json_array_foreach(members, i, member) {
                const struct subject s = { .list = list, .node = text_at(member, "name") };

                if (time_to_reset(member) == 0)
                        continue;
                if (!first)
                        first = member;
                if (time_to_reset(member) != time_to_reset(first))
                        problem_advise(problem_add(&s, PROBLEM_WATCHDOG,
                                                   "the watchdogs of %s and %s have different "
                                                   "times, so a failover can lose commits",
                                                   text_at(first, "name"), s.node),
                                       "use the same timeout and lateness on all nodes");
        }
}

static void add_unreachable(const struct subject *s, const json_t *status, const char *reason)
{
        json_t *problem = problem_add(s, PROBLEM_MEMBER_UNREACHABLE,
                                      "%s cannot reach member %s%s%s", text_at(status, "node"),
                                      s->node, colon_before(reason), reason);

        if (has_text(status, "tls.peers") && !is_at(status, "tls.peers", "off"))
                problem_advise(problem, "%s; also see \"failoverctl tls status\"",
                               text_at(problem, "advice"));
}

static void judge_gossip(const struct subject *s, const char *here, const json_t *gap)
{
        json_t *problem;

        if (!gap)
                return;
        problem = problem_add(
                s, PROBLEM_GOSSIP_PORT,
                "%s is up, but gossip between it and %s fails on port %d (TCP and UDP)", s->node,
                here, (int)integer_at(gap, "port"));
        /* It has never worked, which may be intended. */
        if (is_at(gap, "state", "unknown"))
                (void)json_string_set(json_object_get(problem, "severity"),
                                      problem_severity_name(PROBLEM_NOTICE)); /* or it stays */
}

static void judge_member(json_t *list, const json_t *status, const json_t *member)
{
        const struct subject s = { .list = list, .node = text_at(member, "name") };
        const char *here = text_at(status, "node");
        json_int_t offset = integer_at(member, "clock_offset_ms");

        if (!bool_at(member, "connected"))
                add_unreachable(&s, status, text_at(member, "reason"));
        else if (is_false_at(member, "up") && !bool_at(member, "other_store"))
                problem_add(&s, PROBLEM_MEMBER_SILENT, "%s does not respond", s.node);
        if (is_at(member, "disk", "hangs") && strcmp(s.node, here) != 0)
                add_hung_disk(&s);
        judge_gossip(&s, here, json_object_get(member, "gossip_gap"));
        problems_of_members_store(&s, here, member);
        problems_of_fence_device(&s, member);
        judge_watchdog(&s, json_object_get(member, "watchdog"));
        if (has_text(member, "address_conflict"))
                problem_add(&s, PROBLEM_ADDRESS_CONFLICT, "another host has a virtual IP of %s: %s",
                            s.node, text_at(member, "address_conflict"));
        if (bool_at(member, "config_invalid"))
                problems_add_invalid_config(list, s.node, "its configuration files");
        else if (bool_at(member, "reload_refused"))
                add_refused_reload(&s);
        if (has_text(member, "config_behind"))
                problem_add(&s, PROBLEM_CONFIG_BEHIND, "%s lacks a change of the configuration: %s",
                            s.node, text_at(member, "config_behind"));
        judge_own_space(&s, json_object_get(member, "disk_space"));
        if (bool_at(member, "members_differ"))
                problem_advise(problem_add(&s, PROBLEM_MEMBERS_DIFFER,
                                           "the files on %s differ from the cluster's member list",
                                           s.node),
                               "run \"failoverctl config check\" on %s", s.node);
        if (imaxabs(offset) > CLOCK_OFFSET_MAX_MSEC)
                problem_add(&s, PROBLEM_CLOCK_OFFSET, "the clock of %s is %.1f s %s that of %s",
                            s.node, (double)imaxabs(offset) / 1000,
                            offset > 0 ? "ahead of" : "behind", here);
}

static void judge_certificates(const struct subject *s, const json_t *status)
{
        const json_t *tls = json_object_get(status, "tls"), *text;
        json_int_t expires = integer_at(tls, "expires");
        bool has_expired = expires > 0 && expires < integer_at(status, "time_ms") / 1000;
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

void problems_add_invalid_config(json_t *list, const char *node, const char *place)
{
        problem_add(
                &(struct subject){ .list = list, .node = node }, PROBLEM_CONFIG_INVALID,
                "failoverd on %s ignores its files, and would not start after a stop: there is an error in %s",
                node, place);
}

static void judge_names(const struct subject *s, const json_t *names)
{
        const json_t *n;
        size_t i;

        json_array_foreach(names, i, n) {
                json_t *problem;

                if (has_text(n, "error")) {
                        problem_add(s, PROBLEM_HOST_NAME,
                                    "%s cannot resolve %s, and keeps using %s: %s", s->node,
                                    text_at(n, "name"), text_at(n, "address"), text_at(n, "error"));
                        continue;
                }
                problem = problem_add(
                        s, PROBLEM_HOST_NAME, "%s resolves to %s, but %s keeps using %s",
                        text_at(n, "name"), text_at(n, "resolved"), s->node, text_at(n, "address"));
                if (has_text(n, "member"))
                        problem_advise(
                                problem,
                                "correct the name server. Only if \"ip address\" on that machine shows the new address, run: failoverctl member update %s %s",
                                text_at(n, "member"), text_at(n, "resolved"));
                else
                        problem_advise(
                                problem,
                                "correct the name server, or check that the same etcd cluster answers at %s. If etcd was rebuilt there, restart failoverd",
                                text_at(n, "resolved"));
        }
}

static void judge_files(const struct subject *s, const json_t *files)
{
        const json_t *difference;
        size_t i;

        if (has_text(files, "error"))
                problems_add_invalid_config(s->list, s->node, text_at(files, "error"));
        else if (bool_at(files, "refused"))
                add_refused_reload(s);
        json_array_foreach(json_object_get(files, "differences"), i, difference)
                problem_advise(problem_add(s, PROBLEM_MEMBERS_DIFFER, "%s (on %s)",
                                           text_at(difference, "text"), s->node),
                               "the cluster's value applies; correct the files or, if they are "
                               "right, run: %s",
                               text_at(difference, "command"));
}

/* An election needs the disks of a majority. */
static bool only_disks_fail(const json_t *status)
{
        bool hangs = is_at(status, "disk.state", "hangs");
        const json_t *member;
        size_t i;

        json_array_foreach(json_object_get(status, "members"), i, member) {
                if (!bool_at(member, "connected"))
                        return false;
                hangs = hangs || is_at(member, "disk", "hangs");
        }
        return hangs;
}

static void add_no_quorum(const struct subject *s, const json_t *status)
{
        if (only_disks_fail(status))
                problem_advise(
                        problem_add(
                                s, PROBLEM_NO_QUORUM,
                                "no quorum: hung disks keep the members from electing a leader"),
                        "repair the storage of failoverd's data directories");
        else
                problem_add(s, PROBLEM_NO_QUORUM,
                            "no quorum: %s cannot reach a working majority of the members",
                            s->node);
}

/* First in the list, because it explains why the second machine reaches nobody. */
static void judge_duplicates(json_t *list, const json_t *status)
{
        const json_t *member;
        size_t i;

        json_array_foreach(json_object_get(status, "members"), i, member) {
                const struct subject s = { .list = list, .node = text_at(member, "name") };
                bool is_second = bool_at(status, "kept_out") && is_at(status, "node", s.node);

                if (bool_at(member, "duplicated"))
                        problem_add(&s, PROBLEM_MEMBER_DUPLICATED, "two machines run as %s%s",
                                    s.node, is_second ? ", and this one is kept out" : "");
        }
}

void problems_of_cluster(json_t *list, const json_t *status)
{
        const struct subject s = { .list = list, .node = text_at(status, "node") };
        const json_t *raft = json_object_get(status, "raft"), *member;
        const json_t *disk = json_object_get(status, "disk");
        size_t i;

        if (has_text(raft, "deposed_by")) {
                problem_add(&s, PROBLEM_REMOVED,
                            "%s was removed from cluster %s: %s has gone on without it, after "
                            "\"secede\" or \"member remove\", so it serves nothing",
                            s.node, text_at(status, "cluster"), text_at(raft, "deposed_by"));
                return;
        }
        if (bool_at(raft, "removed")) {
                problem_add(&s, PROBLEM_REMOVED, "%s was removed from cluster %s", s.node,
                            text_at(status, "cluster"));
                return;
        }
        judge_duplicates(list, status);
        json_array_foreach(json_object_get(raft, "former_members"), i, member)
                problem_add(
                        &s, PROBLEM_FORMER_MEMBER,
                        "a former member at %s still runs failoverd, and is told to stop serving; "
                        "to reuse it, move its directory raft away and run failoverctl member add",
                        json_is_string(member) ? json_string_value(member) : "");
        judge_certificates(&s, status);
        judge_names(&s, json_object_get(status, "wrong_names"));
        judge_files(&s, json_object_get(status, "files"));
        if (bool_at(status, "gossip_lost"))
                problem_advise(
                        problem_add(&s, PROBLEM_MEMBER_SILENT, "gossip has stopped on %s", s.node),
                        "read the journal there for the cause, remove it, and restart failoverd");
        if (json_object_get(status, "etcd"))
                problems_of_etcd(&s, json_object_get(status, "etcd"));
        else if (!has_text(raft, "leader"))
                add_no_quorum(&s, status);
        json_array_foreach(json_object_get(status, "members"), i, member)
                judge_member(list, status, member);
        judge_watchdog_times(list, json_object_get(status, "members"));
        problems_of_links(list, status);
        if (is_at(disk, "state", "hangs"))
                add_hung_disk(&s);
        else if (has_text(disk, "state") && !is_at(disk, "state", "well"))
                problem_add(&s, PROBLEM_LOG_DISK,
                            "failoverd's disk on %s is full or accepts no writes", s.node);
        judge_own_space(&s, disk);
        if (!bool_at(raft, "current"))
                problem_add(&s, PROBLEM_NOT_CURRENT,
                            "%s has not caught up with the cluster since its start, so its view of "
                            "the services is outdated, and it starts no database",
                            s.node);
}
