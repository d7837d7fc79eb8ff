/* Scripts that an editor has made useless, and directories that are closed, are named. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include <cmocka.h>

#include "conf/conf.h"
#include "tests/lib/tempdir.h"

static const struct {
        const char *text;
        size_t n;
        mode_t mode;
        const char *format; /* of the command */
        const char *flaw; /* NULL: none */
} cases[] = {
        { "#!/bin/sh\ntrue\n", 15, 0755, "%s now", NULL },
        { "#!/bin/sh\r\ntrue\r\n", 17, 0755, "%s now",
          "has Windows line endings; run: sed -i 's/\\r$//' /" },
        { "#!/bin/sh\r\ntrue\r\n", 17, 0755, "PATH=/x exec \"%s\"", "has Windows line endings" },
        { "#!/bin/sh\r\ntrue\r\n", 17, 0644, "bash %s", "has Windows line endings" },
        { "\xef\xbb\xbf#!/bin/sh\n", 13, 0755, "%s", "begins with a byte-order mark; run: sed -i" },
        { "\xff\xfe#\0!\0", 6, 0755, "%s", "is in UTF-16; convert it with iconv" },
        { "#!/bin/sh\ntrue\n", 15, 0644, "%s", "is not executable; run: chmod +x /" },
        { "#!/bin/sh\ntrue\n", 15, 0644, "/bin/sh %s", NULL },
        { "\x7f"
          "ELF\r\n",
          6, 0755, "%s", NULL },
        { "", 0, 0755, "%s-none", "-none does not exist" },
        { "", 0, 0755, "%s-$FAILOVER_SELF", NULL },
        { "", 0, 0755, "%s-*/run", NULL },
        { "", 0, 0755, "%s-\"a b\"", NULL },
        { "", 0, 0755, "exec %s-none", NULL },
        { "", 0, 0755, "%s-none $FAILOVER_SELF", "-none does not exist" },
        { "", 0, 0755, "echo x >%s-none", NULL },
        { "", 0, 0755, "/bin/sh %s-none", "-none does not exist" },
        { "", 0, 0755, "python3.11 -u %s-none", "-none does not exist" },
        { "", 0, 0755, "/bin/sh -c true %s-none", NULL },
        { "", 0, 0755, "echo x | sh >%s-none", NULL },
        { "#!/usr/bin/nosuch -u\n", 21, 0755, "%s",
          " needs /usr/bin/nosuch, which does not exist" },
        { "#!/usr/bin/nosuch\n", 18, 0755, "/bin/sh %s", NULL },
        { "#!/bin/sh\ntrue\n", 15, 0750, "%s", "user daemon cannot run /" },
        { "#!/bin/sh\ntrue\n", 15, 0640, "/bin/sh %s", "user daemon cannot read /" },
};

static void what_the_kernel_cannot_start_is_named(void **state)
{
        char path[TEMPDIR_PATH_SIZE], command[2 * TEMPDIR_PATH_SIZE], flaw[512];
        struct tempdir dir;

        (void)state;
        tempdir_make(&dir);
        assert_int_equal(chmod(tempdir_path(&dir, "", path), 0755), 0);
        (void)tempdir_path(&dir, "script", path);
        for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
                const char *at = strstr(cases[i].format, "%s");

                (void)snprintf(command, sizeof(command), "%.*s%s%s", (int)(at - cases[i].format),
                               cases[i].format, path, at + 2);
                tempdir_write(&dir, "script", cases[i].text, cases[i].n);
                assert_int_equal(chmod(path, cases[i].mode), 0);
                flaw[0] = '\0';
                assert_int_equal(conf_command_has_flaw(command, "daemon", flaw, sizeof(flaw)),
                                 cases[i].flaw != NULL);
                if (cases[i].flaw && !strstr(flaw, cases[i].flaw))
                        fail_msg("%s: %s", command, flaw);
        }
        tempdir_remove(&dir);
}

static void directories_that_a_user_cannot_enter_are_found(void **state)
{
        char path[TEMPDIR_PATH_SIZE], closed[TEMPDIR_PATH_SIZE], found[CONF_PATH_SIZE];
        struct tempdir dir;

        (void)state;
        tempdir_make(&dir);
        assert_int_equal(mkdir(tempdir_path(&dir, "a", closed), 0700), 0);
        assert_int_equal(mkdir(tempdir_path(&dir, "a/b", path), 0755), 0);
        assert_int_equal(chmod(tempdir_path(&dir, "", path), 0755), 0);
        (void)tempdir_path(&dir, "a/b", path);
        assert_true(conf_way_is_closed(path, 4711, 4711, found));
        assert_string_equal(found, closed);
        assert_int_equal(chmod(closed, 0711), 0);
        assert_false(conf_way_is_closed(path, 4711, 4711, found));
        tempdir_remove(&dir);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(what_the_kernel_cannot_start_is_named),
                cmocka_unit_test(directories_that_a_user_cannot_enter_are_found),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
