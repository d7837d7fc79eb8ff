/* Sockets that wait for their address, and tries until a port is free. */
#include "daemon/base/port.h"

#include <assert.h>
#include <errno.h>
#include <netinet/in.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "daemon/base/journal.h"
#include "daemon/base/sockaddr.h"
#include "election/base/memory.h"
#include "election/base/names.h"
#include "system/loop.h"

enum {
        AGAIN_USEC = 200000, /* between two tries */
        TRIES_QUIET = 5, /* a predecessor may need a moment to end */
};

struct port {
        struct port_config config;
        int fd; /* -1: it could not be opened yet */
        struct event *readable;
        struct loop_timer again;
        unsigned n_tries;
        bool is_deaf;
};

static void complain(const struct port *p, int error)
{
        char at[ADDRESS_SIZE];

        endpoint_print(&p->config.at, at, sizeof(at));
        if (error == -EADDRINUSE)
                (void)log_error(
                        0,
                        "another program uses port %s, which is needed for %s; \"ss -lntup\" "
                        "shows which. Waiting until it is free",
                        at, p->config.user);
        else
                (void)log_error(error, "cannot listen at %s for %s yet, trying again", at,
                                p->config.user);
}

static void say_success(const struct port *p)
{
        char at[ADDRESS_SIZE];

        endpoint_print(&p->config.at, at, sizeof(at));
        log_info("listening at %s for %s", at, p->config.user);
}

static void try(struct port *p)
{
        int fd = p->config.open(&p->config.at);

        p->n_tries++;
        if (fd < 0) {
                if (p->n_tries == TRIES_QUIET)
                        complain(p, fd);
                loop_timer_start(&p->again, AGAIN_USEC);
                return;
        }
        if (p->n_tries >= TRIES_QUIET)
                say_success(p);
        p->fd = fd;
        p->readable = event_new(event_get_base(p->again.event), fd, EV_READ | EV_PERSIST,
                                p->config.readable, p->config.userdata);
        assert(p->readable); /* fails only without memory */
        port_set_deaf(p, p->is_deaf);
}

static void on_again(void *userdata)
{
        try(userdata);
}

struct port *port_new(struct event_base *base, const struct port_config *config)
{
        struct port *p = must_alloc(1, sizeof(*p));

        *p = (struct port){ .config = *config, .fd = -1 };
        loop_timer_init(&p->again, base, on_again, p);
        try(p);
        return p;
}

void port_free(struct port *p)
{
        if (!p)
                return;
        if (p->readable)
                event_free(p->readable);
        loop_timer_done(&p->again);
        if (p->fd >= 0)
                (void)close(p->fd); /* nothing that was written waits in it */
        free(p);
}

int port_fd(const struct port *p)
{
        return p->fd;
}

void port_set_deaf(struct port *p, bool is_deaf)
{
        int r = 0;

        p->is_deaf = is_deaf;
        if (p->readable)
                r = is_deaf ? event_del(p->readable) : event_add(p->readable, NULL);
        assert(r == 0); /* fails only without memory */
}

int port_bind(int fd, const struct endpoint *at)
{
        bool is_v4 = at->address.family == AF_INET;
        struct sockaddr_storage address;
        socklen_t n = sockaddr_put(at, &address);
        const int yes = 1;

        if (setsockopt(fd, is_v4 ? IPPROTO_IP : IPPROTO_IPV6, is_v4 ? IP_FREEBIND : IPV6_FREEBIND,
                       &yes, sizeof(yes)) < 0 ||
            bind(fd, (const struct sockaddr *)&address, n) < 0)
                return -errno;
        return 0;
}
