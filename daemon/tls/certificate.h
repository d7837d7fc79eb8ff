/* Certificates and keys as OpenSSL has them: from PEM, to PEM, and what stands in them. */
#pragma once

#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include "daemon/tls/tls.h"
#include "election/base/cleanup.h"

enum {
        DIGEST_TEXT_SIZE = 2 * SHA256_DIGEST_LENGTH + 1,
        COMMON_NAME_SIZE = 4 * 64 + 1, /* 64 characters (RFC 5280, A.1) in UTF-8 */
};

void certificates_free(STACK_OF(X509) * list);

DEFINE_CLEANUP(STACK_OF(X509) *, certificates_free)
DEFINE_CLEANUP(BIO *, BIO_free)
DEFINE_CLEANUP(EVP_PKEY *, EVP_PKEY_free)
DEFINE_CLEANUP(SSL *, SSL_free)
DEFINE_CLEANUP(SSL_CTX *, SSL_CTX_free)
DEFINE_CLEANUP(X509 *, X509_free)
DEFINE_CLEANUP(X509_STORE *, X509_STORE_free)
DEFINE_CLEANUP(X509_STORE_CTX *, X509_STORE_CTX_free)

/* For calls of OpenSSL that fail only without memory. */
void must_succeed(bool ok);

/* Words a problem, forgets OpenSSL's errors, and returns @r. */
int problem_set(char problem[static TLS_PROBLEM_SIZE], int r, const char *format, ...)
        __attribute__((format(printf, 3, 4)));
/* OpenSSL's words for what has just failed. */
const char *problem_of_openssl(void);

/* Each reads a PEM file that holds at least one, and returns 0 or a negative errno and why. */
int certificates_read(const char *path, STACK_OF(X509) * *ret,
                      char problem[static TLS_PROBLEM_SIZE]);
int private_key_read(const char *path, EVP_PKEY **ret, char problem[static TLS_PROBLEM_SIZE]);
int revocations_read(const char *path, X509_STORE *into, char problem[static TLS_PROBLEM_SIZE]);

EVP_PKEY *private_key_new(void);
/* NULL if @pem is none. */
EVP_PKEY *public_key_parse(const char *pem);

/* As PEM, for free(). */
char *certificate_print(const X509 *c);
char *certificates_print(const STACK_OF(X509) * list);
char *private_key_print(const EVP_PKEY *key);
char *public_key_print(const EVP_PKEY *key);

/* Its common name; "" if it has none, several, or one with control characters. */
void certificate_name(const X509 *c, char ret[static COMMON_NAME_SIZE]);
void certificate_serial(const X509 *c, char ret[static TLS_SERIAL_SIZE]);
void certificate_fingerprint(const X509 *c, char ret[static DIGEST_TEXT_SIZE]);
/* Whether @name is its common name, or one of its DNS names. */
bool certificate_has_name(X509 *c, const char *name);
/* Each DOMAIN for which it has the name "@host.DOMAIN", as far as there is room. */
void certificate_domains(X509 *c, const char *host, struct tls_hosts *ret);
bool certificate_has_address(X509 *c, const struct address *address);
/* Whether it is good for both ends of a connection, as that of a member has to be. */
bool certificate_is_for_members(X509 *c);
struct tls_dates certificates_dates(const STACK_OF(X509) * chain);
