/* What each mode of the monitoring plugin looks for in a member's status. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "daemon/failoverctl/ctl.h"
#include "daemon/failoverctl/plugin.h"

static bool is(const json_t *o, const char *key, const char *word)
{
        return strcmp(ctl_string(o, key), word) == 0;
}

static double seconds(int64_t msec)
{
        return (double)msec / 1000;
}

static bool is_master(const json_t *service, const json_t *node)
{
        return is(service, "holder", ctl_string(node, "node"));
}

/* "db2 is unhealthy", and the node's own reason if it has one. */
static void blame(struct plugin *p, enum plugin_state state, const json_t *node, const char *what)
{
        plugin_find(p, state, "%s %s%s%s", ctl_string(node, "node"), what,
                    ctl_has(node, "reason") ? ": " : "", ctl_string(node, "reason"));
}

static void judge_cluster(struct plugin *p)
{
        const json_t *raft = json_object_get(p->status, "raft"), *member;
        int64_t margin = ctl_number(raft, "quorum_margin");
        enum plugin_state state = plugin_measure(p, "quorum_margin", (double)margin);
        size_t i;

        plugin_record(p, "term", (double)ctl_number(raft, "term"), "c");
        if (ctl_has(raft, "leader"))
                plugin_find(p, state, "%s leads, %" PRId64 " more of the voters may fail",
                            ctl_string(raft, "leader"), margin);
        else
                plugin_find(p, PLUGIN_CRITICAL, "%s has no quorum", ctl_string(p->status, "node"));
        json_array_foreach(json_object_get(p->status, "members"), i, member)
                if (!ctl_bool(member, "up"))
                        plugin_find(p, PLUGIN_WARNING, "%s does not respond",
                                    ctl_string(member, "name"));
}

/* Why @node has not, or could not have, the addresses; or NULL. */
static const char *address_problem(const json_t *service, const json_t *node)
{
        const json_t *elastic = json_object_get(node, "elastic_ip");
        bool is_elsewhere = is_master(service, node) && is(elastic, "state", "not held");

        if (strncmp(ctl_string(node, "reason"), "address ", strlen("address ")) == 0)
                return ctl_string(node, "reason");
        if (!is_elsewhere && !is(elastic, "state", "unknown") && !ctl_bool(elastic, "stuck"))
                return NULL;
        if (!is_master(service, node) && is(elastic, "state", "not held"))
                return "the elastic addresses could not be moved there when it was master";
        return ctl_has(elastic, "reason") ? ctl_string(elastic, "reason")
                                          : "the cloud does not confirm the elastic addresses";
}

/* What keeps @node from doing its part, or NULL. */
static const char *fault_of(const json_t *service, const json_t *node)
{
        if (!ctl_bool(node, "reporting"))
                return "does not report";
        if (is(node, "state", "fenced"))
                return "is fenced";
        if (is(json_object_get(node, "checks"), "state", "red"))
                return "has a red check";
        if (address_problem(service, node))
                return "has trouble with an address";
        if (is_master(service, node) && !is(node, "state", "master"))
                return "holds the lease, but does not serve";
        if (!ctl_bool(service, "database"))
                return ctl_has(node, "reason") ? "is unhealthy" : NULL;
        if (!ctl_bool(node, "healthy"))
                return "has no healthy database";
        if (is_master(service, node))
                return ctl_bool(node, "writable") ? NULL : "accepts no writes";
        return ctl_bool(node, "streaming") ? NULL : "does not stream from the master";
}

static void judge_replication(struct plugin *p, const json_t *replication)
{
        const json_t *escape;
        size_t i;

        if (ctl_bool(replication, "waits"))
                plugin_find(p, PLUGIN_CRITICAL, "commits wait for a standby");
        else if (ctl_number(replication, "wanted") > 0 && !ctl_bool(replication, "protected"))
                plugin_find(p, PLUGIN_WARNING, "commits are acknowledged without a standby");
        json_array_foreach(json_object_get(replication, "escapes"), i, escape)
                plugin_find(p, PLUGIN_WARNING, "on %s, %s", ctl_string(escape, "node"),
                            ctl_string(escape, "text"));
}

