/* status: members and services in a table, and in plain words what is wrong. */
#include <inttypes.h>
#include <string.h>
#include <unistd.h>

#include "daemon/failoverctl/ctl.h"
#include "daemon/failoverctl/procedure/procedure.h"
#include "daemon/failoverctl/services/services.h"
#include "daemon/problems/problems.h"
#include "election/base/units.h"

enum { LINKS_PER_LINE = 3 };

static bool has_quorum(const json_t *status)
{
        return has_value(json_object_get(status, "raft"), "leader");
}

/* Whether the member that answers knows the present state of the services, and not that of an old log. */
static bool is_current(const json_t *status)
{
        return bool_at(json_object_get(status, "raft"), "current");
}

/* For people. */

static bool has_problem(const json_t *problems, enum problem_code code, const char *member)
{
        const json_t *p;
        size_t i;

        json_array_foreach(problems, i, p)
                if (problem_is(p, code) && strcmp(text_at(p, "node"), member) == 0)
                        return true;
        return false;
}

static void put_member(struct ctl_table *t, const json_t *status, const json_t *member, const json_t *problems)
{
        const char *name = text_at(member, "name");
        bool leads = strcmp(text_at(json_object_get(status, "raft"), "leader"), name) == 0;
        struct ctl_cell *row = ctl_table_row(t);

        ctl_cell(&row[0], leads ? CTL_BOLD : CTL_PLAIN, "%s", name);
        ctl_cell(&row[1], CTL_PLAIN, "%s", text_at(member, "address"));
        ctl_cell(&row[2], CTL_PLAIN, "%s", text_at(member, "role"));
        if (has_problem(problems, PROBLEM_MEMBER_UNREACHABLE, name))
                ctl_cell(&row[3], CTL_RED, "unreachable");
        else if (has_problem(problems, PROBLEM_MEMBER_SILENT, name))
                ctl_cell(&row[3], CTL_RED, "not responding");
        else
                ctl_cell(&row[3], CTL_GREEN, "up%s", leads ? ", Raft leader" : "");
        ctl_cell(&row[4], CTL_PLAIN, "%s", text_at(member, "release"));
}

static void print_members(const struct ctl *c, const json_t *status, const json_t *problems)
{
        static const char *const headings[] = { "MEMBER", "ADDRESS", "ROLE", "STATE", "RELEASE" };
        struct ctl_table t = { 0 };
        const json_t *member;
        size_t i;

        ctl_table_headings(&t, headings, 5);
        json_array_foreach(json_object_get(status, "members"), i, member)
                put_member(&t, status, member, problems);
        ctl_table_print(c, &t, 2, stdout);
        ctl_table_done(&t);
}

static void print_round_trips(const json_t *status)
{
        const json_t *link;
        size_t i;

        json_array_foreach(json_object_get(status, "links"), i, link) {
                const json_t *trip = json_object_get(link, "round_trip_ms");
                const char *one = "", *other = "";

                (void)json_unpack(json_object_get(link, "between"), "[ss]", &one, &other);
                printf("%s%s to %s ", i == 0 ? "\n  Round trips: " : i % LINKS_PER_LINE ? ", " : ",\n    ", one, other);
                if (json_integer_value(trip) > 0)
                        printf("%" PRId64 " ms", integer_at(link, "round_trip_ms"));
                else if (json_is_integer(trip))
                        printf("< 1 ms");
                else
                        printf("%s", strcmp(text_at(link, "state"), "down") == 0 ? "down" : "unknown");
        }
        if (i > 0)
                putchar('\n');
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
        int64_t lag = integer_at(node, "lag");

        if (!has_value(node, "gtid"))
                return ctl_print_bytes((uint64_t)lag, ret);
        (void)snprintf(ret, 32, "%" PRId64 " transaction%s", lag, lag == 1 ? "" : "s");
        return ret;
}

