/* Certificates and keys: files as people save them, and the fields that we look at. */
#include "daemon/tls/certificate.h"

#include <ctype.h>
#include <errno.h>
#include <openssl/err.h>
#include <stdarg.h>
#include <string.h>
#include <sys/stat.h>

#include "election/base/memory.h"
#include "system/files.h"

/*
 * Tools renew a certificate when a third of its life is left. It is overdue in the last fifth, but
 * nobody needs more than a month's notice.
 */
enum { WARNING_SHARE = 5, WARNING_MAX_SEC = 30 * TLS_DAY_SEC };

void must_succeed(bool ok)
{
        if (!ok)
                memory_end(0);
}

int problem_set(char problem[static TLS_PROBLEM_SIZE], int r, const char *format, ...)
{
        va_list ap;

        va_start(ap, format);
        (void)vsnprintf(problem, TLS_PROBLEM_SIZE, format, ap); /* may cut */
        va_end(ap);
        ERR_clear_error();
        return r;
}

const char *problem_of_openssl(void)
{
        const char *reason = ERR_reason_error_string(ERR_peek_error());

        return reason ? reason : "the connection has ended";
}

void certificates_free(STACK_OF(X509) * list)
{
        sk_X509_pop_free(list, X509_free);
}

/* Reading. */

static BIO *bio_new(const char *text)
{
        BIO *bio = BIO_new(BIO_s_mem());

        must_succeed(bio && (!text[0] || BIO_puts(bio, text) > 0));
        BIO_set_mem_eof_return(bio, 0);
        return bio;
}

static int bio_read(const char *path, BIO **ret, char problem[static TLS_PROBLEM_SIZE])
{
        _cleanup_(freep) char *text = NULL;
        struct stat st;
        int r;

        if (stat(path, &st) == 0 && !S_ISREG(st.st_mode))
                return problem_set(problem, -EINVAL, "%s is not a file", path);
        r = file_read_plain(path, &text);
        if (r < 0)
                return problem_set(problem, r, "cannot read %s: %s", path, file_strerror(r));
        *ret = bio_new(text);
        ERR_clear_error();
        return 0;
}

/* In place of a passphrase, which OpenSSL would otherwise ask for at the terminal. */
#define NO_PASSPHRASE ((void *)"")

/* Whether reading has stopped because nothing is left, and not at something damaged. */
static bool is_at_end(void)
{
        bool is = ERR_GET_REASON(ERR_peek_last_error()) == PEM_R_NO_START_LINE;

        ERR_clear_error();
        return is;
}

int certificates_read(const char *path, STACK_OF(X509) * *ret,
                      char problem[static TLS_PROBLEM_SIZE])
{
        _cleanup_(certificates_freep) STACK_OF(X509) *list = sk_X509_new_null();
        _cleanup_(BIO_freep) BIO *bio = NULL;
        int r = bio_read(path, &bio, problem);

        if (r < 0)
                return r;
        for (X509 *c; (c = PEM_read_bio_X509(bio, NULL, NULL, NO_PASSPHRASE));)
                must_succeed(sk_X509_push(list, c) > 0);
        if (!is_at_end() || sk_X509_num(list) <= 0)
                return problem_set(problem, -EBADMSG,
                                   "%s must contain complete certificates in PEM format", path);
        *ret = TAKE_PTR(list);
        return 0;
}

int private_key_read(const char *path, EVP_PKEY **ret, char problem[static TLS_PROBLEM_SIZE])
{
        _cleanup_(BIO_freep) BIO *bio = NULL;
        int r = bio_read(path, &bio, problem);

        if (r < 0)
                return r;
        if (!PEM_read_bio_PrivateKey(bio, ret, NULL, NO_PASSPHRASE))
                return problem_set(
                        problem, -EBADMSG,
                        "%s must contain a private key in PEM format, without a passphrase", path);
        return 0;
}

