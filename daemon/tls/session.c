/* One session: OpenSSL reads the caller's bytes and writes into the caller's buffer. */
#include <errno.h>
#include <openssl/err.h>
#include <string.h>

#include "conf/conf.h"
#include "daemon/tls/internal.h"
#include "election/base/memory.h"
#include "system/clock.h"

enum { KEY_UPDATES_BURST = 8 }; /* then one a second */

struct tls_session {
        struct tls *tls;
        SSL *ssl;
        enum tls_side side;
        struct address other;
        struct reader in; /* during a call */
        struct buffer *out; /* the same */
        size_t n_handshake; /* bytes that were read before it was open */
        struct pace key_updates;
        bool is_open;
        char problem[TLS_PROBLEM_SIZE]; /* "": it has not failed */

        /* Of the other side's certificate, if it has shown one. */
        /* OpenSSL's, once it is open: asking for each record misses the caches */
        X509 *certificate;
        uint64_t generation; /* in which it was verified */
        struct tls_dates dates;
        char name[COMMON_NAME_SIZE];
        char serial[TLS_SERIAL_SIZE];
        bool is_member;
        bool is_revoked; /* see tls_session_is_revoked() */
        size_t n_known; /* of the roll, when the certificate was last added to it */
};

/* Failures. Only the first one of a session counts. */

static int refuse(struct tls_session *s, enum tls_refusal refusal, const char *why)
{
        const struct tls_party who = { .side = s->side,
                                       .address = s->other,
                                       .name = s->name[0] ? s->name : NULL };

        if (s->problem[0])
                return -EPROTO;
        if (s->serial[0])
                (void)problem_set(s->problem, 0, "%s (\"%s\", serial %s)", why, s->name, s->serial);
        else
                (void)problem_set(s->problem, 0, "%s", why);
        tls_refuse_connection(s->tls, refusal, &who, s->problem);
        return -EPROTO;
}

static void refuse_certificate(struct tls_session *s, int error)
{
        (void)refuse(s, trust_refusal(error), X509_verify_cert_error_string(error));
}

/* What it means that a call of OpenSSL has returned @result. */
static int explain(struct tls_session *s, int result)
{
        int error = SSL_get_error(s->ssl, result), reason;

        if (s->problem[0])
                return -EPROTO;
        if (error == SSL_ERROR_WANT_READ)
                return 0;
        if (error == SSL_ERROR_ZERO_RETURN)
                return -ESHUTDOWN;
        reason = ERR_GET_REASON(ERR_peek_error());
        if (reason == SSL_R_PEER_DID_NOT_RETURN_A_CERTIFICATE)
                return refuse(s, TLS_REFUSED_MISSING, "it has no certificate");
        if (reason >= SSL_AD_REASON_OFFSET && reason <= SSL_AD_REASON_OFFSET + UINT8_MAX)
                return problem_set(s->problem, -EPROTO, "it refused TLS with this member: %s",
                                   SSL_alert_desc_string_long(reason - SSL_AD_REASON_OFFSET));
        return refuse(s, TLS_REFUSED_PROTOCOL, problem_of_openssl());
}

/* The other side's certificate. */

/* A date does not part members: a certificate that one was let in with stays good for that. */
static bool ignores_dates(const struct tls_session *s, const X509 *certificate)
{
        char fingerprint[DIGEST_TEXT_SIZE];

        if (s->side == TLS_FROM_CLIENT)
                return false;
        certificate_fingerprint(certificate, fingerprint);
        return roll_has(&s->tls->known, fingerprint);
}

/* Open sessions go by the newest files, as long as there are any. */
static SSL_CTX *context_of(const struct tls_session *s)
{
        return s->tls->context ? s->tls->context : SSL_get_SSL_CTX(s->ssl);
}

static bool is_of_member(const struct tls_session *s, const char *name)
{
        return identity_is_of_member(s->tls->conf, SSL_CTX_get0_certificate(context_of(s)),
                                     s->certificate, name);
}

/* OpenSSL stops at a revocation, before it has checked the signatures. */
static bool is_only_revoked(struct trust_question q)
{
        struct tls_dates dates;

        q.ignores_revocation = true;
        return trust_verify(&q, &dates) == X509_V_OK && certificate_is_for_members(q.certificate);
}

static int verify(struct tls_session *s, X509 *certificate, STACK_OF(X509) * intermediates)
{
        const struct tls *t = s->tls;
        const struct trust_question q = {
                .context = context_of(s),
                .revoked = &t->revoked,
                .certificate = certificate,
                .intermediates = intermediates,
                .ignores_dates = ignores_dates(s, certificate),
        };
        int error = trust_verify(&q, &s->dates);

        s->generation = t->generation;
        if (error == X509_V_OK && s->side != TLS_FROM_CLIENT &&
            !certificate_is_for_members(certificate))
                error = X509_V_ERR_INVALID_PURPOSE;
        if (error != X509_V_OK)
                refuse_certificate(s, error);
        if (error != X509_V_ERR_CERT_REVOKED || s->side != TLS_FROM_MEMBER || s->is_open ||
            !is_only_revoked(q))
                return error;
        s->is_revoked = true;
        s->problem[0] = '\0';
        return X509_V_OK;
}

