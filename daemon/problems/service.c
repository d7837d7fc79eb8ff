/* Problems of a service as a whole: its master, and whether another node could take over. */
#include "daemon/problems/internal.h"

enum { TTL_EXCESS_MSEC = 10000 }; /* a smaller one passes before anybody could act */

static struct subject on_node(const struct subject *s, const json_t *service, const char *name)
{
        return (struct subject){ .list = s->list,
                                 .service = s->service,
                                 .node = name,
                                 .is_master = has_text(service, "holder") &&
                                              is_at(service, "holder", name) };
}

/* The last report of a machine that has been powered off since is no reason for an alarm. */
static void judge_second_masters(const struct subject *s, const json_t *status,
                                 const json_t *service)
{
        const char *holder = text_at(service, "holder");
        const json_t *entry;
        size_t i;

        json_array_foreach(json_object_get(service, "writable_without_lease"), i, entry) {
                const char *name = json_is_string(entry) ? json_string_value(entry) : "";
                const struct subject n = on_node(s, service, name);

                if (problems_member_is_off(status, name))
                        continue;
                problem_add(&n, PROBLEM_TWO_MASTERS,
                            "ALARM: %s accepts writes for service %s %s%s; these writes will be "
                            "lost",
                            name, s->service,
                            holder[0] ? "although the master is " : "without the lease", holder);
        }
        json_array_foreach(json_object_get(service, "nodes"), i, entry) {
                const struct subject n = on_node(s, service, text_at(entry, "node"));
                const char *reason = text_at(entry, "reason");

                if (is_at(entry, "state", "fenced") && !problems_member_is_off(status, n.node))
                        problem_add(&n, PROBLEM_FENCED,
                                    "%s could not verify that it has released service %s%s%s",
                                    n.node, s->service, colon_before(reason), reason);
        }
}

static void judge_disk_here(const struct subject *here, const json_t *disk)
{
        if (has_text(disk, "state") && !is_at(disk, "state", "well"))
                problem_add(here, PROBLEM_DATABASE_DISK, "the database's disk on %s %s", here->node,
                            is_at(disk, "state", "hangs") ? "hangs"
                                                          : "is full or accepts no writes");
        problems_of_disk_space(here, disk, "the database's");
}

static void judge_disk_elsewhere(const struct subject *s, const json_t *node)
{
        json_auto_t *disk = json_pack("{s:i, s:I}", "size", 1000, "free",
                                      1000 - (json_int_t)integer_at(node, "disk_used_permille"));

        problems_of_disk_space(s, disk, "the database's");
}

static bool has_any_database(const json_t *service)
{
        const json_t *node;
        size_t i;

        json_array_foreach(json_object_get(service, "nodes"), i, node)
                if (bool_at(node, "known") && !is_at(node, "database", "absent"))
                        return true;
        return false;
}

/* After ttl was lowered, the lease keeps the old one for up to that long. */
static void judge_ttl(const struct subject *s, const json_t *service)
{
        json_int_t msec = integer_at(service, "lease_ttl_ms");

        if (has_text(service, "holder") && msec > integer_at(service, "ttl_ms") + TTL_EXCESS_MSEC)
                problem_advise(
                        problem_add(
                                s, PROBLEM_CONFIG_BEHIND,
                                "the lease of service %s is longer than its ttl: a failover can take %lld s",
                                s->service, msec / 1000),
                        "\"failoverctl switchover %s\" ends that at once", s->service);
}

static void judge_lease(const struct subject *s, const json_t *service)
{
        if (is_at(service, "lease", "unused")) {
                json_t *problem = problem_add(s, PROBLEM_NO_MASTER,
                                              "service %s has never had a master", s->service);

                if (bool_at(service, "database"))
                        problem_advise(problem, "run \"failoverctl bootstrap %s %s", s->service,
                                       has_any_database(service)
                                               ? "--adopt\" on the machine with the data"
                                               : "--initdb\" on one machine");
        } else if (bool_at(service, "master_unknown")) {
                problem_advise(
                        problem_add(
                                s, PROBLEM_NO_MASTER,
                                "the master of service %s does not answer: it is either down, or serves without etcd",
                                s->service),
                        "check the nodes of that service; only if all of them are powered off, run \"failoverctl resume %s --master-is-off\"",
                        s->service);
        } else if (!has_text(service, "holder")) {
                problem_advise(
                        problem_add(s, PROBLEM_NO_MASTER, "service %s has no master", s->service),
                        "\"failoverctl why-not %s\" shows the reasons", s->service);
        }
        if (bool_at(service, "paused"))
                problem_advise(
                        problem_add(s, PROBLEM_PAUSED,
                                    "service %s is paused: there is no automatic failover%s%s",
                                    s->service,
                                    has_text(service, "paused_by") ? "; ordered by " : "",
                                    text_at(service, "paused_by")),
                        "run \"failoverctl resume %s\" when you are done", s->service);
        else if (bool_at(service, "master_kept"))
                problem_advise(
                        problem_add(
                                s, PROBLEM_PAUSED,
                                "service %s has no automatic failover until its master confirms the resume",
                                s->service),
                        "if the master's machine is off, or has rebooted since the pause, run \"failoverctl resume %s --master-is-off\"",
                        s->service);
}

