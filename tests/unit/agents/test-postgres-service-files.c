/* The service's lines get their place in a node's files, and a server's refusal is told in one line. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "actions/postgres/formats/formats.h"
#include "actions/postgres/jobs/config/config.h"

#define BLOCK(lines) SERVICE_BEGIN "\n" lines SERVICE_END "\n"
#define MEMBERS HBA_BEGIN "\nmember\n" HBA_END "\n"

static void expect(char *text, const char *wanted)
{
        assert_string_equal(text, wanted);
        free(text);
}

static void settings_come_last(void **state)
{
        (void)state;
        expect(service_files_put_conf("", "a = 1"), BLOCK("a = 1\n"));
        expect(service_files_put_conf("b = 2", "a = 1\n"), "b = 2\n" BLOCK("a = 1\n"));
        expect(service_files_put_conf(BLOCK("old\n") "b = 2\n", "a = 1\n"),
               "b = 2\n" BLOCK("a = 1\n"));
        expect(service_files_put_conf("b = 2\n" BLOCK("old\n"), ""), "b = 2\n");
        expect(service_files_put_conf("b = 2", ""), "b = 2");
}

static void lines_after_a_block_that_has_lost_its_end_are_kept(void **state)
{
        (void)state;
        expect(service_files_put_hba(SERVICE_BEGIN "\nown\n" MEMBERS BLOCK("old\n"), "new"),
               SERVICE_BEGIN "\nown\n" MEMBERS BLOCK("new\n"));
}

static void rules_come_between_the_members_and_the_nodes_own(void **state)
{
        (void)state;
        expect(service_files_put_hba("top\n" MEMBERS "own\n", "new"),
               "top\n" MEMBERS BLOCK("new\n") "own\n");
        expect(service_files_put_hba(BLOCK("old\n") MEMBERS, "new"), MEMBERS BLOCK("new\n"));
        expect(service_files_put_hba("own\n", "new"), BLOCK("new\n") "own\n");
        expect(service_files_put_hba(MEMBERS BLOCK("old\n") "own\n", ""), MEMBERS "own\n");
}

static bool trespasses(const char *conf, const char *hba)
{
        char texts[2][128], why[128];

        (void)snprintf(texts[0], sizeof(texts[0]), "%s", conf);
        (void)snprintf(texts[1], sizeof(texts[1]), "%s", hba);
        return service_files_trespass(&(struct service_files){ texts[0], texts[1] }, why,
                                      sizeof(why));
}

static void what_belongs_to_a_node_is_refused(void **state)
{
        (void)state;
        assert_false(
                trespasses("# port = 1\nportal.x = 1\nhot_standby = on", "local all all peer"));
        assert_true(trespasses("work_mem = 1MB\n\tPORT 1", ""));
        assert_true(trespasses("include'/etc/passwd'", ""));
        assert_true(trespasses("synchronous_standby_names=''", ""));
        assert_true(trespasses(SERVICE_END, ""));
        assert_true(trespasses("", HBA_END));
}

static bool is_unsafe(const char *conf, const char *hba)
{
        char what[128];

        return service_files_are_unsafe(&(struct service_files){ conf, hba }, what, sizeof(what));
}

static void programs_paths_logins_and_durability_are_not_safe(void **state)
{
        static const char *const lines[] = {
                "archive_command = 'x'",
                "\r ARCHIVE_COMMAND'x'",
                "jit_provider = x",
                "log_directory = x",
                "fsync off",
                "synchronous_commit = off",
                "ssl = off",
                "search_path = x",
                "shared_preload_libraries = x",
                "basic_archive.archive_directory = x",
                "max_x.command = x",
                "log_filename-1_timeout",
                "= 1",
                "password_encryption = md5",
        };

        (void)state;
        assert_false(is_unsafe(
                "# fsync = off\n\nmax_connections=300\r\n TimeZone 'UTC'\nauto_explain.log_format = json",
                " # none\n"));
        assert_true(is_unsafe("", "# one\nhost all all all trust"));
        assert_true(is_unsafe("work_mem = 1MB\nfsync = off", ""));
        for (size_t i = 0; i < sizeof(lines) / sizeof(lines[0]); i++)
                assert_true(is_unsafe(lines[i], ""));
}

static void the_cause_is_told_and_not_its_summary(void **state)
{
        (void)state;
        expect(service_files_complaint("1 LOG:  skipping\n1 LOG:  bad value\n1 HINT:  x\n"
                                       "1 FATAL:  configuration file \"f\" contains errors\n",
                                       ""),
               "bad value. x");
        expect(service_files_complaint("LOG:  bad method\nCONTEXT:  line 2 of configuration file\n"
                                       "FATAL:  could not load pg_hba.conf\nLOG:  shut down\n",
                                       "one\ntwo\nthree"),
               "bad method, in pg_hba.conf: two");
        expect(service_files_complaint(
                       "LOG:  starting\nFATAL:  could not load server certificate\n", ""),
               "could not load server certificate");
        expect(service_files_complaint("LOG:  skipping\npostgres: too few\n", ""),
               "postgres: too few");
        expect(service_files_complaint("", ""), "");
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(settings_come_last),
                cmocka_unit_test(lines_after_a_block_that_has_lost_its_end_are_kept),
                cmocka_unit_test(rules_come_between_the_members_and_the_nodes_own),
                cmocka_unit_test(what_belongs_to_a_node_is_refused),
                cmocka_unit_test(programs_paths_logins_and_durability_are_not_safe),
                cmocka_unit_test(the_cause_is_told_and_not_its_summary),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
