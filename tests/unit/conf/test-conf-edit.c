/* Edits of the files from the network: what they leave alone, and what they cannot do. */
#include <errno.h>
#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <cmocka.h>

#include "conf/edit.h"
#include "conf/options.h"
#include "tests/lib/tempdir.h"

#define NODE "node \"a\" { }\n"
#define A_B "cluster c {\n  member a { address = 10.0.0.1 }\n  member b { address = 10.0.0.2 }\n"
#define MAIN NODE A_B "  member w { address = 10.0.0.3  role = witness } # tie\n}\n"
#define VIP "vip { address = 10.0.0.100 }"
#define SERVICE "service s { " VIP " }\n"

static struct conf_draft *read_draft(const struct tempdir *t, const char *dropin)
{
        struct conf_draft *d = conf_draft_new();
        char path[TEMPDIR_PATH_SIZE];

        tempdir_write_text(t, "failoverd.conf", MAIN);
        tempdir_write_text(t, "conf.d/s.conf", dropin);
        if (conf_draft_read(d, tempdir_path(t, "failoverd.conf", path)) < 0)
                fail_msg("%s: %s", dropin, conf_draft_why(d));
        return d;
}

/* With ' for ". */
static int edit(struct conf_draft *d, const char *text)
{
        json_auto_t *edits = NULL;
        char copy[1024];

        assert_in_range(snprintf(copy, sizeof(copy), "%s", text), 0, sizeof(copy) - 1);
        for (char *c = copy; (c = strchr(c, '\''));)
                *c = '"';
        edits = json_loads(copy, 0, NULL);
        assert_non_null(edits);
        return conf_draft_edit(d, edits);
}

static void expect_file(const struct tempdir *t, const char *name, const char *wanted)
{
        char path[TEMPDIR_PATH_SIZE];
        _cleanup_(freep) char *text = read_whole_file(tempdir_path(t, name, path));

        assert_string_equal(text, wanted);
}

static void only_the_option_changes(void **state)
{
        static const char *const cases[][3] = {
                { "service s {\n\tttl = 4s # why\n\t" VIP "\n}\n", "{'service.s.ttl': '5s'}",
                  "service s {\n\tttl = 5s # why\n\t" VIP "\n}\n" },
                { "service s {\n\tttl = 4s # why\n\t" VIP "\n}\n", "{'service.s.ttl': null}",
                  "service s {\n\t# why\n\t" VIP "\n}\n" },
                { "\xef\xbb\xbfservice s { # \xe4\r\n  # ttl = 9s\r\n  " VIP "\r\n}\r\n",
                  "{'service.s.ttl': '5s'}",
                  "\xef\xbb\xbfservice s { # \xe4\r\n  ttl = 5s\r\n  # ttl = 9s\r\n  " VIP
                  "\r\n}\r\n" },
                { "service s {\r\n  ttl = 4s;\r\n  " VIP "\r\n}", "{'service.s.ttl': null}",
                  "service s {\r\n  " VIP "\r\n}" },
                { "service s{" VIP "}", "{'service.s.ttl': '5s'}", "service s{ ttl = 5s " VIP "}" },
                { "service 's' { /* ttl = 1s } */ max_loss = 16 MB\n" VIP " }",
                  "{'service.s.max_loss': '1MiB'}",
                  "service 's' { /* ttl = 1s } */ max_loss = 1MiB\n" VIP " }" },
                { "service s { dns_names = [ a.b, # ]\n c.d ]\n dns_names += { e.f }\n" VIP " }",
                  "{'service.s.dns_names': 'x.y,z.y'}",
                  "service s { dns_names = { \"x.y\", \"z.y\" }\n" VIP " }" },
                { "service s { " VIP " check c { script = \"echo \\\"} rise = 1\"  rise = 2 } }",
                  "{'service.s.check.c.rise': '4', 'service.elsewhere.ttl': '5s'}",
                  "service s { " VIP " check c { script = \"echo \\\"} rise = 1\"  rise = 4 } }" },
        };

        for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
                _cleanup_(conf_draft_freep) struct conf_draft *d = read_draft(*state, cases[i][0]);

                if (edit(d, cases[i][1]) < 0 || conf_draft_write(d) < 0)
                        fail_msg("%zu: %s", i, conf_draft_why(d));
                expect_file(*state, "conf.d/s.conf", cases[i][2]);
                expect_file(*state, "failoverd.conf", MAIN);
        }
}

static void member_comes_and_goes_with_its_address(void **state)
{
        _cleanup_(conf_draft_freep) struct conf_draft *d = read_draft(
                *state, "service s { members = { a, b } " VIP " }\nfence b { agent = fence_x }\n");

        if (edit(d, "{'member.b.address': null, 'member.c.x.role': 'observer', "
                    "'member.c.x.address': 'fd00::4'}") < 0 ||
            conf_draft_write(d) < 0)
                fail_msg("%s", conf_draft_why(d));
        expect_file(*state, "conf.d/s.conf", "service s { members = { \"a\" } " VIP " }\n");
        expect_file(*state, "failoverd.conf",
                    NODE "cluster c {\n  member a { address = 10.0.0.1 }\n"
                         "  member w { address = 10.0.0.3  role = witness } # tie\n"
                         "  member \"c.x\" { role = observer  address = \"fd00::4\" }\n}\n");
}