static void add_stray(const struct subject *n)
{
        problem_add(n, PROBLEM_ADDRESS_STRAY,
                    "%s has the virtual IPs of service %s without the lease", n->node, n->service);
}

/* What the other members have told of themselves. */
static void judge_strays(const struct subject *s, const json_t *service, const json_t *members)
{
        const json_t *member, *name;
        size_t i, k;

        json_array_foreach(members, i, member) {
                const struct subject n = on_node(s, service, text_at(member, "name"));

                json_array_foreach(json_object_get(member, "stray_vips"), k, name)
                        if (!n.is_master && json_equal(name, json_object_get(service, "name")))
                                add_stray(&n);
        }
}

/* A node that knows why it lacks its addresses reports that itself. A witness has no @node. */
static void judge_addresses_here(const struct subject *here, const json_t *service,
                                 const json_t *node)
{
        if (json_array_size(json_object_get(service, "vips")) == 0)
                return;
        /* A suspended master keeps them behind its closed gate. */
        if (!here->is_master && bool_at(service, "addresses_here") &&
            !is_at(node, "state", "suspended"))
                add_stray(here);
        if (here->is_master && is_false_at(service, "addresses_here") &&
            is_at(node, "state", "master") && !problems_node_has(node, CONDITION_ADDRESS))
                problem_add(here, PROBLEM_ADDRESS,
                            "%s is the master of service %s, but lacks its virtual IPs", here->node,
                            here->service);
}

static bool has_rejoining_node(const json_t *service)
{
        const json_t *node;
        size_t i;

        json_array_foreach(json_object_get(service, "nodes"), i, node)
                if (!problems_node_is_silent(service, node) &&
                    problems_node_has(node, CONDITION_REJOINING))
                        return true;
        return false;
}

/*
 * Not in manual mode, or if the service is meant to have a single node. No configuration has automatic
 * mode with two members, so one was removed. A pause or a missing master is a problem already.
 */
static bool should_fail_over(const json_t *status, const json_t *service)
{
        return is_at(service, "mode", "automatic") && !bool_at(service, "paused") &&
               !bool_at(service, "master_kept") && has_text(service, "holder") &&
               (json_array_size(json_object_get(service, "nodes")) > 1 ||
                json_array_size(json_object_get(status, "members")) == 2);
}

static bool has_etcd_fault(const json_t *list)
{
        const json_t *problem;
        size_t i;

        json_array_foreach(list, i, problem)
                if (problem_is(problem, PROBLEM_ETCD) &&
                    problem_severity(problem) == PROBLEM_CRITICAL)
                        return true;
        return false;
}

/* With @is_explained, the list already says what is wrong with a standby. */
static void judge_failover(const struct subject *s, const json_t *status, const json_t *service,
                           bool is_explained)
{
        const json_t *readiness = json_object_get(service, "can_failover");
        bool lacks_standby = integer_at(readiness, "candidates") == 0;
        json_t *problem;

        if (!is_false_at(readiness, "possible") || !should_fail_over(status, service))
                return;
        if (lacks_standby && has_rejoining_node(service))
                return;
        problem = problem_add(s, PROBLEM_CANNOT_FAIL_OVER, "service %s cannot fail over: %s",
                              s->service,
                              lacks_standby && is_explained && !has_etcd_fault(s->list)
                                      ? "no standby is ready"
                                      : text_at(readiness, "reason"));
        if (has_etcd_fault(s->list))
                problem_advise(problem, "solve the problem with etcd first");
}

static bool has_fault_from(const json_t *list, size_t first)
{
        for (size_t i = first; i < json_array_size(list); i++)
                if (problem_severity(json_array_get(list, i)) != PROBLEM_NOTICE)
                        return true;
        return false;
}

