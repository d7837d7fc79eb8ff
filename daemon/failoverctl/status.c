/* status: members and services in a table, and in plain words what is wrong. */
#include <inttypes.h>
#include <stdarg.h>
#include <string.h>

#include "daemon/executor/member-list.h"
#include "daemon/failoverctl/ctl.h"
#include "daemon/failoverctl/replication.h"

/* What is wrong, as a list of strings. */
__attribute__((format(printf, 2, 3))) static void problem(json_t *problems, const char *format, ...)
{
        char text[512];
        va_list ap;

        va_start(ap, format);
        (void)vsnprintf(text, sizeof(text), format, ap);
        va_end(ap);
        (void)json_array_append_new(problems, json_string(text));
}

static bool has_quorum(const json_t *status)
{
        return ctl_has(json_object_get(status, "raft"), "leader");
}

/* Whether the member that answers knows the present state of the services, and not that of an old log. */
static bool is_current(const json_t *status)
{
        return ctl_bool(json_object_get(status, "raft"), "current");
}

static void find_member_problems(const json_t *status, json_t *problems)
{
        const json_t *member;
        size_t i;

        if (!has_quorum(status))
                problem(problems, "no quorum: %s cannot reach a majority of the members",
                        ctl_string(status, "node"));
        json_array_foreach(json_object_get(status, "members"), i, member) {
                const char *reason = ctl_string(member, "reason");

                if (!ctl_bool(member, "connected"))
                        problem(problems, "%s cannot reach member %s%s%s", ctl_string(status, "node"),
                                ctl_string(member, "name"), reason[0] ? ": " : "", reason);
        }
}

/* Reports come several times within a TTL. */
static bool is_silent(const json_t *service, const json_t *node)
{
        return !ctl_bool(node, "known") ||
               ctl_number(node, "age_ms") > ctl_number(service, "ttl_ms");
}

static bool is_holder(const json_t *service, const json_t *node)
{
        return ctl_has(service, "holder") &&
               strcmp(ctl_string(service, "holder"), ctl_string(node, "node")) == 0;
}

/* On its way to follow the master, which takes a moment behind each change. */
static bool is_rejoining(const json_t *node)
{
        return strcmp(ctl_string(node, "reason"), "rejoining") == 0;
}

/* One that fails again and again: no database can be made or found without it. */
static bool has_no_agent(const json_t *node)
{
        return strcmp(ctl_string(node, "database"), "unknown") == 0 && ctl_string(node, "reason")[0] != '\0';
}

static void find_database_problems(const json_t *service, const json_t *node, json_t *problems)
{
        const char *name = ctl_string(node, "node"), *reason = ctl_string(node, "reason");
        const char *database = ctl_string(node, "database");

        if (strcmp(database, "absent") == 0)
                problem(problems, "%s has no database yet; run \"failoverctl clone %s\" on %s", name,
                        ctl_string(service, "name"), name);
        else if (strcmp(database, "running") != 0)
                problem(problems, "the database on %s is %s%s%s", name, database,
                        reason[0] ? ": " : "", reason);
        else if (!ctl_bool(node, "healthy"))
                problem(problems, "the database on %s is unhealthy%s%s", name,
                        reason[0] ? ": " : "", reason);
        else if (strcmp(ctl_string(node, "state"), "promoting") == 0 && reason[0])
                problem(problems, "%s is not the master yet: %s", name, reason);
        else if (is_holder(service, node) && !ctl_bool(node, "writable"))
                problem(problems, "the database on %s is not writable", name);
        else if (!is_holder(service, node) && !ctl_bool(node, "streaming"))
                problem(problems, "%s does not stream from the master%s%s", name, reason[0] ? ": " : "", reason);
        else if (reason[0] != '\0')
                problem(problems, "the database on %s: %s", name, reason);
        if (ctl_bool(node, "outdated"))
                problem(problems,
                        "the database on %s runs outdated programs and needs a restart", name);
}

