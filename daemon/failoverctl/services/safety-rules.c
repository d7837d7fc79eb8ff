/* The claims that "safety" can make, and the facts that each one needs. */
#include <inttypes.h>
#include <string.h>

#include "daemon/failoverctl/ctl.h"
#include "daemon/failoverctl/services/services.h"
#include "daemon/problems/problems.h"
#include "system/json.h"

enum failure {
        CRASH = 1 << 0,
        DEAD = 1 << 1,
        CUT_OFF = 1 << 2,
        HUNG = 1 << 3,
        KERNEL = 1 << 4,
        PAUSED = 1 << 5,
        SILENT = DEAD | CUT_OFF | HUNG | KERNEL | PAUSED, /* to the other nodes, these look alike */
};

static const char *const failure_names[] = { "server_crash",   "machine_dead", "cut_off",
                                             "processes_hung", "kernel_hung",  "machine_paused" };

enum fact {
        DATABASE = 1 << 0, /* failoverd runs one */
        NO_DATABASE = 1 << 1,
        OBSERVED = 1 << 2, /* Galera or Group Replication */
        ELASTIC = 1 << 3,
        GATE = 1 << 4, /* it is known to guard all of the service's ports and addresses */
        SOME_GATE = 1 << 5,
        WATCHDOG = 1 << 6, /* armed, and guarding this lease */
        HARDWARE = 1 << 7, /* that watchdog is not softdog */
        FENCE = 1 << 8, /* a successor would try to power the master off */
        FENCE_TESTED = 1 << 9, /* by all other nodes of the service */
        FENCE_WAITS = 1 << 10,
        FENCE_ALWAYS = 1 << 11,
        KEPT = 1 << 12, /* pause --keep-master */
        IN_PAUSE = 1 << 13,
        NO_SUCCESSOR = 1 << 14,
        RESTARTS = 1 << 15, /* a crashed database is started again in place */
        SYNC = 1 << 16, /* configured or recorded, but not necessarily in force */
        PROMISED = 1 << 17, /* the best standby has every acknowledged commit */
        STRICT_WAITS = 1 << 18, /* a new master would lack standbys to commit */
        IN_FORCE = 1 << 19, /* each commit waits for a standby, which may be unable to take over */
        FENCE_VAGUE = 1 << 20, /* the fence agent reports a suspended machine as off */
        TAIL = 1 << 21, /* a successor would fetch the end of the log, which has every commit */
};

enum topic { STOP, WAIT, WAIT_FENCE, WAIT_CLOUD, WAIT_STANDBY, LOSS, TOPICS };

static const char *const topic_names[TOPICS] = { "stop", "wait", "wait", "wait", "wait", "loss" };

struct rule {
        unsigned failures;
        enum topic topic;
        unsigned facts; /* all of them must hold */
        const char *code; /* an interface */
        const char *stopped; /* for STOP: "yes", "partly" or "no" */
        const char *page; /* of the manual, on how to close the gap; or NULL */
        const char *text; /* see words_of() for what is in braces */
};

/*
 * For each failure and topic, the first rule that matches applies. tests/e2e/safety.py names the
 * test that proves each code for each failure, and reads this table.
 */
