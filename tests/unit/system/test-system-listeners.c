/* The listeners of a process. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#include "system/listeners.h"
#include "tests/lib/namespace.h"

static int listen_at(const char *text)
{
        struct endpoint e;
        int fd;

        assert_int_equal(endpoint_parse(text, 0, &e), 0);
        fd = socket(e.address.family, SOCK_STREAM | SOCK_CLOEXEC, 0);
        if (e.address.family == AF_INET) {
                struct sockaddr_in a = { AF_INET, htons(e.port), e.address.v4, { 0 } };

                assert_int_equal(bind(fd, (struct sockaddr *)&a, sizeof(a)), 0);
        } else {
                struct sockaddr_in6 a = { AF_INET6, htons(e.port), 0, e.address.v6, 0 };

                assert_int_equal(bind(fd, (struct sockaddr *)&a, sizeof(a)), 0);
        }
        assert_int_equal(listen(fd, 1), 0);
        return fd;
}

static void each_kind_of_address_is_read(void **state)
{
        static const char *const cases[][2] = {
                { "127.0.0.2:5432", "127.0.0.2:5432" },
                { "0.0.0.0:33060", "0.0.0.0:33060" },
                { "[::1]:3306", "[::1]:3306" },
                { "[::]:1", "[::]:1" },
                { "[::ffff:127.0.0.3]:65535", "127.0.0.3:65535" },
        };

        (void)state;
        for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
                int fd = listen_at(cases[i][0]);
                struct endpoint found[2];
                char text[64];

                assert_int_equal(listeners_of(getpid(), found, 2), 1);
                endpoint_print(found, text, sizeof(text));
                assert_string_equal(text, cases[i][1]);
                assert_int_equal(close(fd), 0);
        }
}

static void only_own_listeners_count_and_only_so_many(void **state)
{
        int fds[] = { listen_at("127.0.0.1:1"), listen_at("127.0.0.1:2"), listen_at("[::1]:3") };
        struct endpoint found[4];
        int alive[2];
        char byte;
        pid_t child;

        (void)state;
        assert_int_equal(listeners_of(getpid(), found, 4), 3);
        assert_int_equal(listeners_of(getpid(), found, 2), 2);
        assert_int_equal(pipe(alive), 0);
        child = fork();
        if (child == 0)
                _exit(close(alive[1]) < 0 || read(alive[0], &byte, 1) != 0);
        for (size_t i = 0; i < 3; i++)
                assert_int_equal(close(fds[i]), 0);
        assert_int_equal(listeners_of(getpid(), found, 4), 0);
        assert_int_equal(listeners_of(child, found, 4), 3);
        assert_int_equal(close(alive[1]), 0);
        assert_int_equal(waitpid(child, NULL, 0), child);
        assert_int_equal(listeners_of(child, found, 4), 0);
}

static void full_list_has_each_port(void **state)
{
        int fds[] = { listen_at("127.0.0.1:1"), listen_at("127.0.0.2:1"), listen_at("[::1]:2") };
        struct endpoint found[2];

        (void)state;
        assert_int_equal(listeners_of(getpid(), found, 2), 2);
        assert_int_not_equal(found[0].port, found[1].port);
        for (size_t i = 0; i < 3; i++)
                assert_int_equal(close(fds[i]), 0);
}

static void list_may_come_in_several_parts(void **state)
{
        enum { MANY = 300 };
        struct endpoint found[MANY + 1];
        int fds[MANY];
        char text[32];

        (void)state;
        for (int i = 0; i < MANY; i++) {
                (void)snprintf(text, sizeof(text), "127.0.0.1:%d", 2000 + i);
                fds[i] = listen_at(text);
        }
        assert_int_equal(listeners_of(getpid(), found, MANY + 1), MANY);
        for (int i = 0; i < MANY; i++)
                assert_int_equal(close(fds[i]), 0);
}

static void failure_is_not_an_empty_list(void **state)
{
        struct rlimit before, none = { 0 };
        struct endpoint found;
        int r;

        (void)state;
        assert_int_equal(getrlimit(RLIMIT_NOFILE, &before), 0);
        none.rlim_max = before.rlim_max;
        assert_int_equal(setrlimit(RLIMIT_NOFILE, &none), 0);
        r = listeners_of(getpid(), &found, 1);
        assert_int_equal(setrlimit(RLIMIT_NOFILE, &before), 0);
        assert_int_equal(r, -EMFILE);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(each_kind_of_address_is_read),
                cmocka_unit_test(only_own_listeners_count_and_only_so_many),
                cmocka_unit_test(full_list_has_each_port),
                cmocka_unit_test(list_may_come_in_several_parts),
                cmocka_unit_test(failure_is_not_an_empty_list),
        };

        return namespace_enter() < 0 ? EXIT_FAILURE : cmocka_run_group_tests(tests, NULL, NULL);
}