static void find_node_problems(const json_t *service, const json_t *node, json_t *problems)
{
        char age[32];

        if (is_silent(service, node)) {
                if (ctl_bool(node, "known"))
                        problem(problems, "%s has not reported on service %s for %s",
                                ctl_string(node, "node"), ctl_string(service, "name"),
                                ctl_print_msec(ctl_number(node, "age_ms"), age));
                else
                        problem(problems, "%s has never reported on service %s",
                                ctl_string(node, "node"), ctl_string(service, "name"));
                return;
        }
        (void)json_array_append_new(problems, ctl_elastic_problem(service, node)); /* fails if there is none */
        if (strcmp(ctl_string(node, "state"), "fenced") == 0)
                problem(problems, "%s is fenced: it could not verify that it has released service %s",
                        ctl_string(node, "node"), ctl_string(service, "name"));
        if (ctl_has(json_object_get(node, "checks"), "problem"))
                problem(problems, "service %s on %s: %s", ctl_string(service, "name"), ctl_string(node, "node"),
                        ctl_string(json_object_get(node, "checks"), "problem"));
        if (strncmp(ctl_string(node, "reason"), "address ", 8) == 0 ||
            strncmp(ctl_string(node, "reason"), "before_promote ", 15) == 0)
                problem(problems,
                        is_holder(service, node) ? "%s is the master of service %s, but: %s"
                                                 : "%s cannot take over service %s: %s",
                        ctl_string(node, "node"), ctl_string(service, "name"), ctl_string(node, "reason"));
        else if (ctl_bool(service, "observed") && ctl_has(node, "reason"))
                problem(problems, "the database on %s: %s", ctl_string(node, "node"), ctl_string(node, "reason"));
        else if (ctl_bool(service, "observed") && is_holder(service, node) &&
                 strcmp(ctl_string(node, "role"), "standby") == 0)
                problem(problems, "the database on %s is not writable", ctl_string(node, "node"));
        else if (ctl_bool(service, "database") && !is_rejoining(node) &&
                 (strcmp(ctl_string(service, "lease"), "unused") != 0 || has_no_agent(node)))
                find_database_problems(service, node, problems);
}

static void find_intruders(const json_t *service, json_t *problems)
{
        const char *name = ctl_string(service, "name");
        const json_t *node;
        size_t i;

        json_array_foreach(json_object_get(service, "writable_without_lease"), i, node)
                problem(problems,
                        "ALARM: %s accepts writes of service %s %s%s, and they will be lost; "
                        "if failoverd does not close it, stop the database there",
                        json_string_value(node), name,
                        ctl_has(service, "holder") ? "beside the master " : "without the lease",
                        ctl_has(service, "holder") ? ctl_string(service, "holder") : "");
}

/* Which way to the first master is open depends on whether there is a database yet. */
static void find_first_master(const json_t *service, json_t *problems)
{
        const char *name = ctl_string(service, "name");
        const json_t *node;
        bool exists = false;
        size_t i;

        json_array_foreach(json_object_get(service, "nodes"), i, node)
                exists |= ctl_bool(node, "known") && strcmp(ctl_string(node, "database"), "absent") != 0;
        if (!ctl_bool(service, "database"))
                problem(problems, "service %s has never had a master", name);
        else if (exists)
                problem(problems, "service %s has never had a master; run \"failoverctl bootstrap %s --adopt\" on "
                                  "the machine with the data",
                        name, name);
        else
                problem(problems, "service %s has never had a master; run \"failoverctl bootstrap %s --initdb\" on "
                                  "one machine",
                        name, name);
}

static void find_service_problems(const json_t *service, json_t *problems)
{
        const char *name = ctl_string(service, "name"), *lease = ctl_string(service, "lease");
        const json_t *node;
        size_t i;

        find_intruders(service, problems);
        if (strcmp(lease, "unused") == 0)
                find_first_master(service, problems);
        else if (!ctl_has(service, "holder"))
                problem(problems, "service %s has no master; \"failoverctl why-not %s\" shows the reasons", name, name);
        if (ctl_bool(service, "paused"))
                problem(problems, "service %s is paused: no automatic failover until \"failoverctl resume\"",
                        name);
        json_array_foreach(json_object_get(service, "nodes"), i, node)
                find_node_problems(service, node, problems);
        ctl_find_replication_problems(service, name, problems);
}

