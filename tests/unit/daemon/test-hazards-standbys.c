/* Orders that take a database away for a while: clone and restart. */
#include "tests/unit/daemon/hazards-examples.h"

/* clang-format off */
/* A refusal must never keep an operator from repairing a standby. */
static void a_clone_is_refused_only_if_it_stops_commits_that_complete_now(void **state)
{
#define CLONE .order = { .verb = "clone" }
        static const struct example rows[] = {
                { "",                        CLONE, .service = STRICT(1), .standby = "'age_ms': 3001" },
                { "weaker:healthy_standby",  CLONE, .service = STRICT(1), .standby = "'synchronous': false" },
                { "weaker:healthy_standby",  CLONE, .service = STRICT(2) },
                { "refused:commits_wait",    CLONE, .service = STRICT(1), .standby = "'healthy': false" },
                /* Neither a silent standby can step in, nor a new master that was last seen streaming. */
                { "refused:commits_wait weaker:healthy_standby", CLONE, .service = STRICT(1), .third = THIRD ", 'age_ms': 3001" },
                { "refused:commits_wait weaker:healthy_standby", CLONE, .service = STRICT(1), .master = "'streaming': true" },
        };

        (void)state;
        EXPECT_HAZARDS(rows);
}

static void a_restart_is_judged_by_the_databases_that_it_touches(void **state)
{
#define ALL .order = { .verb = "restart-all" }
#define INVALID .status = PROBLEM("settings_invalid")
        static const struct example rows[] = {
                { "outage:settings_invalid", ALL, INVALID },
                { "weaker:commits_wait",     ALL, .service = STRICT(1) },
                { "",                        ALL, INVALID, .standby = "'other_database': true" },
                { "",                        ALL, INVALID, .standby = "'database': 'absent'" },
                { "", .order = { .verb = "restart", .node = "a" }, INVALID },
                { "", .order = { .verb = "restart" }, .status = "'problems': [{'code': 'settings_invalid', 'service': 't', 'node': 'b'}]" },
        };

        (void)state;
        EXPECT_HAZARDS(rows);
}
/* clang-format on */

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(a_clone_is_refused_only_if_it_stops_commits_that_complete_now),
                cmocka_unit_test(a_restart_is_judged_by_the_databases_that_it_touches),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