int revocations_read(const char *path, X509_STORE *into, char problem[static TLS_PROBLEM_SIZE])
{
        _cleanup_(BIO_freep) BIO *bio = NULL;
        int r = bio_read(path, &bio, problem);
        unsigned n = 0;

        if (r < 0)
                return r;
        for (X509_CRL *crl; (crl = PEM_read_bio_X509_CRL(bio, NULL, NULL, NO_PASSPHRASE)); n++) {
                must_succeed(X509_STORE_add_crl(into, crl));
                X509_CRL_free(crl);
        }
        if (!is_at_end() || n == 0)
                return problem_set(problem, -EBADMSG,
                                   "%s must contain complete revocation lists in PEM format", path);
        must_succeed(X509_STORE_set_flags(into, X509_V_FLAG_CRL_CHECK | X509_V_FLAG_CRL_CHECK_ALL));
        return 0;
}

/* P-256 is quick, and every client knows it. */
EVP_PKEY *private_key_new(void)
{
        EVP_PKEY *key = EVP_PKEY_Q_keygen(NULL, NULL, "EC", "P-256");

        must_succeed(key);
        return key;
}

EVP_PKEY *public_key_parse(const char *pem)
{
        _cleanup_(BIO_freep) BIO *bio = bio_new(pem);

        return PEM_read_bio_PUBKEY(bio, NULL, NULL, NO_PASSPHRASE);
}

/* Printing. */

static char *bio_text(BIO *bio)
{
        char *bytes;
        long n = BIO_get_mem_data(bio, &bytes);

        return must_copy(bytes, (size_t)n);
}

char *certificate_print(const X509 *c)
{
        _cleanup_(BIO_freep) BIO *bio = bio_new("");

        must_succeed(PEM_write_bio_X509(bio, c));
        return bio_text(bio);
}

char *certificates_print(const STACK_OF(X509) * list)
{
        _cleanup_(BIO_freep) BIO *bio = bio_new("");

        for (int i = 0; i < sk_X509_num(list); i++)
                must_succeed(PEM_write_bio_X509(bio, sk_X509_value(list, i)));
        return bio_text(bio);
}

char *private_key_print(const EVP_PKEY *key)
{
        _cleanup_(BIO_freep) BIO *bio = bio_new("");

        must_succeed(PEM_write_bio_PrivateKey(bio, key, NULL, NULL, 0, NULL, NULL));
        return bio_text(bio);
}

char *public_key_print(const EVP_PKEY *key)
{
        _cleanup_(BIO_freep) BIO *bio = bio_new("");

        must_succeed(PEM_write_bio_PUBKEY(bio, key));
        return bio_text(bio);
}

static void digest_print(const uint8_t digest[static SHA256_DIGEST_LENGTH],
                         char ret[static DIGEST_TEXT_SIZE])
{
        must_succeed(OPENSSL_buf2hexstr_ex(ret, DIGEST_TEXT_SIZE, NULL, digest,
                                           SHA256_DIGEST_LENGTH, '\0'));
}

/* Fields. */

void certificate_name(const X509 *c, char ret[static COMMON_NAME_SIZE])
{
        const X509_NAME *subject = X509_get_subject_name(c);
        int at = X509_NAME_get_index_by_NID(subject, NID_commonName, -1);
        unsigned char *name = NULL;
        int n, n_plain = 0;

        ret[0] = '\0';
        if (at < 0 || X509_NAME_get_index_by_NID(subject, NID_commonName, at) >= 0)
                return;
        n = ASN1_STRING_to_UTF8(&name, X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, at)));
        while (n_plain < n && !iscntrl(name[n_plain]))
                n_plain++;
        if (n > 0 && n == n_plain && n < COMMON_NAME_SIZE)
                (void)snprintf(ret, COMMON_NAME_SIZE, "%.*s", n, name); /* fits */
        OPENSSL_free(name);
}

bool tls_serial_parse(const char *text, char ret[static TLS_SERIAL_SIZE])
{
        static const char label[] = "serial=";
        size_t n = 0;

        if (strncmp(text, label, strlen(label)) == 0)
                text += strlen(label);
        while ((text[0] == '0' || text[0] == ':') && text[1])
                text++;
        for (; *text; text++) {
                if (*text == ':')
                        continue;
                if (!isxdigit((unsigned char)*text) || n == TLS_SERIAL_SIZE - 1)
                        return false;
                ret[n++] = (char)toupper((unsigned char)*text);
        }
        ret[n] = '\0';
        return n > 0;
}

