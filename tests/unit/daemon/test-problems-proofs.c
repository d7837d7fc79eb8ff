/* Which probes a node has to pass, and what may excuse one that fails. */
#include "tests/unit/daemon/problems-examples.h"

/* clang-format off */
#define FAILS(kind) PROOF(kind, "failed", 0)

static void the_leader_of_a_standby_cluster_is_a_standby_without_a_master(void **state)
{
#define FOLLOWS .service = "'standby_cluster': true"
        static const struct example rows[] = {
                { "",                   FOLLOWS, .master = FAILS("commit") },
                { "",                   FOLLOWS, .master = FAILS("credentials") },
                { "replay_stalled@a",   FOLLOWS, .master = FAILS("replay") },
                { "",                   FOLLOWS, .master = PROOF("replay", "delayed", 0), .standby = "'conditions': ['never_promoted']" },
                { "credentials_fail@b", FOLLOWS, .standby = FAILS("credentials") },
        };

        (void)state;
        EXPECT_PROBLEMS(rows);
}

static void an_excuse_covers_only_the_probe_that_it_explains(void **state)
{
#define NEVER "'conditions': ['never_promoted'], "
#define WAITS(cause) FAILS("commit") ", 'commits_wait_for': '" cause "'"
        static const struct example rows[] = {
                { "",                                         .standby = NEVER FAILS("promotion") },
                { "replay_stalled@b",                         .standby = NEVER FAILS("replay") },
                { "master_not_serving@a! settings_invalid@b", .master = "'state': 'suspended'", .standby = FAILS("settings") },
                { "database_unhealthy@b",                     .master = FAILS("standbys"), .standby = "'healthy': false" },
                { "commit_fails@a! database_unhealthy@b",     .master = FAILS("commit"), .standby = "'healthy': false" },
                { "standby_closed@a node_silent@b",           .master = FAILS("standbys"), .standby = "'known': false, 'streaming': false" },
                { "commits_blocked@a!",                       .master = WAITS("standby") },
                { "commits_blocked@a! commits_blocked!",      .master = WAITS("lock"), .service = "'replication': {'waits': true}" },
                { "settings_invalid@a",                       .master = FAILS("settings") ", 'commits_wait_for': 'lock'" },
                /* The master is not the first of the nodes. */
                { "master_not_serving@b!", .status = "'node': 'b'", .service = "'holder': 'b'",
                  .master = "'state': 'standby', 'streaming': true, 'lag_ms': 0, " FAILS("credentials"), .standby = "'state': 'suspended'" },
        };

        (void)state;
        EXPECT_PROBLEMS(rows);
}

static void a_standby_that_is_down_counts_as_none(void **state)
{
        static const struct example rows[] = {
                { "database_unhealthy@b",                      .master = PROOF("standbys", "unproved", 0), .standby = "'healthy': false" },
                { "evidence_unproved@a? database_unhealthy@b", .master = PROOF("commit", "unproved", 0), .standby = "'healthy': false" },
                { "node_silent@a! replay_delayed@b",           .master = "'streaming': true, 'age_ms': 3001", .standby = PROOF("replay", "delayed", 0) },
        };

        (void)state;
        EXPECT_PROBLEMS(rows);
}
/* clang-format on */

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(the_leader_of_a_standby_cluster_is_a_standby_without_a_master),
                cmocka_unit_test(an_excuse_covers_only_the_probe_that_it_explains),
                cmocka_unit_test(a_standby_that_is_down_counts_as_none),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
