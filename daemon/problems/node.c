/* Problems of one node of a service, by its last report. */
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "daemon/problems/internal.h"
#include "election/base/buffer.h"
#include "election/base/cleanup.h"

enum {
        LAG_MAX_MSEC = 10000, /* also the plugin's default threshold */
        STALL_MAX_MSEC = 8000,
};

bool problems_node_has(const json_t *node, enum condition condition)
{
        const json_t *names = json_object_get(node, "conditions"), *name;
        size_t i;

        json_array_foreach(names, i, name)
                if (json_is_string(name) &&
                    strcmp(json_string_value(name), condition_name(condition)) == 0)
                        return true;
        return false;
}

/* Reports come several times within a TTL. */
bool problems_node_is_silent(const json_t *service, const json_t *node)
{
        return !bool_at(node, "known") ||
               integer_at(node, "age_ms") > integer_at(service, "ttl_ms");
}

static void add_silence(const struct subject *s, const json_t *service, const json_t *node,
                        bool is_off)
{
        double seconds = (double)integer_at(node, "age_ms") / 1000;

        if (s->is_master && bool_at(service, "lease_stuck") && !bool_at(service, "master_kept"))
                problem_advise(
                        problem_add(s, PROBLEM_NO_MASTER,
                                    "service %s has no master: %s has not renewed its lease",
                                    s->service, s->node),
                        "no node can take over while etcd refuses writes, so repair etcd first");
        if (s->is_master && bool_at(service, "master_kept"))
                problem_advise(
                        problem_add(
                                s, PROBLEM_NODE_SILENT, "%s does not report on service %s: %s",
                                s->node, s->service,
                                is_off ? "it is powered off according to its fence device"
                                       : "it is either down, or still serves under --keep-master"),
                        "bring that machine back, because a failover would lose the commits that no standby has received");
        else if (is_off)
                problem_advise(
                        problem_add(
                                s, PROBLEM_NODE_SILENT,
                                "%s is powered off according to its fence device, and does not report on service %s",
                                s->node, s->service),
                        "power it on; \"failoverctl history %s\" shows whether failoverd has powered it off",
                        s->service);
        else if (s->is_master && bool_at(service, "respite"))
                problem_advise(
                        problem_add(s, PROBLEM_NODE_SILENT,
                                    "%s is restarting failoverd, and may still serve %s", s->node,
                                    s->service),
                        "its lease is extended by 15 s for that, so a failover would come about that much later");
        else if (!bool_at(node, "known"))
                problem_add(s, PROBLEM_NODE_SILENT, "%s has never reported on service %s", s->node,
                            s->service);
        else if (s->is_master || !bool_at(service, "database") || !bool_at(node, "may_write"))
                problem_add(s, PROBLEM_NODE_SILENT, "%s has not reported on service %s for %.1f s",
                            s->node, s->service, seconds);
        else
                problem_advise(
                        problem_add(
                                s, PROBLEM_NODE_SILENT,
                                "%s has not reported on service %s for %.1f s, and its database may still accept writes",
                                s->node, s->service, seconds),
                        "if that machine is up, restart failoverd there; if you cannot, stop its database");
}

/* The node passes its test, so preflight would find nothing. */
static void add_failed_move(const struct subject *s, const char *reason)
{
        json_t *problem = problem_add(s, PROBLEM_ELASTIC_IP,
                                      "%s could not get the elastic IP when it was master%s%s",
                                      s->node, colon_before(reason), reason);

        if (problem)
                problem_advise(
                        problem,
                        "this clears by itself, after 20 min by default; to try again now, run "
                        "\"failoverctl switchover %s --to %s\"",
                        s->service, s->node);
}

static void judge_elastic_ip(const struct subject *s, const json_t *elastic)
{
        const char *reason = text_at(elastic, "reason");
        bool is_held = is_at(elastic, "state", "held");
        struct subject at = *s;
        json_t *problem = NULL;

        if (!elastic)
                return;
        /* No emergency while clients reach the master, for all that is known. */
        at.is_master &= !is_held && !bool_at(elastic, "in_place");
        if (is_at(elastic, "state", "unknown"))
                problem = problem_add(&at, PROBLEM_ELASTIC_IP,
                                      "%s cannot tell where the elastic IP of service %s is%s%s",
                                      s->node, s->service, colon_before(reason), reason);
        else if (at.is_master)
                problem = problem_add(
                        &at, PROBLEM_ELASTIC_IP,
                        "%s is the master of service %s, but lacks its elastic IP%s%s", s->node,
                        s->service, colon_before(reason), reason);
        else if (has_text(elastic, "obstacle"))
                problem = problem_add(&at, PROBLEM_ELASTIC_IP,
                                      "the elastic IP of service %s fails its test on %s: %s",
                                      s->service, s->node, text_at(elastic, "obstacle"));
        else if (!is_held && bool_at(elastic, "stuck"))
                add_failed_move(&at, reason);
        else if (!bool_at(elastic, "proved"))
                problem_add(s, PROBLEM_EVIDENCE_UNPROVED,
                            "it is not proved that %s can move the elastic IP of service %s",
                            s->node, s->service);
        if (problem)
                problem_advise(problem, "run \"failoverctl preflight %s\" there", s->service);
}