static void bad_edits_are_refused(void **state)
{
        static const char *const cases[][2] = {
                { "{'node.user': 'root'}", "node.user cannot be changed" },
                { "{'cluster.trusted_network': 'true'}", "cannot be changed" },
                { "{'service.s.vip.address': '10.0.0.9'}", "cannot be changed" },
                { "{'service.s.hook.h.command': 'true'}", "cannot be changed" },
                { "{'member.a.address': '10.0.0.9'}", "node.address cannot be changed" },
                { "{'service.s.ttl': '5s\\npriority = 1'}", "is not a value" },
                { "{'service.s.ttl': '5s priority'}", "is not a duration" },
                { "{'service.s.ttl': 5}", "is not a value" },
                { "{'service.s.ttl': '1ms'}", "out of range" },
                { "{'service.s.nothing': '1'}", "not the name of an option" },
                { "{'member.x y.address': '10.0.0.9'}", "not the name of an option" },
                { "{'member.w.address': null}", "two members cannot decide" },
        };

        for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
                _cleanup_(conf_draft_freep) struct conf_draft *d = read_draft(*state, SERVICE);

                if (edit(d, cases[i][0]) == 0 || !strstr(conf_draft_why(d), cases[i][1]))
                        fail_msg("%s: %s", cases[i][0], conf_draft_why(d));
        }
}

static void no_program_user_path_or_secret_is_shared(void **state)
{
        (void)state;
        for (const struct conf_option *o = conf_options; o < conf_options + conf_n_options; o++)
                if (o->sharing != LOCAL && (o->is_secret || o->type->print == text_print) &&
                    o->type != &type_domains)
                        fail_msg("%s in %s is a free text", o->key, o->section);
}

static void mode_owner_and_link_stay(void **state)
{
        char path[TEMPDIR_PATH_SIZE], link[TEMPDIR_PATH_SIZE];
        _cleanup_(conf_draft_freep) struct conf_draft *d = conf_draft_new();
        struct stat before, after;

        tempdir_write_text(*state, "real", MAIN);
        assert_int_equal(symlink("real", tempdir_path(*state, "link", link)), 0);
        assert_int_equal(chmod(tempdir_path(*state, "real", path), 0640), 0);
        assert_true(geteuid() != 0 || chown(path, 0, 4711) == 0);
        assert_int_equal(stat(path, &before), 0);
        assert_int_equal(conf_draft_read(d, link), 0);
        assert_int_equal(edit(d, "{'node.log_level': 'debug'}"), 0);
        assert_int_equal(conf_draft_write(d), 0);
        assert_int_equal(stat(path, &after), 0);
        assert_true(after.st_ino != before.st_ino && after.st_mode == before.st_mode &&
                    after.st_uid == before.st_uid && after.st_gid == before.st_gid);
}

static void edit_since_the_reading_stays(void **state)
{
        _cleanup_(conf_draft_freep) struct conf_draft *d = read_draft(*state, SERVICE);
        char path[TEMPDIR_PATH_SIZE];
        int fd = open(tempdir_path(*state, "conf.d/s.conf", path), O_WRONLY | O_APPEND);

        assert_int_equal(edit(d, "{'service.s.ttl': '5s'}"), 0);
        assert_int_equal(conf_draft_write(d), -ESTALE); /* it is open, and not written yet */
        assert_int_equal(write(fd, "#\n", 2), 2);
        assert_int_equal(close(fd), 0);
        assert_int_equal(conf_draft_write(d), -ESTALE);
        expect_file(*state, "conf.d/s.conf", SERVICE "#\n");
}

/* Takes the place of the library's, to save a file at the last moment, once. */
int renameat2(int from_fd, const char *from, int to_fd, const char *to, unsigned flags)
{
        const char *rival = getenv("RIVAL");

        if (rival)
                (void)rename(rival, to);
        return (int)syscall(SYS_renameat2, from_fd, from, to_fd, to, flags);
}

static void edit_that_races_the_rename_stays(void **state)
{
        _cleanup_(conf_draft_freep) struct conf_draft *d = read_draft(*state, SERVICE);
        char path[TEMPDIR_PATH_SIZE];

        tempdir_write_text(*state, "rival", "# theirs\n" SERVICE);
        assert_int_equal(setenv("RIVAL", tempdir_path(*state, "rival", path), 1), 0);
        assert_int_equal(edit(d, "{'service.s.ttl': '5s'}"), 0);
        assert_int_equal(conf_draft_write(d), -ESTALE);
        assert_int_equal(unsetenv("RIVAL"), 0);
        expect_file(*state, "conf.d/s.conf", "# theirs\n" SERVICE);
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, tempdir_setup, tempdir_teardown)

int main(void)
{
        const struct CMUnitTest tests[] = {
                TEST(only_the_option_changes),
                TEST(member_comes_and_goes_with_its_address),
                TEST(bad_edits_are_refused),
                cmocka_unit_test(no_program_user_path_or_secret_is_shared),
                TEST(mode_owner_and_link_stay),
                TEST(edit_since_the_reading_stays),
                TEST(edit_that_races_the_rename_stays),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
