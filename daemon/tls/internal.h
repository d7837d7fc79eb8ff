/* What the files of TLS share. */
#pragma once

#include "conf/conf.h"
#include "daemon/tls/certificate.h"
#include "daemon/tls/roll.h"
#include "election/base/pace.h"

/* One look at the files. It may run on a thread, so it has a copy of the options that can change. */
struct tls_look {
        struct conf conf; /* only node, members and tls */
        struct conf_member members[MEMBERS_MAX];
        char *domains[CONF_DOMAINS_MAX + 1];
        char *texts[MEMBERS_MAX + CONF_DOMAINS_MAX + 4]; /* the copies, with four paths */
        size_t n_texts;
        struct tls_dates database_dates; /* of the database whose warning is due first */
        bool has_changed; /* then the rest is of context_load() */
        int result;
        SSL_CTX *context;
        struct tls_dates dates;
        char ca_fingerprint[DIGEST_TEXT_SIZE];
        char problem[TLS_PROBLEM_SIZE];
};

struct tls {
        struct tls_look look;
        const struct conf *conf;
        SSL_CTX *context; /* of the last files that were good; NULL: off, or there were none */
        BIO_METHOD *transport; /* of sessions; made for the first one */
        struct buffer stamp; /* options and files, as they were when they were read */
        struct tls_dates database_dates; /* as of the last look */
        bool is_public; /* see tls_new_public() */
        bool has_failed; /* the last attempt to read them */
        uint64_t generation;
        int64_t now; /* seconds since 1970, at the last refresh */
        struct roll revoked; /* serial numbers */
        struct roll known; /* fingerprints of the certificates that members were let in with */
        struct pace telling[TLS_REFUSALS];
        tls_listener *listener; /* or NULL */
        void *userdata;
        struct tls_status status;
};

/* context.c */

/* A context for all sessions from the files, and when it expires; or a negative errno and why. */
int context_load(const struct tls *t, SSL_CTX **ret, struct tls_dates *ret_dates,
                 char problem[static TLS_PROBLEM_SIZE]);

/* identity.c */

/* Whether @c is the certificate of the member @name, for the member whose certificate is @own. */
bool identity_is_of_member(const struct conf *conf, X509 *own, X509 *c, const char *name);

/* The first domain in which @c names the member @name, if that could count; else returns false. */
bool identity_find_domain(const struct conf *conf, X509 *c, const char *name,
                          char ret[static HOST_SIZE]);

/* shown.c */

/* Saves @c as the last certificate of the member @name, if it @is_new or none is saved. */
void shown_save(const struct conf *conf, const char *name, const X509 *c, bool is_new);

/*
 * Whether this member, with @own, and the others would still recognize each other. Returns how many
 * have been compared, or -EINVAL and why.
 */
int shown_compare(const struct conf *conf, X509 *own, char problem[static TLS_PROBLEM_SIZE]);

/* trust.c */

struct trust_question {
        SSL_CTX *context; /* with the CAs and their revocation lists */
        const struct roll *revoked; /* or NULL */
        X509 *certificate;
        STACK_OF(X509) * intermediates;
        bool ignores_dates;
        bool ignores_revocation;
};

/* Returns X509_V_OK and when the chain expires, or one of X509_V_ERR_…. */
int trust_verify(const struct trust_question *q, struct tls_dates *ret_dates);
enum tls_refusal trust_refusal(int error);

/* session.c */

/* OpenSSL asks this in a handshake, about the other side's certificate. */
int session_verify(X509_STORE_CTX *shown, void *userdata);
