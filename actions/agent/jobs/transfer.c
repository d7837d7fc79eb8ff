/* Sockets that block, for jobs. A side that has vanished is noticed within a minute. */
#include "actions/agent/jobs/transfer.h"

#include <errno.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <openssl/ssl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/random.h>
#include <sys/socket.h>
#include <unistd.h>

#include "election/base/buffer.h"
#include "election/base/cleanup.h"
#include "election/base/try.h"
#include "system/io.h"

enum {
        HALF_SIZE = SECRET_SIZE / 2, /* without a NUL */
        HEAD_SIZE = 5, /* type and length */
        HELLO_SEC =
                5, /* for connecting, and for each half of the secret, unless the terms allow less */
        KEEPALIVE_SEC = 10,
        SILENCE_MSEC = 60 * 1000, /* of a side that takes nothing any more */
        WAIT_MSEC = 1000,
        TLS_MARK = 't', /* begins the secret of a listener that speaks TLS */
};

void transfer_spell_secret(const unsigned char bytes[static SECRET_SIZE / 2], bool offers_tls,
                           char ret[static SECRET_SIZE])
{
        for (size_t i = 0; i < HALF_SIZE; i++)
                snprintf(ret + 2 * i, 3, "%02x", bytes[i]);
        if (offers_tls)
                ret[0] = TLS_MARK;
}

int transfer_make_secret(bool offers_tls, char ret[static SECRET_SIZE])
{
        unsigned char bytes[HALF_SIZE];

        if (getrandom(bytes, sizeof(bytes), 0) < 0) /* up to 256 bytes come whole */
                return -errno;
        transfer_spell_secret(bytes, offers_tls, ret);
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

static int set_options(int fd, int silence_sec)
{
        static const struct {
                int level, name, value;
        } options[] = {
                { IPPROTO_TCP, TCP_NODELAY, 1 },
                { SOL_SOCKET, SO_KEEPALIVE, 1 },
                { IPPROTO_TCP, TCP_KEEPIDLE, KEEPALIVE_SEC },
                { IPPROTO_TCP, TCP_KEEPINTVL, KEEPALIVE_SEC },
                { IPPROTO_TCP, TCP_USER_TIMEOUT, SILENCE_MSEC },
        };

        (void)signal(SIGPIPE, SIG_IGN); /* cannot fail */
        for (size_t i = 0; i < sizeof(options) / sizeof(options[0]); i++)
                if (setsockopt(fd, options[i].level, options[i].name, &options[i].value,
                               sizeof(int)) < 0)
                        return -errno;
        return set_limit(fd, silence_sec > 0 ? silence_sec : HELLO_SEC);
}

static int begin_to_listen(int fd, const struct addrinfo *at)
{
        const int on = 1;

        if (setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on)) < 0 ||
            bind(fd, at->ai_addr, at->ai_addrlen) < 0 || listen(fd, SOMAXCONN) < 0)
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
static int open_socket(const char *address, unsigned port, bool listens, int silence_sec)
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
        r = fd < 0 ? -errno : set_options(fd, silence_sec);
        if (r == 0)
                r = listens ? begin_to_listen(fd, found) : connect_to(fd, found);
        freeaddrinfo(found);
        if (r == 0)
                return fd;
        if (fd >= 0)
                (void)close(fd); /* never used */
        return r;
}

int transfer_listen(const char *address, unsigned port)
{
        return open_socket(address, port, true, 0);
}

/* Between transfers nobody listens, so a refusal is the normal answer. */
int transfer_test_way(const char *address, unsigned port)
{
        _cleanup_(closep) int fd = open_socket(address, port, false, 0);

        return fd >= 0 || fd == -ECONNREFUSED ? 0 : fd;
}

static int receive_all(const struct transfer *t, void *ret, size_t n)
{
        for (char *at = ret; n > 0;) {
                ssize_t r = t->tls ? SSL_read(t->tls, at, (int)n) : recv(t->fd, at, n, 0);

                if (r <= 0)
                        return r < 0 && (errno == EAGAIN || errno == ETIMEDOUT) ? -ETIMEDOUT
                                                                                : -ECONNRESET;
                at += r;
                n -= (size_t)r;
        }
        return 0;
}

static int send_all(const struct transfer *t, const char *bytes, size_t n)
{
        if (!t->tls)
                return write_all(t->fd, bytes, n);
        return n == 0 || SSL_write(t->tls, bytes, (int)n) > 0 ? 0 : -ECONNRESET;
}

void transfer_done(struct transfer *t)
{
        SSL_free(t->tls);
        closep(&t->fd);
        *t = (struct transfer){ .fd = -1 };
}

/*
 * --- TLS 1.3 with the secret as its pre-shared key, so that it needs no certificate. The keys of
 * the session are ephemeral: whoever finds the secret in a log later cannot decrypt the copy.
 */

