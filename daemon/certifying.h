/*
 * What is done by hand with the cluster's own CA, whether failoverd runs or not. Each function says on
 * stdout what it has done, or in the journal why not, and returns an exit status.
 */
#pragma once

#include "conf/conf.h"
#include "daemon/arguments.h"
#include "daemon/tls/invitation.h"

/*
 * Makes the CA, unless it is here and not to be replaced; gives this member a new certificate, and
 * prints a token for each of the others.
 */
int certifying_init(const struct conf *conf, const struct arguments *a);
/* Whether this member has a usable certificate. Call it after founding_enter(). */
bool certifying_is_done(const struct conf *conf);
/* Gets this member's certificate, silently. It has the CA's key afterwards only if it was given that, too. */
int certifying_enrol(const struct conf *conf, const struct tls_invitation *invitation);

struct certifying_client {
        const char *name;
        const char *days; /* as the command line has them, or NULL */
};

/* Writes certificate and key of a client, and the CA's certificate, into the current directory. */
int certifying_issue(const struct conf *conf, const struct certifying_client *client);
