/* Which commands a running procedure, or a switchover, keeps from beginning. The master is a. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "daemon/problems/problems.h"
#include "system/json.h"

struct command {
        const char *name; /* NULL: a switchover */
        const char *node;
        bool covers_service;
};

/* clang-format off */
static const struct {
        struct command running, next;
        bool conflicts;
} cases[] = {
        { { "clone",       "b", false }, { "restart", "b", false }, true },
        { { "clone",       "b", false }, { "clone",   "c", false }, false },
        { { "clone",       "b", false }, { "restart", "c", false }, false },
        { { "clone",       "b", false }, { "restart", "a", false }, true },
        { { "clone",       "b", false }, { "remove",  "c", true  }, true },
        { { "clone",       "b", false }, { NULL,      "c", false }, true },
        { { "restart",     "a", false }, { "clone",   "b", false }, true },
        { { "restart",     "a", false }, { "restart", "b", false }, false },
        { { "restart",     "a", false }, { NULL,      "b", false }, true },
        { { "restart",     "b", false }, { "restart", "b", false }, true },
        { { "restart",     "b", false }, { NULL,      "b", false }, true },
        { { "restart",     "b", false }, { NULL,      "c", false }, false },
        { { "restart-all", "w", true  }, { "restart", "b", false }, true },
        { { "restart-all", "w", true  }, { NULL,      "b", false }, true },
        { { "bootstrap",   "b", true  }, { "clone",   "c", false }, true },
        { { "bootstrap",   "a", true  }, { "clone",   "c", false }, false }, /* it serves already */
        { { NULL,          "b", false }, { "restart", "a", false }, true },
        { { NULL,          "b", false }, { "restart", "b", false }, true },
        { { NULL,          "b", false }, { "restart", "c", false }, false },
        { { NULL,          "b", false }, { "clone",   "c", false }, true },
        { { NULL,          "b", false }, { NULL,      "c", false }, true },
};
/* clang-format on */

static json_t *service_with(const struct command *running, const char *state)
{
        if (!running->name)
                return json_pack("{s:s, s:i, s:{s:s, s:s, s:i, s:s}}", "holder", "a", "epoch", 1,
                                 "order", "type", "switchover", "to", running->node, "epoch", 1,
                                 "ordered_by", "ann");
        return json_pack("{s:s, s:[{s:s, s:s, s:s, s:b, s:s, s:s, s:s}]}", "holder", "a",
                         "procedures", "name", running->name, "command", running->name, "node",
                         running->node, "covers_service", running->covers_service, "state", state,
                         "runner", "r1", "ordered_by", "ann");
}

static bool conflicts(const json_t *service, const struct command *next, const char *runner,
                      char ret[static PROBLEM_TEXT_SIZE])
{
        const struct problem_claim claim = { .node = next->node,
                                             .covers_service = next->covers_service,
                                             .procedure = next->name,
                                             .runner = runner };

        return problems_find_conflict(NULL, service, &claim, ret);
}

static void a_running_command_refuses_what_would_disturb_it(void **state)
{
        (void)state;
        for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
                const struct command *running = &cases[i].running;
                json_auto_t *service = service_with(running, "running");
                char why[PROBLEM_TEXT_SIZE] = "";

                if (conflicts(service, &cases[i].next, "r2", why) != cases[i].conflicts)
                        fail_msg("case %zu: %s", i, why);
                if (!cases[i].conflicts)
                        continue;
                assert_non_null(strstr(why, running->name ? running->name : "switchover"));
                assert_non_null(strstr(why, "ordered by ann"));
        }
}

static void a_procedure_hinders_neither_itself_nor_anybody_once_it_has_stopped(void **state)
{
        static const char *const states[] = { "running", "unfinished", "silent", "ended" };
        const struct command all = { "restart-all", "a", true };
        char why[PROBLEM_TEXT_SIZE];

        (void)state;
        for (size_t i = 0; i < sizeof(states) / sizeof(states[0]); i++) {
                json_auto_t *service = service_with(&all, states[i]);

                assert_false(conflicts(service, &all, "r1", why));
                assert_int_equal(conflicts(service, &all, NULL, why), i == 0);
        }
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(a_running_command_refuses_what_would_disturb_it),
                cmocka_unit_test(
                        a_procedure_hinders_neither_itself_nor_anybody_once_it_has_stopped),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
