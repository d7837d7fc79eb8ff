/* The plugin's modes. Each selects from the list of problems, and applies thresholds to a figure. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "daemon/failoverctl/check/plugin.h"
#include "daemon/failoverctl/ctl.h"
#include "daemon/problems/problems.h"
#include "election/base/cleanup.h"

static double seconds(int64_t msec)
{
        return (double)msec / 1000;
}

static bool is_master(const json_t *service, const json_t *node)
{
        return is_at(service, "holder", text_at(node, "node"));
}

/* A set of problem codes. A complement includes the codes of later versions. */
struct codes {
        bool is_complement;
        const enum problem_code *list; /* ends with PROBLEM_CODES */
};

#define CODES(is_complement, ...)                                                                  \
        ((struct codes){ is_complement, (const enum problem_code[]){ __VA_ARGS__, PROBLEM_CODES } })
#define ONLY(...) CODES(false, __VA_ARGS__)
#define ALL_BUT(...) CODES(true, __VA_ARGS__)
#define ANY_CODE ALL_BUT(PROBLEM_CODES)
/* The others have modes of their own, where the user's thresholds apply. */
#define WITHOUT_THRESHOLDS                                                                         \
        ALL_BUT(PROBLEM_CANNOT_FAIL_OVER, PROBLEM_STANDBY_LAGS, PROBLEM_DISK_LOW,                  \
                PROBLEM_CLOCK_OFFSET)

static bool is_among(const json_t *problem, struct codes codes)
{
        for (const enum problem_code *code = codes.list; *code != PROBLEM_CODES; code++)
                if (problem_is(problem, *code))
                        return !codes.is_complement;
        return codes.is_complement;
}

/* Whether it is about the service that is being judged, or about none if the member is. */
static bool is_in_scope(const struct plugin *p, const json_t *problem)
{
        return is_at(problem, "service", p->service ? p->service : "");
}

static enum plugin_state state_of(const json_t *problem)
{
        static const enum plugin_state states[PROBLEM_SEVERITIES] = {
                [PROBLEM_NOTICE] = PLUGIN_OK,
                [PROBLEM_WARNING] = PLUGIN_WARNING,
                [PROBLEM_CRITICAL] = PLUGIN_CRITICAL,
        };

        if (problem_is(problem, PROBLEM_REPEATED_CRASHES))
                return PLUGIN_WARNING;
        return states[problem_severity(problem)];
}

static void report(struct plugin *p, enum plugin_state state, const json_t *problem)
{
        plugin_find(p, state, "%s", text_at(problem, "text"));
        plugin_add_code(p, state, problem);
}

static void report_only(struct plugin *p, struct codes codes)
{
        const json_t *problem;
        size_t i;

        json_array_foreach(p->problems, i, problem)
                if (is_in_scope(p, problem) && is_among(problem, codes))
                        report(p, state_of(problem), problem);
}

/* The first problem of the node or member @name that has one of @codes, or NULL. */
static const json_t *problem_at(const struct plugin *p, const char *name, struct codes codes)
{
        const json_t *problem;
        size_t i;

        json_array_foreach(p->problems, i, problem)
                if (is_in_scope(p, problem) && is_at(problem, "node", name) &&
                    is_among(problem, codes))
                        return problem;
        return NULL;
}

static const json_t *problem_of(const struct plugin *p, const json_t *node, struct codes codes)
{
        return problem_at(p, text_at(node, "node"), codes);
}

static unsigned count_nodes_with(const struct plugin *p, const json_t *service, struct codes codes)
{
        const json_t *node;
        unsigned n = 0;
        size_t i;

        json_array_foreach(json_object_get(service, "nodes"), i, node)
                n += problem_of(p, node, codes) != NULL;
        return n;
}

static void judge_cluster(struct plugin *p)
{
        const json_t *raft = json_object_get(p->status, "raft");
        int64_t margin = integer_at(raft, "quorum_margin");
        enum plugin_state state = plugin_measure(p, "quorum_margin", (double)margin);

        plugin_record(p, "term", (double)integer_at(raft, "term"), "c");
        if (has_value(raft, "leader") && json_object_get(p->status, "etcd"))
                plugin_find(p, state, "etcd answers, %" PRId64 " more of the members can fail",
                            margin);
        else if (has_value(raft, "leader"))
                plugin_find(p, state, "%s leads, %" PRId64 " more of the voters can fail",
                            text_at(raft, "leader"), margin);
        report_only(p, WITHOUT_THRESHOLDS);
}

