/* Which claims "safety" makes for which status. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "daemon/failoverctl/ctl.h"
#include "daemon/failoverctl/services/services.h"

enum { TEXT_SIZE = 1024 };

/* Keys that differ from a healthy asynchronous pair with a gate, whose master is "a". */
struct example {
        const char *failure;
        const char *wanted; /* "stopped" and the codes; without a failure, the verdict */
        const char *service, *node, *member;
};

/* clang-format off */
#define WATCHDOG(keys) "'watchdog': {'usable': true, 'armed': true, 'softdog': false, 'unguarded': null" keys "}"
#define DEVICE(state, by, result) "'fence': {'state': '" state "', 'tests': [{'by': '" by "', 'result': '" result "'}]}"
#define TESTED DEVICE("passed", "b", "on")
#define FENCING(policy, on_failure) "'fencing': {'policy': '" policy "', 'on_failure': '" on_failure "'}"
#define WAITS FENCING("unverified", "wait")
#define ADDRESSES "'database': false, 'replication': null, 'possible_loss': null"
#define ELASTIC "'elastic_ips': ['192.0.2.1']"
#define NOBODY "'can_failover': {'possible': false, 'successor': null}"
#define PROMISED(mode) "'replication': {'mode': '" mode "', 'wanted': 1}, 'possible_loss': {'promised': true}"

