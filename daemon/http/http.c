/* The HTTP server under the API: connections that come, and those that take too long. */
#include "daemon/http/http.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

#include <event2/event.h>
#include <utlist.h>

#include "daemon/base/journal.h"
#include "daemon/base/port.h"
#include "daemon/http/internal.h"
#include "daemon/http/socket.h"
#include "election/base/memory.h"
#include "system/clock.h"

#define SWEEP_INTERVAL_SEC 1
#define ACCEPT_MAX 64 /* connections that are accepted before others get their turn */
#define ACCEPT_FULL_MAX 8 /* the same where each takes the place of another */
#define ACCEPT_TLS_MAX (2 * USEC_PER_MSEC) /* the same as a time, where each may cost a handshake */

/* Room. */

bool http_may_keep(const struct http_request *r)
{
        const struct connection *c = (const struct connection *)r; /* it is its first member */
        size_t max = c->http->connections_max;
        size_t room = max / 8 < HTTP_ROOM_MAX ? max / 8 + 1 : HTTP_ROOM_MAX;

        return c->http->n_kept + (c->is_local ? room / 2 : room) < max;
}

static void leave_list(struct connection *c)
{
        DL_DELETE(c->http->connections[c->state], c);
        c->http->n_kept -= c->state == CONNECTION_KEPT;
}

static void join_list(struct connection *c, enum connection_state state)
{
        c->state = state;
        DL_APPEND(c->http->connections[state], c);
        c->http->n_kept += state == CONNECTION_KEPT;
}

void connection_settle(struct connection *c)
{
        leave_list(c);
        if (c->is_busy)
                join_list(c, CONNECTION_KEPT);
        else if (connection_is_sending(c) || connection_is_receiving(c) || c->is_lingering ||
                 c->is_shaking)
                join_list(c, CONNECTION_MOVING);
        else
                join_list(c, CONNECTION_SILENT);
}

/* Who stands first there, if it has done nothing for so long. */
static struct connection *find_still(const struct http *h, enum connection_state state,
                                     unsigned seconds)
{
        struct connection *c = h->connections[state];

        if (!c || !instant_reached(instant_after(c->since, seconds * USEC_PER_SEC), clock_now()))
                return NULL;
        return c;
}

/*
 * Closes the connection that has been silent for longest, or else the one that has not got on for longest;
 * never one whose request waits for its answer. Whether there was one. Who has only just come may be about
 * to ask.
 */
static bool make_room(struct http *h)
{
        struct connection *c = find_still(h, CONNECTION_SILENT, HTTP_PATIENCE_SEC);

        if (!c)
                c = find_still(h, CONNECTION_MOVING, 0);
        if (!c)
                c = find_still(h, CONNECTION_SILENT, 0);
        if (!c)
                return false;
        connection_close(c);
        return true;
}

/* Times. */

/* Seconds that the connection may stay as it is; 0: for ever. */
static unsigned limit_of(const struct connection *c)
{
        if (c->is_lingering)
                return HTTP_LINGER_MAX_SEC;
        if (c->is_shaking)
                return HTTP_HANDSHAKE_MAX_SEC;
        if (connection_is_sending(c))
                return HTTP_SEND_MAX_SEC;
        if (connection_is_receiving(c))
                return HTTP_RECEIVE_MAX_SEC;
        return 0;
}

void http_sweep(struct http *h)
{
        if (!loop_timer_is_pending(&h->sweep))
                loop_timer_start(&h->sweep, SWEEP_INTERVAL_SEC * USEC_PER_SEC);
}

void connection_wait(struct connection *c)
{
        c->since = clock_now();
        http_sweep(c->http);
}

static void set_deaf(struct http *h, bool deaf)
{
        for (size_t i = 0; i < h->n_ports; i++)
                port_set_deaf(h->ports[i], deaf);
        h->is_deaf = deaf;
        if (deaf)
                http_sweep(h);
}

/* Closes those that have taken too long; whether others may. */
static bool sweep(struct http *h, enum connection_state state)
{
        struct instant now = clock_now();
        struct connection *c, *next;
        bool again = false;

        DL_FOREACH_SAFE(h->connections[state], c, next) {
                unsigned limit = limit_of(c);

                if (limit == 0 ||
                    !instant_reached(instant_after(c->since, limit * USEC_PER_SEC), now))
                        again |= limit > 0;
                else if (c->is_shaking)
                        handshake_refuse(c, "its handshake timed out");
                else
                        connection_close(c);
        }
        return again;
}

static void on_sweep(void *userdata)
{
        struct http *h = userdata;
        bool again;

        again = sweep(h, CONNECTION_MOVING);
        again |= sweep(h, CONNECTION_KEPT); /* readers of streams */
        if (h->is_deaf)
                set_deaf(h, false);
        if (again)
                http_sweep(h);
}

/* Connections. */

void connection_close(struct connection *c)
{
        struct http *h = c->http;

        if (c->is_busy && c->request.gone)
                c->request.gone(&c->request);
        if (c->request.ended)
                c->request.ended(&c->request, 0, NULL, 0);
        if (c->is_due)
                DL_DELETE2(h->due, c, prev_due, next_due);
        turn_forget(c);
        encryption_done(c);
        leave_list(c);
        h->n_connections--;
        connection_drop_output(c);
        h->n_input -= c->in.n;
        event_free(c->readable);
        event_free(c->writable);
        (void)close(c->fd); /* what was not sent is lost on purpose */
        buffer_done(&c->in);
        buffer_done(&c->out);
        buffer_done(&c->request.headers);
        free(c);
        if (h->is_deaf)
                set_deaf(h, false);
}

