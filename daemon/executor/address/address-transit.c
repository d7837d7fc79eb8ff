/*
 * A client that connects while no node has the virtual IP would wait a second or more for TCP to
 * repeat its request. The request still arrives at the previous master, which keeps it, and passes it
 * on when the address is announced. Whatever fails here only leaves clients to TCP.
 * docs/design/addresses.md has the reasons.
 */
#include <sys/socket.h>

#include "daemon/executor/address/address-slot.h"
#include "netlink/firewall.h"
#include "system/close.h"
#include "system/io.h"

#define KEEP_MAX (60 * USEC_PER_SEC) /* without an announcement */
#define LINGER (2 * USEC_PER_SEC) /* after one, for neighbors that are slow to follow it */

enum {
        MEMORY_MAX = 4 << 20, /* bytes for one address: some thousand requests */
        MEMORY_TOTAL_MAX = 64 << 20,
};

/* The sockets. */

static void stop_hearing(struct event **e)
{
        int fd = *e ? event_get_fd(*e) : -1;

        if (fd < 0)
                return;
        event_free(TAKE_PTR(*e));
        close_aside(fd); /* no deadline can afford the wait */
}

static struct event *new_event(struct address_slot *a, int fd, event_callback_fn callback)
{
        if (fd < 0)
                return NULL;
        return event_new(a->service->executor->base, fd, EV_READ | EV_PERSIST, callback, a);
}

static size_t memory_share(const struct executor *x)
{
        size_t n = 0;

        for (size_t i = 0; i < x->n_services; i++)
                n += x->services[i].addresses.n;
        return n > MEMORY_TOTAL_MAX / MEMORY_MAX ? MEMORY_TOTAL_MAX / n : MEMORY_MAX;
}

/* The source of this machine's connections to @vip, while that is elsewhere. Sends nothing. */
static struct address own_source(const struct address *vip)
{
        _cleanup_(closep) int fd = socket(vip->family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
        struct sockaddr_in6 v6 = { .sin6_family = AF_INET6, .sin6_addr = vip->v6 };
        struct sockaddr_in v4 = { .sin_family = AF_INET, .sin_addr = vip->v4 };
        bool is_v4 = vip->family == AF_INET;
        struct sockaddr *name = is_v4 ? (struct sockaddr *)&v4 : (struct sockaddr *)&v6;
        socklen_t size = is_v4 ? sizeof(v4) : sizeof(v6);

        if (fd < 0 || connect(fd, name, size) < 0 || getsockname(fd, name, &size) < 0)
                return *vip;
        return is_v4 ? (struct address){ .family = AF_INET, .v4 = v4.sin_addr }
                     : (struct address){ .family = AF_INET6, .v6 = v6.sin6_addr };
}

/* The events. */

static void end(void *userdata)
{
        struct transit *t = &((struct address_slot *)userdata)->transit;

        stop_hearing(&t->requests);
        stop_hearing(&t->announcements);
        loop_timer_stop(&t->timer);
        t->state = TRANSIT_NONE;
}

static void on_requests(evutil_socket_t fd, short what, void *userdata)
{
        const struct transit *t = &((struct address_slot *)userdata)->transit;

        (void)what;
        if (t->state == TRANSIT_HERE)
                requests_loop_back(fd, &t->filter);
        else
                requests_forward(fd, &t->filter, t->mac);
}

/* Until now, the requests have stayed in their socket. */
static void pass_on(struct transit *t, enum transit_state state)
{
        t->state = state;
        (void)event_add(t->requests, NULL); /* or they stay there */
        loop_timer_start(&t->timer, LINGER);
}

static void on_announcement(evutil_socket_t fd, short what, void *userdata)
{
        struct transit *t = &((struct address_slot *)userdata)->transit;

        (void)what;
        if (announcements_next(fd, t->mac) && t->state == TRANSIT_AWAY)
                pass_on(t, TRANSIT_ELSEWHERE);
}

/* Returns whether requests from @from are kept now. */
static bool begin(struct address_slot *a, enum transit_state state, struct address from)
{
        struct transit *t = &a->transit;

        end(a);
        if (!a->has_neighbours || a->ifindex == 0)
                return false;
        t->filter = (struct request_filter){ a->ifindex, .to = a->vip.address, .from = from };
        t->requests = new_event(a, requests_open(&t->filter, memory_share(a->service->executor)),
                                on_requests);
        if (!t->requests)
                return false;
        t->state = state;
        loop_timer_start(&t->timer, KEEP_MAX);
        return true;
}

void transit_leave(struct address_slot *a)
{
        struct transit *t = &a->transit;

        if (t->state == TRANSIT_AWAY || !begin(a, TRANSIT_AWAY, (struct address){ 0 }))
                return;
        t->announcements = new_event(a, announcements_open(&t->filter), on_announcement);
        if (!t->announcements || event_add(t->announcements, NULL) < 0)
                end(a);
        /* The requests of this machine's clients then wait in the kernel for the announcement. */
        (void)netlink_neighbour_forget(slot_netlink(a), &a->vip.address, a->ifindex);
}

/*
 * The previous master also passes on the requests of this machine's clients, but the kernel drops
 * a packet from outside that has one of its own addresses as the source. So those are looped back.
 *
 * If the address returns, so are all that we have kept. But a firewall would take them for local
 * traffic, and admit clients that it is meant to keep out.
 */
void transit_expect(struct address_slot *a)
{
        struct transit *t = &a->transit;
        struct address own = own_source(&a->vip.address);

        if (t->state != TRANSIT_AWAY || netlink_has_firewall(a->service->executor->gates.filter)) {
                (void)begin(a, TRANSIT_EXPECTED, own);
                return;
        }
        stop_hearing(&t->announcements);
        t->filter.from = own;
        t->state = TRANSIT_EXPECTED;
}

void transit_arrive(struct address_slot *a)
{
        struct transit *t = &a->transit;

        if (t->state != TRANSIT_EXPECTED)
                return;
        (void)netlink_routes_renew(slot_netlink(a), &a->vip.address, a->ifindex);
        if (requests_select(event_get_fd(t->requests), &t->filter) < 0)
                end(a);
        else
                pass_on(t, TRANSIT_HERE);
}

void transit_init(struct address_slot *a)
{
        loop_timer_init(&a->transit.timer, a->service->executor->base, end, a);
}

void transit_done(struct address_slot *a)
{
        end(a);
        loop_timer_done(&a->transit.timer);
}
