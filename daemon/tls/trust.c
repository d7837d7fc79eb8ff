/* Whether a certificate is trusted: one answer for our own, in a handshake, and ever after. */
#include "daemon/tls/internal.h"

enum { SECURITY_LEVEL = 2 }; /* 112 bits: RSA from 2048 bits on, no SHA-1 */

/* A CA need not have a revocation list, and one that is overdue still says who is revoked. */
static int excuse(int ok, X509_STORE_CTX *ctx)
{
        int error = X509_STORE_CTX_get_error(ctx);

        return ok || error == X509_V_ERR_UNABLE_TO_GET_CRL || error == X509_V_ERR_CRL_HAS_EXPIRED ||
               error == X509_V_ERR_CRL_NOT_YET_VALID;
}

static int excuse_revoked(int ok, X509_STORE_CTX *ctx)
{
        return excuse(ok, ctx) || X509_STORE_CTX_get_error(ctx) == X509_V_ERR_CERT_REVOKED;
}

int trust_verify(const struct trust_question *q, struct tls_dates *ret_dates)
{
        _cleanup_(X509_STORE_CTX_freep) X509_STORE_CTX *ctx = X509_STORE_CTX_new();
        char serial[TLS_SERIAL_SIZE];

        must_succeed(ctx && X509_STORE_CTX_init(ctx, SSL_CTX_get_cert_store(q->context),
                                                q->certificate, q->intermediates));
        X509_STORE_CTX_set_verify_cb(ctx, q->ignores_revocation ? excuse_revoked : excuse);
        X509_VERIFY_PARAM_set_auth_level(X509_STORE_CTX_get0_param(ctx), SECURITY_LEVEL);
        /* Members are clients, too. */
        must_succeed(X509_STORE_CTX_set_purpose(ctx, X509_PURPOSE_SSL_CLIENT));
        /* An intermediate CA may be trusted without all else that its root has signed. */
        X509_STORE_CTX_set_flags(ctx, X509_V_FLAG_PARTIAL_CHAIN);
        if (q->ignores_dates)
                X509_STORE_CTX_set_flags(ctx, X509_V_FLAG_NO_CHECK_TIME);
        if (X509_verify_cert(ctx) != 1) {
                int error = X509_STORE_CTX_get_error(ctx);

                return error == X509_V_OK ? X509_V_ERR_UNSPECIFIED : error;
        }
        certificate_serial(q->certificate, serial);
        if (!q->ignores_revocation && q->revoked && roll_has(q->revoked, serial))
                return X509_V_ERR_CERT_REVOKED;
        *ret_dates = certificates_dates(X509_STORE_CTX_get0_chain(ctx));
        return X509_V_OK;
}

enum tls_refusal trust_refusal(int error)
{
        switch (error) {
        case X509_V_ERR_CERT_HAS_EXPIRED:
        case X509_V_ERR_CERT_NOT_YET_VALID:
                return TLS_REFUSED_EXPIRED;
        case X509_V_ERR_CERT_REVOKED:
                return TLS_REFUSED_REVOKED;
        case X509_V_ERR_INVALID_PURPOSE:
                return TLS_REFUSED_WRONG;
        default:
                return TLS_REFUSED_FOREIGN;
        }
}
