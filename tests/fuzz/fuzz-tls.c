/*
 * The two ports of a member with TLS, and a visitor without a certificate of its CA, played by the
 * bytes: it sends any bytes, or those of a real client, in pieces and with changes. No assertion
 * fails, no request has a name, and no handshake succeeds at the members' port. For libFuzzer.
 */
#include <event2/event.h>
#include <signal.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "daemon/base/journal.h"
#include "daemon/base/tcp.h"
#include "daemon/http/http.h"
#include "daemon/peers/peers.h"
#include "daemon/tls/authority.h"
#include "daemon/tls/certificate.h"
#include "system/files.h"
#include "tests/fuzz/fuzz.h"
#include "tests/lib/scratch.h"

enum {
        API_PORT = 14001,
        MEMBERS_PORT = 17002,
        TURNS_MAX = 64, /* of one story */
};

enum { /* bits of the first byte */
       VISITS_MEMBERS = 1,
       SHOWS_CERTIFICATE = 2,
       SPEAKS_1_2 = 4,
};

enum turn {
        SEND_BYTES,
        SEND_ENCRYPTED,
        SHAKE_HANDS,
        DAMAGE_HANDSHAKE,
        UPDATE_KEYS,
        SAY_GOODBYE,
        TURNS,
};

/* Made once: keys take long. */
static struct {
        char dir[SCRATCH_PATH_SIZE];
        struct address address;
        struct conf *conf;
        struct tls *tls;
        SSL_CTX *visitors;
} member;

/* A new CA, which alone is trusted, and its certificate for the member. */
static void certify(void)
{
        const struct tls_subject subject = { .name = "a", .address = &member.address, .days = 9 };
        _cleanup_(tls_bundle_done) struct tls_bundle bundle = { 0 };
        char problem[TLS_PROBLEM_SIZE];

        require(dir_remove(conf_tls_path(member.conf, CONF_TLS_DIR).s) == 0);
        require(tls_authority_create(member.conf, problem) == 0);
        require(tls_authority_issue(member.conf, &subject, &bundle, problem) == 0);
        require(tls_bundle_install(&bundle, member.conf, problem) == 0);
}

static void set_up(void)
{
        char path[2 * SCRATCH_PATH_SIZE], text[2 * SCRATCH_PATH_SIZE];
        struct conf_complaint complaint;

        log_level_set(LOG_ERR);
        require(signal(SIGPIPE, SIG_IGN) != SIG_ERR && scratch_new(member.dir) == 0);
        /* Runs beside each other do not meet: each has its own address on the loopback. */
        member.address.family = AF_INET;
        member.address.v4.s_addr = htonl(0x7f000063 | ((uint32_t)getpid() & 0xffff) << 8);
        (void)snprintf(path, sizeof(path), "%s/conf", member.dir); /* both fit */
        (void)snprintf(text, sizeof(text),
                       "node \"a\" { data_dir = \"%s\" }\ntls { }\n"
                       "cluster \"c\" { member \"a\" { address = \"127.0.0.1\" } }\n",
                       member.dir);
        require(file_write(path, text, 0600) == 0 &&
                conf_load(path, &member.conf, &complaint) == 0);
        certify();
        member.visitors = SSL_CTX_new(TLS_client_method());
        require(SSL_CTX_use_certificate_chain_file(member.visitors,
                                                   conf_tls_path(member.conf, CONF_TLS_CERT).s));
        require(SSL_CTX_use_PrivateKey_file(
                member.visitors, conf_tls_path(member.conf, CONF_TLS_KEY).s, SSL_FILETYPE_PEM));
        certify();
        member.tls = tls_new(member.conf);
        require(tls_is_ready(member.tls));
        scratch_remove(member.dir);
}

static void on_request(void *userdata, struct http_request *r)
{
        (void)userdata;
        require(!http_client_name(r));
        http_reply(r, HTTP_OK, "text/plain", r->path, strlen(r->path));
}

static void on_event(void *userdata, const struct peers_event *event)
{
        (void)userdata;
        require(event->type == PEERS_STRANGER);
}