/* It does not explain why a service cannot fail over. */
static void judge_settings(const struct subject *s, const json_t *service, const json_t *node)
{
        const json_t *settings = json_object_get(node, "settings");
        const char *why = text_at(settings, "error");

        if (!settings || is_at(settings, "state", "ok") || problems_node_is_silent(service, node) ||
            !is_at(node, "database", "running"))
                return;
        if (is_at(settings, "state", "unknown"))
                why = "it has not reported on them";
        problem_add(s, PROBLEM_SETTINGS_NOT_APPLIED,
                    "%s has not applied the settings of service %s%s%s", s->node, s->service,
                    colon_before(why), why);
}

static void judge_nodes(const struct subject *s, const json_t *status, const json_t *service,
                        const struct subject *here)
{
        const json_t *node, *own = NULL;
        bool has_faulty_standby = false;
        size_t i;

        json_array_foreach(json_object_get(service, "other_voters"), i, node) {
                const struct subject n = on_node(s, service, text_at(node, "name"));

                problems_of_options(&n, node);
        }
        json_array_foreach(json_object_get(service, "nodes"), i, node) {
                const struct subject n = on_node(s, service, text_at(node, "node"));
                size_t n_before = json_array_size(s->list);

                problems_of_node(&n, status, service, node);
                if (strcmp(n.node, here->node) == 0)
                        own = node;
                has_faulty_standby |= !n.is_master && has_fault_from(s->list, n_before);
                judge_settings(&n, service, node);
                if (node != own && !problems_node_is_silent(service, node))
                        judge_disk_elsewhere(&n, node);
        }
        judge_addresses_here(here, service, own);
        judge_failover(s, status, service, has_faulty_standby);
}

/* With a leader and an up-to-date log, that is the only reason not to know about a failover. */
static bool lacks_vote(const json_t *raft, const json_t *service)
{
        return has_text(raft, "leader") && json_is_null(value_at(service, "can_failover.possible"));
}

void problems_of_service(json_t *list, const json_t *status, const json_t *service)
{
        const struct subject s = { .list = list, .service = text_at(service, "name") };
        const struct subject here = on_node(&s, service, text_at(status, "node"));
        const json_t *raft = json_object_get(status, "raft");

        judge_second_masters(&s, status, service);
        judge_disk_here(&here, json_object_get(service, "disk_here"));
        if (!bool_at(raft, "current") || bool_at(raft, "removed"))
                return; /* all else comes from an old log */
        if (bool_at(service, "deposed")) {
                problem_advise(
                        problem_add(
                                &s, PROBLEM_DEPOSED,
                                "service %s has no master here, because its standby cluster was promoted",
                                s.service),
                        "set upstream to that cluster and pause the service; then, on one node of this cluster, "
                        "stop the database and run \"failoverctl bootstrap %s --standby --adopt --yes\"",
                        s.service);
                return;
        }
        if (has_text(service, "reported_master")) {
                problem_add(
                        &here, PROBLEM_NOT_CURRENT,
                        "%s reports that it has taken over service %s; the view of %s is outdated",
                        text_at(service, "reported_master"), s.service, here.node);
                return;
        }
        if (has_text(service, "better_informed")) {
                problem_add(
                        &here, PROBLEM_NOT_CURRENT,
                        "%s knows of a later change of master of service %s; the view of %s is outdated",
                        text_at(service, "better_informed"), s.service, here.node);
                return;
        }
        judge_lease(&s, service);
        judge_ttl(&s, service);
        problems_of_crashes(&s, status, service);
        judge_strays(&s, service, json_object_get(status, "members"));
        if (lacks_vote(raft, service)) {
                problem_add(&here, PROBLEM_NOT_VOTING,
                            "%s is a non-voting member, and gets no reports on service %s",
                            here.node, s.service);
                return;
        }
        judge_nodes(&s, status, service, &here);
        problems_of_fencing(&s, status, service);
        problems_of_replication(&s, json_object_get(service, "replication"));
        problems_excuse_planned_work(&s, service);
}

/* A last master that is silent may just have lost the block, which is the end of a removal. */
void problems_of_removed_service(json_t *list, const json_t *service)
{
        const struct subject s = { .list = list,
                                   .service = text_at(service, "name"),
                                   .node = text_at(service, "last_master"),
                                   .is_master = true };
        const json_t *node;
        size_t i;

        if (!bool_at(service, "database") ||
            problems_node_is_silent(service, problems_node_named(service, s.node)))
                return;
        json_array_foreach(json_object_get(service, "nodes"), i, node)
                if (!problems_node_is_silent(service, node) && is_at(node, "database", "running") &&
                    is_at(node, "role", "primary"))
                        return;
        problem_advise(
                problem_add(&s, PROBLEM_DATABASE_DOWN,
                            "service %s is removed, and its last master %s runs no primary",
                            s.service, s.node),
                "repeat \"failoverctl remove %s\" there, and start the database; if it is not needed, delete the block",
                s.service);
}
