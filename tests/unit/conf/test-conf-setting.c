/* What an agent is told of its database. */
#include <inttypes.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "conf/conf.h"
#include "conf/options.h"
#include "tests/lib/tempdir.h"

static void print_setting(const struct conf_setting *s, void *userdata)
{
        FILE *file = userdata;

        if (s->form == CONF_TEXT || s->form == CONF_WORDS)
                fprintf(file, "%s %s\"%s\"\n", s->name, s->form == CONF_WORDS ? "words " : "",
                        s->text);
        else
                fprintf(file, "%s %s%" PRIu64 "\n", s->name, s->form == CONF_TRUTH ? "truth " : "",
                        s->number);
}

/* The settings of the database that @block gives a service, a line for each. */
static char *settings_of(const char *block)
{
        char path[TEMPDIR_PATH_SIZE], text[1024], *list = NULL;
        struct conf_complaint complaint;
        struct conf *conf = NULL;
        struct tempdir dir;
        size_t n = 0;
        FILE *file;

        (void)snprintf(
                text, sizeof(text),
                "node \"a\" { } cluster \"c\" { member \"a\" { address = ::1 } } service \"s\" { %s }",
                block);
        tempdir_make(&dir);
        tempdir_write_text(&dir, "c.conf", text);
        if (conf_load(tempdir_path(&dir, "c.conf", path), &conf, &complaint) < 0)
                fail_msg("%s", complaint.text);
        tempdir_remove(&dir);
        file = open_memstream(&list, &n);
        assert_non_null(file);
        conf_each_setting(conf->services[0]->database, print_setting, file);
        assert_int_equal(fclose(file), 0);
        conf_free(conf);
        return list;
}

static void the_agent_of_postgres_is_told_all_of_its_block(void **state)
{
        char *list = settings_of(
                "postgres { data_dir = /d  version = 15  start_command = \"/bin/a b\"  rejoin = clone }");

        (void)state;
        assert_string_equal(list, "data_dir \"/d\"\n"
                                  "version 15\n"
                                  "user \"postgres\"\n"
                                  "port 5432\n"
                                  "bin_dir \"/usr/lib/postgresql/15/bin\"\n"
                                  "config_file \"\"\n"
                                  "socket_dir \"/var/run/postgresql\"\n"
                                  "listen \"\"\n"
                                  "initdb_options \"\"\n"
                                  "replication_user \"failoverd\"\n"
                                  "passfile \"\"\n"
                                  "trust_members truth 1\n"
                                  "trust_members_warns truth 1\n"
                                  "sslmode \"prefer\"\n"
                                  "sslmode_is_auto truth 1\n"
                                  "sslrootcert \"\"\n"
                                  "sslcert \"\"\n"
                                  "sslkey \"\"\n"
                                  "start_command words \"/bin/a b\"\n"
                                  "stop_command words \"\"\n"
                                  "clone_command \"\"\n"
                                  "service_settings truth 0\n"
                                  "service_settings_safe truth 1\n"
                                  "upstream \"\"\n"
                                  "upstream_slot \"\"\n"
                                  "health_interval_usec 500000\n"
                                  "health_timeout_usec 1000000\n"
                                  "disk_timeout_usec 10000000\n"
                                  "rise 2\n"
                                  "fall 3\n"
                                  "rejoin \"clone\"\n"
                                  "keep_diverged truth 1\n"
                                  "clone_max_rate 0\n");
        free(list);
}

static void trust_members_is_always_a_boolean(void **state)
{
        char *refused = settings_of(
                "postgres { data_dir = /d  version = 15  trust_members = false }");
        char *accepted = settings_of(
                "postgres { data_dir = /d  version = 15  trust_members = true }");

        (void)state;
        assert_non_null(strstr(refused, "trust_members truth 0\ntrust_members_warns truth 0\n"));
        assert_non_null(strstr(accepted, "trust_members truth 1\ntrust_members_warns truth 0\n"));
        free(refused);
        free(accepted);
}

static void any_other_agent_is_told_the_same_way(void **state)
{
        char *list = settings_of(
                "agent { command = \"/bin/true --fast\"  user = root  port = 6379 }");

        (void)state;
        assert_string_equal(list, "command words \"/bin/true --fast\"\n"
                                  "user \"root\"\n"
                                  "data_dir \"\"\n"
                                  "port 6379\n"
                                  "health_interval_usec 500000\n");
        free(list);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(the_agent_of_postgres_is_told_all_of_its_block),
                cmocka_unit_test(trust_members_is_always_a_boolean),
                cmocka_unit_test(any_other_agent_is_told_the_same_way),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