static void judge_service(struct plugin *p, const json_t *service)
{
        int64_t left = integer_at(service, "lease_left_ms");
        enum plugin_state state = plugin_measure(p, "lease_left", seconds(left));

        if (has_value(service, "holder") && !bool_at(service, "lease_stuck"))
                plugin_find(p, state, "%s holds the lease for another %.1f s",
                            text_at(service, "holder"), seconds(left));
        report_only(p, WITHOUT_THRESHOLDS);
}

static void judge_readiness(struct plugin *p, const json_t *service)
{
        json_auto_t *answer = problems_can_failover(p->problems, service);
        int64_t n = integer_at(answer, "candidates");
        enum plugin_state state = plugin_measure(p, "candidates", (double)n);

        if (bool_at(answer, "possible")) {
                if (has_value(answer, "code") && state == PLUGIN_OK)
                        state = PLUGIN_WARNING;
                plugin_find(p, state, "%s (%" PRId64 " ready)", text_at(answer, "reason"), n);
                plugin_add_code(p, state, answer);
                return;
        }
        /* These come with each switchover, and become critical if they last. */
        state = problem_is(answer, PROBLEM_REJOINING) || problem_is_planned(answer)
                        ? PLUGIN_WARNING
                        : PLUGIN_CRITICAL;
        plugin_find(p, state, "%s", text_at(answer, "reason"));
        plugin_add_code(p, state, answer);
}

static void judge_standby_lag(struct plugin *p, const json_t *node)
{
        const char *name = text_at(node, "node"), *reason = text_at(node, "reason");
        const char *unit = has_value(node, "gtid") ? "transactions" : "bytes";
        const json_t *rejoin = problem_of(p, node, ONLY(PROBLEM_REJOINING));
        const json_t *first = problem_of(p, node, ANY_CODE);
        double behind = seconds(integer_at(node, "lag_ms"));
        char label[2 * NAME_SIZE];
        enum plugin_state state;

        if (!has_value(node, "lag_ms") && (rejoin || problem_is_planned(first))) {
                report(p, PLUGIN_OK, rejoin ? rejoin : first);
                return;
        }
        if (!has_value(node, "lag_ms")) {
                plugin_find(p, PLUGIN_UNKNOWN, "%s reports no position to compare%s%s", name,
                            reason[0] ? ": " : "", reason);
                plugin_add_code(p, PLUGIN_UNKNOWN, first);
                return;
        }
        state = plugin_measure(p, name, behind);
        plugin_find(p, state, "%s is %.1f s and %" PRId64 " %s behind", name, behind,
                    integer_at(node, "lag"), unit);
        plugin_add_code(p, state, problem_of(p, node, ONLY(PROBLEM_STANDBY_LAGS)));
        (void)snprintf(label, sizeof(label), "%s_%s", name, unit);
        plugin_record(p, label, (double)integer_at(node, "lag"),
                      has_value(node, "gtid") ? "" : "B");
}

static void judge_lag(struct plugin *p, const json_t *service)
{
        const json_t *nodes = json_object_get(service, "nodes"), *node;
        size_t i;

        if (!bool_at(service, "database") || json_array_size(nodes) < 2) {
                plugin_find(p, PLUGIN_OK, "no replication");
                return;
        }
        json_array_foreach(nodes, i, node)
                if (!is_master(service, node))
                        judge_standby_lag(p, node);
}

static void judge_addresses_of_master(struct plugin *p, const json_t *node,
                                      enum plugin_state if_well)
{
        const json_t *problem = problem_of(
                p, node, ONLY(PROBLEM_ADDRESS, PROBLEM_ELASTIC_IP, PROBLEM_NODE_SILENT));
        const json_t *doubt = NULL;

