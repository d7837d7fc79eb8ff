/*
 * "failoverctl setup" asks (questions.c), tests the machine (examine.c), and only then changes it, by the two tables
 * at the top of steps.c. begin() in command.c shows that order.
 *
 * This header has what a handover from Patroni needs too: a member's certificate, and the password for replication.
 * All need root, and each can be repeated. Those that return an enum ctl_exit have complained if it is not CTL_YES.
 */
#pragma once

#include "daemon/failoverctl/host/host.h"
#include "daemon/tls/invitation.h"

/* --- trust.c: the cluster's CA, and what follows from it. These work on @c->conf. */

enum { SETUP_TOKEN_SIZE = NAME_SIZE + ADDRESS_SIZE + TLS_FINGERPRINT_SIZE + TLS_SECRET_SIZE };

bool setup_has_certificate(const struct conf *conf);
/* Creates the CA and this member's certificate, as far as they are missing. */
enum ctl_exit setup_found(struct ctl *c);
/* A token by which @member gets its certificate here, once. It replaces an earlier one. */
enum ctl_exit setup_invite(struct ctl *c, const char *member, char ret[static SETUP_TOKEN_SIZE]);
bool setup_token_parse(const char *token, struct tls_invitation *ret);
/* Uses @invitation up, once it has succeeded. The failoverd that has invited must be running. */
enum ctl_exit setup_enrol(struct ctl *c, const struct tls_invitation *invitation);
/*
 * Writes the passfile of @service, unless it exists. The password is derived from the CA's key, which each database
 * node gets with its certificate: so all have the same one, and it never travels.
 */
enum ctl_exit setup_write_password(struct ctl *c, const struct conf_service *service);