/* clang-format off */
static const struct rule rules[] = {
        { CRASH, STOP, OBSERVED, "address_removed", "yes", NULL,
          "{master} gives up the address when its server is gone" },
        { CRASH, STOP, NO_DATABASE, "no_server", "yes", "integrate/checks.md",
          "does not apply: failoverd runs no server, and moves the address only if a check fails" },
        { CRASH, STOP, 0, "server_gone", "yes", NULL,
          "its server is gone, and accepts no writes" },
        { DEAD, STOP, 0, "machine_gone", "yes", NULL,
          "it is off, and after a failover it returns as a standby" },
        { CUT_OFF | HUNG | KERNEL | PAUSED, STOP, KEPT, "kept", "no", "operate/daily.md#keep-the-master-running-without-a-quorum",
          "nothing: {master} is kept, and serves every client that reaches it" },
        { CUT_OFF, STOP, NO_DATABASE | ELASTIC, "cloud_moves", "partly", "integrate/clouds.md#how-it-works",
          "{master} lets go, but gets the traffic of an elastic IP until the cloud has moved it" },
        { CUT_OFF, STOP, 0, "stops_itself", "yes", NULL,
          "{master} stops serving by itself before its lease ends" },
        { HUNG, STOP, WATCHDOG, "watchdog", "yes", NULL,
          "the watchdog resets {master} before its lease ends" },
        { KERNEL, STOP, WATCHDOG | HARDWARE, "watchdog", "yes", NULL,
          "the hardware watchdog resets {master} before its lease ends" },
        { HUNG, STOP, NO_DATABASE | GATE, "gate", "yes", NULL,
          "the gate blocks the virtual IPs on {master} before its lease ends" },
        { HUNG | KERNEL | PAUSED, STOP, FENCE_TESTED | FENCE_WAITS, "power_off", "yes", NULL,
          "no node is promoted until {master} is powered off or has verified its release" },
        { HUNG | KERNEL | PAUSED, STOP, FENCE_TESTED, "power_off_tried", "partly", "protect/fencing.md#if-the-device-fails",
          "the successor powers {master} off, but is promoted even if the device fails" },
        { HUNG, STOP, GATE, "gate_leaks", "partly", "protect/watchdog.md",
          "the gate cuts clients off, but those on the Unix socket or on another database node can still write" },
        { HUNG, STOP, SOME_GATE, "gate_vips", "partly", "protect/watchdog.md",
          "the gate blocks the virtual IPs, but clients of other addresses may still be served" },
        { HUNG, STOP, 0, "no_gate", "no", "protect/gate.md#is-it-working",
          "nothing: {master} has no working gate, and serves every client that reaches it" },
        { KERNEL | PAUSED, STOP, FENCE, "fence_unproved", "no", "protect/fencing.md#if-the-device-fails",
          "nothing for certain: the fence device of {master} has not passed a test by every standby" },
        { KERNEL, STOP, WATCHDOG, "nothing", "no", "protect/watchdog.md",
          "nothing: softdog hangs with the kernel; if that recovers, {master} can briefly serve any client" },
        { KERNEL, STOP, 0, "nothing", "no", "protect/watchdog.md",
          "nothing: if the kernel recovers, {master} can briefly serve any client" },
        { PAUSED, STOP, 0, "nothing", "no", "protect/fencing.md",
          "nothing: when it resumes, {master} can serve any client for up to {ttl}" },

        { CRASH, WAIT, DATABASE | IN_PAUSE, "until_resume", NULL, "operate/daily.md#pause-automatic-failover",
          "until you start the server or resume the service" },
        { CRASH, WAIT, DATABASE | RESTARTS, "restart", NULL, NULL,
          "until the server has been restarted on {master}" },
        { CRASH, WAIT, DATABASE, "takeover", NULL, NULL,
          "for a takeover, which begins at once" },
        { CUT_OFF, WAIT, KEPT, "kept_serves", NULL, NULL,
          "only if they cannot reach {master}; no other node takes over" },
        { SILENT, WAIT, NO_SUCCESSOR, "no_takeover", NULL, "reference/problems.md#cannot_fail_over",
          "until {master} is back or you step in: {obstacle}" },
        { SILENT, WAIT, 0, "lease", NULL, NULL,
          "up to {ttl} for the lease to end, then for a takeover by {successor}" },
        { DEAD | PAUSED, WAIT_FENCE, FENCE_VAGUE | FENCE_WAITS, "fence_confirms", NULL, "protect/fencing.md#suspended-machines",
          "and until the fence device confirms; if it fails, or {master} may be suspended, until you step in" },
        { SILENT, WAIT_FENCE, FENCE | FENCE_WAITS, "fence_confirms", NULL, "protect/fencing.md#if-the-device-fails",
          "and until the fence device confirms; if it fails, until you step in" },
        { SILENT, WAIT_FENCE, FENCE, "fence_agent", NULL, NULL,
          "and for the fence agent, at most for its timeout" },
        { CRASH, WAIT_FENCE, DATABASE | FENCE | FENCE_ALWAYS, "fence_always", NULL, NULL,
          "and for the fence device, because fencing = always" },
        { CRASH | SILENT, WAIT_CLOUD, ELASTIC, "cloud", NULL, NULL,
          "and until the cloud has moved the elastic IPs" },
        { CRASH | SILENT, WAIT_STANDBY, STRICT_WAITS, "strict", NULL, "databases/replication.md#which-mode",
          "and until the new master has enough standbys, because replication = strict" },

        { CRASH | SILENT, LOSS, DATABASE | PROMISED, "no_commit", NULL, NULL,
          "no acknowledged commit" },
        { CRASH, LOSS, DATABASE | TAIL, "unreplicated", NULL, "databases/large.md#waiting-or-failing-over",
          "no acknowledged commit, unless the end of the log cannot be fetched from {master}, and its recovery outlasts recovery_timeout" },
        { CRASH | SILENT, LOSS, DATABASE | IN_FORCE | NO_SUCCESSOR, "unreplicated", NULL, "reference/problems.md#cannot_fail_over",
          "commits that a standby lacks, but only if you force a failover to it" },
        { CRASH | SILENT, LOSS, DATABASE | SYNC, "unreplicated", NULL, "databases/replication.md#check-that-you-are-protected",
          "commits that no standby has, because synchronous replication does not protect them now ({lag})" },
        { CRASH | DEAD, LOSS, DATABASE, "unreplicated", NULL, "databases/replication.md",
          "commits that no standby has ({lag})" },
        { SILENT, LOSS, DATABASE, "unreplicated", NULL, "databases/replication.md",
          "commits that no standby has ({lag}), and any that {master} makes until it stops" },
};
/* clang-format on */