static void judge_checks(const struct subject *s, const json_t *node)
{
        const json_t *checks = json_object_get(node, "checks");
        enum problem_code code = PROBLEM_CHECK_IGNORED;

        if (!has_text(checks, "problem")) {
                if (is_at(checks, "state", "undecided"))
                        problem_add(s, PROBLEM_EVIDENCE_PENDING,
                                    "the checks of service %s on %s have not decided yet",
                                    s->service, s->node);
                return;
        }
        if (is_at(checks, "state", "red"))
                code = PROBLEM_CHECK_FAILING;
        else if (problems_node_has(node, CONDITION_HOOK_UNUSABLE))
                code = PROBLEM_HOOK_UNUSABLE;
        else if (problems_node_has(node, CONDITION_HOOK_FAILED))
                code = PROBLEM_HOOK_FAILED;
        else if (problems_node_has(node, CONDITION_CHECK_WARNS))
                code = PROBLEM_CHECK_WARNING;
        problem_add(s, code, "service %s on %s: %s", s->service, s->node,
                    text_at(checks, "problem"));
}

static void add_divergence(const struct subject *s, const json_t *service, const json_t *node)
{
        bool is_behind = bool_at(node, "other_timeline");
        json_t *problem = problem_add(s, PROBLEM_DIVERGED, "%s %s the master: %s", s->node,
                                      is_behind ? "does not follow" : "has diverged from",
                                      text_at(node, "divergence"));

        if (is_behind)
                problem_advise(
                        problem, "failoverd rejoins it %s",
                        bool_at(service, "paused")
                                ? "when you resume the service"
                                : "by itself, unless rejoin is manual; if this lasts, read the journal on that node");
}

static void add_lag(const struct subject *s, const json_t *service, const json_t *node)
{
        json_t *problem = problem_add(s, PROBLEM_STANDBY_LAGS, "%s is %.0f s behind the master",
                                      s->node, (double)integer_at(node, "lag_ms") / 1000);

        if (!bool_at(node, "streaming"))
                problem_advise(problem, "it catches up when it streams again");
        else if (has_text(node, "gtid") && integer_at(service, "replication.wanted") > 0 &&
                 !bool_at(node, "forgetful"))
                problem_advise(
                        problem,
                        "check the network and the standby's disk; \"failoverctl preflight\" there tells "
                        "whether its server lacks group commit");
}

static void judge_standby(const struct subject *s, const json_t *service, const json_t *node)
{
        bool is_stall_said = is_at(proof_at(node, PROOF_RECEIVER), "state", "failed");

        if (has_text(node, "divergence"))
                add_divergence(s, service, node);
        problems_of_delay(s, service, node);
        if (!is_stall_said && bool_at(node, "streaming") &&
            integer_at(node, "lag_ms") > STALL_MAX_MSEC &&
            integer_at(node, "still_ms") > STALL_MAX_MSEC)
                problem_add(
                        s, PROBLEM_STANDBY_STALLED,
                        "%s is connected to the master, but has received none of its data for %.0f s",
                        s->node,
                        (double)MIN(integer_at(node, "lag_ms"), integer_at(node, "still_ms")) /
                                1000);
        if (integer_at(node, "lag_ms") > LAG_MAX_MSEC && !bool_at(node, "awaits_delay"))
                add_lag(s, service, node);
}

static void add_not_serving(const struct subject *s, const json_t *node, const char *reason)
{
        if (is_at(node, "state", "promoting"))
                problem_add(s, PROBLEM_MASTER_NOT_SERVING, "%s is not the master yet%s%s", s->node,
                            colon_before(reason), reason);
        else if (is_at(node, "state", "switching") && bool_at(node, "may_write"))
                problem_add(s, PROBLEM_HANDOVER_PENDING,
                            "%s is preparing a switchover of service %s, and is still writable%s%s",
                            s->node, s->service, colon_before(reason), reason);
        else
                problem_add(s, PROBLEM_MASTER_NOT_SERVING,
                            "%s holds the lease of service %s, but its state is %s%s%s", s->node,
                            s->service, problems_state_words(text_at(node, "state")),
                            colon_before(reason), reason);
}

