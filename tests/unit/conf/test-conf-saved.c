/* Configurations as editors save them and people type them: the same as the clean file, or a reason. */
#include <errno.h>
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
#include "election/base/cleanup.h"
#include "tests/lib/tempdir.h"

#define CLUSTER                                                                                    \
        "cluster \"prod\" { member \"db1\" { address = 10.0.0.1 } member \"db2\" { address = "     \
        "10.0.0.2 } member \"db3\" { address = 10.0.0.3 } }\n"
#define HEAD "node \"db1\" { }\n" CLUSTER
#define CLEAN                                                                                       \
        "# für uns\nnode \"db1\" { }\n" CLUSTER "service \"orders\" {\n"                            \
        "\tmax_loss = 16MB\n\tmembers = { \"db1\", \"db2\" }\n\tvip { address = 10.0.0.9/24 }\n}\n" \
        "gossip { tags = \"ort=Köln\" }\n"

static struct conf *load(struct tempdir *s, const void *bytes, size_t n)
{
        struct conf_complaint complaint;
        char path[TEMPDIR_PATH_SIZE];
        struct conf *conf = NULL;

        tempdir_write(s, "failoverd.conf", bytes, n);
        assert_int_equal(chmod(tempdir_path(s, "failoverd.conf", path), 0640), 0); /* it has keys */
        if (conf_load(tempdir_path(s, "failoverd.conf", path), &conf, &complaint) < 0)
                fail_msg("line %u: %s, in:\n%.*s", complaint.line, complaint.text, (int)n,
                         (const char *)bytes);
        return conf;
}

/* What it means, as a clean file. */
static char *meaning_of(struct tempdir *s, const void *bytes, size_t n)
{
        struct conf *conf = load(s, bytes, n);
        char *text = NULL;
        size_t size = 0;
        FILE *file = open_memstream(&text, &size);

        assert_non_null(file);
        assert_int_equal(conf_dump(conf, file), 0);
        assert_int_equal(fclose(file), 0);
        conf_free(conf);
        return text;
}

static void assert_means(struct tempdir *s, const void *bytes, size_t n, const char *clean)
{
        _cleanup_(freep) char *expected = meaning_of(s, clean, strlen(clean));
        _cleanup_(freep) char *found = meaning_of(s, bytes, n);

        assert_string_equal(found, expected);
}

/* @text with @new for each @old; release it. */
static char *replace(const char *text, const char *old, const char *new)
{
        char *ret = NULL;
        size_t size = 0;
        FILE *file = open_memstream(&ret, &size);

        assert_non_null(file);
        for (const char *at; (at = strstr(text, old)) != NULL; text = at + strlen(old))
                (void)fprintf(file, "%.*s%s", (int)(at - text), text, new);
        (void)fputs(text, file);
        assert_int_equal(fclose(file), 0);
        return ret;
}

static void line_ends_and_marks_mean_nothing(void **state)
{
        static const char *const ends[] = { "\r\n", "\r\r\n", "\n\n" };
        _cleanup_(freep) char *marked = replace("\xef\xbb\xbf" CLEAN, "\n", "\r\n");

        for (size_t i = 0; i < sizeof(ends) / sizeof(ends[0]); i++) {
                _cleanup_(freep) char *text = replace(CLEAN, "\n", ends[i]);

                assert_means(*state, text, strlen(text), CLEAN);
        }
        assert_means(*state, marked, strlen(marked), CLEAN);
        assert_means(*state, CLEAN, strlen(CLEAN) - 1, CLEAN);
}

#define BYTES(text) text, sizeof(text) - 1

static void other_encodings_and_typographic_characters_are_refused_with_their_line(void **state)
{
        static const struct {
                const char *bytes;
                size_t n;
                unsigned line;
                const char *cause;
        } files[] = {
                { BYTES("\xff\xfen\0o\0"), 1, "probably UTF-16" },
                { BYTES("\0n\0o"), 1, "probably UTF-16" },
                { BYTES(HEAD "gossip { tags = \"ort=K\xf6ln\" }"), 3, "this line is not UTF-8" },
                { BYTES(CLUSTER "node \x93x\x94 { }"), 2, "this line is not UTF-8" },
                { BYTES(CLUSTER "node “db1” { }"), 2, "“ is a typographic quote" },
                { BYTES(CLUSTER "node ‘db1’ { }"), 2, "‘ is a typographic quote" },
                { BYTES(CLUSTER "node\u00a0\"db1\" { }"), 2, "invisible character U+00A0" },
                { BYTES(HEAD "service \"a\" { max_loss = \"16\u00a0MB\" }"), 3, "16<U+00A0>MB" },
                { BYTES("# ours\r" HEAD), 1, "a carriage return stands alone" },
        };
        _cleanup_(freep) char *commented = replace(CLEAN, "ü", "\xfc");
        char path[TEMPDIR_PATH_SIZE];
        struct conf_complaint complaint;
        struct conf *conf;

        for (size_t i = 0; i < sizeof(files) / sizeof(files[0]); i++) {
                tempdir_write(*state, "failoverd.conf", files[i].bytes, files[i].n);
                assert_int_equal(
                        conf_load(tempdir_path(*state, "failoverd.conf", path), &conf, &complaint),
                        -EINVAL);
                if (complaint.line != files[i].line || !strstr(complaint.text, files[i].cause))
                        fail_msg("file %zu, line %u: %s", i, complaint.line, complaint.text);
        }
        assert_means(*state, commented, strlen(commented), CLEAN); /* comments are not read */
}