/* Facts. */

static unsigned when(bool holds, unsigned facts)
{
        return holds ? facts : 0;
}

static const json_t *master_node(const json_t *service)
{
        return ctl_node_in(service, text_at(service, "holder"));
}

static const json_t *master_member(const json_t *status, const json_t *service)
{
        return find_by(json_object_get(status, "members"), "name", text_at(service, "holder"));
}

static unsigned local_guards(const json_t *service, const json_t *member)
{
        const json_t *watchdog = json_object_get(member, "watchdog");
        bool has_gate = is_at(master_node(service), "gate", "on");
        bool has_way_around = bool_at(service, "custom_agent") ||
                              (!bool_at(service, "database") && has_value(service, "elastic_ips"));
        /* "unguarded" names only the first such service, so it casts doubt on all of them. */
        bool is_guarded = bool_at(watchdog, "armed") && bool_at(watchdog, "usable") &&
                          !has_value(watchdog, "unguarded");

        return when(has_gate, SOME_GATE) | when(has_gate && !has_way_around, GATE) |
               when(is_guarded, WATCHDOG) |
               when(json_is_false(json_object_get(watchdog, "softdog")), HARDWARE);
}

static unsigned fence_facts(const json_t *service, const json_t *member)
{
        const json_t *fencing = json_object_get(service, "fencing"), *node;
        const json_t *device = json_object_get(member, "fence");
        const json_t *tests = json_object_get(device, "tests");
        bool is_tested = fencing && is_at(device, "state", "passed");
        size_t i;

        if (!device || is_at(fencing, "policy", "off"))
                return 0;
        /* A node without a test lacks the fence block, or runs a version that does not fence. */
        json_array_foreach(json_object_get(service, "nodes"), i, node)
                if (node != master_node(service) &&
                    !is_at(find_by(tests, "by", text_at(node, "node")), "result", "on"))
                        is_tested = false;
        return FENCE | when(is_tested, FENCE_TESTED) |
               when(text_at(find_by(tests, "result", "on"), "text")[0] != '\0', FENCE_VAGUE) |
               when(is_at(fencing, "on_failure", "wait"), FENCE_WAITS) |
               when(is_at(fencing, "policy", "always"), FENCE_ALWAYS);
}