/* Whoever has changed the files of this machine expects it to count. */
static void find_moved_members(const struct ctl *c, json_t *problems)
{
        struct conf_place places[MEMBERS_MAX];
        struct conf_changes changes = { 0 };

        if (!c->conf)
                return;
        conf_compare_members(c->conf, places, member_list_read(c->conf, places), &changes);
        for (size_t i = 0; i < changes.n; i++)
                problem(problems, "%s. The cluster's value applies. Correct the files or, if they are right, run: %s",
                                  changes.list[i].text,
                        changes.list[i].advice);
        conf_changes_done(&changes);
}

static json_t *find_problems(const struct ctl *c, const json_t *status)
{
        json_t *problems = json_array();
        const json_t *service;
        size_t i;

        (void)json_array_extend(problems, json_object_get(json_object_get(status, "tls"), "problems")); /* if any */
        find_member_problems(status, problems);
        find_moved_members(c, problems);
        if (!is_current(status)) {
                problem(problems, "%s has not caught up with the cluster since its start, so its view of the "
                                  "services is outdated; ask another member", ctl_string(status, "node"));
                return problems;
        }
        json_array_foreach(json_object_get(status, "services"), i, service)
                find_service_problems(service, problems);
        return problems;
}

/* For people. */

static void put_headings(struct ctl_table *t, const char *const *headings, size_t n)
{
        struct ctl_cell *row = ctl_table_row(t);

        t->n_columns = n;
        for (size_t i = 0; i < n; i++)
                ctl_cell(&row[i], CTL_DIM, "%s", headings[i]);
}

static void put_member(struct ctl_table *t, const json_t *status, const json_t *member)
{
        const char *name = ctl_string(member, "name");
        const json_t *raft = json_object_get(status, "raft");
        bool leads = strcmp(ctl_string(raft, "leader"), name) == 0;
        bool is_here = strcmp(ctl_string(status, "node"), name) == 0;
        bool connected = ctl_bool(member, "connected");
        struct ctl_cell *row = ctl_table_row(t);

        ctl_cell(&row[0], leads ? CTL_BOLD : CTL_PLAIN, "%s", name);
        ctl_cell(&row[1], CTL_PLAIN, "%s", ctl_string(member, "address"));
        ctl_cell(&row[2], CTL_PLAIN, "%s", ctl_string(member, "role"));
        ctl_cell(&row[3], leads ? CTL_GREEN : CTL_PLAIN, "%s", leads ? "leader" : "-");
        if (is_here)
                ctl_cell(&row[4], CTL_PLAIN, "answers");
        else
                ctl_cell(&row[4], connected ? CTL_GREEN : CTL_RED, "%s",
                         connected ? "connected" : "not connected");
}

static void print_members(const struct ctl *c, const json_t *status)
{
        static const char *const headings[] = { "MEMBER", "ADDRESS", "ROLE", "RAFT", "" };
        struct ctl_table t = { 0 };
        const json_t *member;
        size_t i;

        put_headings(&t, headings, 5);
        json_array_foreach(json_object_get(status, "members"), i, member)
                put_member(&t, status, member);
        ctl_table_print(c, &t, 2, stdout);
        ctl_table_done(&t);
}

static enum ctl_color color_of_state(const char *state)
{
        if (strcmp(state, "master") == 0)
                return CTL_GREEN;
        if (strcmp(state, "fenced") == 0)
                return CTL_RED;
        return strcmp(state, "standby") == 0 ? CTL_PLAIN : CTL_YELLOW;
}

/* Databases with GTIDs count transactions. */
static const char *print_lag(const json_t *node, char ret[static 32])
{
        int64_t lag = ctl_number(node, "lag");

        if (!ctl_has(node, "gtid"))
                return ctl_print_bytes((uint64_t)lag, ret);
        (void)snprintf(ret, 32, "%" PRId64 " transaction%s", lag, lag == 1 ? "" : "s");
        return ret;
}