/* Typed or pasted, and clean. */
static const char *const typed[][2] = {
        { HEAD "service \"a\" { max_loss = 16 MB }", HEAD "service \"a\" { max_loss = 16MB }" },
        { HEAD "service \"a\" { ttl = 4 s\n priority = 7 mode = manual }",
          HEAD "service \"a\" { ttl = 4s priority = 7 mode = manual }" },
        { HEAD "service \"a\" {\n ttl = 4s;\n mode = \"manual\" ; # so\n members = { db1 };\n};\n",
          HEAD "service \"a\" { ttl = 4s mode = manual members = { db1 } }" },
        { HEAD "service \"a\" { ttl =\n 4s }", HEAD "service \"a\" { ttl = 4s }" },
        { HEAD "service \"a\" { mode = Manual }", HEAD "service \"a\" { mode = manual }" },
        { HEAD "gossip { enabled = False }", HEAD "gossip { enabled = false }" },
        { HEAD "service \"a\" { priority = 7 vip { address = ::9 } }",
          HEAD "service \"a\" { priority = 7\n vip { address = ::9 } }" },
        { HEAD "service \"a\" { members = [ \"db1\", \"db2\" ] }",
          HEAD "service \"a\" { members = { db1, db2 } }" },
        { HEAD "service \"a\" { members = [db1,db2] }",
          HEAD "service \"a\" { members = { db1, db2 } }" },
        { HEAD "gossip { join = [fd00::7] }", HEAD "gossip { join = \"[fd00::7]\" }" },
        { HEAD "gossip { join = [fd00::7]:7000 }", HEAD "gossip { join = \"[fd00::7]:7000\" }" },
        { HEAD "gossip { join = [ [fd00::7]:7000, web1 ] }",
          HEAD "gossip { join = { \"[fd00::7]:7000\", web1 } }" },
};

static void what_was_typed_is_what_was_meant(void **state)
{
        for (size_t i = 0; i < sizeof(typed) / sizeof(typed[0]); i++)
                assert_means(*state, typed[i][0], strlen(typed[i][0]), typed[i][1]);
}

static void a_text_keeps_its_characters_and_hidden_ones_are_named(void **state)
{
        static const char text[] = HEAD "gossip {\n rpc_key = \"a “b” – c\"\n"
                                        " handler \"user\" { command = \"echo\u00a0x\" } }";
        struct conf *conf = load(*state, text, strlen(text));

        assert_string_equal(conf->gossip.rpc_key, "a “b” – c");
        assert_string_equal(conf->gossip.handlers[0]->command, "echo\u00a0x");
        assert_int_equal(conf->n_warnings, 1);
        assert_int_equal(conf->warnings[0].line, 5);
        assert_non_null(strstr(conf->warnings[0].text, "command: "));
        assert_non_null(strstr(conf->warnings[0].text, "\"<U+00A0>x\""));
        conf_free(conf);
}

static void files_that_are_not_read_are_named(void **state)
{
        char path[TEMPDIR_PATH_SIZE], dir[TEMPDIR_PATH_SIZE];
        struct conf_complaint complaint;
        struct conf *conf;

        assert_int_equal(mkdir(tempdir_path(*state, "conf.d", dir), 0755), 0);
        tempdir_write_text(*state, "conf.d/orders.cfg", "service \"orders\" { }");
        tempdir_write_text(*state, "conf.d/old.conf.bak", "service \"old\" { }");
        tempdir_write_text(*state, "conf.d/README", "Ours.");
        conf = load(*state, HEAD, strlen(HEAD));
        assert_int_equal(conf->n_warnings, 1);
        assert_non_null(strstr(conf->warnings[0].file, "conf.d/orders.cfg"));
        assert_non_null(strstr(conf->warnings[0].text, "does not end in .conf"));
        conf_free(conf);

        tempdir_write_text(*state, "failoverd.conf", CLUSTER);
        assert_int_equal(conf_load(tempdir_path(*state, "failoverd.conf", path), &conf, &complaint),
                         -EINVAL);
        assert_non_null(strstr(complaint.text, "there is no node block"));
        assert_non_null(strstr(complaint.text, "conf.d/orders.cfg is not read"));
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test_setup_teardown(line_ends_and_marks_mean_nothing, tempdir_setup,
                                                tempdir_teardown),
                cmocka_unit_test_setup_teardown(
                        other_encodings_and_typographic_characters_are_refused_with_their_line,
                        tempdir_setup, tempdir_teardown),
                cmocka_unit_test_setup_teardown(what_was_typed_is_what_was_meant, tempdir_setup,
                                                tempdir_teardown),
                cmocka_unit_test_setup_teardown(
                        a_text_keeps_its_characters_and_hidden_ones_are_named, tempdir_setup,
                        tempdir_teardown),
                cmocka_unit_test_setup_teardown(files_that_are_not_read_are_named, tempdir_setup,
                                                tempdir_teardown),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
