/* Each rule of what an order puts at stake, as a change to the status of a healthy cluster. */
#include "tests/unit/daemon/hazards-examples.h"

/* clang-format off */
static const struct example examples[] = {
        { "weaker:healthy_standby",                      .order = { .verb = "clone" } },
        { "",                                            .order = { .verb = "clone" }, .standby = "'streaming': false" },
        { "refused:commits_wait weaker:healthy_standby", .order = { .verb = "clone" }, .service = STRICT(1) },
        { "",                                            .order = { .verb = "clone" }, .service = STRICT(1), .standby = "'streaming': false" },
        { "weaker:healthy_standby",                      .order = { .verb = "clone" }, .service = STRICT(0) },
        { "weaker:healthy_standby",                      .order = { .verb = "clone" }, .service = STRICT(1), .third = THIRD },
        { "refused:commits_wait weaker:healthy_standby", .order = { .verb = "clone" }, .service = STRICT(2), .third = THIRD },
        { "refused:commits_wait weaker:healthy_standby", .order = { .verb = "clone" }, .service = STRICT(1), .third = THIRD ", 'conditions': ['never_synchronous']" },

        { "",                        .order = { .verb = "restart" } },
        { "weaker:commits_wait",     .order = { .verb = "restart" }, .service = STRICT(1) },
        { "outage:settings_invalid?", .order = { .verb = "restart" }, .status = PROBLEM("settings_invalid") },
        { "outage:node_silent",      .order = { .verb = "restart-all" }, .standby = "'known': false" },
        { "outage:credentials_fail", .order = { .verb = "restart-all" }, .status = PROBLEM("credentials_fail") },
        { "",                        .order = { .verb = "restart-all" }, .status = PROBLEM("credentials_fail"), .standby = "'delay_ms': 1" },

        { "",                    .order = { .verb = "switchover" } },
        { "outage:target_unfit", .order = { .verb = "switchover" }, .status = PROBLEM("replay_stalled") },
        { "",                    .order = { .verb = "switchover", .is_scheduled = true }, .status = PROBLEM("replay_stalled") },
        { "note:no_standby",     .order = { .verb = "switchover" }, .service = "'paused': true" },
        { "refused:earlier_order note:no_standby", .order = { .verb = "switchover" }, .service = "'paused': true, 'master_kept': true" },
        { "",                    .order = { .verb = "switchover" }, .service = "'master_kept': true" },
        { "",                    .order = { .verb = "switchover", .is_scheduled = true }, .service = "'paused': true, 'master_kept': true" },
        { "loss:data_loss",      .order = { .verb = "failover", .node = "b" } },
        { "loss:two_masters",    .order = { .verb = "failover", .node = "b" }, .service = "'holder': 'b', 'fencing': {'powering_off': 'a'}" },
        { "",                    .order = { .verb = "bootstrap", .method = "adopt" } },
        { "loss:other_database", .order = { .verb = "bootstrap", .method = "adopt" }, .service = "'lease': 'unused'" },
        { "",                    .order = { .verb = "bootstrap", .method = "adopt" }, .service = "'lease': 'unused'", .standby = "'lsn': '0/FFFFFF00'" },
        { "loss:data_loss",      .order = { .verb = "bootstrap", .method = "adopt" }, .service = "'paused': true" },
        { "",                    .order = { .verb = "bootstrap", .method = "recover" }, .service = "'paused': true" },

        { "note:master_needs_quorum", .order = { .verb = "pause" } },
        { "",                         .order = { .verb = "pause" }, .service = "'paused': true, 'master_kept': true" },
        { "note:earlier_order note:master_needs_quorum", .order = { .verb = "pause" }, .service = "'order': {'type': 'switchover'}" },
        { "note:earlier_order note:master_needs_quorum", .order = { .verb = "pause" }, .service = "'scheduled_switchover': {}" },
        { "note:earlier_order",       .order = { .verb = "switchover" }, .service = "'scheduled_switchover': {}" },
        { "note:earlier_order",       .order = { .verb = "drain", .node = "a" }, .service = "'scheduled_switchover': {}" },
        { "weaker:last_standby note:earlier_order", .order = { .verb = "maintenance" }, .service = "'scheduled_switchover': {}" },
        { "note:commits_wait",        .order = { .verb = "pause", .master = "keep" }, .service = STRICT(1) },
        { "note:unprotected",         .order = { .verb = "pause", .master = "alone" }, .service = STRICT(1) },
        { "",                         .order = { .verb = "resume" }, .service = "'master_kept': true" },
        { "refused:two_masters loss:data_loss note:two_masters note:data_loss",
                                      .order = { .verb = "resume", .master = "off" }, .service = "'master_kept': true" },
        { "outage:settings_invalid loss:no_failover", .order = { .verb = "remove" }, .status = PROBLEM("settings_invalid") },
        { "loss:no_addresses",        .order = { .verb = "remove" }, .service = "'database': false" },

        { "weaker:last_standby",                     .order = { .verb = "maintenance" } },
        { "",                                        .order = { .verb = "maintenance", .node = "w" } },
        { "outage:no_quorum",                        .order = { .verb = "maintenance", .node = "w" }, .status = NO_MARGIN },
        { "outage:commits_wait weaker:last_standby", .order = { .verb = "maintenance" }, .service = STRICT(1) },
        { "outage:cannot_move",                      .order = { .verb = "maintenance", .node = "a" }, .service = NO_STANDBY },
        { "note:cannot_move",                        .order = { .verb = "drain", .node = "a" }, .service = NO_STANDBY },

        { "note:switches_over",  .order = { .verb = "stop", .node = "a" } },
        { "outage:shuts_down",   .order = { .verb = "stop", .node = "a" }, .service = NO_STANDBY },
        { "outage:shuts_down",   .order = { .verb = "stop", .node = "a" }, .service = "'mode': 'manual'" },
        { "outage:shuts_down",   .order = { .verb = "stop", .node = "a" }, .status = NO_MARGIN },
        { "weaker:last_standby", .order = { .verb = "stop" } },
        { "weaker:last_vote",    .order = { .verb = "stop", .node = "w" } },
        { "outage:no_quorum",    .order = { .verb = "stop", .node = "w" }, .status = NO_MARGIN },
        { "note:unchanged",      .order = { .verb = "stop", .node = "w" }, .status = NO_MARGIN ", 'etcd': {}" },
        { "note:unchanged",      .order = { .verb = "stop", .node = "w" }, .status = NO_MARGIN, .service = "'master_independent': true" },

        { "weaker:last_vote",                  .order = { .verb = "member-remove", .node = "w" } },
        { "",                                  .order = { .verb = "member-remove", .node = "w" }, .status = NO_MARGIN },
        { "outage:is_master? weaker:last_vote", .order = { .verb = "member-remove", .node = "a" } },
        { "refused:commits_wait weaker:healthy_standby weaker:last_vote", .order = { .verb = "member-remove" }, .service = STRICT(1) },
};
/* clang-format on */

