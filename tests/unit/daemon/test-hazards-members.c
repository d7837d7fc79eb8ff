/* Orders that take a whole member away: maintenance, a drain, a stop of failoverd, and its removal. */
#include "tests/unit/daemon/hazards-examples.h"

/* clang-format off */
#define MAINTAIN(name) .order = { .verb = "maintenance", .node = (name) }
#define DRAIN(name) .order = { .verb = "drain", .node = (name) }
#define STOP(name) .order = { .verb = "stop", .node = (name) }
#define REMOVE(name) .order = { .verb = "member-remove", .node = (name) }

#define MARGIN(n) "'raft': {'current': true, 'quorum_margin': " #n "}"
#define VOTER(name) "'name': '" name "', 'role': 'member', 'up': true"
#define OBSERVER "'name': 'd', 'role': 'observer', 'up': true"
#define LEARNER VOTER("d") ", 'learning': true"
#define TWO_READY "'can_failover': {'possible': true, 'candidates': 2, 'successor': 'b'}"

static void maintenance_counts_on_no_vote_that_may_go_at_any_moment(void **state)
{
        static const struct example rows[] = {
                { "outage:no_quorum",   MAINTAIN("b"), .service = TWO_READY, .witness = "'maintenance': true" },
                /* The margin lacks its vote already. */
                { "",                   MAINTAIN("w"), .status = NO_MARGIN, .witness = "'up': false" },
                { "outage:not_current", MAINTAIN("w"), .status = "'raft': {'current': false, 'quorum_margin': 1}" },
        };

        (void)state;
        EXPECT_HAZARDS(rows);
}

static void a_member_without_a_vote_takes_none_away(void **state)
{
        static const char *const members[] = { OBSERVER, LEARNER };

        (void)state;
        for (size_t i = 0; i < sizeof(members) / sizeof(members[0]); i++) {
                char in_maintenance[128];
                const struct example rows[] = {
                        { "",                 MAINTAIN("d"), .fourth = members[i], .status = NO_MARGIN },
                        { "",                 MAINTAIN("w"), .fourth = in_maintenance },
                        { "note:unchanged",   STOP("d"),     .fourth = members[i], .status = NO_MARGIN },
                        { "note:unchanged",   STOP("d"),     .fourth = members[i] },
                        { "",                 REMOVE("d"),   .fourth = members[i] },
                        { "weaker:last_vote", REMOVE("w"),   .fourth = members[i] },
                };

                (void)snprintf(in_maintenance, sizeof(in_maintenance), "%s, 'maintenance': true", members[i]);
                EXPECT_HAZARDS(rows);
        }
}

static void strict_commits_need_another_standby_that_is_sure_to_confirm_them(void **state)
{
#define SPARE .service = STRICT(1) ", " TWO_READY
        static const struct example rows[] = {
                { "",                    MAINTAIN("b"), SPARE, .third = THIRD },
                { "outage:commits_wait", MAINTAIN("b"), SPARE, .third = THIRD ", 'age_ms': 3001" },
                { "outage:commits_wait", MAINTAIN("b"), SPARE, .third = "'node': 'c', 'known': true" },
                { "outage:commits_wait", MAINTAIN("b"), SPARE, .third = THIRD ", 'conditions': ['never_synchronous']" },
                { "outage:commits_wait", MAINTAIN("b"), SPARE, .third = THIRD, .fourth = "'name': 'c', 'maintenance': true" },
                /* One of the standbys becomes the master. */
                { "",                    MAINTAIN("a"), SPARE, .third = THIRD },
                { "outage:commits_wait", MAINTAIN("a"), SPARE },
                /* They wait already, and the witness changes nothing about that. */
                { "",                    MAINTAIN("w"), SPARE, .standby = "'streaming': false" },
        };

        (void)state;
        EXPECT_HAZARDS(rows);
}

static void only_the_last_pair_is_needed_for_a_failover(void **state)
{
        static const struct example rows[] = {
                { "weaker:last_standby", MAINTAIN("a") },
                { "",                    MAINTAIN("a"), .service = TWO_READY },
                { "",                    MAINTAIN("b"), .service = "'can_failover': {'possible': false, 'candidates': 1, 'successor': 'b'}" },
        };

        (void)state;
        EXPECT_HAZARDS(rows);
}