static unsigned give_key(SSL *tls, const char *identity, unsigned char *key, unsigned size)
{
        (void)identity;
        if (size < SECRET_SIZE - 1)
                return 0;
        memcpy(key, SSL_get_app_data(tls), SECRET_SIZE - 1);
        return SECRET_SIZE - 1;
}

static unsigned offer_key(SSL *tls, const char *hint, char *identity, unsigned identity_size,
                          unsigned char *key, unsigned size)
{
        snprintf(identity, identity_size, "failoverd");
        return give_key(tls, hint, key, size);
}

static bool begin_tls(struct transfer *t, char *secret, bool listens)
{
        SSL_CTX *context = SSL_CTX_new(TLS_method());

        t->tls = context ? SSL_new(context) : NULL;
        SSL_CTX_free(context);
        if (!t->tls || !SSL_set_min_proto_version(t->tls, TLS1_3_VERSION) ||
            !SSL_set_ciphersuites(t->tls, "TLS_AES_128_GCM_SHA256") ||
            !SSL_set_num_tickets(t->tls, 0) || !SSL_set_app_data(t->tls, secret) ||
            !SSL_set_fd(t->tls, t->fd))
                return false;
        if (listens) {
                SSL_set_psk_server_callback(t->tls, give_key);
                return SSL_accept(t->tls) == 1;
        }
        SSL_set_psk_client_callback(t->tls, offer_key);
        SSL_set_verify(t->tls, SSL_VERIFY_PEER, NULL); /* with no CA: a certificate will not do */
        return SSL_connect(t->tls) == 1;
}

/* A sender without TLS begins with the secret, which is text. */
static bool accepts_transport(struct transfer *t, struct transfer_terms *terms)
{
        char first;

        if (recv(t->fd, &first, 1, MSG_PEEK) != 1)
                return false;
        return first == SSL3_RT_HANDSHAKE ? begin_tls(t, terms->secret, true)
                                          : !terms->requires_tls;
}

/* --- The secret */

/* Compares in constant time, so that the timing does not reveal the secret. */
static bool hears(const struct transfer *t, const char *half)
{
        char said[HALF_SIZE];
        int differs = 0;

        if (receive_all(t, said, sizeof(said)) < 0)
                return false;
        for (size_t i = 0; i < sizeof(said); i++)
                differs |= said[i] ^ half[i];
        return differs == 0;
}

int transfer_admit(int fd, struct transfer_terms *terms, struct transfer *ret)
{
        struct transfer t = { .fd = fd };

        if (set_options(fd, terms->silence_sec) == 0 && accepts_transport(&t, terms) &&
            hears(&t, terms->secret) && send_all(&t, terms->secret + HALF_SIZE, HALF_SIZE) == 0 &&
            set_limit(fd, terms->silence_sec) == 0) {
                *ret = t;
                return 0;
        }
        transfer_done(&t);
        return -EAGAIN;
}

int transfer_accept(int fd, struct transfer_terms *terms, struct transfer *ret)
{
        struct pollfd p = { .fd = fd, .events = POLLIN };
        int connection = poll(&p, 1, WAIT_MSEC) > 0 ? accept4(fd, NULL, NULL, SOCK_CLOEXEC) : -1;

        return connection < 0 ? -EAGAIN : transfer_admit(connection, terms, ret);
}

int transfer_connect(const char *address, unsigned port, struct transfer_terms *terms,
                     struct transfer *ret)
{
        char *secret = terms->secret;
        bool is_plain = secret[0] != TLS_MARK;
        struct transfer t = { 0 };

        if (is_plain && terms->requires_tls)
                return -EPROTONOSUPPORT;
        t.fd = open_socket(address, port, false, terms->silence_sec);
        if (t.fd < 0)
                return t.fd;
        if ((is_plain || begin_tls(&t, secret, false)) && send_all(&t, secret, HALF_SIZE) == 0 &&
            hears(&t, secret + HALF_SIZE) && set_limit(t.fd, terms->silence_sec) == 0) {
                *ret = t;
                return 0;
        }
        transfer_done(&t);
        return -EKEYREJECTED;
}

/* --- Parts */

int transfer_send(const struct transfer *t, enum transfer_type type, const void *bytes, size_t n)
{
        _cleanup_(buffer_done) struct buffer head = { 0 };

        buffer_put_u8(&head, (uint8_t)type);
        buffer_put_u32(&head, (uint32_t)n);
        TRY(send_all(t, (const char *)head.bytes, head.n));
        return send_all(t, bytes, n);
}

int transfer_receive(const struct transfer *t, struct transfer_part *ret)
{
        unsigned char bytes[HEAD_SIZE] = { 0 };
        struct reader head = reader_of(bytes, sizeof(bytes));

        TRY(receive_all(t, bytes, sizeof(bytes)));
        ret->type = (enum transfer_type)reader_get_u8(&head);
        ret->n = reader_get_u32(&head);
        if (ret->n > TRANSFER_BYTES_MAX)
                return -EBADMSG;
        ret->bytes[ret->n] = '\0';
        return receive_all(t, ret->bytes, ret->n);
}