        /* The elastic IP was in place when the cloud last answered. */
        if (problem_is(problem, PROBLEM_ELASTIC_IP) &&
            problem_severity(problem) != PROBLEM_CRITICAL) {
                doubt = problem;
                problem = problem_of(p, node, ONLY(PROBLEM_ADDRESS));
        }
        /* A holder that does not serve always has a problem, but often that of its database. */
        if (!problem && !is_at(node, "state", "master"))
                problem = problem_of(p, node, ALL_BUT(PROBLEM_ELASTIC_IP));
        if (problem_is_planned(problem) || problem_is(problem, PROBLEM_HANDOVER_PENDING))
                report(p, PLUGIN_WARNING, problem);
        else if (problem)
                report(p, PLUGIN_CRITICAL, problem);
        else if (doubt)
                report(p, PLUGIN_WARNING, doubt);
        else
                plugin_find(p, if_well, "%s has the addresses", text_at(node, "node"));
}

static void judge_address(struct plugin *p, const json_t *service)
{
        bool has_elastic_ips = has_value(service, "elastic_ips");
        /* Nobody knows whether a silent node can still reach the cloud. */
        struct codes codes = has_elastic_ips ? ONLY(PROBLEM_ADDRESS, PROBLEM_ELASTIC_IP,
                                                    PROBLEM_NODE_SILENT)
                                             : ONLY(PROBLEM_ADDRESS, PROBLEM_ELASTIC_IP);
        unsigned n_troubled = count_nodes_with(p, service, codes);
        enum plugin_state state;
        const json_t *node;
        size_t i;

        if (json_array_size(json_object_get(service, "vips")) == 0 && !has_elastic_ips) {
                plugin_find(p, PLUGIN_OK, "no virtual or elastic IP is configured");
                return;
        }
        report_only(p, ONLY(PROBLEM_NO_MASTER, PROBLEM_ADDRESS_STRAY, PROBLEM_ADDRESS_CONFLICT,
                            PROBLEM_ADDRESSES_DIFFER));
        state = plugin_measure(p, "troubled", n_troubled);
        json_array_foreach(json_object_get(service, "nodes"), i, node) {
                const json_t *problem = problem_of(p, node, codes);

                if (is_master(service, node))
                        judge_addresses_of_master(p, node, n_troubled > 0 ? PLUGIN_OK : state);
                else if (problem)
                        report(p, state, problem);
        }
}

/* A second master is usually closed within a second, long before the next check. */
static void judge_two_masters(struct plugin *p, const json_t *service)
{
        const json_t *past = json_object_get(service, "two_masters");
        double age = seconds(integer_at(past, "age_ms"));

        report_only(p, ONLY(PROBLEM_TWO_MASTERS, PROBLEM_FENCED));
        plugin_record(p, "incidents", (double)integer_at(past, "count"), "c");
        if (has_value(past, "age_ms"))
                plugin_find(p, plugin_measure(p, "age", age),
                            "there may have been two masters %.0f s ago", age);
        else
                plugin_find(p, PLUGIN_OK, "no second master was seen");
}

/* A node that is away as planned has nothing to compare, and nobody needs to look into that. */
static void report_unknown(struct plugin *p, const json_t *problem)
{
        report(p, problem_is_planned(problem) ? PLUGIN_OK : PLUGIN_UNKNOWN, problem);
}

static void judge_divergence(struct plugin *p, const json_t *service)
{
        unsigned n = count_nodes_with(p, service, ONLY(PROBLEM_DIVERGED));
        enum plugin_state state = plugin_measure(p, "diverged", n);
        const json_t *master = ctl_node_in(service, text_at(service, "holder"));
        const json_t *node;
        size_t i;

        if (n == 0)
                plugin_find(p, state, "no standby is known to have diverged");
        json_array_foreach(json_object_get(service, "nodes"), i, node) {
                const json_t *divergence = problem_of(p, node, ONLY(PROBLEM_DIVERGED));
                const json_t *silence = problem_of(p, node, ONLY(PROBLEM_NODE_SILENT));
                const json_t *down = problem_of(p, node, ONLY(PROBLEM_DATABASE_DOWN));

                if (divergence)
                        report(p, state, divergence);
                else if (silence && bool_at(service, "database"))
                        report_unknown(p, silence);
                else if (down && has_value(node, "timeline") &&
                         integer_at(node, "timeline") < integer_at(master, "timeline"))
                        report_unknown(p, down);
        }
}

