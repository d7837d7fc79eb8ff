/*
 * A node's terms: how the other members log in to its database. The agents of a service tell each other theirs, and keep
 * what they have heard in files, where jobs find it. protection.h has the whole picture.
 */
#pragma once

#include <jansson.h>
#include <stdbool.h>

#include "actions/agent/settings.h"

/* In the state directory. */
#define TERMS_PREFIX "replication."
#define TERMS_PASSFILE TERMS_PREFIX "password"
#define TERMS_CERTIFICATE TERMS_PREFIX "pem" /* with its key, for a server that has none */
#define TERMS_ACCEPTED "passfile.accepted" /* the last password file that a member has accepted */
#define TERMS_PREVIOUS "passfile.previous" /* the one before, until no member needs it */

enum {
        TERMS_PASSWORD_SIZE = 33, /* MySQL's replicas take 32 characters */
        TERMS_AUTHORITY_SIZE = 4096,
};

/* The most that a server's TLS allows. */
enum terms_tls {
        TERMS_UNKNOWN,
        TERMS_PLAIN,
        TERMS_ENCRYPTED, /* but nothing proves which server it is */
        TERMS_BOUND, /* SCRAM's channel binding proves that */
        TERMS_VERIFIED, /* its certificate names its address, and comes from the authority */
};

struct terms {
        char password
                [TERMS_PASSWORD_SIZE]; /* the automatic one; empty if the configuration has decided otherwise */
        bool is_master; /* so its password counts */
        bool demands_password; /* that one */
        bool is_ready; /* its receiver, if it has one, logs in by the terms of its source */
        enum terms_tls tls;
        char authority[TERMS_AUTHORITY_SIZE]; /* in PEM format, for TERMS_VERIFIED */
};

/* What a job has found on the server. */
struct protection_found {
        bool is_known;
        bool is_unsure; /* of the receiver */
        struct terms terms;
        bool needs_restart; /* for TLS */
        char flaw[TEXT_SIZE]; /* of its TLS; or empty */
};

json_t *terms_to_json(const struct terms *t);
/* Returns 0, or -EINVAL. */
int terms_from_json(const json_t *object, struct terms *ret);
bool terms_equal(const struct terms *a, const struct terms *b);

/* The rest reads or writes files. */

/* Gives a job's own copy of the settings the automatic password, if there is one. */
void terms_apply(struct settings *s);

/* Reads the automatic password into @ret. Returns whether there is one. */
bool terms_load_password(const struct settings *s, struct terms *ret);

/* Whether the server here must refuse the members' logins without a password. */
bool terms_demand_password(const struct settings *s);

/* How to connect to @m, and the path of its authority. TERMS_UNKNOWN also if the configuration has decided that. */
enum terms_tls terms_find_tls(const struct settings *s, const struct member *m,
                              char ret_authority[static PATH_SIZE]);

/* Stores the TLS of the @member. Returns 0 or a negative errno. */
int terms_store_tls(const struct settings *s, const char *member, const struct terms *t);

/* As file_write() of a private file, but only if @text is news. Returns 1 then, else 0 or a negative errno. */
int terms_write(const char *path, const char *text);
