/* The forms in which Debian and systemd write variables. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "actions/agent/jobs/environment.h"
#include "election/base/cleanup.h"
#include "tests/lib/tempdir.h"

static void a_unit_and_its_files_are_read(void **state)
{
        static const char *const expected[] = {
                "TZ=UTC", "A=one \"two\"", "B=it's \\ #1", "C=x y#z", "D=two\nlines", "E=", "F=open"
        };
        _cleanup_(environment_done) struct environment e = { 0 };
        char path[TEMPDIR_PATH_SIZE];

        tempdir_write_text(*state, "file",
                           "# X = 1\n\n B = 'it''s \\\\ #1' # remark\nC=x y#z  # remark\n"
                           "D=\"two\nlines\"\nE=\nTZ UTC\r\nNOTIFY_SOCKET=/x\n=\nF='open");
        environment_add(&e, "TZ=CET");
        environment_add(&e, "A=one \"two\"");
        environment_add_file(&e, "/nonexistent");
        environment_add_file(&e, tempdir_path(*state, "file", path));
        assert_int_equal(e.n, sizeof(expected) / sizeof(expected[0]));
        for (size_t i = 0; i < e.n; i++)
                assert_string_equal(e.list[i], expected[i]);
        assert_null(e.list[e.n]);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test_setup_teardown(a_unit_and_its_files_are_read, tempdir_setup,
                                                tempdir_teardown),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
