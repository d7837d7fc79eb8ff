/* TCP and HTTP. A server that refuses or is silent is CRITICAL; trouble of our own is UNKNOWN. */
#include <errno.h>
#include <netdb.h>
#include <poll.h>
#include <string.h>
#include <unistd.h>

#include "daemon/checks/internal.h"
#include "system/clock.h"

enum { ANSWER_MAX = 4096 }; /* bytes that are read: a short page whole, so that we close in order */

static int wait_until(int fd, short events, struct instant deadline)
{
        usec_t left = instant_until(deadline, clock_now());
        int r = poll(&(struct pollfd){ .fd = fd, .events = events }, 1,
                     (int)(left / USEC_PER_MSEC) + 1);

        if (r < 0)
                return -errno;
        return r == 0 ? -ETIMEDOUT : 0;
}

static int connect_to(const struct addrinfo *a, struct instant deadline)
{
        int fd = socket(a->ai_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0), error = 0;
        socklen_t size = sizeof(error);

        if (fd < 0)
                return -errno;
        if (connect(fd, a->ai_addr, a->ai_addrlen) < 0)
                error = errno == EINPROGRESS ? -wait_until(fd, POLLOUT, deadline) : errno;
        if (error == 0 && getsockopt(fd, SOL_SOCKET, SO_ERROR, &error, &size) < 0)
                error = errno;
        if (error == 0)
                return fd;
        (void)close(fd); /* never used */
        return -error;
}

static bool is_our_trouble(int r)
{
        return r == -EMFILE || r == -ENFILE || r == -ENOMEM || r == -ENOBUFS || r == -EINTR ||
               r == -EADDRNOTAVAIL || r == -EAFNOSUPPORT;
}

static struct result failure(const struct probe *p, int r)
{
        return result_of(is_our_trouble(r) ? RESULT_UNKNOWN : RESULT_CRITICAL, "%s: %s", p->subject,
                         strerror(-r));
}

/* An address that we cannot even try does not hide what another one has said. */
static int connect_to_any(const struct addrinfo *list, struct instant deadline)
{
        int fd = -EADDRNOTAVAIL;

        for (const struct addrinfo *a = list; a && fd < 0; a = a->ai_next) {
                int r = connect_to(a, deadline);

                if (is_our_trouble(fd) || !is_our_trouble(r))
                        fd = r;
        }
        return fd;
}

static struct result ask(const struct probe *p, int fd, const char *request,
                         struct instant deadline)
{
        char answer[ANSWER_MAX + 1] = "";
        size_t n = 0;

        /* The buffer of a new socket has room for all of it. */
        if (send(fd, request, strlen(request), MSG_NOSIGNAL) < 0)
                return failure(p, -errno);
        while (n < ANSWER_MAX && !memchr(answer, '\n', n)) {
                int r = wait_until(fd, POLLIN, deadline);
                ssize_t got;

                if (r < 0)
                        return failure(p, r);
                got = recv(fd, answer + n, ANSWER_MAX - n, 0);
                if (got < 0)
                        return failure(p, -errno);
                if (got == 0)
                        break;
                n += (size_t)got;
        }
        return result_of_http(answer);
}

/* Without a @request the connection is enough. */
static struct result visit(const struct probe *p, const struct contact *server, const char *request)
{
        const struct addrinfo hints = { .ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICSERV };
        char address[ADDRESS_SIZE], port[sizeof("65535")];
        const char *host = server->host[0] ? server->host : address;
        struct instant deadline;
        struct addrinfo *list;
        struct result result;
        int fd, r;

        if (!server->host[0])
                address_print(&server->endpoint.address, address, sizeof(address));
        (void)snprintf(port, sizeof(port), "%u", server->endpoint.port); /* fits */
        r = getaddrinfo(host, port, &hints, &list);
        if (r != 0)
                return result_of(RESULT_UNKNOWN, "cannot look up %s: %s", host, gai_strerror(r));
        deadline = instant_after(clock_now(),
                                 p->timeout); /* a slow resolver is not the server's fault */
        fd = connect_to_any(list, deadline);
        freeaddrinfo(list);
        if (fd < 0)
                return failure(p, fd);
        result = request ? ask(p, fd, request, deadline)
                         : result_of(RESULT_OK, "%s accepts connections", p->subject);
        (void)close(fd); /* we know what we wanted to */
        return result;
}

struct result probe_tcp(const struct probe *p)
{
        struct contact server;

        (void)contact_parse(p->subject, 0, &server); /* the configuration was checked */
        return visit(p, &server, NULL);
}

struct result probe_http(const struct probe *p)
{
        char request[2 * CONF_VALUE_MAX];
        struct conf_url url;

        (void)conf_url_parse(p->subject, &url); /* as above */
        (void)snprintf(
                request, sizeof(request),
                "GET %s HTTP/1.1\r\nHost: %s\r\nUser-Agent: failoverd\r\nConnection: close\r\n\r\n",
                url.path, url.host); /* fits */
        return visit(p, &url.server, request);
}