static void put_database(struct ctl_cell *row, const json_t *service, const json_t *node)
{
        char lag[32];
        bool healthy = ctl_bool(node, "healthy") || is_rejoining(node);

        ctl_cell(&row[2], healthy ? CTL_PLAIN : CTL_RED, "%s", ctl_string(node, "database"));
        ctl_cell(&row[3], CTL_PLAIN, "%s", ctl_string(node, "role"));
        if (ctl_number(node, "timeline") > 0)
                ctl_cell(&row[4], CTL_PLAIN, "%" PRId64, ctl_number(node, "timeline"));
        ctl_cell(&row[5], CTL_PLAIN, "%s", ctl_string(node, "lsn"));
        if (ctl_has(node, "lag") && !is_holder(service, node))
                ctl_cell(&row[6], CTL_PLAIN, "%s", print_lag(node, lag));
        if (ctl_bool(node, "streaming"))
                ctl_cell(&row[7], CTL_PLAIN, "streams from %s",
                         ctl_has(node, "upstream") ? ctl_string(node, "upstream") : "somewhere");
        else if (is_holder(service, node))
                ctl_cell(&row[7], CTL_PLAIN, "%s",
                         ctl_bool(node, "writable") ? "writable" : "not writable");
        else if (is_rejoining(node))
                ctl_cell(&row[7], CTL_YELLOW, "rejoining");
}

static void put_node(struct ctl_table *t, const json_t *service, const json_t *node)
{
        const char *state = ctl_string(node, "state");
        struct ctl_cell *row = ctl_table_row(t);

        ctl_cell(&row[0], is_holder(service, node) ? CTL_BOLD : CTL_PLAIN, "%s",
                 ctl_string(node, "node"));
        if (!ctl_bool(node, "known")) {
                ctl_cell(&row[1], CTL_RED, "unknown");
                return;
        }
        if (is_silent(service, node))
                ctl_cell(&row[1], CTL_RED, "silent, was %s", state);
        else if (strcmp(state, "master") == 0 && !is_holder(service, node))
                ctl_cell(&row[1], CTL_YELLOW, "was master");
        else
                ctl_cell(&row[1], color_of_state(state), "%s", state);
        if (ctl_bool(service, "database"))
                put_database(row, service, node);
        if (ctl_bool(service, "observed")) {
                ctl_cell(&row[2], ctl_bool(node, "healthy") ? CTL_PLAIN : CTL_RED, "%s", ctl_string(node, "database"));
                ctl_cell(&row[3], CTL_PLAIN, "%s", ctl_string(node, "role"));
        }
}

static void print_service_head(const struct ctl *c, const json_t *service, bool is_known)
{
        const json_t *order = json_object_get(service, "order"), *vip;
        char left[32];
        size_t i;

        printf("\nService ");
        ctl_print_colored(c, stdout, CTL_BOLD, "%s", ctl_string(service, "name"));
        if (ctl_has(service, "holder")) {
                printf(": master ");
                ctl_print_colored(c, stdout, CTL_GREEN, "%s", ctl_string(service, "holder"));
                printf(", lease %s %s, epoch %" PRId64, ctl_string(service, "lease"),
                       ctl_print_msec(ctl_number(service, "lease_left_ms"), left),
                       ctl_number(service, "epoch"));
        } else {
                printf(": ");
                ctl_print_colored(c, stdout, CTL_RED, is_known ? "no master" : "master unknown");
        }
        json_array_foreach(json_object_get(service, "vips"), i, vip)
                printf("%s%s", i == 0 ? ", address " : " ", json_string_value(vip));
        json_array_foreach(json_object_get(service, "elastic_ips"), i, vip)
                printf("%s%s", i == 0 ? ", elastic IP " : " ", json_string_value(vip));
        if (strcmp(ctl_string(service, "mode"), "manual") == 0)
                printf(", manual");
        if (ctl_bool(service, "paused"))
                ctl_print_colored(c, stdout, CTL_YELLOW, ", paused");
        if (json_is_object(order))
                ctl_print_colored(c, stdout, CTL_YELLOW, ", %s%s%s under way",
                                  ctl_string(order, "type"), ctl_has(order, "to") ? " to " : "",
                                  ctl_string(order, "to"));
        putchar('\n');
}