int session_verify(X509_STORE_CTX *shown, void *userdata)
{
        const SSL *ssl = X509_STORE_CTX_get_ex_data(shown, SSL_get_ex_data_X509_STORE_CTX_idx());
        struct tls_session *s = BIO_get_data(SSL_get_rbio(ssl));
        X509 *certificate = X509_STORE_CTX_get0_cert(shown);
        int error;

        (void)userdata;
        certificate_name(certificate, s->name);
        certificate_serial(certificate, s->serial);
        error = verify(s, certificate, X509_STORE_CTX_get0_untrusted(shown));
        X509_STORE_CTX_set_error(shown, error); /* the other side is told */
        return error == X509_V_OK;
}

/* Returns whether the certificate is new. */
static bool remember(struct tls_session *s)
{
        char fingerprint[DIGEST_TEXT_SIZE];
        bool is_new;

        certificate_fingerprint(s->certificate, fingerprint);
        is_new = roll_add(&s->tls->known, fingerprint);
        s->n_known = s->tls->known.n_words;
        return is_new;
}

static bool carries_bytes(struct tls_session *s)
{
        if (s->is_member && s->n_known != s->tls->known.n_words)
                (void)remember(s); /* or the renewals of other members would push it out */
        if (s->certificate && s->generation != s->tls->generation)
                (void)verify(s, s->certificate,
                             SSL_get_peer_cert_chain(s->ssl)); /* sets the problem */
        if (s->certificate && s->side == TLS_FROM_CLIENT && s->dates.expires < s->tls->now)
                refuse_certificate(s, X509_V_ERR_CERT_HAS_EXPIRED);
        return !s->problem[0];
}

bool tls_session_check(struct tls_session *s)
{
        if (s->is_revoked)
                (void)problem_set(s->problem, 0, "certificate revoked");
        return carries_bytes(s);
}

bool tls_session_is_revoked(const struct tls_session *s)
{
        return s->is_revoked;
}

bool tls_session_check_member(struct tls_session *s, const char *name)
{
        char why[TLS_PROBLEM_SIZE];

        if (!is_of_member(s, name)) {
                char domain[HOST_SIZE];

                if (identity_find_domain(s->tls->conf, s->certificate, name, domain))
                        (void)problem_set(
                                why, 0,
                                "%s is not in \"domains\" here, so its certificate is not that of member %s",
                                domain, name);
                else
                        (void)problem_set(why, 0, "its certificate is not that of member %s", name);
                (void)refuse(s, TLS_REFUSED_WRONG, why);
                return false;
        }
        s->is_member = true;
        shown_save(s->tls->conf, name, s->certificate, remember(s));
        return true;
}

/* The transport under OpenSSL. */

static int transport_read(BIO *bio, char *bytes, size_t size, size_t *ret_n)
{
        struct tls_session *s = BIO_get_data(bio);
        size_t n = size < s->in.n ? size : s->in.n;

        BIO_clear_retry_flags(bio);
        *ret_n = 0;
        if (n == 0) {
                BIO_set_retry_read(bio);
                return 0;
        }
        s->n_handshake += s->is_open ? 0 : n;
        if (s->n_handshake > TLS_HANDSHAKE_MAX)
                (void)refuse(s, TLS_REFUSED_LIMIT, "its handshake is too large");
        if (s->problem[0])
                return 0;
        memcpy(bytes, s->in.bytes, n);
        s->in = reader_of(s->in.bytes + n, s->in.n - n);
        *ret_n = n;
        return 1;
}

static int transport_write(BIO *bio, const char *bytes, size_t n, size_t *ret_n)
{
        struct tls_session *s = BIO_get_data(bio);

        buffer_put(s->out, bytes, n);
        *ret_n = n;
        return 1;
}

static long transport_control(BIO *bio, int command, long number, void *pointer)
{
        (void)bio;
        (void)number;
        (void)pointer;
        return command == BIO_CTRL_FLUSH;
}

static BIO *transport_new(struct tls *t)
{
        if (!t->transport) {
                t->transport = BIO_meth_new(BIO_TYPE_SOURCE_SINK, "session");
                must_succeed(t->transport && BIO_meth_set_read_ex(t->transport, transport_read) &&
                             BIO_meth_set_write_ex(t->transport, transport_write) &&
                             BIO_meth_set_ctrl(t->transport, transport_control));
        }
        return BIO_new(t->transport);
}

/* Sessions. */