/* Takes @fd, on failure, too. */
static void begin_connection(struct http *h, int fd)
{
        struct connection *c = must_alloc(1, sizeof(*c));

        *c = (struct connection){ .http = h, .fd = fd };
        c->is_local = http_socket_is_local(fd, &c->from);
        c->since = clock_now();
        c->readable = event_new(h->base, fd, EV_READ | EV_PERSIST, connection_readable, c);
        c->writable = event_new(h->base, fd, EV_WRITE | EV_PERSIST, connection_writable, c);
        if (!c->readable || !c->writable || event_add(c->readable, NULL) < 0) {
                if (c->readable)
                        event_free(c->readable);
                if (c->writable)
                        event_free(c->writable);
                (void)close(fd); /* nothing was sent */
                free(c);
                return;
        }
        join_list(c, CONNECTION_SILENT);
        h->n_connections++;
        /* Most ask at once. So a check of health does not stand in line behind all other clients. */
        connection_read(c);
}

static bool is_passing_error(int error)
{
        return error == EAGAIN || error == EINTR || error == ECONNABORTED;
}

static bool is_shortage(int error)
{
        return error == EMFILE || error == ENFILE;
}

static void on_connection(evutil_socket_t listen_fd, short what, void *userdata)
{
        struct http *h = userdata;
        unsigned n_max = h->n_connections < h->connections_max ? ACCEPT_MAX : ACCEPT_FULL_MAX;
        struct instant end = instant_after(clock_now(), ACCEPT_TLS_MAX);

        (void)what;
        for (unsigned i = 0; i < n_max; i++) {
                int fd = accept4(listen_fd, NULL, NULL, SOCK_CLOEXEC | SOCK_NONBLOCK);
                int r = fd < 0 ? -errno : 0;

                if (r == 0) {
                        if (h->n_connections >= h->connections_max)
                                (void)make_room(h); /* there is one: not all may be kept */
                        begin_connection(h, fd);
                        if (tls_is_ready(h->tls) && instant_reached(end, clock_now()))
                                return;
                } else if (is_passing_error(-r)) {
                        return;
                } else if (!is_shortage(-r) || !make_room(h)) {
                        (void)log_warning(r, "cannot accept an API connection");
                        set_deaf(h, true); /* no busy loop while descriptors are short */
                        return;
                }
        }
}

/* Start and end. */

/* Raises the limit of descriptors if it can; log and members must never run short of them. */
static size_t allowed_connections(void)
{
        const rlim_t wanted = HTTP_CONNECTIONS_MAX + HTTP_DESCRIPTORS_LEFT;
        size_t allowed;
        struct rlimit l;

        if (getrlimit(RLIMIT_NOFILE, &l) < 0)
                return 1; /* cannot fail, but for a kernel that we do not know */
        if (l.rlim_cur < wanted) {
                l.rlim_cur = l.rlim_max < wanted ? l.rlim_max : wanted;
                (void)setrlimit(RLIMIT_NOFILE, &l); /* what is allowed is read again */
                if (getrlimit(RLIMIT_NOFILE, &l) < 0)
                        return 1;
        }
        if (l.rlim_cur >= wanted)
                return HTTP_CONNECTIONS_MAX;
        allowed = l.rlim_cur > HTTP_DESCRIPTORS_LEFT ? l.rlim_cur - HTTP_DESCRIPTORS_LEFT : 1;
        (void)log_warning(
                0, "only %zu clients can connect at a time: the limit of open files is %llu, not %llu",
                allowed, (unsigned long long)l.rlim_cur, (unsigned long long)wanted);
        return allowed;
}

static void add_port(struct http *h, const struct endpoint *at)
{
        const struct port_config config = { .at = *at,
                                            .user = "clients (api_port)",
                                            .open = http_socket_listen,
                                            .readable = on_connection,
                                            .userdata = h };

        h->ports[h->n_ports++] = port_new(h->base, &config);
}

struct http *http_new(struct event_base *base, const struct endpoint *at, size_t n,
                      http_handler *handler, void *userdata)
{
        struct http *h = must_alloc(1, sizeof(*h));

        h->base = base;
        h->handler = handler;
        h->userdata = userdata;
        h->connections_max = allowed_connections();
        loop_timer_init(&h->sweep, base, on_sweep, h);
        loop_timer_init(&h->due_event, base, connections_look, h);
        loop_timer_init(&h->turns, base, turns_give, h);
        loop_timer_init(&h->share_over, base, shares_begin, h);
        h->scratch = must_malloc(HTTP_READ_MAX + 1);
        for (size_t i = 0; i < n && i < HTTP_LISTENERS_MAX; i++)
                add_port(h, &at[i]);
        h->n_ports_first = h->n_ports;
        return h;
}

void http_listen_also(struct http *h, const struct endpoint *at, size_t n)
{
        while (h->n_ports > h->n_ports_first)
                port_free(h->ports[--h->n_ports]);
        for (size_t i = 0; i < n && i < HTTP_LISTENERS_MAX; i++)
                add_port(h, &at[i]);
}

void http_free(struct http *h)
{
        if (!h)
                return;
        for (size_t i = 0; i < h->n_ports; i++)
                port_free(h->ports[i]);
        h->n_ports = 0;
        for (size_t i = 0; i < CONNECTION_STATES; i++) {
                while (h->connections[i])
                        connection_close(h->connections[i]);
        }
        loop_timer_done(&h->sweep);
        loop_timer_done(&h->due_event);
        loop_timer_done(&h->turns);
        loop_timer_done(&h->share_over);
        buffer_done(&h->answer);
        tls_output_done(&h->records);
        free(h->scratch);
        free(h);
}
