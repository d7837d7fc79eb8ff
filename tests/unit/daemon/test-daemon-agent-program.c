/* Which program is started as an agent: ours by the kind of the database, others by their command. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

#include "daemon/executor/agent/agent-program.h"

static char installed[] = "/usr/libexec/failoverd", none[] = "";

static void ours_has_the_name_of_its_block(void **state)
{
        const struct conf_node node = { .libexec_dir = installed };
        const struct conf_database database = { .kind = "postgres" };
        struct agent_program p;

        (void)state;
        assert_int_equal(agent_program_find(&node, &database, &p), 0);
        assert_string_equal(p.path, "/usr/libexec/failoverd/failoverd-postgres");
        assert_string_equal(p.argv[0], "failoverd-postgres");
        assert_null(p.argv[1]);
}

static void without_a_directory_it_is_beside_our_own_program(void **state)
{
        const struct conf_node node = { .libexec_dir = none };
        const struct conf_database database = { .kind = "mysql", .command = none };
        struct agent_program p;
        const char *end = "/libexec/failoverd/failoverd-mysql";

        (void)state;
        assert_int_equal(agent_program_find(&node, &database, &p), 0);
        assert_string_equal(p.path + strlen(p.path) - strlen(end), end);
}

static void a_command_has_its_arguments(void **state)
{
        const struct conf_node node = { .libexec_dir = installed };
        char command[] = "  /usr/local/bin/guard --port\t6380 ";
        const struct conf_database database = { .kind = "agent", .command = command };
        struct agent_program p;

        (void)state;
        assert_int_equal(agent_program_find(&node, &database, &p), 0);
        assert_string_equal(p.path, "/usr/local/bin/guard");
        assert_string_equal(p.argv[0], "/usr/local/bin/guard");
        assert_string_equal(p.argv[1], "--port");
        assert_string_equal(p.argv[2], "6380");
        assert_null(p.argv[3]);
}

static void a_command_without_words_is_refused(void **state)
{
        const struct conf_node node = { .libexec_dir = installed };
        char blanks[] = "  ";
        const struct conf_database database = { .kind = "agent", .command = blanks };
        struct agent_program p;

        (void)state;
        assert_int_equal(agent_program_find(&node, &database, &p), -ENOENT);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(ours_has_the_name_of_its_block),
                cmocka_unit_test(without_a_directory_it_is_beside_our_own_program),
                cmocka_unit_test(a_command_has_its_arguments),
                cmocka_unit_test(a_command_without_words_is_refused),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
