/*
 * TLS on the port that also serves the clear: the first byte tells. Limits on connections, input
 * and output count as without it; handshakes have their own.
 */
#include <sys/socket.h>
#include <utlist.h>

#include "daemon/base/sockaddr.h"
#include "daemon/http/internal.h"

enum { WIRE_KEEP_MAX = 256 * 1024 }; /* bytes of the buffer for records that are worth keeping */

static const struct connection *connection_of(const struct http_request *r)
{
        return (const struct connection *)r; /* it is its first member */
}

void http_use_tls(struct http *h, struct tls *tls)
{
        h->tls = tls;
}

bool http_is_encrypted(const struct http_request *r)
{
        return connection_of(r)->session != NULL;
}

const char *http_client_name(const struct http_request *r)
{
        return http_is_encrypted(r) ? tls_session_name(connection_of(r)->session) : NULL;
}

const char *http_client_member(const struct http_request *r)
{
        return http_is_encrypted(r) ? tls_session_member(connection_of(r)->session) : NULL;
}

struct address http_client_address(const struct http_request *r)
{
        struct sockaddr_storage from = { .ss_family = AF_INET };
        socklen_t n = sizeof(from);

        /* Who has gone already is 0.0.0.0. */
        (void)getpeername(connection_of(r)->fd, (struct sockaddr *)&from, &n);
        return sockaddr_get(&from).address;
}

/* Handshakes. */

void handshake_refuse(struct connection *c, const char *why)
{
        const struct tls_party who = { .side = TLS_FROM_CLIENT,
                                       .address = http_client_address(&c->request) };

        tls_refuse_connection(c->http->tls, TLS_REFUSED_LIMIT, &who, why);
        connection_close(c);
}

static void handshake_begin(struct connection *c)
{
        const struct address from = http_client_address(&c->request);
        struct http *h = c->http;

        if (h->n_shaking == HTTP_HANDSHAKES_MAX)
                handshake_refuse(h->shaking, "too many handshakes are under way");
        c->session = tls_session_new(h->tls, TLS_FROM_CLIENT, &from);
        c->is_shaking = true;
        DL_APPEND2(h->shaking, c, prev_shaking, next_shaking);
        h->n_shaking++;
        connection_wait(c);
}

static void handshake_end(struct connection *c)
{
        if (!c->is_shaking)
                return;
        c->is_shaking = false;
        DL_DELETE2(c->http->shaking, c, prev_shaking, next_shaking);
        c->http->n_shaking--;
}

void encryption_detect(struct connection *c, uint8_t first)
{
        if (!c->has_spoken && first == TLS_FIRST_BYTE && tls_is_ready(c->http->tls))
                handshake_begin(c);
        c->has_spoken = true;
}

void encryption_done(struct connection *c)
{
        handshake_end(c);
        tls_session_free(c->session);
}

/* Records. */

static void send_records(struct connection *c)
{
        struct buffer *wire = &c->http->records.wire;

        if (wire->n > 0)
                connection_write(c, wire->bytes, wire->n);
        buffer_clear(wire);
        release_if_empty(wire, WIRE_KEEP_MAX);
}

char *encryption_receive(struct connection *c, const char *bytes, size_t *n)
{
        struct buffer *plain = &c->http->records.plain;
        int r = tls_session_receive(c->session, bytes, *n, &c->http->records);

        send_records(c);
        if (r < 0 || tls_session_is_open(c->session))
                handshake_end(c);
        if (r == -ESHUTDOWN) {
                (void)shutdown(c->fd, SHUT_RD); /* the next read finds the end, or the error */
        } else if (r < 0) {
                buffer_clear(plain);
                c->is_closing = true; /* in good order, so that the client reads why */
                c->is_dead |= c->is_busy;
        }
        *n = plain->n;
        buffer_put_u8(plain, '\0');
        return (char *)plain->bytes;
}

void encryption_send(struct connection *c, const uint8_t *bytes, size_t n)
{
        if (tls_session_send(c->session, bytes, n, &c->http->records.wire) < 0)
                connection_die(c);
        send_records(c);
}

void encryption_end(struct connection *c)
{
        if (!c->session)
                return;
        tls_session_end(c->session, &c->http->records.wire);
        send_records(c);
}
