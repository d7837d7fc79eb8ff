/* Which rights servers know by which names. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "actions/mysql/base/base.h"

static bool has(const struct right *rights, unsigned version, const char *name)
{
        for (; (rights = right_for(rights, version)); rights++)
                if (strstr(rights->names, name))
                        return true;
        return false;
}

static void each_version_gets_the_names_that_it_knows(void **state)
{
        (void)state;
        assert_true(has(rights_mysql.agent, 80046, "SET_USER_ID"));
        assert_false(has(rights_mysql.agent, 80046, "SET_ANY_DEFINER"));
        assert_false(has(rights_mysql.agent, 80400, "SET_USER_ID"));
        assert_true(has(rights_mysql.agent, 80400, "SET_ANY_DEFINER"));
        assert_false(has(rights_mariadb.agent, 100508, "SLAVE MONITOR"));
        assert_true(has(rights_mariadb.agent, 110402, "SLAVE MONITOR"));
}

static void members_may_neither_write_data_nor_read_them(void **state)
{
        static const struct rights *const all[] = { &rights_mariadb, &rights_mysql };

        (void)state;
        for (size_t i = 0; i < 2; i++) {
                for (const struct right *r = all[i]->members; r->names; r++) {
                        if (strcmp(r->on, "*.*") != 0)
                                continue;
                        assert_null(strstr(r->names, "SELECT"));
                        assert_null(strstr(r->names, "INSERT"));
                        assert_null(strstr(r->names, "ALL"));
                }
        }
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(each_version_gets_the_names_that_it_knows),
                cmocka_unit_test(members_may_neither_write_data_nor_read_them),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