static unsigned service_facts(const json_t *service)
{
        const json_t *readiness = json_object_get(service, "can_failover");
        const json_t *replication = json_object_get(service, "replication");
        int64_t candidates = integer_at(readiness, "candidates");
        const json_t *master = master_node(service);
        bool is_kept = bool_at(service, "master_kept");

        return (bool_at(service, "database") ? DATABASE : NO_DATABASE) |
               when(bool_at(service, "observed"), OBSERVED) |
               when(has_value(service, "elastic_ips"), ELASTIC) | when(is_kept, KEPT) |
               when(is_kept || bool_at(service, "paused"), IN_PAUSE) |
               when(is_kept || !bool_at(readiness, "possible"), NO_SUCCESSOR) |
               when(candidates == 0 || is_at(service, "mode", "manual") ||
                            problems_restarts_in_place(service),
                    RESTARTS) |
               when(!is_at(replication, "mode", "async") || bool_at(replication, "protected"),
                    SYNC) |
               when(bool_at(replication, "protected") &&
                            json_array_size(json_object_get(replication, "escapes")) == 0,
                    IN_FORCE) |
               when(bool_at(service, "possible_loss.promised"), PROMISED) |
               when(bool_at(master, "transfers_tail") && !has_value(master, "unflushed") &&
                            bool_at(ctl_node_in(service, text_at(readiness, "successor")),
                                    "transfers_tail"),
                    TAIL) |
               when(is_at(replication, "mode", "strict") &&
                            candidates <= integer_at(replication, "wanted"),
                    STRICT_WAITS);
}

/* Why the status proves nothing, or NULL. */
static const char *find_doubt(const json_t *status, const json_t *service)
{
        const json_t *readiness = json_object_get(service, "can_failover");
        const json_t *master = master_node(service);

        if (!has_value(readiness, "possible"))
                return text_at(readiness, "reason");
        if (!has_value(service, "holder"))
                return "the service has no master";
        if (problems_node_is_silent(service, master) ||
            !bool_at(master_member(status, service), "up"))
                return "the master is silent";
        if (!is_at(master, "state", "master"))
                return "the master is taking over or giving up the service";
        if (json_array_size(json_object_get(service, "writable_without_lease")) > 0)
                return "a node that is not the master accepts writes";
        if (bool_at(service, "standby_cluster"))
                return "a standby cluster is not judged";
        if (!has_value(master, "gate") &&
            (json_array_size(json_object_get(service, "vips")) > 0 ||
             (bool_at(service, "database") && !bool_at(service, "custom_agent"))))
                return "the master reports nothing of its gate";
        return NULL;
}

/* Sentences. */

static json_t *lag_words(const json_t *loss)
{
        int64_t amount = integer_at(loss, "amount");
        const char *node = text_at(loss, "node");
        char bytes[32];

        if (!json_is_object(loss))
                return json_string("the lag is unknown");
        if (is_at(loss, "unit", "bytes"))
                return json_sprintf("%s last lagged by %s", node,
                                    ctl_print_bytes((uint64_t)amount, bytes));
        return json_sprintf("%s last lagged by %" PRId64 " transaction%s", node, amount,
                            amount == 1 ? "" : "s");
}

static json_t *words_of(const json_t *service)
{
        const json_t *readiness = json_object_get(service, "can_failover");
        char ttl[32];

        return json_pack("{s:s, s:s, s:s, s:s, s:o}", "master", text_at(service, "holder"), "ttl",
                         ctl_print_msec(integer_at(service, "lease_ttl_ms"), ttl), "successor",
                         text_at(readiness, "successor"), "obstacle", text_at(readiness, "reason"),
                         "lag", lag_words(json_object_get(service, "possible_loss")));
}

static json_t *fill_in(const char *text, const json_t *words)
{
        json_t *done = json_string("");

        while (*text) {
                bool is_word = *text == '{';
                size_t length = is_word ? strcspn(text, "}") + 1 : strcspn(text, "{");
                const json_t *word = is_word ? value_of_key(words, text + 1, length - 2) : NULL;
                json_auto_t *before = done;

                done = json_sprintf("%s%.*s%s", json_string_value(before),
                                    is_word ? 0 : (int)length, text,
                                    word ? json_string_value(word) : "");
                text += length;
        }
        return done;
}

/* The report. */