static void a_master_moves_only_to_a_standby_that_streams_and_not_in_a_pause(void **state)
{
        static const struct example rows[] = {
                { "",                 DRAIN("a") },
                { "note:cannot_move", DRAIN("a"), .service = "'paused': true" },
                { "note:cannot_move", DRAIN("a"), .standby = "'streaming': false" },
                { "note:cannot_move", DRAIN("a"), .standby = "'streaming': false", .master = "'streaming': true" },
                { "",                 DRAIN("a"), .standby = "'streaming': false", .service = "'database': false" },
                /* It has no service to move. */
                { "",                 DRAIN("b"), .service = NO_STANDBY },
                { "",                 MAINTAIN("b"), .service = NO_STANDBY },
        };

        (void)state;
        EXPECT_HAZARDS(rows);
}

static void a_stop_is_an_outage_only_if_it_shuts_a_master_down(void **state)
{
        static const struct example rows[] = {
                { "outage:shuts_down",   STOP("a"), .service = "'paused': true" },
                { "outage:shuts_down",   STOP("a"), .standby = "'streaming': false" },
                { "note:unchanged",      STOP("a"), .service = "'paused': true, 'master_independent': true" },
                { "note:unchanged",      STOP("w"), .service = "'holder': null", .status = NO_MARGIN },
                { "note:unchanged",      STOP("w"), .status = MARGIN(2) },
                { "note:unchanged",      STOP("w"), .status = "'etcd': {}" },
                { "note:unchanged",      STOP("w"), .status = "'raft': {}" }, /* of an older member */
        };

        (void)state;
        EXPECT_HAZARDS(rows);
}

static void a_removal_warns_if_the_rest_could_not_lose_another_member(void **state)
{
#define FIVE(up, margin) MARGIN(margin) ", 'members': [{" VOTER("a") "}, {" VOTER("b") "}, {" VOTER("c") "}, {" VOTER("w") "}, {'role': 'member', 'up': " #up "}]"
        static const struct example rows[] = {
                { "",                 REMOVE("w"), .fourth = VOTER("d") },
                { "",                 REMOVE("w"), .status = FIVE(true, 2) },
                { "weaker:last_vote", REMOVE("w"), .status = FIVE(false, 1) },
                { "",                 REMOVE("w"), .status = "'etcd': {}" },
        };

        (void)state;
        EXPECT_HAZARDS(rows);
}

static void a_removal_warns_if_strict_commits_have_no_standby_to_spare(void **state)
{
#define FOUR .fourth = VOTER("c"), .third = THIRD
#define DATABASES(last) "'nodes': [{'node': 'a'}, {'node': 'b'}, {'node': 'c'}, {'node': 'd'" last "}]"
        static const struct example rows[] = {
                { "weaker:no_spare_standby", REMOVE("c"), FOUR, .service = STRICT(1) },
                { "",                        REMOVE("c"), FOUR },
                { "",                        REMOVE("w"), FOUR, .service = STRICT(1) },
                { "",                        REMOVE("c"), FOUR, .service = STRICT(1) ", " DATABASES("") },
                { "weaker:no_spare_standby", REMOVE("c"), FOUR, .service = STRICT(1) ", " DATABASES(", 'conditions': ['never_synchronous']") },
        };

        (void)state;
        EXPECT_HAZARDS(rows);
}
/* clang-format on */

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(maintenance_counts_on_no_vote_that_may_go_at_any_moment),
                cmocka_unit_test(a_member_without_a_vote_takes_none_away),
                cmocka_unit_test(strict_commits_need_another_standby_that_is_sure_to_confirm_them),
                cmocka_unit_test(only_the_last_pair_is_needed_for_a_failover),
                cmocka_unit_test(a_master_moves_only_to_a_standby_that_streams_and_not_in_a_pause),
                cmocka_unit_test(a_stop_is_an_outage_only_if_it_shuts_a_master_down),
                cmocka_unit_test(a_removal_warns_if_the_rest_could_not_lose_another_member),
                cmocka_unit_test(a_removal_warns_if_strict_commits_have_no_standby_to_spare),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