void certificate_serial(const X509 *c, char ret[static TLS_SERIAL_SIZE])
{
        const ASN1_INTEGER *serial = X509_get0_serialNumber(c);
        size_t n = (size_t)ASN1_STRING_length(serial);
        char text[TLS_SERIAL_SIZE] = "";

        if (n > TLS_SERIAL_SIZE / 2)
                n = TLS_SERIAL_SIZE / 2; /* RFC 5280 allows 20 bytes */
        must_succeed(OPENSSL_buf2hexstr_ex(text, sizeof(text), NULL, ASN1_STRING_get0_data(serial),
                                           n, '\0'));
        (void)tls_serial_parse(text, ret); /* these are digits */
}

void certificate_fingerprint(const X509 *c, char ret[static DIGEST_TEXT_SIZE])
{
        uint8_t digest[SHA256_DIGEST_LENGTH];

        must_succeed(X509_digest(c, EVP_sha256(), digest, NULL));
        digest_print(digest, ret);
}

bool certificate_has_name(X509 *c, const char *name)
{
        const unsigned flags = X509_CHECK_FLAG_ALWAYS_CHECK_SUBJECT | X509_CHECK_FLAG_NO_WILDCARDS;

        return name[0] && X509_check_host(c, name, 0, flags, NULL) == 1;
}

static void add_domain(const char *name, const char *host, struct tls_hosts *domains)
{
        size_t n = strlen(host);

        if (strncasecmp(name, host, n) != 0 || name[n] != '.' || !host_name_is_valid(name + n + 1))
                return;
        for (size_t i = 0; i < domains->n; i++)
                if (strcasecmp(domains->list[i], name + n + 1) == 0)
                        return;
        if (domains->n < TLS_HOSTS_MAX)
                memcpy(domains->list[domains->n++], name + n + 1, strlen(name + n + 1) + 1);
}

void certificate_domains(X509 *c, const char *host, struct tls_hosts *ret)
{
        GENERAL_NAMES *names = X509_get_ext_d2i(c, NID_subject_alt_name, NULL, NULL);
        char name[COMMON_NAME_SIZE];

        ret->n = 0;
        certificate_name(c, name);
        add_domain(name, host, ret);
        for (int i = 0; i < sk_GENERAL_NAME_num(names); i++) {
                const GENERAL_NAME *one = sk_GENERAL_NAME_value(names, i);

                if (one->type == GEN_DNS &&
                    snprintf(name, sizeof(name), "%.*s", ASN1_STRING_length(one->d.dNSName),
                             (const char *)ASN1_STRING_get0_data(one->d.dNSName)) < HOST_SIZE)
                        add_domain(name, host, ret);
        }
        GENERAL_NAMES_free(names);
}

bool certificate_has_address(X509 *c, const struct address *address)
{
        return X509_check_ip(c, (const uint8_t *)&address->v4, address_size(address), 0) == 1;
}

bool certificate_is_for_members(X509 *c)
{
        return X509_check_purpose(c, X509_PURPOSE_SSL_SERVER, 0) == 1 &&
               X509_check_purpose(c, X509_PURPOSE_SSL_CLIENT, 0) == 1;
}

static bool date_read(const ASN1_TIME *date, int64_t *ret)
{
        struct tm tm;

        if (!ASN1_TIME_to_tm(date, &tm))
                return false;
        *ret = timegm(&tm);
        return true;
}

struct tls_dates certificates_dates(const STACK_OF(X509) * chain)
{
        struct tls_dates dates = { INT64_MAX, INT64_MAX, INT64_MAX };

        for (int i = 0; i < sk_X509_num(chain); i++) {
                const X509 *c = sk_X509_value(chain, i);
                int64_t begin, end, notice;

                if (!date_read(X509_get0_notBefore(c), &begin) ||
                    !date_read(X509_get0_notAfter(c), &end))
                        continue;
                notice = (end - begin) / WARNING_SHARE;
                if (notice > WARNING_MAX_SEC)
                        notice = WARNING_MAX_SEC;
                if (end < dates.expires)
                        dates.expires = end;
                if (end - notice < dates.warning_from) {
                        dates.warning_from = end - notice;
                        dates.warning_about = end;
                }
        }
        return dates;
}
