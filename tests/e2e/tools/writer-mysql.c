/*
 * As writer.c, for MariaDB: a client that writes all the time and keeps a record.
 *
 *     writer-mysql [-i INTERVAL_MSEC] [-t ATTEMPT_MSEC] [-h HANDSHAKE_MSEC] [-f FIRST] HOST PORT
 *     writer-mysql ... SOCKET
 *
 * It writes into test.ledger as user app. Ends on SIGTERM. Lines: "ack NUMBER USEC", "error USEC TEXT".
 */
#include <errno.h>
#include <mysql.h>
#include <poll.h>
#include <signal.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

/* TCP would repeat a lost SYN only after a second. This is the resolution of a measured outage. */
#define HANDSHAKE_USEC 20000

struct writer {
        const char *host;
        const char *socket;
        unsigned port;
        MYSQL *connection;
        uint64_t next;
        uint64_t attempt_usec;
        uint64_t handshake_usec;
        bool failing;
};

static volatile sig_atomic_t ended;

static void on_end(int number)
{
        (void)number;
        ended = 1;
}

static uint64_t now_usec(void)
{
        struct timespec t;

        (void)clock_gettime(CLOCK_MONOTONIC, &t); /* cannot fail with this clock */
        return (uint64_t)t.tv_sec * 1000000 + (uint64_t)t.tv_nsec / 1000;
}

static void failed(struct writer *w, const char *text)
{
        if (!w->failing && !ended) /* what was under way when we were told to end has not failed */
                printf("error %llu %.*s\n", (unsigned long long)now_usec(),
                       (int)strcspn(text, "\n"), text);
        w->failing = true;
}

/* Waits for what the library waits for. When @deadline has passed, the socket is shut down, which ends the call. */
static int wait_for(struct writer *w, int waits, uint64_t deadline)
{
        struct pollfd p = { .fd = mysql_get_socket(w->connection),
                            .events = (short)(((waits & MYSQL_WAIT_READ) ? POLLIN : 0) |
                                              ((waits & MYSQL_WAIT_WRITE) ? POLLOUT : 0)) };
        uint64_t now = now_usec();

        if (now < deadline && !ended &&
            (poll(&p, 1, (int)((deadline - now) / 1000 + 1)) > 0 || errno == EINTR))
                return waits;
        (void)shutdown(p.fd, SHUT_RDWR); /* it may not be connected yet */
        return waits;
}

static void give_up(struct writer *w)
{
        failed(w, mysql_error(w->connection));
        mysql_close(w->connection);
        w->connection = NULL;
}

static bool connect_to(struct writer *w, uint64_t deadline)
{
        MYSQL *connected = NULL;
        int waits;

        w->connection = mysql_init(NULL);
        if (!w->connection || mysql_options(w->connection, MYSQL_OPT_NONBLOCK, 0) != 0)
                return false;
        waits = mysql_real_connect_start(&connected, w->connection, w->host, "app", NULL, "test",
                                         w->port, w->socket, 0);
        while (waits != 0) {
                uint64_t until = (waits & MYSQL_WAIT_WRITE) ? now_usec() + w->handshake_usec
                                                            : deadline;

                waits = mysql_real_connect_cont(&connected, w->connection,
                                                wait_for(w, waits, until));
        }
        if (!connected)
                give_up(w);
        return connected;
}

/* Runs one statement; false if it failed or was not answered before @deadline. */
static bool run(struct writer *w, const char *sql, uint64_t deadline)
{
        int error = 0, waits = mysql_real_query_start(&error, w->connection, sql, strlen(sql));

        while (waits != 0)
                waits = mysql_real_query_cont(&error, w->connection, wait_for(w, waits, deadline));
        /* A server that refuses to write keeps its connection: it may change its mind. */
        if (error != 0 && mysql_errno(w->connection) >= 2000 && mysql_errno(w->connection) < 3000)
                give_up(w);
        else if (error != 0)
                failed(w, mysql_error(w->connection));
        return error == 0;
}

static void attempt(struct writer *w)
{
        uint64_t deadline = now_usec() + w->attempt_usec;
        char sql[128];

        if (!w->connection && !connect_to(w, deadline))
                return;
        (void)snprintf(sql, sizeof(sql), "INSERT INTO ledger (n) VALUES (%llu)",
                       (unsigned long long)w->next);
        if (run(w, sql, deadline)) {
                printf("ack %llu %llu\n", (unsigned long long)w->next,
                       (unsigned long long)now_usec());
                w->failing = false;
        }
        /* A number is tried once: what was not acknowledged may be there or not. */
        w->next++;
}

int main(int argc, char **argv)
{
        struct writer w = { .attempt_usec = 150000, .handshake_usec = HANDSHAKE_USEC, .next = 1 };
        unsigned long interval = 5;
        int option;

        while ((option = getopt(argc, argv, "i:t:h:f:")) != -1) {
                if (option == 'i')
                        interval = strtoul(optarg, NULL, 10);
                else if (option == 't')
                        w.attempt_usec = strtoull(optarg, NULL, 10) * 1000;
                else if (option == 'h')
                        w.handshake_usec = strtoull(optarg, NULL, 10) * 1000;
                else if (option == 'f')
                        w.next = strtoull(optarg, NULL, 10);
                else
                        return 2;
        }
        if (optind + 2 == argc) {
                w.host = argv[optind];
                w.port = (unsigned)strtoul(argv[optind + 1], NULL, 10);
        } else if (optind + 1 == argc) {
                w.socket = argv[optind];
        } else {
                return 2;
        }
        (void)setvbuf(stdout, NULL, _IOLBF, 0); /* at worst the lines come later */
        (void)signal(SIGTERM, on_end);
        (void)signal(SIGPIPE, SIG_IGN);
        while (!ended) {
                attempt(&w);
                (void)poll(NULL, 0, (int)interval);
        }
        if (w.connection)
                mysql_close(w.connection);
        return 0;
}