bool ctl_is_unheard(const json_t *service, const json_t *node)
{
        return problems_node_is_silent(service, node) || bool_at(node, "unreachable");
}

bool ctl_has_silent_upstream(const json_t *service, const json_t *node)
{
        const json_t *upstream = ctl_node_in(service, text_at(node, "upstream"));

        return bool_at(node, "streaming") && upstream && ctl_is_unheard(service, upstream);
}

/* The data of an old master are those of a primary until it has rejoined. */
static bool is_role_past(const json_t *service, const json_t *node)
{
        return is_at(node, "role", "primary") &&
               (ctl_is_unheard(service, node) || ctl_was_master(service, node) ||
                (!ctl_is_holder(service, node) && !bool_at(node, "writable") && !bool_at(node, "may_write")));
}

/* The lag counts what is received, but a takeover also waits for the replay. */
static const char *print_replay(const json_t *node, char ret[static 64])
{
        int64_t seconds = integer_at(node, "replay_left_ms") / 1000;
        const char *delayed = problems_node_is_delayed(node) ? ", replay delayed" : "";

        (void)snprintf(ret, 64, "%s, about %" PRId64 " s to replay", delayed, seconds);
        return seconds > 1 ? ret : delayed;
}

static void put_database(struct ctl_cell *row, const json_t *service, const json_t *node)
{
        char lag[32], replay[64];
        bool healthy = bool_at(node, "healthy") || problems_node_has(node, CONDITION_REJOINING);

        ctl_cell(&row[2], healthy ? CTL_PLAIN : CTL_RED, "%s", problems_database_words(node));
        ctl_cell(&row[3], CTL_PLAIN, "%s%s", is_role_past(service, node) ? "was " : "", text_at(node, "role"));
        if (integer_at(node, "timeline") > 0)
                ctl_cell(&row[4], CTL_PLAIN, "%" PRId64, integer_at(node, "timeline"));
        ctl_cell(&row[5], CTL_PLAIN, "%s", text_at(node, "lsn"));
        if (has_value(node, "lag") && !ctl_is_holder(service, node) && !ctl_is_unheard(service, node) &&
            strcmp(text_at(node, "database"), "running") == 0)
                ctl_cell(&row[6], CTL_PLAIN, "%s", print_lag(node, lag));
        if (ctl_is_unheard(service, node)) {
                ctl_cell(&row[2], CTL_RED, "unknown");
                return;
        }
        if (ctl_has_silent_upstream(service, node))
                ctl_cell(&row[7], CTL_YELLOW, "streamed from %s, which is silent", text_at(node, "upstream"));
        else if (bool_at(node, "streaming"))
                ctl_cell(&row[7], CTL_PLAIN, "streams from %s%s",
                         has_value(node, "upstream") ? text_at(node, "upstream")
                         : ctl_is_holder(service, node) ? "the upstream" : "somewhere",
                         print_replay(node, replay));
        else if (has_value(node, "commits_wait_for"))
                ctl_cell(&row[7], CTL_RED, "commits wait");
        else if (ctl_is_holder(service, node) && strcmp(text_at(node, "database"), "hung") == 0)
                ctl_cell(&row[7], CTL_RED, "does not answer");
        else if (ctl_is_holder(service, node) && bool_at(node, "writable") &&
                 bool_at(json_object_get(service, "replication"), "waits"))
                ctl_cell(&row[7], CTL_RED, "commits wait");
        else if (ctl_is_holder(service, node))
                ctl_cell(&row[7], CTL_PLAIN, "%s%s%s", bool_at(node, "writable") ? "writable" : "not writable",
                         has_text(node, "progress") ? "; " : "", text_at(node, "progress"));
        else if (has_text(node, "progress"))
                ctl_cell(&row[7], CTL_YELLOW, "%s", text_at(node, "progress"));
        else if (problems_node_has(node, CONDITION_UPGRADE))
                ctl_cell(&row[7], CTL_YELLOW, "being upgraded");
        else if (problems_node_has(node, CONDITION_REJOINING))
                ctl_cell(&row[7], CTL_YELLOW, "rejoining");
}

