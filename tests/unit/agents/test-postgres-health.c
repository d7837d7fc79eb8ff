/* What the agent believes when two sessions ask the server the same. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>
#include <stdio.h>

#include "actions/postgres/server.h"

enum { COLUMNS_MAX = 64 };

static void set(PGresult *result, const char *column, const char *value)
{
        assert_true(PQsetvalue(result, 0, PQfnumber(result, column), (char *)(uintptr_t)value,
                               (int)strlen(value)));
}

/* Takes the answer of a server that is in recovery or not, at @lsn, to a question of @asked. */
static void answer(struct agent *a, const char *in_recovery, const char *lsn, uint64_t asked)
{
        PGresult *result = PQmakeEmptyPGresult(NULL, PGRES_TUPLES_OK);
        PGresAttDesc columns[COLUMNS_MAX] = { 0 };
        char names[COLUMNS_MAX][32];
        int n = 0;

        for (const char *at = view_sql; (at = strstr(at + 1, " AS ")); n++) {
                assert_int_equal(sscanf(at, " AS %31[a-z_]", names[n]), 1);
                columns[n].name = names[n];
        }
        assert_true(PQsetResultAttrs(result, n, columns));
        set(result, "in_recovery", in_recovery);
        set(result, *in_recovery == 't' ? "received" : "flushed", lsn);
        assert_true(view_take(a, result, (struct instant){ asked }));
        PQclear(result);
}

static void primary_stays_one_whatever_answers_late(void **state)
{
        struct server server = { 0 };
        struct agent a = { .server = &server, .tasks = { { .kind = &crash_task } } };

        (void)state;
        answer(&a, "t", "0/10", 100);
        a.promoting = true;
        answer(&a, "f", "0/30", 200);
        a.promoting = false;
        answer(&a, "t", "0/20", 150); /* asked before the promotion */
        assert_false(server.view.in_recovery);
        assert_true(a.may_write);
        answer(&a, "t", "0/20",
               201); /* asked after the other one, and looked at by the server before it */
        assert_false(server.view.in_recovery);
        assert_true(a.may_write);
        assert_int_equal(server.view.lsn, 0x30);
        answer(&a, "t", "0/30", server.view.taken.usec); /* the server began anew */
        assert_true(server.view.in_recovery);
        assert_false(a.may_write);
}

static void later_question_counts(void **state)
{
        struct server server = { 0 };
        struct agent a = { .server = &server, .tasks = { { .kind = &crash_task } } };

        (void)state;
        answer(&a, "t", "0/20", 200);
        answer(&a, "t", "0/10", 100);
        assert_int_equal(server.view.lsn, 0x20);
        answer(&a, "t", "0/40", 300);
        assert_int_equal(server.view.lsn, 0x40);
        assert_false(a.may_write);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(primary_stays_one_whatever_answers_late),
                cmocka_unit_test(later_question_counts),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