static void judge_disk(struct plugin *p, const json_t *disk, const char *whose)
{
        int64_t size = integer_at(disk, "size"), left = integer_at(disk, "free");
        char bytes[32];

        report_only(p, ONLY(PROBLEM_LOG_DISK, PROBLEM_DATABASE_DISK));
        if (size > 0) {
                int permille = (int)(1000 * (double)left / (double)size);
                enum plugin_state state = plugin_measure(p, "free", permille / 10.0);
                const json_t *low = problem_at(p, text_at(p->status, "node"),
                                               ONLY(PROBLEM_DISK_LOW));

                /* A small share of a large disk is enough for failoverd's own data. */
                if (!p->service && !p->has_given_range && !low)
                        state = PLUGIN_OK;
                plugin_find(p, state, "%s disk has %.1f%% free (%s)", whose, permille / 10.0,
                            ctl_print_bytes((uint64_t)left, bytes));
                plugin_add_code(p, state, low);
        }
}

static void judge_own_disk(struct plugin *p)
{
        const json_t *disk = json_object_get(p->status, "disk");

        if (integer_at(disk, "size") == 0)
                plugin_find(p, PLUGIN_UNKNOWN, "the size of failoverd's disk is not known");
        judge_disk(p, disk, "failoverd's");
}

static void judge_database_disk(struct plugin *p, const json_t *service)
{
        judge_disk(p, json_object_get(service, "disk_here"), "the database's");
}

static void judge_clock(struct plugin *p)
{
        const char *here = text_at(p->status, "node");
        const json_t *member;
        size_t i;

        json_array_foreach(json_object_get(p->status, "members"), i, member) {
                const char *name = text_at(member, "name");
                int64_t offset = integer_at(member, "clock_offset_ms");
                double distance = seconds(imaxabs(offset));
                enum plugin_state state;

                if (!has_value(member, "clock_offset_ms"))
                        continue;
                state = plugin_measure(p, name, distance);
                plugin_find(p, state, "%s is %.3f s %s %s", name, distance,
                            offset > 0 ? "ahead of" : "behind", here);
                plugin_add_code(p, state, problem_at(p, name, ONLY(PROBLEM_CLOCK_OFFSET)));
        }
        if (p->perfdata.n == 0)
                plugin_find(p, PLUGIN_UNKNOWN,
                            "no other member of a service reports its time to %s", here);
}

static double age_of(const struct plugin *p, const json_t *event)
{
        int64_t msec = integer_at(p->status, "time_ms") - integer_at(event, "time_ms");

        return seconds(msec > 0 ? msec : 0); /* the two times are of different clocks */
}

static void judge_last_failover(struct plugin *p, const json_t *service)
{
        const json_t *last = json_object_get(service, "last_failover");
        double age = age_of(p, last);

        if (has_value(service, "last_failover"))
                plugin_find(p, plugin_measure(p, "age", age), "failed over %.0f s ago %s", age,
                            text_at(last, "text"));
        else
                plugin_find(p, PLUGIN_OK, "no failover in the history");
}

static void judge_last_crash(struct plugin *p, const json_t *service)
{
        const json_t *last = problems_last_crash(service);

        if (last)
                plugin_find(p, plugin_measure(p, "age", age_of(p, last)),
                            "the database on %s crashed %.0f s ago", text_at(last, "node"),
                            age_of(p, last));
        else
                plugin_find(p, PLUGIN_OK, "no crash in the history");
}

static void judge_drill(struct plugin *p, const json_t *service)
{
        const json_t *drills = json_object_get(service, "drills");
        const json_t *passed = json_object_get(drills, "passed");
        const json_t *failed = json_object_get(drills, "failed");
        const double day = 24 * 3600;

        if (!passed)
                plugin_find(p, PLUGIN_WARNING, "no drill has passed yet");
        else
                plugin_find(p, plugin_measure(p, "age", age_of(p, passed)),
                            "a drill (%s) passed %.1f days ago", text_at(passed, "fault"),
                            age_of(p, passed) / day);
        if (integer_at(failed, "index") > integer_at(passed, "index"))
                plugin_find(p, PLUGIN_WARNING, "the last drill (%s) failed %.1f days ago",
                            text_at(failed, "fault"), age_of(p, failed) / day);
}

