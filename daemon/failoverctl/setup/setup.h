/*
 * "failoverctl setup" asks (questions.c), tests the machine (examine.c), and only then changes it, by the two tables
 * at the top of steps.c. begin() in command.c shows that order.
 *
 * "failoverctl add" runs the same tables for a further service of a cluster; addition.c has what differs. A machine that
 * "failoverctl member invite" has invited gets a welcome (welcome.c), and runs the table in newcomer.c.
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

/* --- addition.c */

enum { SETUP_NAMES_SIZE = MEMBERS_MAX * (NAME_SIZE + 2) };

/* Names the members that have yet to run their line of "failoverctl add" for @service. False if there are none. */
bool setup_name_lacking(struct ctl *c, const char *service, char ret[static SETUP_NAMES_SIZE]);

/* --- welcome.c: what a running cluster tells a new machine. */

struct setup_guest {
        const char *name;
        const char *role;
        const char *membership; /* the token for "failoverd --join", once it is a member */
};

/* Whether this machine can invite @guest. It changes nothing. */
enum ctl_exit setup_may_welcome(struct host *h, const struct setup_guest *guest);
/* Whether the masters will let a member at a new address replicate, after setup_admit(). */
enum ctl_exit setup_may_admit(struct host *h);
/* Creates the accounts that MariaDB and MySQL need for the present members, where their agent may not. */
enum ctl_exit setup_admit(struct host *h);
/* Prints the line for root on the new machine. One that was printed for the same member stays good. */
enum ctl_exit setup_welcome(struct host *h, const struct setup_guest *guest);