/* Leaves what the visitor says next in its output. Whatever fails there is part of the story. */
static void speak(SSL *ssl, enum turn turn, struct reader *in)
{
        uint8_t bytes[UINT8_MAX];
        int n = turn <= SEND_ENCRYPTED ? reader_get_u8(in) : 0;

        for (int i = 0; i < n; i++)
                bytes[i] = reader_get_u8(in);
        if (turn == SEND_BYTES)
                (void)BIO_write(SSL_get_wbio(ssl), bytes, n);
        else if (turn == SEND_ENCRYPTED)
                (void)SSL_write(ssl, bytes, n);
        else if (turn == UPDATE_KEYS)
                (void)SSL_key_update(ssl, SSL_KEY_UPDATE_REQUESTED);
        else if (turn == SAY_GOODBYE)
                (void)SSL_shutdown(ssl);
        else
                (void)SSL_do_handshake(ssl);
}

static void take_turn(struct event_base *base, SSL *ssl, int fd, struct reader *in)
{
        enum turn turn = reader_get_u8(in) % TURNS;
        uint8_t piece = reader_get_u8(in); /* 0: all */
        uint8_t bytes[4096];
        int n;

        speak(ssl, turn, in);
        n = BIO_read(SSL_get_wbio(ssl), bytes, piece ? piece : (int)sizeof(bytes));
        if (n > 0 && turn == DAMAGE_HANDSHAKE) {
                int at = reader_get_u16(in) % n;

                bytes[at] ^= reader_get_u8(in);
        }
        if (n > 0)
                (void)send(fd, bytes, (size_t)n, 0); /* it may have been sent away */
        require(event_base_loop(base, EVLOOP_NONBLOCK) >= 0);
        n = (int)recv(fd, bytes, sizeof(bytes), 0);
        if (n > 0)
                require(BIO_write(SSL_get_rbio(ssl), bytes, n) == n);
}

static void visit(struct event_base *base, struct reader *in)
{
        const uint8_t how = reader_get_u8(in);
        const struct endpoint to = { member.address,
                                     how & VISITS_MEMBERS ? MEMBERS_PORT : API_PORT };
        const uint64_t n_before = tls_status(member.tls)->n_handshakes;
        const struct linger at_once = { .l_onoff = 1 };
        _cleanup_(SSL_freep) SSL *ssl = SSL_new(member.visitors);
        int fd = tcp_connect(&member.address, &to, USEC_PER_SEC);

        require(fd >= 0 && setsockopt(fd, SOL_SOCKET, SO_LINGER, &at_once, sizeof(at_once)) == 0);
        SSL_set_bio(ssl, BIO_new(BIO_s_mem()), BIO_new(BIO_s_mem()));
        SSL_set_connect_state(ssl);
        if (!(how & SHOWS_CERTIFICATE))
                SSL_certs_clear(ssl);
        if (how & SPEAKS_1_2)
                require(SSL_set_max_proto_version(ssl, TLS1_2_VERSION));
        for (unsigned i = 0; i < TURNS_MAX && in->n > 0 && !in->failed; i++)
                take_turn(base, ssl, fd, in);
        require(close(fd) == 0 && event_base_loop(base, EVLOOP_NONBLOCK) >= 0);
        if (how & (VISITS_MEMBERS | SHOWS_CERTIFICATE))
                require(tls_status(member.tls)->n_handshakes == n_before);
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t n)
{
        struct peers_config config = { .cluster_id = 1, .self = 1, .n_members = 1 };
        struct event_base *base = event_base_new();
        struct reader in = reader_of(bytes, n);
        struct peers *peers = NULL;
        struct http *http = NULL;

        if (!member.tls)
                set_up();
        config.tls = member.tls;
        config.members[0] = (struct peers_member){ .node = 1,
                                                   .endpoint = { member.address, MEMBERS_PORT } };
        require(peers_new(base, &config, &(struct peers_callbacks){ .event = on_event }, &peers) ==
                0);
        http = http_new(base, &(struct endpoint){ member.address, API_PORT }, 1, on_request, NULL);
        http_use_tls(http, member.tls);
        visit(base, &in);
        http_free(http);
        peers_free(peers);
        event_base_free(base);
        return 0;
}