static void judge_service(struct plugin *p, const json_t *service)
{
        int64_t left = ctl_number(service, "lease_left_ms");
        enum plugin_state state = plugin_measure(p, "lease_left", seconds(left));
        const json_t *node;
        size_t i;

        if (ctl_has(service, "holder"))
                plugin_find(p, state, "%s holds the lease for %.1f s more",
                            ctl_string(service, "holder"), seconds(left));
        else
                plugin_find(p, PLUGIN_CRITICAL, "no master");
        if (ctl_bool(service, "paused"))
                plugin_find(p, PLUGIN_WARNING, "paused");
        judge_replication(p, json_object_get(service, "replication"));
        json_array_foreach(json_object_get(service, "nodes"), i, node) {
                const char *fault = fault_of(service, node);
                const char *problem = ctl_string(json_object_get(node, "checks"), "problem");

                if (fault)
                        blame(p, is_master(service, node) ? PLUGIN_CRITICAL : PLUGIN_WARNING, node,
                              fault);
                if (problem[0])
                        plugin_find(p, PLUGIN_WARNING, "on %s, %s", ctl_string(node, "node"),
                                    problem);
        }
}

static void judge_prospect(struct plugin *p, const json_t *service)
{
        const json_t *prospect = json_object_get(service, "can_failover");
        int64_t n = ctl_number(prospect, "candidates");
        enum plugin_state state = plugin_measure(p, "candidates", (double)n);

        if (ctl_bool(prospect, "possible"))
                plugin_find(p, state, "%s (%" PRId64 " ready)", ctl_string(prospect, "reason"), n);
        else
                plugin_find(p, PLUGIN_CRITICAL, "%s", ctl_string(prospect, "reason"));
}

static void judge_standby_lag(struct plugin *p, const json_t *node)
{
        const char *name = ctl_string(node, "node");
        const char *unit = ctl_has(node, "gtid") ? "transactions" : "bytes";
        double behind = seconds(ctl_number(node, "lag_ms"));
        char label[2 * NAME_SIZE];

        if (!ctl_has(node, "lag_ms")) {
                blame(p, PLUGIN_UNKNOWN, node, "reports no position to compare");
                return;
        }
        plugin_find(p, plugin_measure(p, name, behind), "%s is %.1f s and %" PRId64 " %s behind",
                    name, behind, ctl_number(node, "lag"), unit);
        (void)snprintf(label, sizeof(label), "%s_%s", name, unit);
        plugin_record(p, label, (double)ctl_number(node, "lag"), ctl_has(node, "gtid") ? "" : "B");
}

static void judge_lag(struct plugin *p, const json_t *service)
{
        const json_t *nodes = json_object_get(service, "nodes"), *node;
        size_t i;

        if (!ctl_bool(service, "database") || json_array_size(nodes) < 2) {
                plugin_find(p, PLUGIN_OK, "no replication");
                return;
        }
        json_array_foreach(nodes, i, node)
                if (!is_master(service, node))
                        judge_standby_lag(p, node);
}

static void judge_addresses_of_nodes(struct plugin *p, const json_t *service)
{
        const json_t *nodes = json_object_get(service, "nodes"), *node;
        enum plugin_state state;
        unsigned n_troubled = 0;
        size_t i;

        json_array_foreach(nodes, i, node)
                n_troubled += address_problem(service, node) != NULL;
        state = plugin_measure(p, "troubled", n_troubled);
        json_array_foreach(nodes, i, node) {
                const char *name = ctl_string(node, "node"),
                           *problem = address_problem(service, node);

                if (problem)
                        plugin_find(p, is_master(service, node) ? PLUGIN_CRITICAL : state,
                                    "on %s, %s", name, problem);
                else if (!is_master(service, node))
                        continue;
                else if (ctl_bool(node, "reporting") && is(node, "state", "master"))
                        plugin_find(p, n_troubled > 0 ? PLUGIN_OK : state, "%s has the addresses",
                                    name);
                else
                        blame(p, PLUGIN_CRITICAL, node, "does not confirm the addresses");
        }
}

