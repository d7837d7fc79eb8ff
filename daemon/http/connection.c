/* One connection: what is sent, and the requests in what is received. */
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>
#include <sys/socket.h>

#include <utlist.h>

#include "daemon/http/internal.h"
#include "system/clock.h"

#define FORM_TYPE "application/x-www-form-urlencoded"
#define TEXT_TYPE "text/plain; charset=utf-8"

static void process(struct connection *c);

bool connection_is_sending(const struct connection *c)
{
        return c->out.n > c->n_out;
}

bool connection_is_receiving(const struct connection *c)
{
        return !c->is_busy && c->in.n > 0;
}

/* Output. */

void connection_look_later(struct connection *c)
{
        if (c->is_due)
                return;
        c->is_due = true;
        DL_APPEND2(c->http->due, c, prev_due, next_due);
        loop_timer_trigger(&c->http->due_event);
}

void connection_die(struct connection *c)
{
        c->is_dead = true;
        connection_look_later(c);
}

void release_if_empty(struct buffer *b, size_t keep)
{
        if (b->n == 0 && b->n_max > keep)
                buffer_done(b);
}

static void keep_unsent(struct connection *c, const uint8_t *bytes, size_t n)
{
        struct http *h = c->http;

        if (h->n_output + n > HTTP_OUTPUT_MAX) {
                connection_die(c);
                return;
        }
        if (!connection_is_sending(c)) {
                connection_wait(c);
                if (event_add(c->writable, NULL) < 0)
                        connection_die(c);
        }
        buffer_put(&c->out, bytes, n);
        h->n_output += n;
}

void connection_write(struct connection *c, const uint8_t *bytes, size_t n)
{
        ssize_t sent = 0;

        if (c->is_dead)
                return;
        if (!connection_is_sending(c)) {
                sent = send(c->fd, bytes, n, MSG_NOSIGNAL | MSG_DONTWAIT);
                if (sent < 0 && errno != EAGAIN && errno != EINTR) {
                        connection_die(c);
                        return;
                }
                if (sent < 0)
                        sent = 0;
        }
        if ((size_t)sent < n)
                keep_unsent(c, bytes + sent, n - (size_t)sent);
}

void connection_send(struct connection *c, const uint8_t *bytes, size_t n)
{
        if (c->session)
                encryption_send(c, bytes, n);
        else
                connection_write(c, bytes, n);
}

void connection_drop_output(struct connection *c)
{
        c->http->n_output -= c->out.n - c->n_out;
        c->n_out = 0;
        buffer_clear(&c->out);
        release_if_empty(&c->out, KEEP_MAX);
}

void connection_writable(evutil_socket_t fd, short what, void *userdata)
{
        struct connection *c = userdata;
        ssize_t n;

        (void)fd;
        (void)what;
        if (share_is_over(c->http))
                return;
        n = send(c->fd, c->out.bytes + c->n_out, c->out.n - c->n_out, MSG_NOSIGNAL | MSG_DONTWAIT);
        if (n < 0 && (errno == EAGAIN || errno == EINTR))
                return;
        if (n < 0) {
                connection_close(c);
                return;
        }
        c->n_out += (size_t)n;
        c->http->n_output -= (size_t)n;
        c->since = clock_now();
        connection_settle(c);
        if (connection_is_sending(c))
                return;
        (void)event_del(c->writable); /* fails only for an event that was never set up */
        connection_drop_output(c);
        turn_wait(c);
        process(c);
}

/* Requests. */

static void take_body(struct http_request *r, const struct http_parser *p, char *bytes)
{
        size_t n = r->content_type ? strcspn(r->content_type, "; \t") : 0;

        if (r->method != HTTP_PUT && r->method != HTTP_POST)
                return;
        r->body = bytes + p->body;
        r->n_body = p->n_body;
        if (r->content_type && n == 0)
                r->is_form_malformed = true;
        if (n != strlen(FORM_TYPE) || strncasecmp(r->content_type, FORM_TYPE, n) != 0)
                return;
        r->form = bytes + p->body;
        r->n_form = p->n_body;
}