static void put_node(struct ctl_table *t, const json_t *service, const json_t *node)
{
        const char *state = text_at(node, "state");
        struct ctl_cell *row = ctl_table_row(t);

        ctl_cell(&row[0], ctl_is_holder(service, node) ? CTL_BOLD : CTL_PLAIN, "%s",
                 text_at(node, "node"));
        if (!bool_at(node, "known")) {
                ctl_cell(&row[1], CTL_RED, "unknown");
                return;
        }
        if (ctl_is_unheard(service, node))
                ctl_cell(&row[1], CTL_RED, "%s, was %s", problems_node_is_silent(service, node) ? "silent" : "unreachable",
                         problems_state_words(state));
        else if (ctl_was_master(service, node))
                ctl_cell(&row[1], CTL_YELLOW, "was master");
        else if (strcmp(state, "master") == 0 && bool_at(service, "standby_cluster"))
                ctl_cell(&row[1], CTL_GREEN, "leader");
        else
                ctl_cell(&row[1], color_of_state(state), "%s", problems_state_words(state));
        if (bool_at(service, "database"))
                put_database(row, service, node);
        if (bool_at(service, "observed") && !ctl_is_unheard(service, node)) {
                ctl_cell(&row[2], bool_at(node, "healthy") ? CTL_PLAIN : CTL_RED, "%s", text_at(node, "database"));
                ctl_cell(&row[3], CTL_PLAIN, "%s", text_at(node, "role"));
        }
}

static void print_service_head(const struct ctl *c, const json_t *service, bool is_known)
{
        const json_t *vip;
        char left[32];
        size_t i;

        printf("\nService ");
        ctl_print_colored(c, stdout, CTL_BOLD, "%s", text_at(service, "name"));
        if (has_value(service, "holder")) {
                printf(bool_at(service, "standby_cluster") ? ": standby cluster, leader " : ": master ");
                ctl_print_colored(c, stdout, CTL_GREEN, "%s", text_at(service, "holder"));
                printf(", lease %s", text_at(service, "lease"));
                if (ctl_master_trouble(service))
                        printf(" (the master %s)", ctl_master_trouble(service));
                else if (integer_at(service, "lease_left_ms") > 0)
                        printf(" (%s left)", ctl_print_msec(integer_at(service, "lease_left_ms"), left));
                else
                        printf(" (no recent renewal)");
                printf(", epoch %" PRId64, integer_at(service, "epoch"));
        } else {
                printf(": ");
                ctl_print_colored(c, stdout, CTL_RED, is_known ? "no master" : "master unknown");
        }
        json_array_foreach(json_object_get(service, "vips"), i, vip)
                printf("%s%s", i == 0 ? ", address " : " ", json_string_value(vip));
        json_array_foreach(json_object_get(service, "elastic_ips"), i, vip)
                printf("%s%s", i == 0 ? ", elastic IP " : " ", json_string_value(vip));
        if (strcmp(text_at(service, "mode"), "manual") == 0)
                printf(", manual");
        if (json_array_size(json_object_get(service, "nodes")) == 1)
                printf(", no standby");
        if (bool_at(service, "paused"))
                ctl_print_colored(c, stdout, CTL_YELLOW, ", paused");
        if (bool_at(service, "master_kept_pending"))
                ctl_print_colored(c, stdout, CTL_YELLOW, ", --keep-master is not confirmed yet");
        else if (bool_at(service, "master_kept"))
                ctl_print_colored(c, stdout, CTL_YELLOW, ", %s",
                                  bool_at(service, "paused") ? "master kept"
                                                              : "no failover until the master confirms the resume");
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
        ctl_table_headings(&t, headings, 4);
        json_array_foreach(checks, i, check) {
                const char *state = text_at(check, "state");
                struct ctl_cell *row = ctl_table_row(&t);

                ctl_cell(&row[0], CTL_PLAIN, "%s", text_at(check, "name"));
                ctl_cell(&row[1], strcmp(state, "red") == 0 ? CTL_RED : CTL_PLAIN, "%s", state);
                ctl_cell(&row[2], CTL_PLAIN, "%s", text_at(check, "result"));
                ctl_cell(&row[3], CTL_PLAIN, "%s", text_at(check, "text"));
        }
        putchar('\n');
        ctl_table_print(c, &t, 2, stdout);
        ctl_table_done(&t);
}

