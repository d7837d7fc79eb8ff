/* Answers: their heads, their bodies, and those that come in parts. */
#include <assert.h>
#include <string.h>
#include <time.h>

#include "daemon/http/internal.h"
#include "system/clock.h"

#define KEEP_ANSWER_MAX (256 * 1024) /* bytes of the one buffer that answers are made in */

static struct connection *connection_of(struct http_request *r)
{
        return (struct connection *)r; /* it is its first member */
}

static void put_number(struct buffer *b, uint64_t n, unsigned base)
{
        char digits[24];
        size_t i = sizeof(digits);

        do
                digits[--i] = "0123456789abcdef"[n % base];
        while ((n /= base) > 0);
        buffer_put(b, digits + i, sizeof(digits) - i);
}

const char *http_phrase(int status)
{
        /* clang-format off */
        static const struct {
                int status;
                const char *phrase;
        } phrases[] = {
                { 200, "OK" },                   { 201, "Created" },
                { 202, "Accepted" },             { 204, "No Content" },
                { 301, "Moved Permanently" },    { 400, "Bad Request" },
                { 401, "Unauthorized" },         { 403, "Forbidden" },
                { 404, "Not Found" },            { 405, "Method Not Allowed" },
                { 409, "Conflict" },             { 410, "Gone" },
                { 412, "Precondition Failed" },  { 413, "Request Entity Too Large" },
                { 414, "Request URI Too Long" }, { 415, "Unsupported Media Type" },
                { 431, "Request Header Fields Too Large" },
                { 500, "Internal Server Error" },
                { 501, "Not Implemented" },      { 503, "Service Unavailable" },
                { 505, "HTTP Version Not Supported" },
        };
        /* clang-format on */

        for (size_t i = 0; i < sizeof(phrases) / sizeof(phrases[0]); i++) {
                if (phrases[i].status == status)
                        return phrases[i].phrase;
        }
        return "Unknown";
}

/* The date as HTTP writes it, made once a second. */
static const char *date_of(struct http *h)
{
        uint64_t second = clock_wall() / USEC_PER_SEC;
        time_t t = (time_t)second;
        struct tm tm;

        if (second != h->date_second && gmtime_r(&t, &tm)) {
                (void)strftime(h->date, sizeof(h->date), "%a, %d %b %Y %H:%M:%S GMT", &tm);
                h->date_second = second;
        }
        return h->date;
}

static void put_header(struct buffer *b, const char *name, const char *value)
{
        buffer_put_text(b, name);
        buffer_put(b, ": ", 2);
        buffer_put_text(b, value);
        buffer_put(b, "\r\n", 2);
}

void http_header(struct http_request *r, const char *name, const char *value)
{
        put_header(&r->headers, name, value);
}

void http_header_u64(struct http_request *r, const char *name, uint64_t value)
{
        buffer_put_text(&r->headers, name);
        buffer_put(&r->headers, ": ", 2);
        put_number(&r->headers, value, 10);
        buffer_put(&r->headers, "\r\n", 2);
}

/* Everything but what says where the body ends, and the empty line. */
static void put_head(struct connection *c, struct buffer *b, int status, const char *content_type)
{
        struct http_request *r = &c->request;

        buffer_put_text(b, r->minor == 0 ? "HTTP/1.0 " : "HTTP/1.1 ");
        put_number(b, (uint64_t)status, 10);
        buffer_put(b, " ", 1);
        buffer_put_text(b, http_phrase(status));
        buffer_put(b, "\r\n", 2);
        buffer_put(b, r->headers.bytes, r->headers.n);
        if (content_type && status != HTTP_NOCONTENT)
                put_header(b, "Content-Type", content_type);
        put_header(b, "Date", date_of(c->http));
        if (r->wants_close)
                buffer_put_text(b, "Connection: close\r\n");
        else if (r->minor == 0)
                buffer_put_text(b, "Connection: keep-alive\r\n");
}