/* The byte behind a body may belong to the next request: a NUL stands there during the call only. */
static void serve(struct connection *c, char *bytes)
{
        const struct http_parser *p = &c->parser;
        size_t end = p->body + p->n_body;
        char empty[] = "", saved = bytes[end];

        c->request = (struct http_request){
                .method = p->method,
                .path = bytes + p->path,
                .query = p->query ? bytes + p->query : empty,
                .authorization = p->authorization ? bytes + p->authorization : NULL,
                .from = c->from,
                .fd = c->fd,
                .content_type = p->content_type ? bytes + p->content_type : NULL,
                .is_local = c->is_local,
                .is_from_page = p->is_from_page,
                .is_from_own_page = p->is_from_own_page,
                .headers = c->request.headers,
                .minor = p->minor,
                .wants_close = p->wants_close,
        };
        take_body(&c->request, p, bytes);
        c->parser = (struct http_parser){ 0 };
        c->was_continued = false;
        c->is_busy = true;
        bytes[end] = '\0';
        c->http->handler(c->http->userdata, &c->request);
        bytes[end] = saved;
}

/* Answers what cannot be understood, after which the rest means nothing. */
static void refuse(struct connection *c, int status)
{
        const char *phrase = http_phrase(status);
        char text[64];

        c->request.method = HTTP_GET;
        c->request.minor = 1;
        c->request.wants_close = true;
        c->request.is_streaming = false;
        c->is_busy = true;
        (void)snprintf(text, sizeof(text), "%d %s\n", status, phrase);
        http_reply(&c->request, status, TEXT_TYPE, text, strlen(text));
}

/*
 * Serves the requests that are whole in the @n bytes, until one has to wait for its answer. Returns
 * how many bytes were used; @n is smaller then by what was dropped from behind.
 */
static size_t serve_all(struct connection *c, char *bytes, size_t *n)
{
        size_t used = 0;

        while (*n > used && !c->is_busy && !c->is_dead && !c->is_closing &&
               !connection_is_sending(c)) {
                size_t left = *n - used, at;
                enum http_progress progress = http_parse(&c->parser, bytes + used, &left);

                *n = used + left;
                if (progress == HTTP_MORE)
                        break;
                if (progress == HTTP_BAD) {
                        refuse(c, c->parser.status);
                        return *n;
                }
                at = c->parser.at;
                serve(c, bytes + used);
                used += at;
        }
        return used;
}

static void send_continue(struct connection *c)
{
        static const char text[] = "HTTP/1.1 100 Continue\r\n\r\n";

        if (c->was_continued || c->is_busy || c->in.n == 0 ||
            !http_parser_waits(&c->parser, c->in.n))
                return;
        c->was_continued = true;
        connection_send(c, (const uint8_t *)text, strlen(text));
}

/* Keeps @n bytes of input, with one byte of room behind them. */
static void keep_input(struct connection *c, const char *bytes, size_t n)
{
        if (n == 0)
                return;
        if (c->in.n == 0 && !c->is_busy)
                connection_wait(c);
        c->http->n_input += n;
        buffer_put(&c->in, bytes, n);
        buffer_put_u8(&c->in, '\0');
        c->in.n--;
}

static void drop_input(struct connection *c, size_t n)
{
        c->http->n_input -= n;
        c->in.n -= n;
        if (c->in.n > 0)
                memmove(c->in.bytes, c->in.bytes + n, c->in.n);
        release_if_empty(&c->in, KEEP_MAX);
}

static void limit_input(struct connection *c)
{
        if (c->http->n_input > HTTP_INPUT_MAX && connection_is_receiving(c)) {
                drop_input(c, c->in.n);
                refuse(c, HTTP_SERVUNAVAIL);
        }
        if (connection_is_receiving(c))
                http_sweep(c->http);
        if ((c->is_busy || connection_is_sending(c)) && c->in.n >= HTTP_AHEAD_MAX &&
            !c->is_throttled) {
                c->is_throttled = true;
                (void)event_del(c->readable); /* fails only for an event that was never set up */
        }
}

