/* A SYN probe tells an open port from a closed one, and the server never sees it. */
#include <poll.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <unistd.h>

#include <cmocka.h>

#include "daemon/base/sockaddr.h"
#include "daemon/base/syn-probe.h"
#include "daemon/base/tcp.h"
#include "tests/lib/skip.h"

enum {
        LOOKS_MAX = 60000,
        BEYOND_DELAYED_ACK_MSEC = 400, /* by then, an ordinary client has completed the handshake */
};

static int listen_at(const char *address, struct endpoint *ret)
{
        struct sockaddr_storage bound;
        socklen_t size = sizeof(bound);
        struct endpoint any = { 0 };
        int fd;

        assert_int_equal(address_parse(address, &any.address), 0);
        fd = tcp_listen(&any);
        if (fd < 0)
                skip_because("this machine lacks that address");
        assert_int_equal(getsockname(fd, (struct sockaddr *)&bound, &size), 0);
        *ret = sockaddr_get(&bound);
        return fd;
}

static enum syn_probe_result probe(const struct endpoint *at, int *ret_fd)
{
        enum syn_probe_result result = syn_probe_begin(at, ret_fd);

        if (result == SYN_PROBE_UNTRIED && geteuid() != 0)
                skip_because("this kernel allows the filter only to root");
        for (unsigned i = 0; result == SYN_PROBE_SILENT && i < LOOKS_MAX; i++) {
                (void)poll(NULL, 0, 1); /* an interruption only shortens the pause */
                result = syn_probe_look(*ret_fd);
        }
        return result;
}

static void try_both(const char *address)
{
        struct endpoint at;
        int server = listen_at(address, &at), fd = -1;
        struct pollfd incoming = { .fd = server, .events = POLLIN };

        assert_int_equal(probe(&at, &fd), SYN_PROBE_OPEN);
        assert_int_equal(poll(&incoming, 1, BEYOND_DELAYED_ACK_MSEC), 0);
        assert_int_equal(close(fd), 0);
        assert_int_equal(poll(&incoming, 1, 0), 0);

        fd = -1;
        assert_int_equal(shutdown(server, SHUT_RDWR),
                         0); /* it keeps the port, but does not listen */
        assert_int_equal(probe(&at, &fd), SYN_PROBE_CLOSED);
        assert_true(fd < 0 || close(fd) == 0);
        assert_int_equal(close(server), 0);
}

static void server_never_sees_a_syn_probe_over_ipv4(void **state)
{
        (void)state;
        try_both("127.0.0.1");
}

static void server_never_sees_a_syn_probe_over_ipv6(void **state)
{
        (void)state;
        try_both("::1");
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(server_never_sees_a_syn_probe_over_ipv4),
                cmocka_unit_test(server_never_sees_a_syn_probe_over_ipv6),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