/* The buffer for the next answer. */
static struct buffer *new_answer(struct http *h)
{
        buffer_clear(&h->answer);
        release_if_empty(&h->answer, KEEP_ANSWER_MAX);
        return &h->answer;
}

/* The request has its answer: its connection is free for the next one. */
static void end_request(struct connection *c, int status, const void *body, size_t n)
{
        struct http_request *r = &c->request;

        if (r->ended)
                r->ended(r, status, body, n);
        r->ended = NULL;
        c->is_busy = false;
        c->is_closing |= r->wants_close;
        buffer_clear(&r->headers);
        r->gone = NULL;
        turn_forget(c);
        c->since = clock_now();
        if (c->is_processing)
                return;
        connection_settle(c);
        if (c->in.n > 0 || c->is_throttled || c->has_ended || c->is_closing)
                connection_look_later(c);
}

void http_reply(struct http_request *r, int status, const char *content_type, const void *body,
                size_t n)
{
        struct connection *c = connection_of(r);
        struct buffer *b = new_answer(c->http);

        assert(c->is_busy && !r->is_streaming);
        put_head(c, b, status, content_type);
        if (status != HTTP_NOCONTENT) {
                buffer_put_text(b, "Content-Length: ");
                put_number(b, n, 10);
                buffer_put(b, "\r\n", 2);
        }
        buffer_put(b, "\r\n", 2);
        if (r->method != HTTP_HEAD && status != HTTP_NOCONTENT)
                buffer_put(b, body, n);
        connection_send(c, b->bytes, b->n);
        end_request(c, status, body, n);
}

/* HTTP/1.0 knows no chunks: there the end of the connection is the end of the answer. */
static void put_stream_head(struct connection *c, struct buffer *b, const char *content_type)
{
        struct http_request *r = &c->request;

        r->wants_close |= r->minor == 0;
        r->is_streaming = true;
        put_head(c, b, HTTP_OK, content_type);
        if (r->minor > 0)
                buffer_put_text(b, "Transfer-Encoding: chunked\r\n");
        buffer_put(b, "\r\n", 2);
}

static void put_part(struct connection *c, struct buffer *b, const void *part, size_t n)
{
        bool is_chunk = c->request.minor > 0;

        if (n == 0)
                return;
        if (is_chunk) {
                put_number(b, n, 16);
                buffer_put(b, "\r\n", 2);
        }
        buffer_put(b, part, n);
        if (is_chunk)
                buffer_put(b, "\r\n", 2);
}

void http_stream_begin(struct http_request *r, const char *content_type)
{
        struct connection *c = connection_of(r);
        struct buffer *b = new_answer(c->http);

        put_stream_head(c, b, content_type);
        connection_send(c, b->bytes, b->n);
}

void http_stream_send(struct http_request *r, const void *part, size_t n)
{
        struct connection *c = connection_of(r);
        struct buffer *b = new_answer(c->http);

        if (c->out.n - c->n_out > HTTP_STREAM_MAX) {
                connection_die(c);
                return;
        }
        put_part(c, b, part, n);
        connection_send(c, b->bytes, b->n);
}

void http_stream_end(struct http_request *r, const char *content_type, const void *part, size_t n)
{
        struct connection *c = connection_of(r);
        struct buffer *b = new_answer(c->http);

        if (!r->is_streaming)
                put_stream_head(c, b, content_type);
        put_part(c, b, part, n);
        if (r->minor > 0)
                buffer_put_text(b, "0\r\n\r\n");
        connection_send(c, b->bytes, b->n);
        end_request(c, HTTP_OK, part, n);
}

void http_stream_cut(struct http_request *r)
{
        connection_die(connection_of(r));
}

void http_on_gone(struct http_request *r, void (*gone)(struct http_request *r), void *userdata,
                  bool ends_with_client)
{
        r->gone = gone;
        r->userdata = userdata;
        r->ends_with_client = ends_with_client;
        if (ends_with_client && connection_of(r)->has_ended)
                connection_die(connection_of(r));
}
