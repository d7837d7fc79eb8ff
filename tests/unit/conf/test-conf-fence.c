/* What is said of a wrong fence block. No complaint may repeat a password. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "conf/conf.h"
#include "tests/lib/tempdir.h"

#define BLOCK(title, options)                                                                      \
        "node \"a\" { }\ncluster \"c\" { member \"a\" { address = \"10.0.0.1\" } }\n"              \
        "fence \"" title "\" { " options " }\n"
#define OPTION(text) BLOCK("a", "agent = fence_x options = { \"ip=b\", \"" text "\" }")
#define SERVICES                                                                                   \
        "service \"db\" { postgres { data_dir = \"/d\" } }\n"                                      \
        "service \"read\" { reads_from = db }\n"                                                   \
        "service \"told\" { reads_from = db fencing = unverified }\n"

static void mistakes_are_named_with_their_line(void **state)
{
        static const char *const cases[][2] = {
                { OPTION("password_script=/bin/p"), NULL },
                { BLOCK("b", "agent = fence_x"), "no such member" },
                { BLOCK("a", ""), "agent" },
                { BLOCK("a", "agent = \"fence_x -p hunter2\""), "without arguments" },
                { OPTION("password=hunter2"), "password is a secret" },
                { OPTION("secret_key=hunter2"), "secret_key is a secret" },
                { OPTION("hunter2"), "entry 2 is not one line" },
        };

        (void)state;
        for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
                struct conf_complaint complaint = { 0 };
                char path[TEMPDIR_PATH_SIZE];
                struct conf *conf = NULL;
                struct tempdir dir;
                int r;

                tempdir_make(&dir);
                tempdir_write_text(&dir, "a.conf", cases[i][0]);
                r = conf_load(tempdir_path(&dir, "a.conf", path), &conf, &complaint);
                tempdir_remove(&dir);
                conf_free(conf);
                assert_int_equal(r == 0, !cases[i][1]);
                if (cases[i][1] && (complaint.line != 3 || !strstr(complaint.text, cases[i][1]) ||
                                    strstr(complaint.text, "hunter2")))
                        fail_msg("case %zu: line %u: %s", i, complaint.line, complaint.text);
        }
}

static void readers_address_fences_only_if_told_to(void **state)
{
        struct conf_complaint complaint = { 0 };
        char path[TEMPDIR_PATH_SIZE];
        struct conf *conf = NULL;
        struct tempdir dir;

        (void)state;
        tempdir_make(&dir);
        tempdir_write_text(&dir, "a.conf", BLOCK("a", "agent = fence_x") SERVICES);
        if (conf_load(tempdir_path(&dir, "a.conf", path), &conf, &complaint) < 0)
                fail_msg("line %u: %s", complaint.line, complaint.text);
        tempdir_remove(&dir);
        assert_int_equal(conf_service_by_name(conf, "db")->fencing, CONF_FENCING_UNVERIFIED);
        assert_int_equal(conf_service_by_name(conf, "read")->fencing, CONF_FENCING_OFF);
        assert_int_equal(conf_service_by_name(conf, "told")->fencing, CONF_FENCING_UNVERIFIED);
        conf_free(conf);
}

static void an_action_among_the_options_is_a_warning(void **state)
{
        struct conf_complaint complaint = { 0 };
        char path[TEMPDIR_PATH_SIZE];
        struct conf *conf = NULL;
        struct tempdir dir;
        bool is_warned = false;

        (void)state;
        tempdir_make(&dir);
        tempdir_write_text(&dir, "a.conf", OPTION("action=off"));
        assert_int_equal(conf_load(tempdir_path(&dir, "a.conf", path), &conf, &complaint), 0);
        tempdir_remove(&dir);
        for (size_t i = 0; i < conf->n_warnings; i++)
                is_warned |= strstr(conf->warnings[i].text, "failoverd sets the action") != NULL;
        assert_true(is_warned);
        conf_free(conf);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(mistakes_are_named_with_their_line),
                cmocka_unit_test(readers_address_fences_only_if_told_to),
                cmocka_unit_test(an_action_among_the_options_is_a_warning),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
