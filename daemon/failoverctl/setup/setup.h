/*
 * The pieces from which a machine is made a member: its configuration, its certificate, the password for
 * replication, and the running unit. All need root, and each can be repeated. Those that return an enum ctl_exit
 * have complained if it is not CTL_YES.
 */
#pragma once

#include "daemon/failoverctl/ctl.h"
#include "daemon/tls/invitation.h"

/* For psql, whatever the server's defaults are. A standby refuses every serializable transaction. */
#define SETUP_PGOPTIONS                                                                            \
        "PGOPTIONS=-c default_transaction_isolation=read\\ committed -c default_transaction_read_only=off -c search_path=pg_catalog"

/* --- text.c: a configuration as a person would write it. */

/* Zero-initialise; release with setup_text_done(). */
struct setup_text {
        struct buffer lines;
        unsigned depth;
};

void setup_text_done(struct setup_text *t);
/* An indented line. One that ends with "{" opens a block, and "}" closes it. */
void setup_text_line(struct setup_text *t, const char *format, ...)
        __attribute__((format(printf, 2, 3)));
/* NAME = "VALUE", quoted so that any value is read back as it is. Nothing for "". */
void setup_text_option(struct setup_text *t, const char *name, const char *value);
/* All lines so far. Valid until the next one. */
const char *setup_text_get(struct setup_text *t);

/*
 * Makes @c->conf what @text would give as the file of --config, and finds the members to ask. It installs nothing.
 */
enum ctl_exit setup_config_try(struct ctl *c, const char *text);
/* Writes the file of --config, unless it has @text already. Refuses to replace any other. */
enum ctl_exit setup_config_install(struct ctl *c, const char *text);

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

/* --- host.c */

/* Enables and starts failoverd's unit. */
enum ctl_exit setup_start_daemon(struct ctl *c);

struct setup_file {
        const char *path, *text;
        const char *owner; /* NULL: root */
        unsigned mode;
};

/* Replaces the file at once and durably, and creates its directory if that is missing. */
enum ctl_exit setup_write_file(struct ctl *c, const struct setup_file *file);

struct setup_command {
        const char *const *argv; /* a program without a slash is searched for */
        const char *user; /* NULL: root */
        const char *input; /* or NULL */
};

/*
 * Returns whether it has exited with 0. @ret gets its output in that case, and otherwise its complaint, without the
 * final newline; free() it.
 */
bool setup_run(const struct setup_command *command, char **ret);