static void each_order_has_the_hazards_of_its_situation(void **state)
{
        (void)state;
        EXPECT_HAZARDS(examples);
}

static void a_status_that_lacks_every_key_refuses_nothing(void **state)
{
        json_auto_t *status = parse(
                "%s", "{'services': [{'name': 's', 'nodes': [{}]}], 'members': [{}]}");

        (void)state;
        for (size_t i = 0; i < sizeof(examples) / sizeof(examples[0]); i++) {
                struct hazard_order order = examples[i].order;
                json_auto_t *list = NULL;

                order.service = "s";
                list = hazards_find(status, NULL, &order);
                assert_null(hazards_first(list, HAZARD_REFUSED));
        }
}

static void an_order_of_a_later_version_has_no_hazards(void **state)
{
        json_auto_t *status = parse("%s", healthy);
        json_auto_t *list = hazards_find(status, NULL,
                                         &(struct hazard_order){ .verb = "later", .service = "s" });

        (void)state;
        assert_true(hazards_know("stop") && !hazards_know("later") && !hazards_know(NULL));
        assert_true(hazards_need_service("clone"));
        assert_false(hazards_need_service("stop") || hazards_need_service("later"));
        assert_int_equal(json_array_size(list), 0);
}

/* The member refuses by this, and failoverctl asks by it. */
static void a_graver_hazard_counts_as_each_milder_kind(void **state)
{
        json_auto_t *list = parse(
                "[%s]", "{'kind': 'later', 'text': 'x'}, {'kind': 'outage', 'text': 'y'}");

        (void)state;
        assert_null(hazards_first(list, HAZARD_REFUSED));
        for (enum hazard_kind kind = HAZARD_OUTAGE; kind < HAZARD_NOTE; kind++)
                assert_string_equal(hazards_first(list, kind), "y");
        assert_string_equal(hazards_first(list, HAZARD_NOTE), "x");
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(each_order_has_the_hazards_of_its_situation),
                cmocka_unit_test(a_status_that_lacks_every_key_refuses_nothing),
                cmocka_unit_test(an_order_of_a_later_version_has_no_hazards),
                cmocka_unit_test(a_graver_hazard_counts_as_each_milder_kind),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