static bool has_gtids(const json_t *service)
{
        const json_t *node;
        size_t i;

        json_array_foreach(json_object_get(service, "nodes"), i, node)
                if (json_object_get(node, "gtid"))
                        return true;
        return false;
}

/* A line for each node that is kept from a role. */
static void print_exclusions(const json_t *service)
{
        const json_t *node;
        char delay[32];
        size_t i;

        json_array_foreach(json_object_get(service, "nodes"), i, node) {
                bool never_promoted = problems_node_has(node, CONDITION_NEVER_PROMOTED) &&
                                      !problems_node_has(node, CONDITION_MAINTENANCE);
                bool never_synchronous = problems_node_has(node, CONDITION_NEVER_SYNCHRONOUS);

                if (!never_promoted && !never_synchronous)
                        continue;
                printf("  %s ", text_at(node, "node"));
                if (has_value(node, "delay_ms")) {
                        duration_print((usec_t)integer_at(node, "delay_ms") * USEC_PER_MSEC, delay, sizeof(delay));
                        printf("replays with a delay of %s, so it ", delay);
                }
                printf("is %s%s%s.\n", never_promoted ? "never promoted" : "",
                       never_promoted && never_synchronous ? " and " : "", never_synchronous ? "never synchronous" : "");
        }
}

static void print_pending_restarts(const json_t *service)
{
        const json_t *node;
        size_t i;

        json_array_foreach(json_object_get(service, "nodes"), i, node)
                if (has_value(node, "pending_restart"))
                        printf("  %s needs a restart to apply %s.\n", text_at(node, "node"), text_at(node, "pending_restart"));
        json_array_foreach(json_object_get(service, "nodes"), i, node)
                if (has_value(node, "unprotected"))
                        printf("  Replication from %s is not fully protected: %s.\n", text_at(node, "node"), text_at(node, "unprotected"));
}

static void print_service(const struct ctl *c, const json_t *service, bool is_known)
{
        const char *era = has_gtids(service) ? "EPOCH" : "TIMELINE";
        const char *position = has_gtids(service) ? "TRANSACTIONS" : "LSN";
        const char *const headings[] = { "NODE", "STATE",  "DATABASE", "ROLE",
                                         era,    position, "LAG",      "ACTIVITY" };
        bool has_database = bool_at(service, "database");
        struct ctl_table t = { 0 };
        const json_t *node;
        size_t i;

        print_service_head(c, service, is_known && !bool_at(service, "master_unknown"));
        ctl_table_headings(&t, headings, has_database ? 8 : bool_at(service, "observed") ? 4 : 2);
        json_array_foreach(json_object_get(service, "nodes"), i, node)
                put_node(&t, service, node);
        ctl_table_print(c, &t, 2, stdout);
        ctl_print_elastic(json_object_get(service, "nodes"), NULL);
        ctl_print_gates(service);
        print_exclusions(service);
        print_pending_restarts(service);
        ctl_table_done(&t);
        ctl_print_replication(service, "  ");
        print_checks(c, json_object_get(service, "checks_here"));
}

static enum ctl_color color_of_evidence(const char *state)
{
        if (strcmp(state, "passed") == 0)
                return CTL_GREEN;
        return strcmp(state, "failed") == 0 || strcmp(state, "missing") == 0 ? CTL_RED : CTL_YELLOW;
}