/* Goes through what is kept. */
static void serve_kept(struct connection *c)
{
        size_t n = c->in.n, used;

        used = serve_all(c, (char *)c->in.bytes, &n);
        c->http->n_input -= c->in.n - n;
        c->in.n = n;
        drop_input(c, used);
        if (used > 0 && c->in.n > 0)
                connection_wait(c);
}

/* Ends the connection by itself if there is nothing left for it to do; whether it did. */
static bool close_if_over(struct connection *c)
{
        if (c->is_dead) {
                connection_close(c);
                return true;
        }
        if (c->is_busy || connection_is_sending(c) || c->is_lingering)
                return false;
        if (c->has_ended) { /* a request that is not whole is dropped with it */
                connection_close(c);
                return true;
        }
        if (!c->is_closing)
                return false;
        encryption_end(c);
        if (connection_is_sending(c))
                return false;
        /* Closed at once with input unread, the kernel would throw the answer away, too. */
        drop_input(c, c->in.n);
        c->is_lingering = true;
        connection_wait(c);
        if (shutdown(c->fd, SHUT_WR) == 0)
                return false;
        connection_close(c);
        return true;
}

static void settle_or_close(struct connection *c)
{
        if (!close_if_over(c))
                connection_settle(c);
}

static void read_again(struct connection *c)
{
        if (!c->is_throttled || c->is_busy || connection_is_sending(c))
                return;
        c->is_throttled = false;
        if (!c->has_ended && event_add(c->readable, NULL) < 0)
                c->is_dead = true;
}

/* After anything that may let it get on: an answer, output that was sent, an end. May free @c. */
static void process(struct connection *c)
{
        if (!c->is_lingering) {
                c->is_processing = true;
                serve_kept(c);
                c->is_processing = false;
                read_again(c);
                send_continue(c);
                limit_input(c);
        }
        settle_or_close(c);
}

void connections_look(void *userdata)
{
        struct http *h = userdata;
        struct connection *last = h->due ? h->due->prev_due : NULL;
        bool is_last = false;

        while (h->due && !is_last) {
                struct connection *c = h->due;

                is_last = c == last;
                DL_DELETE2(h->due, c, prev_due, next_due);
                c->is_due = false;
                process(c);
        }
        if (h->due)
                loop_timer_trigger(&h->due_event);
}

/* Input. */

static void received(struct connection *c, char *bytes, size_t n)
{
        size_t used = 0;

        encryption_detect(c, (uint8_t)bytes[0]);
        if (c->session)
                bytes = encryption_receive(c, bytes, &n);
        if (c->in.n > 0 || c->is_busy || connection_is_sending(c)) {
                keep_input(c, bytes, n);
                process(c);
                return;
        }
        c->is_processing = true;
        used = serve_all(c, bytes, &n);
        c->is_processing = false;
        if (!c->is_dead && !c->is_closing)
                keep_input(c, bytes + used, n - used);
        send_continue(c);
        limit_input(c);
        settle_or_close(c);
}

static void input_ended(struct connection *c)
{
        (void)event_del(c->readable); /* as above */
        c->has_ended = true;
        if (c->is_lingering || (c->is_busy && c->request.ends_with_client))
                c->is_dead = true;
        process(c);
}

void connection_read(struct connection *c)
{
        struct http *h = c->http;
        ssize_t n = recv(c->fd, h->scratch, HTTP_READ_MAX, MSG_DONTWAIT);

        if (n < 0 && (errno == EAGAIN || errno == EINTR))
                return;
        if (n < 0)
                connection_close(c);
        else if (n == 0)
                input_ended(c);
        else if (!c->is_lingering)
                received(c, h->scratch, (size_t)n);
}

void connection_readable(evutil_socket_t fd, short what, void *userdata)
{
        struct connection *c = userdata;

        (void)fd;
        (void)what;
        if (!share_is_over(c->http))
                connection_read(c);
}