/* Each check of the member that answers; of the others, problems are named below. */
static void print_checks(const struct ctl *c, const json_t *checks)
{
        static const char *const headings[] = { "CHECK HERE", "STATE", "LAST", "" };
        struct ctl_table t = { 0 };
        const json_t *check;
        size_t i;

        if (json_array_size(checks) == 0)
                return;
        put_headings(&t, headings, 4);
        json_array_foreach(checks, i, check) {
                const char *state = ctl_string(check, "state");
                struct ctl_cell *row = ctl_table_row(&t);

                ctl_cell(&row[0], CTL_PLAIN, "%s", ctl_string(check, "name"));
                ctl_cell(&row[1], strcmp(state, "red") == 0 ? CTL_RED : CTL_PLAIN, "%s", state);
                ctl_cell(&row[2], CTL_PLAIN, "%s", ctl_string(check, "result"));
                ctl_cell(&row[3], CTL_PLAIN, "%s", ctl_string(check, "text"));
        }
        putchar('\n');
        ctl_table_print(c, &t, 2, stdout);
        ctl_table_done(&t);
}

static void print_service(const struct ctl *c, const json_t *service, bool is_known)
{
        static const char *const headings[] = { "NODE",     "STATE", "DATABASE", "ROLE",
                                                "TIMELINE", "LSN",   "LAG",      "" };
        bool has_database = ctl_bool(service, "database");
        struct ctl_table t = { 0 };
        const json_t *node;
        size_t i;

        print_service_head(c, service, is_known);
        put_headings(&t, headings, has_database ? 8 : ctl_bool(service, "observed") ? 4 : 2);
        json_array_foreach(json_object_get(service, "nodes"), i, node)
                put_node(&t, service, node);
        ctl_table_print(c, &t, 2, stdout);
        ctl_print_elastic(json_object_get(service, "nodes"), NULL);
        ctl_table_done(&t);
        ctl_print_replication(service, "  ");
        print_checks(c, json_object_get(service, "checks_here"));
}

/* Nothing to complain of yet, but nobody could take over from a master without it. */
static bool print_rejoining(const json_t *status)
{
        const json_t *service, *node;
        bool found = false;
        size_t i, k;

        json_array_foreach(json_object_get(status, "services"), i, service) {
                json_array_foreach(json_object_get(service, "nodes"), k, node) {
                        if (!is_rejoining(node))
                                continue;
                        printf("%s is rejoining as a standby of %s.\n", ctl_string(node, "node"),
                               ctl_string(service, "name"));
                        found = true;
                }
        }
        return found;
}

static void print_problems(const struct ctl *c, const json_t *status, const json_t *problems)
{
        const json_t *p;
        size_t i;

        putchar('\n');
        if (json_array_size(problems) == 0) {
                if (print_rejoining(status))
                        return;
                ctl_print_colored(c, stdout, CTL_GREEN, "All is well.");
                putchar('\n');
                return;
        }
        json_array_foreach(problems, i, p) {
                ctl_print_colored(c, stdout, CTL_RED, "!");
                printf(" %s\n", json_string_value(p));
        }
}

static void print_status(const struct ctl *c, const json_t *status, const json_t *problems)
{
        const json_t *service;
        size_t i;

        printf("Cluster ");
        ctl_print_colored(c, stdout, CTL_BOLD, "%s", ctl_string(status, "cluster"));
        printf(", as %s sees it, term %" PRId64 "\n\n", ctl_string(status, "node"),
               ctl_number(json_object_get(status, "raft"), "term"));
        print_members(c, status);
        json_array_foreach(json_object_get(status, "services"), i, service)
                print_service(c, service, is_current(status));
        print_problems(c, status, problems);
}

static enum ctl_exit show(struct ctl *c, json_t *status)
{
        json_t *problems = find_problems(c, status);
        enum ctl_exit exit_status = json_array_size(problems) > 0 ? CTL_NO : CTL_YES;

        if (!has_quorum(status))
                exit_status = CTL_UNKNOWN;
        if (c->options.json) {
                (void)json_object_set(status, "problems", problems);
                ctl_print_json(status);
        } else {
                print_status(c, status, problems);
        }
        json_decref(problems);
        return exit_status;
}

enum ctl_exit ctl_status(struct ctl *c)
{
        struct ctl_answer a;
        enum ctl_exit exit_status;

        ctl_ask(c, &(struct ctl_question){ .path = "/v1/status", .timeout = c->options.timeout },
                &a);
        exit_status = a.status == 200 && a.body ? show(c, a.body) : ctl_complain(c, &a);
        ctl_answer_done(&a);
        return exit_status;
}
