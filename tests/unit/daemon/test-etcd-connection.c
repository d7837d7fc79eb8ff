/* The timeout of a request to etcd is for silence, and not for an answer that is still arriving. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <arpa/inet.h>
#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "daemon/etcd/internal.h"

#define TIMEOUT (500 * USEC_PER_MSEC)

enum { BODY_SIZE = 50, BYTE_USEC = 20000 }; /* together twice the timeout */

/* Sends @n bytes of the body, one at a time, and then nothing more. */
static void serve(int listener, unsigned n)
{
        int fd = accept(listener, NULL, NULL);

        (void)dprintf(fd, "HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n", BODY_SIZE);
        for (unsigned i = 0; i < n; i++) {
                (void)usleep(BYTE_USEC);
                (void)dprintf(fd, "x");
        }
        (void)pause();
        _exit(0);
}

static int ask_server_that_sends(unsigned n, bool may_connect, struct etcd_trouble *ret_trouble)
{
        static const struct conf_etcd conf = { .ca_file = "", .cert_file = "" };
        struct sockaddr_in at = { .sin_family = AF_INET, .sin_addr = { htonl(INADDR_LOOPBACK) } };
        struct etcd_connection c = { .conf = &conf, .may_connect = may_connect };
        char endpoint[ETCD_TEXT_SIZE];
        const struct etcd_request request = { .endpoint = endpoint,
                                              .path = "/",
                                              .timeout = TIMEOUT };
        int listener = socket(AF_INET, SOCK_STREAM, 0), r;
        socklen_t size = sizeof(at);
        pid_t server;

        assert_int_equal(bind(listener, (struct sockaddr *)&at, size), 0);
        assert_int_equal(listen(listener, 1), 0);
        assert_int_equal(getsockname(listener, (struct sockaddr *)&at, &size), 0);
        (void)snprintf(endpoint, sizeof(endpoint), "http://127.0.0.1:%u", ntohs(at.sin_port));
        server = fork();
        assert_true(server >= 0);
        if (server == 0)
                serve(listener, n);

        r = etcd_connection_ask(&c, &request, ret_trouble);
        etcd_connection_done(&c);
        assert_int_equal(kill(server, SIGKILL), 0);
        assert_int_equal(waitpid(server, NULL, 0), server);
        assert_int_equal(close(listener), 0);
        return r;
}

static void an_answer_that_keeps_arriving_is_awaited(void **state)
{
        struct etcd_trouble trouble;

        (void)state;
        assert_int_equal(ask_server_that_sends(BODY_SIZE, true, &trouble), 0);
}

static void an_endpoint_that_falls_silent_is_left(void **state)
{
        struct etcd_trouble trouble;

        (void)state;
        assert_int_equal(ask_server_that_sends(1, true, &trouble), -EIO);
        assert_non_null(strstr(trouble.text, "timed out"));
        assert_non_null(strstr(trouble.advice, "check that etcd runs"));
}

/* Rule E2: etcd may have been restored since the last answer. */
static void a_write_gets_no_new_connection(void **state)
{
        struct etcd_trouble trouble = { 0 };

        (void)state;
        assert_true(ask_server_that_sends(BODY_SIZE, false, &trouble) < 0);
        assert_null(strstr(trouble.text, "timed out"));
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(an_answer_that_keeps_arriving_is_awaited),
                cmocka_unit_test(an_endpoint_that_falls_silent_is_left),
                cmocka_unit_test(a_write_gets_no_new_connection),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
