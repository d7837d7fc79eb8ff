/* Ports that can be listened at only later, in a network namespace of this test's own. */
#include "daemon/base/port.h"

#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cmocka.h>

#include "daemon/base/sockaddr.h"
#include "daemon/base/tcp.h"
#include "tests/lib/deadline.h"
#include "tests/lib/namespace.h"

enum { PORT = 7001, WAIT_MSEC = 10000 };

struct fixture {
        struct event_base *base;
        struct port *port;
        struct endpoint at;
        unsigned n_visits;
};

static void on_readable(evutil_socket_t fd, short what, void *userdata)
{
        struct fixture *f = userdata;
        struct address from;
        int visitor = tcp_accept((int)fd, USEC_PER_SEC, &from);

        (void)what;
        assert_true(visitor >= 0);
        (void)close(visitor);
        f->n_visits++;
}

static int setup(void **state)
{
        struct fixture *f = calloc(1, sizeof(*f));

        assert_non_null(f);
        f->base = event_base_new();
        assert_non_null(f->base);
        *state = f;
        return namespace_run(
                "ip link add d0 type veth peer name d1 && ip link set d0 up && ip link set d1 up");
}

static int teardown(void **state)
{
        struct fixture *f = *state;

        port_free(f->port);
        event_base_free(f->base);
        free(f);
        return namespace_run("ip link del d0");
}

static void listen_at(struct fixture *f, const char *address)
{
        assert_int_equal(endpoint_parse(address, PORT, &f->at), 0);
        f->port = port_new(f->base, &(struct port_config){ .at = f->at,
                                                           .user = "this test",
                                                           .open = tcp_listen,
                                                           .readable = on_readable,
                                                           .userdata = f });
}

/* Whether somebody who comes to the port now is heard. */
static bool is_reached(void *userdata)
{
        struct fixture *f = userdata;
        unsigned n_before = f->n_visits;
        struct sockaddr_storage address;
        socklen_t n = sockaddr_put(&f->at, &address);
        int fd = socket(f->at.address.family, SOCK_STREAM | SOCK_CLOEXEC, 0);

        assert_true(fd >= 0);
        if (connect(fd, (const struct sockaddr *)&address, n) == 0)
                (void)event_base_loop(f->base, EVLOOP_ONCE);
        else
                (void)event_base_loop(f->base, EVLOOP_NONBLOCK);
        (void)close(fd);
        return f->n_visits > n_before;
}

static void address_may_come_later_and_go_for_a_while(void **state)
{
        struct fixture *f = *state;

        listen_at(f, "10.1.0.1");
        assert_true(port_fd(f->port) >= 0);
        assert_false(is_reached(f));
        assert_int_equal(namespace_run("ip addr add 10.1.0.1/24 dev d0"), 0);
        assert_true(is_reached(f));
        assert_int_equal(namespace_run("ip addr del 10.1.0.1/24 dev d0"), 0);
        assert_false(is_reached(f));
        assert_int_equal(namespace_run("ip addr add 10.1.0.1/24 dev d0"), 0);
        assert_true(is_reached(f));
}

/* With duplicate address detection, so that it is tentative first. */
static void address_of_ipv6_may_come_later(void **state)
{
        struct fixture *f = *state;

        listen_at(f, "fd01::1");
        assert_true(port_fd(f->port) >= 0);
        assert_false(is_reached(f));
        assert_int_equal(namespace_run("ip addr add fd01::1/64 dev d0"), 0);
        assert_true(deadline_wait(is_reached, f, WAIT_MSEC));
}

static void port_of_another_program_is_taken_when_it_is_free(void **state)
{
        struct fixture *f = *state;
        struct endpoint all;
        int fd;

        assert_int_equal(endpoint_parse("0.0.0.0", PORT, &all), 0);
        fd = tcp_listen(&all);
        assert_true(fd >= 0);
        listen_at(f, "127.0.0.1");
        assert_int_equal(port_fd(f->port), -1);
        port_set_deaf(f->port, true);
        port_set_deaf(f->port, false);
        assert_int_equal(close(fd), 0);
        assert_true(deadline_wait(is_reached, f, WAIT_MSEC));
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test_setup_teardown(address_may_come_later_and_go_for_a_while, setup,
                                                teardown),
                cmocka_unit_test_setup_teardown(address_of_ipv6_may_come_later, setup, teardown),
                cmocka_unit_test_setup_teardown(port_of_another_program_is_taken_when_it_is_free,
                                                setup, teardown),
        };

        if (namespace_enter() < 0)
                return EXIT_FAILURE;
        return cmocka_run_group_tests(tests, NULL, NULL);
}