static void judge_address(struct plugin *p, const json_t *service)
{
        const char *here = ctl_string(p->status, "node");
        bool has_vips = json_array_size(json_object_get(service, "vips")) > 0;
        bool holds = is(service, "holder", here);

        if (!has_vips && !ctl_has(service, "elastic_ips")) {
                plugin_find(p, PLUGIN_OK, "no floating address");
                return;
        }
        if (!ctl_has(service, "holder"))
                plugin_find(p, PLUGIN_CRITICAL, "no master has the addresses");
        if (has_vips && ctl_bool(service, "addresses_here") != holds)
                plugin_find(p, PLUGIN_CRITICAL, "%s has the %s", here,
                            holds ? "lease without the addresses" : "addresses without the lease");
        judge_addresses_of_nodes(p, service);
}

/* A second master is usually closed within a second, long before the next check. */
static void judge_two_masters(struct plugin *p, const json_t *service)
{
        const json_t *past = json_object_get(service, "two_masters"), *node;
        double age = seconds(ctl_number(past, "age_ms"));
        size_t i;

        json_array_foreach(json_object_get(service, "writable_without_lease"), i, node)
                plugin_find(p, PLUGIN_CRITICAL, "%s accepts writes without the lease",
                            json_string_value(node));
        json_array_foreach(json_object_get(service, "nodes"), i, node)
                if (is(node, "state", "fenced"))
                        blame(p, PLUGIN_CRITICAL, node,
                              "cannot verify that it has released the service");
        plugin_record(p, "incidents", (double)ctl_number(past, "count"), "c");
        if (ctl_has(past, "age_ms"))
                plugin_find(p, plugin_measure(p, "age", age),
                            "there may have been two masters %.0f s ago", age);
        else
                plugin_find(p, PLUGIN_OK, "no second master was seen");
}

static void judge_divergence(struct plugin *p, const json_t *service)
{
        const json_t *nodes = json_object_get(service, "nodes"), *node;
        enum plugin_state state;
        unsigned n = 0;
        size_t i;

        json_array_foreach(nodes, i, node)
                n += ctl_has(node, "divergence");
        state = plugin_measure(p, "diverged", n);
        if (n == 0)
                plugin_find(p, state, "no standby is known to have diverged");
        json_array_foreach(nodes, i, node) {
                if (ctl_has(node, "divergence"))
                        plugin_find(p, state, "%s has diverged: %s", ctl_string(node, "node"),
                                    ctl_string(node, "divergence"));
                else if (ctl_bool(service, "database") && !ctl_bool(node, "reporting"))
                        blame(p, PLUGIN_UNKNOWN, node, "does not report");
        }
}

static void judge_disk(struct plugin *p, const json_t *disk, const char *whose)
{
        int64_t size = ctl_number(disk, "size"), left = ctl_number(disk, "free");
        char bytes[32];

        if (ctl_has(disk, "state") && !is(disk, "state", "well"))
                plugin_find(p, PLUGIN_CRITICAL, "%s disk %s", whose,
                            is(disk, "state", "hangs") ? "hangs" : "is full or accepts no writes");
        if (size > 0) {
                int permille = (int)(1000 * (double)left / (double)size);

                plugin_find(p, plugin_measure(p, "free", permille / 10.0),
                            "%s disk has %.1f%% free (%s)", whose, permille / 10.0,
                            ctl_print_bytes((uint64_t)left, bytes));
        }
}

static void judge_own_disk(struct plugin *p)
{
        const json_t *disk = json_object_get(p->status, "disk");

        if (ctl_number(disk, "size") == 0)
                plugin_find(p, PLUGIN_UNKNOWN, "the size of failoverd's disk is not known");
        judge_disk(p, disk, "failoverd's");
}

static void judge_database_disk(struct plugin *p, const json_t *service)
{
        judge_disk(p, json_object_get(service, "disk_here"), "the database's");
}

