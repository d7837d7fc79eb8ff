/* Sockets that block, for jobs. A side that has vanished is noticed within a minute. */
#include "actions/mysql/jobs/rejoin/rejoin.h"

#include <errno.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/random.h>
#include <sys/socket.h>
#include <unistd.h>

#include "election/base/buffer.h"
#include "election/base/cleanup.h"
#include "system/io.h"

enum {
        HALF_SIZE = SECRET_SIZE / 2, /* without a NUL */
        HEAD_SIZE = 5, /* type and length */
        HELLO_SEC = 5, /* for connecting, and for each half of the secret */
        KEEPALIVE_SEC = 10,
        SILENCE_MSEC = 60 * 1000, /* of a side that takes nothing any more */
        WAIT_MSEC = 1000,
};

int transfer_make_secret(struct work *w, char ret[static SECRET_SIZE])
{
        unsigned char bytes[HALF_SIZE];

        if (getrandom(bytes, sizeof(bytes), 0) != sizeof(bytes))
                return work_fail(w, "cannot generate random numbers");
        for (size_t i = 0; i < sizeof(bytes); i++)
                snprintf(ret + 2 * i, 3, "%02x", bytes[i]);
        return 0;
}

/* --- Sockets */

/* How long a call may block; 0 for ever. */
static int set_limit(int fd, int seconds)
{
        const struct timeval tv = { .tv_sec = seconds };

        if (setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &tv, sizeof(tv)) < 0 ||
            setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &tv, sizeof(tv)) < 0)
                return -errno;
        return 0;
}

static int set_options(int fd)
{
        static const struct {
                int level, name, value;
        } options[] = {
                { SOL_SOCKET, SO_KEEPALIVE, 1 },
                { IPPROTO_TCP, TCP_KEEPIDLE, KEEPALIVE_SEC },
                { IPPROTO_TCP, TCP_KEEPINTVL, KEEPALIVE_SEC },
                { IPPROTO_TCP, TCP_USER_TIMEOUT, SILENCE_MSEC },
        };

        for (size_t i = 0; i < sizeof(options) / sizeof(options[0]); i++)
                if (setsockopt(fd, options[i].level, options[i].name, &options[i].value,
                               sizeof(int)) < 0)
                        return -errno;
        return set_limit(fd, HELLO_SEC);
}

static int begin_to_listen(int fd, const struct addrinfo *at)
{
        const int on = 1;

        if (setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on)) < 0 ||
            bind(fd, at->ai_addr, at->ai_addrlen) < 0 || listen(fd, 1) < 0)
                return -errno;
        return 0;
}

static int connect_to(int fd, const struct addrinfo *to)
{
        if (connect(fd, to->ai_addr, to->ai_addrlen) == 0)
                return 0;
        return errno == EINPROGRESS ? -ETIMEDOUT : -errno;
}

/* Returns a socket, connected or listening, or a negative errno. */
static int open_socket(const char *address, unsigned port, bool listens)
{
        const struct addrinfo hints = { .ai_socktype = SOCK_STREAM,
                                        .ai_flags = AI_NUMERICHOST | AI_NUMERICSERV };
        struct addrinfo *found;
        char service[8];
        int fd, r;

        snprintf(service, sizeof(service), "%u", port);
        if (getaddrinfo(address, service, &hints, &found) != 0)
                return -EINVAL;
        fd = socket(found->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
        r = fd < 0 ? -errno : set_options(fd);
        if (r == 0)
                r = listens ? begin_to_listen(fd, found) : connect_to(fd, found);
        freeaddrinfo(found);
        if (r == 0)
                return fd;
        if (fd >= 0)
                (void)close(fd); /* never used */
        return r;
}

int transfer_listen(struct work *w, const char *address, unsigned port)
{
        int fd = open_socket(address, port, true);

        return fd < 0 ? work_fail_errno(w, fd, "cannot listen on %s, port %u (copy_port)", address,
                                        port)
                      : fd;
}

static int receive_all(int fd, void *ret, size_t n)
{
        ssize_t r = n == 0 ? 0 : recv(fd, ret, n, MSG_WAITALL);

        if (r < 0)
                return errno == EAGAIN ? -ETIMEDOUT : -errno;
        return (size_t)r == n ? 0 : -ECONNRESET;
}

static int send_all(int fd, const char *bytes, size_t n)
{
        while (n > 0) {
                ssize_t r = send(fd, bytes, n, MSG_NOSIGNAL);

                if (r < 0 && errno != EINTR)
                        return errno == EAGAIN ? -ETIMEDOUT : -errno;
                bytes += r < 0 ? 0 : r;
                n -= r < 0 ? 0 : (size_t)r;
        }
        return 0;
}

/* --- The secret */

/* Takes as long for a wrong one as for the right one. */
static bool hears(int fd, const char *half)
{
        char said[HALF_SIZE];
        int differs = 0;

        if (receive_all(fd, said, sizeof(said)) < 0)
                return false;
        for (size_t i = 0; i < sizeof(said); i++)
                differs |= said[i] ^ half[i];
        return differs == 0;
}

int transfer_accept(int fd, const char *secret)
{
        struct pollfd p = { .fd = fd, .events = POLLIN };
        int connection;

        if (poll(&p, 1, WAIT_MSEC) <= 0)
                return -EAGAIN;
        connection = accept4(fd, NULL, NULL, SOCK_CLOEXEC);
        if (connection < 0)
                return -EAGAIN;
        if (set_options(connection) == 0 && hears(connection, secret) &&
            send_all(connection, secret + HALF_SIZE, HALF_SIZE) == 0 &&
            set_limit(connection, 0) == 0)
                return connection;
        (void)close(connection); /* of a stranger */
        return -EAGAIN;
}

int transfer_connect(struct work *w, const char *address, unsigned port, const char *secret)
{
        int fd = open_socket(address, port, false);

        if (fd < 0)
                return work_fail_errno(w, fd, "cannot connect to %s, port %u (copy_port)", address,
                                       port);
        if (send_all(fd, secret, HALF_SIZE) == 0 && hears(fd, secret + HALF_SIZE) &&
            set_limit(fd, 0) == 0)
                return fd;
        (void)close(fd); /* nothing was sent that matters */
        return work_fail(w, "the process listening on %s, port %u, did not request this clone",
                         address, port);
}

/* --- Parts */

int transfer_send(int fd, enum transfer_type type, const void *bytes, size_t n)
{
        _cleanup_(buffer_done) struct buffer head = { 0 };

        buffer_put_u8(&head, (uint8_t)type);
        buffer_put_u32(&head, (uint32_t)n);
        TRY(send_all(fd, (const char *)head.bytes, head.n));
        return send_all(fd, bytes, n);
}

int transfer_receive(int fd, struct transfer_part *ret)
{
        unsigned char bytes[HEAD_SIZE] = { 0 };
        struct reader head = reader_of(bytes, sizeof(bytes));

        TRY(receive_all(fd, bytes, sizeof(bytes)));
        ret->type = (enum transfer_type)reader_get_u8(&head);
        ret->n = reader_get_u32(&head);
        if (ret->n > TRANSFER_BYTES_MAX)
                return -EBADMSG;
        ret->bytes[ret->n] = '\0';
        return receive_all(fd, ret->bytes, ret->n);
}