static void add_suspension(const struct subject *s, const json_t *status, const json_t *service)
{
        if (!s->is_master && has_text(service, "holder")) {
                problem_advise(
                        problem_add(s, PROBLEM_MASTER_NOT_SERVING,
                                    "%s is suspended, and has not learned yet that %s has taken "
                                    "over service %s",
                                    s->node, text_at(service, "holder"), s->service),
                        "it rejoins as a standby when it can read the cluster's store again");
                return;
        }
        problem_advise(
                problem_add(
                        s, PROBLEM_MASTER_NOT_SERVING,
                        "%s is suspended: it cannot renew the lease of service %s, so clients wait",
                        s->node, s->service),
                "it needs %s, and then continues unless another node has taken over",
                has_value(status, "etcd")
                        ? "etcd or all nodes of the service (if they are all up and it stays suspended, only etcd will do)"
                        : "a majority of the members with working disks");
}

static bool holds_without_serving(const struct subject *s, const json_t *node)
{
        return s->is_master && !is_at(node, "state", "master");
}

/* Only the first fault: the later ones follow from it. */
static void judge_database(const struct subject *s, const json_t *service, const json_t *node,
                           const char *reason)
{
        bool is_reason_said = problems_of_failed_proofs(s, service, node, reason);
        bool commits_wait = has_text(node, "commits_wait_for");
        const char *colon = colon_before(reason);

        if (is_at(node, "database", "absent"))
                problem_advise(
                        problem_add(s, PROBLEM_DATABASE_ABSENT, "%s has no database yet", s->node),
                        "run \"failoverctl clone %s\" on %s", s->service, s->node);
        else if (!is_at(node, "database", "running"))
                problem_add(s, PROBLEM_DATABASE_DOWN, "the database on %s is %s%s%s", s->node,
                            problems_database_words(node), colon, reason);
        else if (!bool_at(node, "healthy"))
                problem_add(s, PROBLEM_DATABASE_UNHEALTHY, "the database on %s is unhealthy%s%s",
                            s->node, colon, reason);
        else if (holds_without_serving(s, node))
                add_not_serving(s, node, reason);
        else if (s->is_master && bool_at(node, "awaits_commit") && !commits_wait)
                problem_add(s, PROBLEM_MASTER_NOT_SERVING, "%s has not committed anything yet%s%s",
                            s->node, colon, reason);
        else if (s->is_master && !bool_at(node, "writable") && !commits_wait &&
                 !bool_at(service, "standby_cluster"))
                problem_add(s, PROBLEM_NOT_WRITABLE, "the database on %s is not writable%s%s",
                            s->node, colon, reason);
        else if (!s->is_master && bool_at(node, "awaits_delay") && !reason[0])
                problem_add(
                        s, PROBLEM_DATABASE_NOTE,
                        "the database on %s: a delayed standby connects only when it has replayed the WAL that it has",
                        s->node);
        else if (!s->is_master && !bool_at(node, "streaming"))
                problem_add(s, PROBLEM_NOT_STREAMING, "%s does not stream from the master%s%s",
                            s->node, colon, reason);
        else if (reason[0] && !is_reason_said)
                problem_add(s, PROBLEM_DATABASE_WARNING, "the database on %s: %s", s->node, reason);
        else
                problems_of_missing_proofs(s, service, node);
        if (bool_at(node, "outdated"))
                problem_advise(
                        problem_add(s, PROBLEM_DATABASE_OUTDATED,
                                    "the database on %s runs outdated binaries and needs a restart",
                                    s->node),
                        "%srun \"failoverctl restart %s\" on %s",
                        has_text(service, "holder") ? "" : "once the service has a master, ",
                        s->service, s->node);
}

static bool is_of_other_group(const json_t *service, const json_t *node)
{
        const json_t *master = problems_node_named(service, text_at(service, "holder"));

        return has_value(node, "group_id") && has_value(master, "group_id") &&
               !problems_node_is_silent(service, master) &&
               integer_at(node, "group_id") != integer_at(master, "group_id");
}

static void add_other_group(const struct subject *s, const json_t *service)
{
        json_t *problem = problem_add(s, PROBLEM_DIVERGED,
                                      "the databases on %s and %s belong to two separate clusters",
                                      s->node, text_at(service, "holder"));

        problem_escalate(problem);
        problem_advise(
                problem,
                "stop the servers of one, save the changes that only they have, and let them join the other");
}

