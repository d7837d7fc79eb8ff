/* Datagrams to systemd: they arrive whole, and nobody waits for a reader. */
#include "daemon/base/systemd.h"

#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <cmocka.h>

struct fixture {
        int reader;
        char path[64]; /* an abstract name */
};

static int setup(void **state)
{
        struct fixture *f = calloc(1, sizeof(*f));
        struct sockaddr_un at = { .sun_family = AF_UNIX };
        int n;

        assert_non_null(f);
        n = snprintf(f->path, sizeof(f->path), "@failoverd-test-%d", (int)getpid());
        memcpy(at.sun_path + 1, f->path + 1, (size_t)n - 1);
        f->reader = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
        assert_true(f->reader >= 0);
        assert_int_equal(bind(f->reader, (struct sockaddr *)&at,
                              (socklen_t)(offsetof(struct sockaddr_un, sun_path) + (size_t)n)),
                         0);
        *state = f;
        return 0;
}

static int teardown(void **state)
{
        struct fixture *f = *state;

        assert_int_equal(close(f->reader), 0);
        assert_int_equal(unsetenv("NOTIFY_SOCKET"), 0);
        free(f);
        return 0;
}

static void parts_arrive_as_one_datagram(void **state)
{
        struct fixture *f = *state;
        const struct iovec parts[] = { { "MESSAGE=", 8 }, { "hello\n", 6 } };
        char bytes[64];

        assert_int_equal(systemd_send(f->path, parts, 2), 0);
        assert_int_equal(recv(f->reader, bytes, sizeof(bytes), MSG_DONTWAIT), 14);
        assert_memory_equal(bytes, "MESSAGE=hello\n", 14);
}

static void who_does_not_read_is_not_waited_for(void **state)
{
        struct fixture *f = *state;
        const struct iovec part = { "x", 1 };
        unsigned n = 0;
        int r;

        do
                r = systemd_send(f->path, &part, 1);
        while (r == 0 && n++ < 1000000);
        assert_int_equal(r, -EAGAIN);
}

static void nobody_is_there(void **state)
{
        const struct iovec part = { "x", 1 };
        char long_path[200];

        (void)state;
        memset(long_path, 'x', sizeof(long_path));
        long_path[sizeof(long_path) - 1] = '\0';
        assert_int_equal(systemd_send("/nowhere/at/all", &part, 1), -ENOENT);
        assert_int_equal(systemd_send("", &part, 1), -EINVAL);
        assert_int_equal(systemd_send(long_path, &part, 1), -EINVAL);
        systemd_notify("READY=1"); /* without a service manager: nothing */
}

static void service_manager_is_told(void **state)
{
        struct fixture *f = *state;
        char bytes[64];

        assert_int_equal(setenv("NOTIFY_SOCKET", f->path, 1), 0);
        systemd_notify("READY=1");
        assert_int_equal(recv(f->reader, bytes, sizeof(bytes), MSG_DONTWAIT), 7);
        assert_memory_equal(bytes, "READY=1", 7);
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, setup, teardown)

int main(void)
{
        const struct CMUnitTest tests[] = {
                TEST(parts_arrive_as_one_datagram),
                TEST(who_does_not_read_is_not_waited_for),
                TEST(nobody_is_there),
                TEST(service_manager_is_told),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
