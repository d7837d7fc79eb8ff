/* How long a job waits for a login. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#include "actions/postgres/jobs/base/base.h"

enum { BYTE_USEC = 250000 };

/* AuthenticationOk and ReadyForQuery. At this pace they take longer than connect_timeout. */
static void answer_slowly(int listener)
{
        static const char answer[] = { 'R', 0, 0, 0, 8, 0, 0, 0, 0, 'Z', 0, 0, 0, 5, 'I' };
        int fd = accept(listener, NULL, NULL);
        char ignored;

        for (size_t i = 0; i < sizeof(answer) && send(fd, answer + i, 1, MSG_NOSIGNAL) == 1; i++)
                usleep(BYTE_USEC);
        while (read(fd, &ignored, 1) == 1)
                ;
        _exit(0);
}

static void slow_login_succeeds_while_the_server_keeps_answering(void **state)
{
        struct sockaddr_un address = { .sun_family = AF_UNIX };
        int listener = socket(AF_UNIX, SOCK_STREAM, 0), n;
        struct work w = { 0 };
        PGconn *conn = NULL;
        char conninfo[128];
        pid_t server;

        (void)state;
        n = snprintf(address.sun_path + 1, sizeof(address.sun_path) - 1, "slow-%d/.s.PGSQL.5432",
                     getpid());
        assert_int_equal(bind(listener, (struct sockaddr *)&address,
                              (socklen_t)(offsetof(struct sockaddr_un, sun_path) + 1 + (size_t)n)),
                         0);
        assert_int_equal(listen(listener, 1), 0);
        server = fork();
        assert_true(server >= 0);
        if (server == 0)
                answer_slowly(listener);
        close(listener);

        snprintf(conninfo, sizeof(conninfo),
                 "host=@slow-%d port=5432 user=somebody connect_timeout=3", getpid());
        assert_int_equal(work_connect(&w, "the server", conninfo, "replication", NULL, &conn), 0);
        PQfinish(conn);
        assert_int_equal(waitpid(server, NULL, 0), server);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(slow_login_succeeds_while_the_server_keeps_answering),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