static const struct example examples[] = {
        { "server_crash",   "yes server_gone takeover unreplicated", .service = "" },
        { "server_crash",   "yes server_gone restart unreplicated", .service = "'on_crash': 'restart', " ELASTIC },
        { "server_crash",   "yes server_gone restart unreplicated", .service = "'mode': 'manual', " NOBODY },
        { "server_crash",   "yes server_gone restart unreplicated", .service = "'can_failover': {'possible': false, 'candidates': 0}" },
        { "server_crash",   "yes server_gone takeover unreplicated", .service = NOBODY }, /* the witness is down */
        { "server_crash",   "yes server_gone until_resume unreplicated", .service = "'paused': true, " NOBODY },
        { "server_crash",   "yes server_gone takeover unreplicated", .service = WAITS, .member = TESTED },
        { "server_crash",   "yes server_gone takeover fence_always unreplicated", .service = FENCING("always", "wait"), .member = TESTED },
        { "server_crash",   "yes no_server", .service = ADDRESSES ", " ELASTIC },
        { "server_crash",   "yes address_removed", .service = ADDRESSES ", 'observed': true" },

        { "machine_dead",   "yes machine_gone lease unreplicated", .service = "" },
        { "machine_dead",   "yes machine_gone lease no_commit", .service = PROMISED("sync") },
        { "machine_dead",   "yes machine_gone lease strict no_commit", .service = PROMISED("strict") },
        { "machine_dead",   "yes machine_gone lease no_commit", .service = PROMISED("strict") ", 'can_failover': {'candidates': 2}" },
        { "machine_dead",   "yes machine_gone lease unreplicated", .service = "'replication': {'mode': 'sync', 'protected': true}" },
        { "machine_dead",   "yes machine_gone lease cloud unreplicated", .service = ELASTIC },
        { "machine_dead",   "yes machine_gone no_takeover unreplicated", .service = NOBODY ", " ELASTIC },
        { "machine_dead",   "yes machine_gone lease fence_confirms unreplicated", .service = WAITS, .member = TESTED },

        { "cut_off",        "yes stops_itself lease unreplicated", .node = "'gate': 'off'" },
        { "cut_off",        "no kept kept_serves unreplicated", .service = "'master_kept': true" },
        { "cut_off",        "partly cloud_moves lease cloud", .service = ADDRESSES ", " ELASTIC },

        { "processes_hung", "partly gate_leaks lease unreplicated", .service = "" },
        { "processes_hung", "yes gate lease", .service = ADDRESSES },
        { "processes_hung", "partly gate_vips lease cloud", .service = ADDRESSES ", " ELASTIC },
        { "processes_hung", "no no_gate lease cloud", .service = ADDRESSES ", 'vips': [], " ELASTIC, .node = "'gate': null" },
        { "processes_hung", "partly gate_vips lease unreplicated", .service = "'custom_agent': true" },
        { "processes_hung", "no no_gate lease unreplicated", .node = "'gate': 'off'" },
        { "processes_hung", "no no_gate lease unreplicated", .node = "'gate': 'failing'" },
        { "processes_hung", "no no_gate lease unreplicated", .node = "'gate': 'unavailable'" },
        { "processes_hung", "yes watchdog lease unreplicated", .member = WATCHDOG(", 'softdog': true") },
        { "processes_hung", "partly gate_leaks lease unreplicated", .member = WATCHDOG(", 'armed': false") },
        { "processes_hung", "partly gate_leaks lease unreplicated", .member = WATCHDOG(", 'usable': false") },
        { "processes_hung", "partly gate_leaks lease unreplicated", .member = WATCHDOG(", 'unguarded': 'other'") },
        { "processes_hung", "yes power_off lease fence_confirms unreplicated", .service = WAITS, .member = TESTED },

        { "kernel_hung",    "no nothing lease unreplicated", .service = "" },
        { "kernel_hung",    "yes watchdog lease unreplicated", .member = WATCHDOG("") },
        { "kernel_hung",    "no nothing lease unreplicated", .member = WATCHDOG(", 'softdog': true") },
        { "kernel_hung",    "no nothing lease unreplicated", .member = WATCHDOG(", 'armed': false") },

        { "machine_paused", "no nothing lease unreplicated", .member = WATCHDOG("") },
        { "machine_paused", "yes power_off lease fence_confirms unreplicated", .service = WAITS, .member = TESTED },
        { "machine_paused", "partly power_off_tried lease fence_agent unreplicated", .service = FENCING("always", "promote"), .member = TESTED },
        { "machine_paused", "no nothing lease unreplicated", .service = FENCING("off", "wait"), .member = TESTED },
        { "machine_paused", "no nothing lease unreplicated", .service = WAITS }, /* only others have a device */
        { "machine_paused", "no fence_unproved lease fence_agent unreplicated", .member = TESTED }, /* the policy is unknown */
        { "machine_paused", "no fence_unproved lease fence_confirms unreplicated", .service = WAITS, .member = DEVICE("passed", "w", "on") },
        { "machine_paused", "no fence_unproved lease fence_confirms unreplicated", .service = WAITS, .member = DEVICE("failed", "b", "wrong") },
        { "machine_paused", "no fence_unproved lease fence_confirms unreplicated", .service = WAITS, .member = DEVICE("failed", "b", "on") },

        { NULL, "gaps",    .member = WATCHDOG("") },
        { NULL, "covered", .service = WAITS, .member = TESTED },
        { NULL, "gaps",    .service = WAITS ", " NOBODY, .member = TESTED },
        { NULL, "unknown", .service = "'can_failover': {'possible': null}" },
        { NULL, "unknown", .service = "'holder': null" },
        { NULL, "unknown", .service = "'holder': 'stranger'" },
        { NULL, "unknown", .service = "'writable_without_lease': ['b']" },
        { NULL, "unknown", .service = "'standby_cluster': true" },
        { NULL, "unknown", .node = "'age_ms': 9001" },
        { NULL, "unknown", .node = "'state': 'suspended'" },
        { NULL, "unknown", .node = "'gate': null" },
        { NULL, "unknown", .member = "'up': false" },
};
/* clang-format on */

static json_t *parse(const char *keys)
{
        char text[TEXT_SIZE];
        json_t *o;

        (void)snprintf(text, sizeof(text), "{%s}", keys ? keys : "");
        for (char *quote = text; (quote = strchr(quote, '\''));)
                *quote = '"';
        o = json_loads(text, 0, NULL);
        assert_non_null(o);
        return o;
}

