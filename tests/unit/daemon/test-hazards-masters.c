/* Orders that choose a master, or change what protects it. */
#include "tests/unit/daemon/hazards-examples.h"

/* clang-format off */
#define SLOTS "'local_slots': 'x'"
#define UNLOGGED "'unlogged': 'x'"

static void a_switchover_is_judged_by_its_own_target(void **state)
{
#define TO(target) .order = { .verb = "switchover", .node = (target) }
        static const struct example rows[] = {
                { "outage:target_unfit", TO("b"), .status = PROBLEM("standby_stalled"), .service = NO_STANDBY },
                { "outage:target_unfit", TO(NULL), .status = PROBLEM("standby_stalled"), .service = NO_STANDBY },
                { "outage:target_unfit", TO("b"), .status = PROBLEM("cannot_promote") },
                { "",                    TO("b"), .status = PROBLEM("standby_lags") },
                { "",                    TO("c"), .status = PROBLEM("cannot_promote"), .third = THIRD },
                { "",                    TO("b"), .status = "'problems': [{'code': 'cannot_promote', 'service': 't', 'node': 'b'}]" },
                { "loss:local_slots",    TO("b"), .master = SLOTS },
                { "",                    TO("b"), .standby = SLOTS },
                { "loss:unlogged_tables", TO("b"), .master = UNLOGGED },
                { "loss:unlogged_tables", .order = { .verb = "drain", .node = "a" }, .master = UNLOGGED },
                { "loss:failover_slots", .order = { .verb = "drain", .node = "a" }, .master = "'failover_slots': 1" },
                { "",                    .order = { .verb = "drain", .node = "b" }, .master = UNLOGGED },
                { "outage:awaits_return", .order = { .verb = "stop", .node = "a" }, .master = UNLOGGED },
        };

        (void)state;
        EXPECT_HAZARDS(rows);
}

static void a_forced_change_of_master_always_needs_a_confirmation(void **state)
{
#define FAILOVER .order = { .verb = "failover", .node = "b" }
#define REPLACE(how) .order = { .verb = "bootstrap", .method = (how) }, .service = "'paused': true"
        static const struct example rows[] = {
                { "loss:data_loss",                  .order = { .verb = "promote" } },
                { "loss:two_masters",                .order = { .verb = "secede" } },
                { "loss:data_loss",                  REPLACE("follow-clone") },
                { "loss:data_loss",                  REPLACE("follow-adopt") },
                { "loss:data_loss loss:local_slots", FAILOVER, .master = SLOTS },
                /* Only an order to the node that waits for a fence device ends that wait. */
                { "loss:data_loss",                  FAILOVER, .service = "'holder': 'b'" },
                { "loss:data_loss",                  FAILOVER, .service = "'holder': 'c', 'fencing': {'powering_off': 'a'}" },
        };

        (void)state;
        EXPECT_HAZARDS(rows);
}

static void a_first_bootstrap_asks_if_any_other_database_has_clearly_more(void **state)
{
#define FIRST .order = { .verb = "bootstrap", .method = "adopt" }, .service = "'lease': 'unused'"
#define GTIDS(n) "'gtid': 'x', 'lsn': '" #n "'"
        static const struct example rows[] = {
                { "",                    FIRST, .master = "'lsn': '0/400000'" },
                { "loss:other_database", FIRST, .master = "'lsn': '0/400001'" },
                { "",                    FIRST, .master = GTIDS(1034), .standby = GTIDS(10) },
                { "loss:other_database", FIRST, .master = GTIDS(1035), .standby = GTIDS(10) },
                { "loss:other_database", FIRST, .third = THIRD },
                { "loss:other_database", FIRST, .master = "'lsn': '0/0'", .third = THIRD ", 'lsn': '1/0'" },
                /* A database that is gone may have left its position in the report. */
                { "",                    FIRST, .master = "'database': 'absent'" },
                { "loss:other_database", FIRST, .standby = "'database': 'absent', 'lsn': '2/0'" },
                { "",                    FIRST, .master = "'lsn': 'ff'" },
        };

        (void)state;
        EXPECT_HAZARDS(rows);
}

static void a_kept_master_is_unprotected_only_if_it_had_waited_for_standbys(void **state)
{
#define KEEP .order = { .verb = "pause", .master = "keep" }
        static const struct example rows[] = {
                { "note:unprotected", KEEP },
                { "",                 KEEP, .service = "'replication': {'mode': 'async'}" },
        };

        (void)state;
        EXPECT_HAZARDS(rows);
}