/* A few bytes ask for new keys: one read that is full of that would hold up the loop. */
static void on_message(int is_ours, int version, int type, const void *bytes, size_t n, SSL *ssl,
                       void *userdata)
{
        struct tls_session *s = BIO_get_data(SSL_get_rbio(ssl));

        (void)version;
        (void)bytes;
        (void)n;
        (void)userdata;
        if (s->is_open && !is_ours && type == SSL3_RT_HANDSHAKE &&
            !pace_allows(&s->key_updates, clock_now(), USEC_PER_SEC, KEY_UPDATES_BURST))
                (void)refuse(s, TLS_REFUSED_LIMIT, "it changes its keys too often");
}

struct tls_session *tls_session_new(struct tls *t, enum tls_side side, const struct address *other)
{
        struct tls_session *s = must_alloc(1, sizeof(*s));
        BIO *bio = transport_new(t);

        *s = (struct tls_session){ .tls = t, .side = side, .other = *other };
        s->ssl = SSL_new(t->context);
        must_succeed(s->ssl && bio);
        BIO_set_data(bio, s);
        SSL_set_bio(s->ssl, bio, bio);
        if (side == TLS_FROM_CLIENT) {
                if (!t->is_public) /* or tls_show() has decided */
                        SSL_set_verify(s->ssl, SSL_VERIFY_PEER, NULL);
                SSL_set_msg_callback(s->ssl, on_message);
                SSL_set_mode(s->ssl, SSL_MODE_RELEASE_BUFFERS); /* thousands only wait */
        } else {
                SSL_set_verify(s->ssl, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, NULL);
                must_succeed(SSL_set_min_proto_version(s->ssl, TLS1_3_VERSION));
        }
        if (side == TLS_TO_MEMBER)
                SSL_set_connect_state(s->ssl);
        else
                SSL_set_accept_state(s->ssl);
        return s;
}

void tls_session_free(struct tls_session *s)
{
        if (!s)
                return;
        SSL_free(s->ssl);
        free(s);
}

void tls_output_done(struct tls_output *o)
{
        buffer_done(&o->plain);
        buffer_done(&o->wire);
}

/* Before each call of OpenSSL. Returns whether the session may go on. */
static bool prepare(struct tls_session *s, struct reader in, struct buffer *out)
{
        bool is_good = carries_bytes(s);

        s->in = in;
        s->out = out;
        buffer_clear(out);
        if (ERR_peek_error()) /* looking is much cheaper than clearing */
                ERR_clear_error();
        return is_good;
}

int tls_session_receive(struct tls_session *s, const void *bytes, size_t n,
                        struct tls_output *output)
{
        uint8_t record[SSL3_RT_MAX_PLAIN_LENGTH];
        int result;

        buffer_clear(&output->plain);
        if (!prepare(s, reader_of(bytes, n), &output->wire))
                return -EPROTO;
        if (!s->is_open) {
                result = SSL_do_handshake(s->ssl);
                if (result != 1)
                        return explain(s, result);
                s->is_open = true;
                s->certificate = SSL_get0_peer_certificate(s->ssl);
                s->tls->status.n_handshakes++;
        }
        /* OpenSSL does not read ahead, and each call takes a whole record: nothing stays behind. */
        while (s->in.n > 0) {
                result = SSL_read(s->ssl, record, sizeof(record));
                if (result <= 0)
                        return explain(s, result);
                buffer_put(&output->plain, record, (size_t)result);
        }
        return 0;
}

int tls_session_send(struct tls_session *s, const void *bytes, size_t n, struct buffer *wire)
{
        size_t n_written;

        if (!prepare(s, reader_of(NULL, 0), wire))
                return -EPROTO;
        if (n > 0 && SSL_write_ex(s->ssl, bytes, n, &n_written) != 1)
                return refuse(s, TLS_REFUSED_PROTOCOL, problem_of_openssl());
        return 0;
}

void tls_session_end(struct tls_session *s, struct buffer *wire)
{
        if (prepare(s, reader_of(NULL, 0), wire) && s->is_open)
                (void)SSL_shutdown(s->ssl); /* nobody waits for the other side's */
}

bool tls_session_is_open(const struct tls_session *s)
{
        return s->is_open;
}

const char *tls_session_problem(const struct tls_session *s)
{
        return s->problem;
}

const char *tls_session_name(const struct tls_session *s)
{
        return s->is_open && s->name[0] ? s->name : NULL;
}

const char *tls_session_member(const struct tls_session *s)
{
        const struct conf *conf = s->tls->conf;
        const struct conf_member *named = conf_member_by_name(conf, s->name);

        if (!s->certificate || !certificate_is_for_members(s->certificate))
                return NULL;
        if (named)
                return named->name;
        for (size_t i = 0; i < conf->cluster.n_members; i++)
                if (is_of_member(s, conf->cluster.members[i]->name))
                        return conf->cluster.members[i]->name;
        return NULL;
}

const char *tls_session_serial(const struct tls_session *s)
{
        return s->is_open && s->serial[0] ? s->serial : NULL;
}

const struct tls_dates *tls_session_dates(const struct tls_session *s)
{
        return &s->dates;
}
