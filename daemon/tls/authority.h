/*
 * The CA of a cluster whose administrator has none, and how members come by its certificates.
 * Functions with a problem return 0, or a negative errno and a sentence.
 */
#pragma once

#include <jansson.h>

#include "conf/conf.h"
#include "daemon/tls/invitation.h"
#include "daemon/tls/tls.h"

#define TLS_ENROLMENT_PATH "/v1/tls/certificate"
/*
 * In the directory for TLS: what the guided set-up tells an invited machine, as a JSON object. A file with "-" and that
 * member's name after this one comes first.
 */
#define TLS_PLAN_FILE "setup-plan"
enum { TLS_PLAN_MAX = 1024 * 1024 }; /* bytes */
/* There too, followed by a service: a link to the certificate of its database, whose expiry is watched. */
#define TLS_DATABASE_LINK "database-"

enum { TLS_LIFETIME_DAYS = 3650 }; /* of a certificate, unless another one is asked for */

/* What somebody is given, each in PEM format or NULL. Zero-initialise. */
struct tls_bundle {
        char *ca;
        char *ca_key;
        char *certificate;
        char *key;
};

void tls_bundle_done(struct tls_bundle *b);
/* Makes @b this member's. A running failoverd notices that by itself. */
int tls_bundle_install(const struct tls_bundle *b, const struct conf *conf,
                       char problem[static TLS_PROBLEM_SIZE]);

/* Whether this member has the key of the cluster's CA. */
bool tls_authority_is_here(const struct conf *conf);
/* Makes a new CA. Earlier ones stay trusted, and sign no more. */
int tls_authority_create(const struct conf *conf, char problem[static TLS_PROBLEM_SIZE]);

struct tls_subject {
        const char *name;
        const struct address *address; /* of a member; NULL: it is a client */
        const char *host_name; /* of a member, with its domain; NULL or "": it has none */
        const char *public_key; /* NULL: a key is made for it */
        const struct conf_service *database; /* it is for that server here, and admits no member */
        bool gets_ca_key;
        unsigned days;
};

int tls_authority_issue(const struct conf *conf, const struct tls_subject *subject,
                        struct tls_bundle *ret, char problem[static TLS_PROBLEM_SIZE]);
/* Issues and installs this member's own certificate. */
int tls_authority_certify_self(const struct conf *conf, char problem[static TLS_PROBLEM_SIZE]);

/* invitation.c */

/* Invites the member @name to get a certificate here, in place of an earlier invitation. */
int tls_invite(const struct conf *conf, const char *name, struct tls_invitation *ret,
               char problem[static TLS_PROBLEM_SIZE]);
/* Whether @name has an invitation that has not expired. A machine may have claimed it. */
bool tls_is_invited(const struct conf *conf, const char *name);
bool tls_invitation_is_open(const struct conf *conf, const struct tls_invitation *i);
/* Uses it up, except for who comes again with the same @claim. With "", nobody can. */
bool tls_invitation_redeem(const struct conf *conf, const struct tls_invitation *i,
                           const char *claim);
/* Ends the invitation of @name, if there is one. */
void tls_invitation_withdraw(const struct conf *conf, const char *name);
int tls_secret_make(char ret[static TLS_SECRET_SIZE], char problem[static TLS_PROBLEM_SIZE]);

/* enrolment.c */

/* The name of this machine with its domain, or "". May ask the resolver. */
void tls_host_name(char ret[static HOST_SIZE]);

/* Gets TLS_PLAN_FILE and the time from who has invited us, and leaves the invitation open. */
int tls_preview(const struct tls_invitation *i, json_t **ret,
                char problem[static TLS_PROBLEM_SIZE]);

/*
 * Makes a key, gets its certificate from who has invited us, and installs both. Until that has succeeded, it can be
 * repeated with the same invitation. Blocks for some seconds at most.
 */
int tls_enrol(const struct conf *conf, const struct tls_invitation *i,
              char problem[static TLS_PROBLEM_SIZE]);