/* clang-format off */
static const struct plugin_mode modes[] = {
        { "cluster",       judge_cluster,  NULL,                PLUGIN_CRITICAL, RANGE_COUNT,   "1:",    "0:" },
        { "service",       NULL,           judge_service,       PLUGIN_CRITICAL, RANGE_SECONDS, "",      "" },
        { "can-failover",  NULL,           judge_readiness,      PLUGIN_CRITICAL, RANGE_COUNT,   "",      "1:" },
        { "lag",           NULL,           judge_lag,           PLUGIN_UNKNOWN,  RANGE_SECONDS, "10",    "60" },
        { "address",       NULL,           judge_address,       PLUGIN_UNKNOWN,  RANGE_COUNT,   "0",     "" },
        { "two-masters",   NULL,           judge_two_masters,   PLUGIN_OK,       RANGE_SECONDS, "",      "@0:1h" },
        { "divergence",    NULL,           judge_divergence,    PLUGIN_UNKNOWN,  RANGE_COUNT,   "",      "0" },
        { "disk",          judge_own_disk, judge_database_disk, PLUGIN_OK,       RANGE_PERCENT, "10:",   "5:" },
        { "clock",         judge_clock,    NULL,                PLUGIN_OK,       RANGE_SECONDS, "1",     "10" },
        { "last-failover", NULL,           judge_last_failover, PLUGIN_UNKNOWN,  RANGE_SECONDS, "@0:1h", "" },
        { "last-crash",    NULL,           judge_last_crash,    PLUGIN_UNKNOWN,  RANGE_SECONDS, "@0:1h", "" },
        { "drill",         NULL,           judge_drill,         PLUGIN_UNKNOWN,  RANGE_SECONDS, "2160h", "" },
};
/* clang-format on */

const struct plugin_mode *plugin_mode_at(size_t i)
{
        return i < sizeof(modes) / sizeof(modes[0]) ? &modes[i] : NULL;
}

static void judge_if_informed(struct plugin *p, const json_t *service)
{
        const json_t *blinding = problems_blinding(p->problems, service);

        p->service = text_at(service, "name");
        if (!blinding || p->mode->without_quorum == PLUGIN_OK)
                p->mode->judge_service(p, service);
        else if (problem_severity(blinding) == PROBLEM_CRITICAL)
                report(p, p->mode->without_quorum, blinding);
        else
                report(p, problem_is_planned(blinding) ? PLUGIN_WARNING : PLUGIN_UNKNOWN, blinding);
        p->service = NULL;
}

/* A loss is only a warning, so that an outage still changes the state, and is notified. */
static void judge_headlines(struct plugin *p, const char *only)
{
        const json_t *subject = only ? ctl_service_in(p->status, only) : p->status, *service;
        size_t i;

        json_array_foreach(json_object_get(p->status, "services"), i, service) {
                const char *loss = text_at(service, "headline.loss");

                p->service = text_at(service, "name");
                if (loss[0] && (!only || service == subject))
                        plugin_find(p, PLUGIN_WARNING, "%.*s", (int)strlen(loss) - 1,
                                    loss); /* without its full stop */
        }
        p->service = NULL;
        if (has_value(p->status, "services.0"))
                p->headline = json_incref(json_object_get(subject, "headline"));
}

void plugin_judge(struct plugin *p, const char *only)
{
        const json_t *service;
        size_t i, n = 0;

        p->problems = ctl_problems(p->status);
        if (plugin_tells_headline(p->mode))
                judge_headlines(p, only);
        if (p->mode->judge_member)
                p->mode->judge_member(p);
        json_array_foreach(json_object_get(p->status, "services"), i, service) {
                if (only && !is_at(service, "name", only))
                        continue;
                if (p->mode->judge_service)
                        judge_if_informed(p, service);
                n++;
        }
        if (n == 0 && only)
                plugin_find(p, PLUGIN_UNKNOWN, "unknown service \"%s\"; %s", only,
                            ctl_list_services(NULL, p->status, (char[CTL_SERVICES_SIZE]){ 0 }));
        else if (n == 0 && !p->mode->judge_member)
                plugin_find(p, PLUGIN_UNKNOWN, "no service is configured");
        json_decref(TAKE_PTR(p->problems));
}