static void a_kept_master_cannot_be_declared_off_while_a_standby_streams_from_it(void **state)
{
#define OFF .order = { .verb = "resume", .master = "off" }
#define KEPT .service = "'master_kept': true"
#define ASKED "loss:data_loss note:two_masters note:data_loss"
#define REFUSED "refused:two_masters " ASKED
        static const struct example rows[] = {
                { REFUSED, OFF, KEPT, .master = "'age_ms': 3001" },
                { REFUSED, OFF, KEPT, .standby = "'streaming': false", .third = THIRD ", 'upstream': 'a'" },
                /* Only a fresh report proves that it has become a standby. */
                { REFUSED, OFF, KEPT, .master = "'role': 'standby', 'age_ms': 3001" },
                { ASKED,   OFF, KEPT, .master = "'role': 'standby'" },
                { ASKED,   OFF, KEPT, .standby = "'streaming': false" },
                { ASKED,   OFF, KEPT, .standby = "'age_ms': 3001" },
                { ASKED,   OFF, KEPT, .standby = "'upstream': 'c'" },
                { ASKED,   OFF },
        };

        (void)state;
        EXPECT_HAZARDS(rows);
}

#define REMOVE .order = { .verb = "remove" }
#define MYSQL(file) &(struct conf_mysql){ .database.kind = "mysql", .config_file = (file) }.database
#define POSTGRES &(struct conf_postgres){ .database.kind = "postgres" }.database
#define BOTH_RUN "'services': [{'name': 's'}, {'name': 't'}]"

static void a_removal_names_the_services_that_would_suffer(void **state)
{
        const struct {
                const char *wanted, *status;
                struct conf_database *own, *other;
                char *reads_from;
        } rows[] = {
                { "loss:no_addresses",                    BOTH_RUN, NULL,       NULL,       "" },
                { "loss:no_failover",                     BOTH_RUN, MYSQL("x"), NULL,       "u" },
                { "outage:readers loss:no_failover",      BOTH_RUN, POSTGRES,   NULL,       "s" },
                { "outage:option_files loss:no_failover", BOTH_RUN, MYSQL("x"), MYSQL("x"), "" },
                { "loss:no_failover",                     BOTH_RUN, MYSQL("x"), MYSQL("y"), "" },
                { "loss:no_failover",                     BOTH_RUN, MYSQL(""),  POSTGRES,   "" },
                { "loss:no_failover",                     BOTH_RUN, POSTGRES,   MYSQL(""),  "" },
                /* One of them is removed already. */
                { "loss:no_failover", "'services': [{'name': 's'}]", MYSQL("x"), MYSQL("x"), "" },
                { "loss:no_failover", "'services': [{'name': 's', 'removed': true}, {'name': 't'}]", POSTGRES, NULL, "s" },
        };

        (void)state;
        for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
                struct conf_service s = { .name = "s", .database = rows[i].own, .reads_from = "" };
                struct conf_service t = { .name = "t", .database = rows[i].other, .reads_from = rows[i].reads_from };
                const struct conf conf = { .services = { &s, &t }, .n_services = 2 };

                expect_hazards(&(struct example){ rows[i].wanted, REMOVE, .status = rows[i].status, .conf = &conf }, 1);
        }
}

static void a_removal_that_takes_a_route_or_a_rule_away_can_cause_an_outage(void **state)
{
        char *none[] = { NULL }, *one[] = { "x", NULL };
        struct conf_vip vips[] = { { .routes = one, .rules = none }, { .routes = none, .rules = one } };
        struct conf_vip plain = { .routes = none, .rules = none };
        struct conf_service s = { .name = "s", .database = POSTGRES, .reads_from = "", .vips = { &plain, &plain }, .n_vips = 2 };
        const struct conf conf = { .services = { &s }, .n_services = 1 };

        (void)state;
        expect_hazards(&(struct example){ "loss:no_failover", REMOVE, .conf = &conf }, 1);
        for (size_t i = 0; i < sizeof(vips) / sizeof(vips[0]); i++) {
                s.vips[0] = &vips[i];
                expect_hazards(&(struct example){ "outage:routes loss:no_failover", REMOVE, .conf = &conf }, 1);
        }
}
/* clang-format on */

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(a_switchover_is_judged_by_its_own_target),
                cmocka_unit_test(a_forced_change_of_master_always_needs_a_confirmation),
                cmocka_unit_test(a_first_bootstrap_asks_if_any_other_database_has_clearly_more),
                cmocka_unit_test(a_kept_master_is_unprotected_only_if_it_had_waited_for_standbys),
                cmocka_unit_test(
                        a_kept_master_cannot_be_declared_off_while_a_standby_streams_from_it),
                cmocka_unit_test(a_removal_names_the_services_that_would_suffer),
                cmocka_unit_test(a_removal_that_takes_a_route_or_a_rule_away_can_cause_an_outage),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