static void print_evidence(const struct ctl *c, const json_t *status, const json_t *problems)
{
        static const char *const headings[] = { "SERVICE", "NODE", "EVIDENCE", "STATE", "AGE", "" };
        json_t *evidence = problems_evidence(status, problems);
        struct ctl_table t = { 0 };
        const json_t *piece;
        size_t i;

        ctl_table_headings(&t, headings, 6);
        json_array_foreach(evidence, i, piece) {
                const char *state = text_at(piece, "state");
                struct ctl_cell *row = ctl_table_row(&t);

                ctl_cell(&row[0], CTL_PLAIN, "%s", text_at(piece, "service"));
                ctl_cell(&row[1], CTL_PLAIN, "%s", text_at(piece, "node"));
                ctl_cell(&row[2], CTL_PLAIN, "%s", text_at(piece, "kind"));
                ctl_cell(&row[3], color_of_evidence(state), "%s", state);
                if (has_value(piece, "age_ms"))
                        ctl_cell(&row[4], CTL_PLAIN, "%.1f s", (double)integer_at(piece, "age_ms") / 1000);
                ctl_cell(&row[5], CTL_PLAIN, "%s", text_at(piece, "text"));
        }
        putchar('\n');
        ctl_table_print(c, &t, 2, stdout);
        ctl_table_done(&t);
        json_decref(evidence);
}

/* A line for each sentence. */
static void print_sentences(const struct ctl *c, enum ctl_color color, const char *s, const char *indent)
{
        while (*s) {
                const char *stop = strstr(s, ". ");
                size_t n = stop ? (size_t)(stop - s) + 1 : strlen(s);

                ctl_print_colored(c, stdout, color, "%s%s%.*s", indent, indent, (int)n, s);
                putchar('\n');
                s += n + (stop != NULL);
        }
}

static void print_headline(const struct ctl *c, const json_t *headline, const char *indent)
{
        ctl_print_colored(c, stdout, ctl_headline_color(headline), "%s%s", indent, text_at(headline, "title"));
        putchar(has_text(headline, "loss") ? ' ' : '\n');
        print_sentences(c, CTL_RED, text_at(headline, "loss"), "");
        print_sentences(c, CTL_PLAIN, text_at(headline, "text"), indent);
}

static void print_activities(const struct ctl *c, const json_t *services)
{
        const json_t *service, *activity;
        size_t i, k;

        json_array_foreach(services, i, service)
                json_array_foreach(json_object_get(service, "activities"), k, activity) {
                        putchar('\n');
                        ctl_print_colored(c, stdout, CTL_YELLOW, "%s", text_at(activity, "text"));
                        putchar('\n');
                        if (has_text(activity, "progress"))
                                printf("  Progress: %s\n", text_at(activity, "progress"));
                        if (has_text(activity, "waits_for"))
                                printf("  Waiting: %s\n", text_at(activity, "waits_for"));
                }
}

static void print_status(const struct ctl *c, const json_t *status, const json_t *problems)
{
        const json_t *service;
        size_t i;

        print_headline(c, value_at(status, "headline"), "");
        if (has_value(status, "services.1"))
                json_array_foreach(json_object_get(status, "services"), i, service)
                        print_headline(c, value_at(service, "headline"), "  ");
        printf("%s%s\n", json_array_size(problems) > 0 ? "\n" : "", text_at(status, "headline.verdict"));
        ctl_print_problems(c, problems);
        print_activities(c, json_object_get(status, "services"));
        print_activities(c, json_object_get(status, "removed_services"));
        /* The tables would show the cluster as it was before the removal. */
        if (has_problem(problems, PROBLEM_REMOVED, text_at(status, "node")))
                return;
        printf("\nCluster ");
        ctl_print_colored(c, stdout, CTL_BOLD, "%s", text_at(status, "cluster"));
        printf(", as %s sees it, ", text_at(status, "node"));
        if (json_object_get(status, "etcd"))
                printf("with etcd at %s\n\n", text_at(json_object_get(status, "etcd"), "endpoint"));
        else
                printf("term %" PRId64 "\n\n", integer_at(json_object_get(status, "raft"), "term"));
        print_members(c, status, problems);
        print_round_trips(status);
        json_array_foreach(json_object_get(status, "services"), i, service)
                print_service(c, service, is_current(status));
        json_array_foreach(json_object_get(status, "removed_services"), i, service)
                printf("\nService %s is removed: delete its block, or bring it back with \"failoverctl %s %s\".\n",
                       text_at(service, "name"), bool_at(service, "database") ? "bootstrap --adopt" : "resume",
                       text_at(service, "name"));
        if (c->options.verbose)
                print_evidence(c, status, problems);
}

