/* A load balancer sends clients where its probe, TCP or HTTP, is answered. The port is open while the lease lasts. */
#include <event2/http.h>

#include "actions/cloud/provider.h"
#include "election/base/memory.h"
#include "system/clock.h"
#include "system/io.h"

enum { REQUEST_MAX = 8192, IDLE_SEC = 30 };

static void on_request(struct evhttp_request *request, void *userdata)
{
        const struct cloud *c = userdata;

        evhttp_send_reply(request,
                          lease_state_epoch(&c->lease_state, clock_now()) ? HTTP_OK
                                                                          : HTTP_SERVUNAVAIL,
                          NULL, NULL);
}

static int look(struct cloud *c)
{
        return c->probe ? HELD : cloud_say(c, NOT_HELD, "this node does not answer the probe");
}

static void drop(struct cloud *c)
{
        if (c->probe)
                evhttp_free(c->probe);
        c->probe = NULL;
}

/* A socket that does not listen yet, or a negative errno. */
static int bind_port(const struct cloud *c)
{
        const struct sockaddr_in v4 = { .sin_family = AF_INET,
                                        .sin_port = htons(c->settings.port) };
        const struct sockaddr_in6 v6 = { .sin6_family = AF_INET6,
                                         .sin6_port = htons(c->settings.port) };
        int family = c->settings.parsed_address.family;
        int fd = socket(family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
        int r = fd < 0 ? -1 : evutil_make_listen_socket_reuseable(fd);

        if (r == 0)
                r = family == AF_INET ? bind(fd, (const struct sockaddr *)&v4, sizeof(v4))
                                      : bind(fd, (const struct sockaddr *)&v6, sizeof(v6));
        if (r == 0)
                return fd;
        r = -errno;
        closep(&fd);
        return r;
}

static int fail(struct cloud *c, int r)
{
        return cloud_say(c, -EAGAIN, "cannot listen on port %u: %s", c->settings.port,
                         strerror(-r));
}

static int claim(struct cloud *c)
{
        int fd = bind_port(c);
        int r = fd < 0 ? fail(c, fd) : cloud_check(c, true);

        if (r == 0 && listen(fd, SOMAXCONN) < 0)
                r = fail(c, -errno);
        if (r < 0) {
                closep(&fd);
                return r;
        }
        c->probe = evhttp_new(c->base);
        if (!c->probe || evhttp_accept_socket(c->probe, fd) < 0)
                memory_end(0);
        evhttp_set_max_headers_size(c->probe, REQUEST_MAX);
        evhttp_set_max_body_size(c->probe, REQUEST_MAX);
        evhttp_set_timeout(c->probe, IDLE_SEC);
        evhttp_set_gencb(c->probe, on_request, c);
        return 0;
}

static int prove(struct cloud *c)
{
        int fd = bind_port(c);

        closep(&fd);
        if (fd == -EADDRINUSE && (c->probe || json_is_true(at(c->hello, "is_master"))))
                return cloud_say(c, 0, "port %u is in use, as it must be on the master",
                                 c->settings.port);
        if (fd >= 0)
                return cloud_say(c, 0, "port %u is free", c->settings.port);
        (void)fail(c, fd); /* for its words */
        return -EACCES;
}

const struct provider provider_azure_probe = {
        .name = "azure-probe",
        .look = look,
        .claim = claim,
        .prove = prove,
        .drop = drop,
};
