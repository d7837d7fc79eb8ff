/* From the files that the configuration names to OpenSSL's context, if they fit together. */
#include <errno.h>

#include "conf/conf.h"
#include "daemon/tls/internal.h"
#include "election/base/memory.h"
#include "election/base/try.h"

enum { CHAIN_MAX = 12 * 1024 }; /* bytes of the other side's certificates, which are slow to read */

static SSL_CTX *context_new(void)
{
        SSL_CTX *c = SSL_CTX_new(TLS_method());

        must_succeed(c && SSL_CTX_set_min_proto_version(c, TLS1_2_VERSION) &&
                     SSL_CTX_set_cipher_list(c, "ECDHE+AESGCM:ECDHE+CHACHA20"));
        /* No finite fields: with them a stranger could choose a handshake that holds up the loop. */
        must_succeed(SSL_CTX_set1_groups_list(c, "X25519:P-256:P-384:P-521"));
        /* Nothing is resumed, so each connection shows its certificate, and none can be replayed. */
        SSL_CTX_set_options(c, SSL_OP_NO_TICKET | SSL_OP_NO_RENEGOTIATION);
        SSL_CTX_set_session_cache_mode(c, SSL_SESS_CACHE_OFF);
        must_succeed(SSL_CTX_set_num_tickets(c, 0));
        SSL_CTX_set_mode(c, SSL_MODE_NO_AUTO_CHAIN);
        SSL_CTX_set_max_cert_list(c, CHAIN_MAX);
        SSL_CTX_set_cert_verify_callback(c, session_verify, NULL);
        return c;
}

static int load_cas(SSL_CTX *c, const char *path, char problem[static TLS_PROBLEM_SIZE])
{
        _cleanup_(certificates_freep) STACK_OF(X509) *cas = NULL;

        TRY(certificates_read(path, &cas, problem));
        for (int i = 0; i < sk_X509_num(cas); i++)
                must_succeed(X509_STORE_add_cert(SSL_CTX_get_cert_store(c), sk_X509_value(cas, i)));
        return 0;
}

static int load_trust(SSL_CTX *c, const struct conf *conf, char problem[static TLS_PROBLEM_SIZE])
{
        X509_STORE *store = SSL_CTX_get_cert_store(c);

        TRY(load_cas(c, conf_tls_path(conf, CONF_TLS_CA).s, problem));
        return conf->tls.crl_file[0] ? revocations_read(conf->tls.crl_file, store, problem) : 0;
}

static bool has_certificate_of(const STACK_OF(X509) * chain, const EVP_PKEY *key)
{
        for (int i = 0; i < sk_X509_num(chain); i++) {
                if (X509_check_private_key(sk_X509_value(chain, i), key) == 1)
                        return true;
        }
        return false;
}

static int load_identity(SSL_CTX *c, const struct conf *conf, char problem[static TLS_PROBLEM_SIZE])
{
        const struct conf_path path = conf_tls_path(conf, CONF_TLS_CERT);
        const struct conf_path key_path = conf_tls_path(conf, CONF_TLS_KEY);
        _cleanup_(certificates_freep) STACK_OF(X509) *chain = NULL;
        _cleanup_(EVP_PKEY_freep) EVP_PKEY *key = NULL;
        _cleanup_(X509_freep) X509 *own = NULL;
        int r;

        r = certificates_read(path.s, &chain, problem);
        if (r == 0)
                r = private_key_read(key_path.s, &key, problem);
        if (r < 0)
                return r;
        if (!has_certificate_of(chain, key))
                return problem_set(problem, -EINVAL, "%s is not the key of %s", key_path.s, path.s);
        own = sk_X509_shift(chain);
        if (X509_check_private_key(own, key) != 1)
                return problem_set(problem, -EINVAL,
                                   "%s must begin with this member's certificate; CAs follow it",
                                   path.s);
        if (!identity_is_of_member(conf, own, own, conf->node.name))
                return problem_set(problem, -EINVAL,
                                   "%s must have \"%s\" or \"%s.%s\" as a DNS name, or this "
                                   "member's address and no other member's name",
                                   path.s, conf->node.name, conf->node.name,
                                   conf->tls.domains[0] ? conf->tls.domains[0] : "DOMAIN");
        if (!certificate_is_for_members(own))
                return problem_set(problem, -EINVAL, "%s must allow both serverAuth and clientAuth",
                                   path.s);
        if (SSL_CTX_use_cert_and_key(c, own, key, chain, 1) != 1)
                return problem_set(problem, -EINVAL, "cannot use %s: %s", path.s,
                                   problem_of_openssl());
        return 0;
}

/* What the others would refuse does not replace what works. What we have had may be out of date. */
static int verify_own(const struct tls *t, SSL_CTX *c, struct tls_dates *ret_dates,
                      char problem[static TLS_PROBLEM_SIZE])
{
        struct trust_question q = { .context = c, .certificate = SSL_CTX_get0_certificate(c) };
        int error;

        q.ignores_dates = !t->context ||
                          X509_cmp(q.certificate, SSL_CTX_get0_certificate(t->context)) == 0;
        must_succeed(SSL_CTX_get0_chain_certs(c, &q.intermediates));
        error = trust_verify(&q, ret_dates);
        if (error == X509_V_OK)
                return 0;
        return problem_set(
                problem, error == X509_V_ERR_CERT_NOT_YET_VALID ? -EAGAIN : -EINVAL,
                "%s cannot be verified with %s: %s", conf_tls_path(t->conf, CONF_TLS_CERT).s,
                conf_tls_path(t->conf, CONF_TLS_CA).s, X509_verify_cert_error_string(error));
}

int context_load(const struct tls *t, SSL_CTX **ret, struct tls_dates *ret_dates,
                 char problem[static TLS_PROBLEM_SIZE])
{
        _cleanup_(SSL_CTX_freep) SSL_CTX *c = context_new();
        int r;

        r = load_identity(c, t->conf, problem);
        if (r == -ENOENT && !t->conf->tls.cert_file[0])
                return problem_set(
                        problem, r,
                        "there is no certificate; run failoverd --init-ca on one member, then run "
                        "the commands that it prints on the others");
        if (r == 0)
                r = load_trust(c, t->conf, problem);
        if (r == 0)
                r = verify_own(t, c, ret_dates, problem);
        if (r == 0)
                *ret = TAKE_PTR(c);
        return r;
}

struct tls *tls_new_public(const struct conf *conf)
{
        struct tls *t = must_alloc(1, sizeof(*t));

        t->conf = conf;
        t->is_public = true;
        return t;
}

int tls_show(struct tls *t, const struct tls_files *files, char problem[static TLS_PROBLEM_SIZE])
{
        _cleanup_(SSL_CTX_freep) SSL_CTX *c = context_new();
        _cleanup_(certificates_freep) STACK_OF(X509) *chain = NULL;
        _cleanup_(EVP_PKEY_freep) EVP_PKEY *key = NULL;
        _cleanup_(X509_freep) X509 *own = NULL;

        TRY(certificates_read(files->cert, &chain, problem));
        TRY(private_key_read(files->key, &key, problem));
        own = sk_X509_shift(chain);
        if (SSL_CTX_use_cert_and_key(c, own, key, chain, 1) != 1)
                return problem_set(problem, -EINVAL, "cannot use %s: %s", files->cert,
                                   problem_of_openssl());
        if (files->ca[0]) {
                TRY(load_cas(c, files->ca, problem));
                SSL_CTX_set_verify(c, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, NULL);
        }
        SSL_CTX_free(t->context);
        t->context = TAKE_PTR(c);
        return 0;
}