/* One string for each problem that is more than a notice. */
static json_t *complaints_of(const json_t *problems)
{
        json_t *complaints = json_array();
        const json_t *p;
        size_t i;

        json_array_foreach(problems, i, p)
                if (problem_severity(p) != PROBLEM_NOTICE)
                        (void)json_array_append_new(
                                complaints, json_sprintf("%s; %s", text_at(p, "text"), text_at(p, "advice")));
        return complaints;
}

/*
 * The member that answers may not know: it is another one, or the files are
 * unchanged and name a user that is gone. Only root is sure to be able to read them.
 */
static void add_refused_files(const struct ctl *c, json_t *problems)
{
        if (c->is_config_refused && c->conf && geteuid() == 0 &&
            !has_problem(problems, PROBLEM_CONFIG_INVALID, c->conf->node.name))
                problems_add_invalid_config(problems, c->conf->node.name, c->options.config);
}

/* Removes from @list what has the name of another service than @name at @key. */
static void narrow(json_t *list, const char *key, const char *name)
{
        for (size_t i = json_array_size(list); i-- > 0;)
                if (has_text(json_array_get(list, i), key) && !is_at(json_array_get(list, i), key, name))
                        (void)json_array_remove(list, i); /* it is there */
}

static enum ctl_exit show(struct ctl *c, json_t *status)
{
        json_t *problems = ctl_problems(status), *complaints;
        enum ctl_exit exit_status;

        if (c->options.n_arguments > 0) {
                narrow(value_at(status, "services"), "name", c->options.arguments[0]);
                narrow(value_at(status, "removed_services"), "name", c->options.arguments[0]);
                narrow(value_at(status, "evidence"), "service", c->options.arguments[0]);
                narrow(problems, "service", c->options.arguments[0]);
        }
        add_refused_files(c, problems);
        procedure_add_local_problem(c, problems);
        problems_add_headlines(status, problems);
        complaints = complaints_of(problems);
        exit_status = json_array_size(complaints) > 0 ? CTL_NO : CTL_YES;
        if (!has_quorum(status))
                exit_status = CTL_UNKNOWN;
        if (c->options.json) {
                /* Scripts rely on this command's "problems" being strings. */
                (void)json_object_set(status, "problems", complaints);
                (void)json_object_set(status, "problem_details", problems);
                ctl_print_json(status);
        } else {
                problems_name_services(problems, status);
                print_status(c, status, problems);
        }
        json_decref(complaints);
        json_decref(problems);
        return exit_status;
}

enum ctl_exit ctl_status(struct ctl *c)
{
        json_t *status = ctl_fetch_status(c);

        if (!ctl_is_good(&c->status)) {
                json_auto_t *problems = json_array();

                procedure_add_local_problem(c, problems);
                if (!c->options.json)
                        ctl_print_problems(c, problems);
                return ctl_complain(c, &c->status);
        }
        if (c->options.n_arguments > 0 && !ctl_service_in(status, c->options.arguments[0]))
                return ctl_fail(c, CTL_USAGE, "unknown service \"%s\"", c->options.arguments[0]);
        return show(c, status);
}
