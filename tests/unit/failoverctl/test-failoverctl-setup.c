/* The pieces of the guided set-up that need no running machine. */
#include <poll.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#include "conf/edit.h"
#include "daemon/failoverctl/setup/internal.h"
#include "election/base/compat.h"
#include "election/base/words.h"
#include "system/files.h"
#include "tests/lib/scratch.h"
#include "tests/lib/skip.h"

#define FINGERPRINT "0123456789ABCDEF0123456789ABCDEF0123456789ABCDEF0123456789ABCDEF"
#define SECRET "00112233445566778899AABBCCDDEEFF"

enum { TIMEOUT_MSEC = 60000 };

struct rig {
        struct ctl c;
        char dir[SCRATCH_PATH_SIZE], path[SCRATCH_PATH_SIZE];
};

static int rig_new(void **state)
{
        struct rig *r = test_calloc(1, sizeof(*r));

        assert_int_equal(scratch_new(r->dir), 0);
        words_print(r->path, sizeof(r->path), "%s/failoverd.conf", r->dir);
        r->c.options.config = r->path;
        *state = r;
        return 0;
}

static int rig_free(void **state)
{
        struct rig *r = *state;

        conf_free(r->c.conf);
        scratch_remove(r->dir);
        test_free(r);
        return 0;
}

static void any_value_is_read_back_as_it_was_written(void **state)
{
        static const char odd[] = "/srv/a \"b\" \\c ${HOME} # d";
        _cleanup_(setup_text_done) struct setup_text t = { 0 };
        struct rig *r = *state;

        setup_text_line(&t, "node \"a\" {");
        setup_text_option(&t, "data_dir", odd);
        setup_text_line(&t, "}");
        setup_text_line(&t, "cluster \"c\" { member \"a\" { address = \"10.0.0.1\" } }");
        assert_int_equal(setup_config_try(&r->c, setup_text_get(&t)), CTL_YES);
        assert_string_equal(r->c.conf->node.data_dir, odd);
        assert_false(file_exists(r->path));
}

static void another_configuration_is_never_replaced(void **state)
{
        _cleanup_(freep) char *text = NULL;
        struct rig *r = *state;

        assert_int_equal(setup_config_install(&r->c, "one\n"), CTL_YES);
        assert_int_equal(setup_config_install(&r->c, "one\n"), CTL_YES);
        assert_int_equal(setup_config_install(&r->c, "two\n"), CTL_REFUSED);
        assert_int_equal(file_read(r->path, &text), 0);
        assert_string_equal(text, "one\n");
}

static void token_that_was_cut_or_extended_is_refused(void **state)
{
        char token[] = "db2@fd00::1/4001/" FINGERPRINT "/" SECRET;
        struct tls_invitation i;

        (void)state;
        assert_true(setup_token_parse(token, &i));
        assert_string_equal(i.name, "db2");
        assert_int_equal(i.issuer.port, 4001);
        assert_string_equal(i.secret, SECRET);
        assert_false(setup_token_parse("db2@10.0.0.1/4001/" FINGERPRINT "/" SECRET "0", &i));
        assert_false(setup_token_parse("db2@10.0.0.1/70000/" FINGERPRINT "/" SECRET, &i));
        for (size_t n = strlen(token); n-- > 0;) {
                token[n] = '\0';
                assert_false(setup_token_parse(token, &i));
        }
}

/* The program kills its command, and would then run for minutes, with the pipe open. */
static void program_ends_with_its_command(void **state)
{
        const char *const argv[] = { "sh", "-c", "kill -KILL $PPID; exec sleep 120", NULL };
        struct pollfd end = { .events = POLLIN };
        int fds[2], status, self = pidfd_open(getpid(), 0);
        pid_t command;

        (void)state;
        if (self < 0)
                skip_because("valgrind knows no pidfd");
        assert_int_equal(close(self), 0);
        assert_int_equal(pipe(fds), 0);
        command = fork();
        if (command == 0) {
                char *said = NULL;

                _exit(setup_run(&(struct setup_command){ .argv = argv }, &said));
        }
        assert_int_equal(close(fds[1]), 0);
        assert_int_equal(waitpid(command, &status, 0), command);
        assert_true(WIFSIGNALED(status));
        end.fd = fds[0];
        assert_int_equal(poll(&end, 1, TIMEOUT_MSEC), 1);
        assert_int_equal(close(fds[0]), 0);
}

static void welcome_opens_only_unchanged_and_with_its_key(void **state)
{
        _cleanup_(host_done) struct host h = { .error = "" };
        json_auto_t *plain = json_pack("{s:s}", "password", "sesame");
        json_auto_t *sealed = json_loads(setup_seal(&h, plain, SECRET), 0, NULL);
        const char *text = text_at(sealed, "sealed");

        (void)state;
        assert_true(json_equal(setup_unseal(&h, sealed, SECRET), plain));
        assert_null(setup_unseal(&h, sealed, "10112233445566778899AABBCCDDEEFF"));
        assert_null(setup_unseal(&h, plain, SECRET));
        for (int i = 0; text[i]; i++) {
                json_auto_t *cut = json_pack("{s:s#}", "sealed", text, i);
                json_auto_t *changed = json_pack("{s:s#++}", "sealed", text, i,
                                                 text[i] == '0' ? "1" : "0", text + i + 1);

                assert_null(setup_unseal(&h, cut, SECRET));
                assert_null(setup_unseal(&h, changed, SECRET));
        }
}

static void copy_for_another_node_lacks_what_describes_this_one(void **state)
{
        _cleanup_(freep) char *copy = conf_copy_for(
                "# node \"a\" {\r\nnode 'a' { address = 10.0.0.1  log_level = debug }\r\n"
                "cluster c { member a { address = 10.0.0.1 } member b { address = 10.0.0.2 }\r\n"
                " member w { address = 10.0.0.3 role = witness } }\r\n"
                "gossip { advertise = 10.0.0.1 }\r\n"
                "service s { priority = 7 # first\r\n ttl = 9s vip { address = 10.0.0.9/24 } }\r\n",
                "b");
        struct rig *r = *state;

        assert_int_equal(setup_config_try(&r->c, copy), CTL_YES);
        assert_string_equal(r->c.conf->node.name, "b");
        assert_non_null(strstr(copy, "# node \"a\" {"));
        assert_true(address_equal(&r->c.conf->node.address,
                                  &conf_member_by_name(r->c.conf, "b")->address));
        assert_true(address_equal(&r->c.conf->node.address, &r->c.conf->gossip.advertise));
        assert_int_equal(r->c.conf->node.log_level, CONF_LOG_DEBUG);
        assert_int_equal(r->c.conf->services[0]->priority, 100);
        assert_int_equal(r->c.conf->services[0]->ttl, 9 * USEC_PER_SEC);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test_setup_teardown(any_value_is_read_back_as_it_was_written, rig_new,
                                                rig_free),
                cmocka_unit_test_setup_teardown(another_configuration_is_never_replaced, rig_new,
                                                rig_free),
                cmocka_unit_test(token_that_was_cut_or_extended_is_refused),
                cmocka_unit_test(welcome_opens_only_unchanged_and_with_its_key),
                cmocka_unit_test_setup_teardown(copy_for_another_node_lacks_what_describes_this_one,
                                                rig_new, rig_free),
                cmocka_unit_test(program_ends_with_its_command),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