static void judge_clock(struct plugin *p)
{
        const char *here = ctl_string(p->status, "node");
        const json_t *member;
        size_t i;

        json_array_foreach(json_object_get(p->status, "members"), i, member) {
                const char *name = ctl_string(member, "name");
                int64_t offset = ctl_number(member, "clock_offset_ms");
                double distance = seconds(imaxabs(offset));

                if (ctl_has(member, "clock_offset_ms"))
                        plugin_find(p, plugin_measure(p, name, distance), "%s is %.3f s %s %s",
                                    name, distance, offset > 0 ? "ahead of" : "behind", here);
        }
        if (p->perfdata.n == 0)
                plugin_find(p, PLUGIN_UNKNOWN,
                            "no other member of a service reports its time to %s", here);
}

static void judge_last_failover(struct plugin *p, const json_t *service)
{
        const json_t *last = json_object_get(service, "last_failover");
        int64_t msec = ctl_number(p->status, "time_ms") - ctl_number(last, "time_ms");
        double age = seconds(msec > 0 ? msec : 0); /* the two times are of different clocks */

        if (ctl_has(service, "last_failover"))
                plugin_find(p, plugin_measure(p, "age", age), "failed over %.0f s ago %s", age,
                            ctl_string(last, "text"));
        else
                plugin_find(p, PLUGIN_OK, "no failover in the history");
}

/* clang-format off */
static const struct plugin_mode modes[] = {
        { "cluster",       judge_cluster,  NULL,                PLUGIN_CRITICAL, RANGE_COUNT,   "1:",    "0:" },
        { "service",       NULL,           judge_service,       PLUGIN_CRITICAL, RANGE_SECONDS, "",      "" },
        { "can-failover",  NULL,           judge_prospect,      PLUGIN_CRITICAL, RANGE_COUNT,   "",      "1:" },
        { "lag",           NULL,           judge_lag,           PLUGIN_UNKNOWN,  RANGE_SECONDS, "10",    "60" },
        { "address",       NULL,           judge_address,       PLUGIN_UNKNOWN,  RANGE_COUNT,   "0",     "" },
        { "two-masters",   NULL,           judge_two_masters,   PLUGIN_OK,       RANGE_SECONDS, "",      "@0:1h" },
        { "divergence",    NULL,           judge_divergence,    PLUGIN_UNKNOWN,  RANGE_COUNT,   "",      "0" },
        { "disk",          judge_own_disk, judge_database_disk, PLUGIN_OK,       RANGE_PERCENT, "10:",   "5:" },
        { "clock",         judge_clock,    NULL,                PLUGIN_OK,       RANGE_SECONDS, "1",     "10" },
        { "last-failover", NULL,           judge_last_failover, PLUGIN_UNKNOWN,  RANGE_SECONDS, "@0:1h", "" },
};
/* clang-format on */

const struct plugin_mode *plugin_mode_at(size_t i)
{
        return i < sizeof(modes) / sizeof(modes[0]) ? &modes[i] : NULL;
}

/* A member that cannot say whether a failover is possible has no present view of the service at all. */
static void judge_if_informed(struct plugin *p, const json_t *service)
{
        const json_t *prospect = json_object_get(service, "can_failover");
        bool has_quorum = ctl_has(json_object_get(p->status, "raft"), "leader");

        p->service = ctl_string(service, "name");
        if (ctl_has(prospect, "possible") || p->mode->without_quorum == PLUGIN_OK)
                p->mode->judge_service(p, service);
        else
                plugin_find(p, has_quorum ? PLUGIN_UNKNOWN : p->mode->without_quorum, "%s",
                            ctl_string(prospect, "reason"));
        p->service = NULL;
}

void plugin_judge(struct plugin *p, const char *only)
{
        const json_t *service;
        size_t i, n = 0;

        if (p->mode->judge_member)
                p->mode->judge_member(p);
        json_array_foreach(json_object_get(p->status, "services"), i, service) {
                if (only && !is(service, "name", only))
                        continue;
                if (p->mode->judge_service)
                        judge_if_informed(p, service);
                n++;
        }
        if (n == 0 && only)
                plugin_find(p, PLUGIN_UNKNOWN, "unknown service \"%s\"", only);
        else if (n == 0 && !p->mode->judge_member)
                plugin_find(p, PLUGIN_UNKNOWN, "no service is configured");
}