/* Addresses alone, or with a database that elects its own primary. */
static void judge_unmanaged(const struct subject *s, const json_t *service, const json_t *node,
                            const char *reason)
{
        if (is_of_other_group(service, node))
                add_other_group(s, service);
        if (reason[0] && !is_at(node, "state", "promoting"))
                problem_add(s, PROBLEM_DATABASE_UNHEALTHY, "the database on %s: %s", s->node,
                            reason);
        else if (s->is_master && is_at(node, "role", "standby"))
                problem_add(s, PROBLEM_NOT_WRITABLE, "the database on %s is not writable", s->node);
        else if (holds_without_serving(s, node))
                add_not_serving(s, node, reason);
        else if (s->is_master && bool_at(service, "observed"))
                problems_of_unproved(s, service, node);
}

/* Before the first master no database needs to run, but none can be created without an agent. */
static bool needs_no_database_yet(const json_t *service, const json_t *node)
{
        bool agent_fails = is_at(node, "database", "unknown") && has_text(node, "reason");

        return is_at(service, "lease", "unused") && !agent_fails;
}

/* Returns whether the node has such an obstacle. Its reason is then about that. */
static bool judge_obstacle(const struct subject *s, const json_t *node)
{
        bool has_address_problem = problems_node_has(node, CONDITION_ADDRESS);

        if (!has_address_problem && problems_node_has(node, CONDITION_NO_WATCHDOG))
                return true; /* that is a problem of the member */
        if (!has_address_problem && !problems_node_has(node, CONDITION_BARRED))
                return false;
        problem_add(s, has_address_problem ? PROBLEM_ADDRESS : PROBLEM_HOOK_FAILED,
                    s->is_master ? "%s is the master of service %s, but: %s"
                                 : "%s cannot take over service %s: %s",
                    s->node, s->service, text_at(node, "reason"));
        return true;
}

/* Returns whether @reason is only a note of the agent. A note explains no fault, and hides none. */
static bool judge_note(const struct subject *s, const char *reason)
{
        const char *note = text_after(reason, REASON_NOTE_PREFIX);

        if (note)
                problem_add(s, PROBLEM_DATABASE_NOTE, "the database on %s: %s", s->node, note);
        return note != NULL;
}

/* With gate = off, conf/checks/check-service.c refuses a shorter TTL. */
enum { TTL_MIN_WITHOUT_GATE_MSEC = 500 };

static void judge_gate(const struct subject *s, const json_t *service, const json_t *node)
{
        json_int_t ttl_msec = integer_at(service, "ttl_ms");
        json_t *problem;

        if (is_at(node, "gate", "failing"))
                problem_add(s, PROBLEM_GATE,
                            "the kernel on %s refuses to update the gate of service %s", s->node,
                            s->service);
        if (!is_at(node, "gate", "unavailable") || ttl_msec >= TTL_MIN_WITHOUT_GATE_MSEC)
                return;
        problem = problem_add(
                s, PROBLEM_GATE,
                "the kernel on %s does not allow the gate, which service %s needs for ttl = %lldms",
                s->node, s->service, ttl_msec);
        problem_advise(problem, "read the journal on that node, or set ttl to at least %dms",
                       TTL_MIN_WITHOUT_GATE_MSEC);
}

/* It is a notice, because before PostgreSQL 17 nobody could ever clear it. So the text has the remedy. */
static void judge_slots(const struct subject *s, const json_t *service, const json_t *node)
{
        if (!has_text(node, "local_slots"))
                return;
        if (!s->is_master && bool_at(node, "streaming"))
                problem_add(
                        s, PROBLEM_STRANDED_SLOTS,
                        "these logical slots keep WAL on the standby %s, and nobody reads them: %s; drop them there",
                        s->node, text_at(node, "local_slots"));
        else if (s->is_master && json_array_size(json_object_get(service, "nodes")) > 1)
                problem_add(
                        s, PROBLEM_LOCAL_SLOTS,
                        "these logical slots on %s will not survive a change of master: %s; use failover slots (PostgreSQL 17), or create them again afterwards and resynchronize their consumers",
                        s->node, text_at(node, "local_slots"));
}

enum { QUOTE_SIZE = 64 }; /* a reason may have only the beginning of a finding */

/* Whether a problem of this node quotes @text already, as its reason or as the result of a probe. */
static bool is_quoted(const struct subject *s, const char *text)
{
        char quote[QUOTE_SIZE];
        const json_t *problem;
        size_t i;

        (void)snprintf(quote, sizeof(quote), "%s", text);
        json_array_foreach(s->list, i, problem)
                if (is_at(problem, "node", s->node) && is_at(problem, "service", s->service) &&
                    strstr(text_at(problem, "text"), quote))
                        return true;
        return false;
}