static const struct rule *find_rule(unsigned failure, enum topic topic, unsigned facts)
{
        for (size_t i = 0; i < sizeof(rules) / sizeof(rules[0]); i++)
                if ((rules[i].failures & failure) && rules[i].topic == topic &&
                    (rules[i].facts & ~facts) == 0)
                        return &rules[i];
        return NULL;
}

static bool is_taken_over(unsigned failure, unsigned facts)
{
        if (failure == CRASH)
                return (facts & (NO_DATABASE | IN_PAUSE | RESTARTS)) == 0;
        return (facts & NO_SUCCESSOR) == 0;
}

static json_t *judge_failure(size_t index, unsigned facts, const json_t *words)
{
        unsigned failure = 1u << index;
        json_t *findings = json_array();

        for (enum topic topic = STOP; topic < TOPICS; topic++) {
                const struct rule *r = find_rule(failure, topic, facts);
                bool delays_takeover = topic > WAIT && topic < LOSS;

                if (r && (!delays_takeover || is_taken_over(failure, facts)))
                        (void)json_array_append_new(
                                findings, json_pack("{s:s, s:s, s:o, s:s?}", "topic",
                                                    topic_names[topic], "code", r->code, "text",
                                                    fill_in(r->text, words), "page", r->page));
        }
        return json_pack("{s:s, s:s, s:o}", "failure", failure_names[index], "stopped",
                         find_rule(failure, STOP, facts)->stopped, "findings", findings);
}

static void add_lack(json_t *list, const char *node, const char *feature, const char *text)
{
        (void)json_array_append_new(
                list, json_pack("{s:s, s:s, s:o}", "node", node, "feature", feature, "text",
                                json_sprintf("The kernel of %s %s", node, text)));
}

/* Of all nodes, since each may be the next master. */
static json_t *kernel_lacks(const json_t *status, const json_t *service)
{
        json_t *list = json_array();
        const json_t *node;
        size_t i;

        json_array_foreach(json_object_get(service, "nodes"), i, node) {
                const char *name = text_at(node, "node");
                const json_t *member = find_by(json_object_get(status, "members"), "name", name);

                if (is_at(node, "gate", "unavailable"))
                        add_lack(list, name, "gate",
                                 "does not allow the gate; see protect/gate.md");
                if (bool_at(member, "lacks_address_tags") &&
                    json_array_size(json_object_get(service, "vips")) > 0)
                        add_lack(list, name, "address_tags", CTL_LACKS_ADDRESS_TAGS);
        }
        return list;
}

static json_t *unprotected_nodes(const json_t *service)
{
        json_t *list = json_array();
        const json_t *node;
        size_t i;

        json_array_foreach(json_object_get(service, "nodes"), i, node)
                if (has_value(node, "unprotected"))
                        (void)json_array_append_new(list, json_pack("{s:s, s:s}", "node",
                                                                    text_at(node, "node"), "text",
                                                                    text_at(node, "unprotected")));
        return list;
}

json_t *ctl_safety_report(const json_t *status, const json_t *service)
{
        const json_t *member = master_member(status, service);
        unsigned facts = service_facts(service) | local_guards(service, member) |
                         fence_facts(service, member);
        const char *doubt = find_doubt(status, service), *verdict = doubt ? "unknown" : "covered";
        json_auto_t *words = words_of(service);
        json_t *failures = json_array();

        for (size_t i = 0; !doubt && i < sizeof(failure_names) / sizeof(failure_names[0]); i++) {
                json_t *failure = judge_failure(i, facts, words);

                if (!is_at(failure, "stopped", "yes") || (facts & NO_SUCCESSOR))
                        verdict = "gaps";
                (void)json_array_append_new(failures, failure);
        }
        return json_pack("{s:s, s:s, s:O?, s:s, s:s?, s:o, s:O?, s:o, s:b, s:o}", "service",
                         text_at(service, "name"), "asked", text_at(status, "node"), "master",
                         json_object_get(service, "holder"), "verdict", verdict, "reason", doubt,
                         "failures", failures, "drills", json_object_get(service, "drills"),
                         "kernel_lacks", kernel_lacks(status, service), "passwordless",
                         bool_at(master_node(service), "passwordless"), "unprotected",
                         unprotected_nodes(service));
}
