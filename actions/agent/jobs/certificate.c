/* Making and verifying a server's certificate, with OpenSSL. */
#include "actions/agent/jobs/certificate.h"

#include <fnmatch.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <string.h>

#include "election/base/cleanup.h"
#include "election/base/words.h"

enum {
        LIFETIME_DAYS =
                36500, /* the members trust it because its node has told them, and no longer */
        SERIAL_BITS = 127,
};

DEFINE_CLEANUP(BIO *, BIO_free)
DEFINE_CLEANUP(EVP_PKEY *, EVP_PKEY_free)
DEFINE_CLEANUP(X509 *, X509_free)
DEFINE_CLEANUP(X509_STORE *, X509_STORE_free)
DEFINE_CLEANUP(X509_STORE_CTX *, X509_STORE_CTX_free)

#define NO_PASSPHRASE ((void *)"")

static X509 *read_certificate(const char *path)
{
        _cleanup_(BIO_freep) BIO *bio = BIO_new_file(path, "re");

        return bio ? PEM_read_bio_X509(bio, NULL, NULL, NO_PASSPHRASE) : NULL;
}

static EVP_PKEY *read_key(const char *path)
{
        _cleanup_(BIO_freep) BIO *bio = BIO_new_file(path, "re");

        return bio ? PEM_read_bio_PrivateKey(bio, NULL, NULL, NO_PASSPHRASE) : NULL;
}

/* In PEM format, with @key unless that is NULL. Returns NULL after a failure. */
static const char *print(const X509 *c, const EVP_PKEY *key)
{
        _cleanup_(BIO_freep) BIO *bio = BIO_new(BIO_s_mem());
        char *bytes;
        long n;

        if (!bio || !PEM_write_bio_X509(bio, c) ||
            (key && !PEM_write_bio_PrivateKey(bio, key, NULL, NULL, 0, NULL, NULL)))
                return NULL;
        n = BIO_get_mem_data(bio, &bytes);
        return work_text("%.*s", (int)n, bytes);
}

static bool names_us(const struct work *w, X509 *c)
{
        const struct member *self = settings_self(w->settings);

        return c && self && X509_check_ip_asc(c, self->address, 0) == 1;
}

static bool set_extension(X509 *c, int nid, const char *value)
{
        X509_EXTENSION *extension = X509V3_EXT_conf_nid(NULL, NULL, nid, value);
        int at = X509_get_ext_by_NID(c, nid, -1);
        bool ok;

        if (at >= 0)
                X509_EXTENSION_free(X509_delete_ext(c, at));
        ok = extension && X509_add_ext(c, extension, -1);
        X509_EXTENSION_free(extension);
        return ok;
}

/* Before version 15, libpq looks for an address only among the host names. */
static bool sign_for(X509 *c, const struct member *self, EVP_PKEY *key)
{
        BIGNUM *serial = BN_new();
        bool ok = serial && BN_rand(serial, SERIAL_BITS, BN_RAND_TOP_ONE, BN_RAND_BOTTOM_ANY) &&
                  BN_to_ASN1_INTEGER(serial, X509_get_serialNumber(c));

        BN_free(serial);
        return ok && X509_set_version(c, X509_VERSION_3) &&
               set_extension(c, NID_subject_alt_name,
                             work_text("IP:%s,DNS:%s", self->address, self->address)) &&
               X509_sign(c, key, EVP_sha256()) > 0;
}

/* It is valid from 1970 on, so that no member's clock matters. */
static bool describe(X509 *c, const char *name, EVP_PKEY *key)
{
        return X509_set_pubkey(c, key) && ASN1_TIME_set(X509_getm_notBefore(c), 1) &&
               X509_time_adj_ex(X509_getm_notAfter(c), LIFETIME_DAYS, 0, NULL) &&
               X509_NAME_add_entry_by_NID(X509_get_subject_name(c), NID_commonName, MBSTRING_UTF8,
                                          (const unsigned char *)name, -1, -1, 0) &&
               X509_set_issuer_name(c, X509_get_subject_name(c)) &&
               set_extension(c, NID_basic_constraints, "critical,CA:TRUE");
}

int certificate_keep(struct work *w, const char *path)
{
        const struct member *self = settings_self(w->settings);
        _cleanup_(X509_freep) X509 *before = read_certificate(path);
        _cleanup_(X509_freep) X509 *c = NULL;
        _cleanup_(EVP_PKEY_freep) EVP_PKEY *key = NULL;
        const char *pem = NULL;

        if (!self || names_us(w, before))
                return 0;
        c = X509_new();
        key = EVP_PKEY_Q_keygen(NULL, NULL, "EC", "P-256");
        if (c && key && describe(c, self->name, key) && sign_for(c, self, key))
                pem = print(c, key);
        return pem ? work_write(w, path, pem) : work_fail(w, "cannot create a certificate");
}

bool certificate_find_authority(const struct work *w, const char *path, const char *ca_path,
                                char ret[static TERMS_AUTHORITY_SIZE])
{
        _cleanup_(X509_freep) X509 *c = read_certificate(path);
        _cleanup_(X509_STORE_freep) X509_STORE *store = X509_STORE_new();
        _cleanup_(X509_STORE_CTX_freep) X509_STORE_CTX *ctx = X509_STORE_CTX_new();
        const STACK_OF(X509) * chain;
        const char *pem = "";

        if (!store || !ctx || !names_us(w, c) || !X509_STORE_load_file(store, path) ||
            (ca_path[0] != '\0' && !X509_STORE_load_file(store, ca_path)) ||
            !X509_STORE_CTX_init(ctx, store, c, NULL) ||
            !X509_STORE_CTX_set_purpose(ctx, X509_PURPOSE_SSL_SERVER) || X509_verify_cert(ctx) != 1)
                return false;
        chain = X509_STORE_CTX_get0_chain(ctx);
        for (int i = sk_X509_num(chain) > 1; i < sk_X509_num(chain); i++) {
                const char *one = print(sk_X509_value(chain, i), NULL);

                if (!one)
                        return false;
                pem = work_text("%s%s", pem, one);
        }
        if (strlen(pem) >= TERMS_AUTHORITY_SIZE)
                return false;
        words_print(ret, TERMS_AUTHORITY_SIZE, "%s", pem);
        return true;
}

int certificate_add_address(struct work *w, const struct certificate_files *files,
                            const char *pattern)
{
        const struct member *self = settings_self(w->settings);
        _cleanup_(X509_freep) X509 *c = read_certificate(files->certificate);
        _cleanup_(X509_freep) X509 *ca = read_certificate(files->ca);
        _cleanup_(EVP_PKEY_freep) EVP_PKEY *key = read_key(files->ca_key);
        char name[TEXT_SIZE] = "";
        const char *pem;

        if (!self || !c || !ca || !key || names_us(w, c) || X509_verify(c, key) != 1)
                return 0;
        (void)X509_NAME_get_text_by_NID(X509_get_subject_name(c), NID_commonName, name,
                                        sizeof(name)); /* or it stays empty */
        if (fnmatch(pattern, name, 0) != 0)
                return 0;
        pem = sign_for(c, self, key) ? print(c, NULL) : NULL;
        return pem ? work_write(w, files->certificate, pem)
                   : work_fail(w, "cannot sign %s", files->certificate);
}