/*
 * Adds the findings that the reason had no room for. While a server starts, stops or is promoted, they would
 * only repeat that it cannot be reached or has lost its master.
 */
static void judge_findings(const struct subject *s, const json_t *node)
{
        const json_t *f;
        size_t i;

        if (is_at(node, "database", "starting") || is_at(node, "database", "stopping") ||
            is_at(node, "state", "promoting"))
                return;
        json_array_foreach(json_object_get(node, "findings"), i, f)
                if (!is_quoted(s, text_at(f, "text")))
                        problem_add(s,
                                    bool_at(f, "note") ? PROBLEM_DATABASE_NOTE
                                                       : PROBLEM_DATABASE_WARNING,
                                    "the database on %s: %s (%s)", s->node, text_at(f, "text"),
                                    text_at(f, "code"));
}

void problems_of_options(const struct subject *s, const json_t *node)
{
        _cleanup_(buffer_done) struct buffer keys = { 0 };
        const json_t *key;
        size_t i;

        json_array_foreach(value_at(node, "options_differ"), i, key) {
                buffer_put_text(&keys, i > 0 ? ", " : "");
                buffer_put_text(&keys, text_at(key, ""));
        }
        if (keys.n > 0)
                problem_add(s, PROBLEM_OPTIONS_DIFFER,
                            "options of service %s on %s differ from the master's: %.*s",
                            s->service, s->node, (int)keys.n, (const char *)keys.bytes);
}

/* The usual advice for these is to clone the node, or to look for a fault. */
static void advise_during_clone(const struct subject *s)
{
        json_t *problem;
        size_t i;

        json_array_foreach(s->list, i, problem)
                if (is_at(problem, "node", s->node) && is_at(problem, "service", s->service) &&
                    (problem_is(problem, PROBLEM_DATABASE_ABSENT) ||
                     problem_is(problem, PROBLEM_DATABASE_DOWN) ||
                     problem_is(problem, PROBLEM_DATABASE_UNHEALTHY) ||
                     problem_is(problem, PROBLEM_NOT_STREAMING)))
                        problem_advise(problem,
                                       "wait for the clone, or run \"failoverctl cancel %s\" on %s",
                                       s->service, s->node);
}

void problems_of_node(const struct subject *s, const json_t *status, const json_t *service,
                      const json_t *node)
{
        const char *reason = text_at(node, "reason");

        if (problems_node_is_silent(service, node)) {
                add_silence(s, service, node, problems_member_is_off(status, s->node));
                return;
        }
        if (is_at(node, "state", "suspended")) {
                /* Its frozen server would fail every other rule. */
                add_suspension(s, status, service);
                return;
        }
        if (s->is_master && is_at(node, "state", "releasing") &&
            (!has_text(status, "raft.leader") || is_false_at(status, "etcd.writable")))
                problem_advise(problem_add(s, PROBLEM_NO_MASTER, "%s has shut service %s down",
                                           s->node, s->service),
                               "a new master needs the cluster's store, so repair that first");
        if (has_text(node, "vips_differ_from"))
                problem_add(s, PROBLEM_ADDRESSES_DIFFER,
                            "the virtual IPs of service %s on %s differ from those on %s",
                            s->service, s->node, text_at(node, "vips_differ_from"));
        problems_of_options(s, node);
        judge_elastic_ip(s, json_object_get(node, "elastic_ip"));
        problems_of_reach(s, node);
        judge_checks(s, node);
        judge_gate(s, service, node);
        judge_slots(s, service, node);
        if (problems_node_has(node, CONDITION_REJOINING)) {
                problem_add(s, PROBLEM_REJOINING, "%s is %s as a standby of %s", s->node,
                            problems_node_has(node, CONDITION_UPGRADE) ? "being upgraded"
                                                                       : "rejoining",
                            s->service);
                return;
        }
        judge_standby(s, service, node);
        if (judge_obstacle(s, node) || is_at(node, "divergence", reason) || judge_note(s, reason))
                reason = ""; /* it has been said */
        if (!bool_at(service, "database"))
                judge_unmanaged(s, service, node, reason);
        else if (!needs_no_database_yet(service, node))
                judge_database(s, service, node, reason);
        judge_findings(s, node);
        if (bool_at(node, "cloning"))
                advise_during_clone(s);
        if (problems_node_has(node, CONDITION_REJOIN_FAILS))
                problem_add(s, PROBLEM_REJOIN_FAILS,
                            "the repair of the database on %s keeps failing or does not last, so "
                            "failoverd waits longer before each try",
                            s->node);
}