static void change(json_t *o, const char *keys)
{
        json_auto_t *changes = parse(keys);

        assert_int_equal(json_object_update_recursive(o, changes), 0);
}

static json_t *report_on(const struct example *e)
{
        json_auto_t *status = parse("'node': 'w', 'members': [{'name': 'a', 'up': true}]");
        json_auto_t *service = parse(
                "'name': 's', 'holder': 'a', 'ttl_ms': 9000, 'lease_ttl_ms': 3000, 'database': true,"
                "'vips': ['10.0.0.9'], 'replication': {'mode': 'async'},"
                "'possible_loss': {'node': 'b', 'amount': 2048, 'unit': 'bytes'},"
                "'can_failover': {'possible': true, 'candidates': 1, 'successor': 'b', 'reason': 'why'},"
                "'nodes': [{'node': 'a', 'known': true, 'state': 'master', 'gate': 'on'}, {'node': 'b'}]");

        change(service, e->service);
        change(json_array_get(json_object_get(service, "nodes"), 0), e->node);
        change(json_array_get(json_object_get(status, "members"), 0), e->member);
        return ctl_safety_report(status, service);
}

static const json_t *failure_in(const json_t *report, const char *name)
{
        return find_by(json_object_get(report, "failures"), "failure", name);
}

static void each_claim_needs_its_facts(void **state)
{
        (void)state;
        for (size_t i = 0; i < sizeof(examples) / sizeof(examples[0]); i++) {
                const struct example *e = &examples[i];
                json_auto_t *report = report_on(e);
                const json_t *failure = e->failure ? failure_in(report, e->failure) : NULL, *f;
                char got[TEXT_SIZE];
                size_t k;

                (void)snprintf(got, sizeof(got), "%s",
                               failure ? text_at(failure, "stopped") : text_at(report, "verdict"));
                json_array_foreach(json_object_get(failure, "findings"), k, f)
                        (void)snprintf(got + strlen(got), sizeof(got) - strlen(got), " %s",
                                       text_at(f, "code"));
                if (strcmp(got, e->wanted) != 0)
                        fail_msg("example %zu: \"%s\" instead of \"%s\"", i, got, e->wanted);
        }
}

static void assert_text(const char *service, const char *topic, const char *wanted)
{
        json_auto_t *report = report_on(&(struct example){ .service = service });
        const json_t *findings = json_object_get(failure_in(report, "machine_dead"), "findings");

        assert_string_equal(text_at(find_by(findings, "topic", topic), "text"), wanted);
}

static void sentences_have_the_granted_ttl_and_the_lag(void **state)
{
        (void)state;
        assert_text("", "wait", "up to 3.0 s for the lease to end, then for a takeover by b");
        assert_text(NOBODY, "wait", "until a is back or you step in: why");
        assert_text("", "loss", "commits that no standby has (b last lagged by 2.0 KiB)");
        assert_text("'possible_loss': {'amount': 1, 'unit': 'transactions'}", "loss",
                    "commits that no standby has (b last lagged by 1 transaction)");
        assert_text("'possible_loss': null", "loss",
                    "commits that no standby has (the lag is unknown)");
}

static void a_standby_that_cannot_take_over_leaves_sync_in_force(void **state)
{
        (void)state;
        assert_text("'replication': {'mode': 'sync', 'protected': true}, " NOBODY, "loss",
                    "commits that a standby lacks, but only if you force a failover to it");
        assert_text(
                "'replication': {'mode': 'sync', 'protected': true, 'escapes': [{}]}", "loss",
                "commits that no standby has, because synchronous replication does not protect them now "
                "(b last lagged by 2.0 KiB)");
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(each_claim_needs_its_facts),
                cmocka_unit_test(sentences_have_the_granted_ttl_and_the_lag),
                cmocka_unit_test(a_standby_that_cannot_take_over_leaves_sync_in_force),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
