/*
 * The password and the TLS of replication, where the configuration says nothing about them. It begins when the cluster is
 * closed, and goes on from then. docs/design/replication-security.md has the reasons.
 *
 * Each agent makes a password, and takes over the master's. Each finds out what its server's TLS allows, after giving it a
 * certificate if it has none. The engines carry these terms (terms.h) between the agents. A standby logs in by the terms of
 * its source. When all do, the master sets the password, and every node stops admitting the members without it.
 */
#pragma once

#include "actions/agent/step.h"
#include "actions/agent/task.h"
#include "actions/agent/terms.h"

#define PROTECTION_UNVERIFIED                                                                      \
        "standbys cannot verify its certificate; set sslmode = verify-full and sslrootcert"

struct protection {
        bool is_ordered; /* by the engine; only the agent with the lock acts on that */
        bool is_active;
        struct terms own; /* with a password even if the configuration has decided otherwise */
        struct terms told; /* to the others, */
        struct instant told_at;
        struct heard {
                char member[NAME_SIZE]; /* empty: a free place */
                struct terms terms;
        } others[MEMBERS_MAX];
        unsigned n_changes, n_storing,
                n_stored; /* the files are up to date if the last is the first */
        unsigned n_applying; /* the changes that the job on the server knows */
        bool is_receiver_stale;
        struct instant waits_since; /* for the standbys, to set the password; or NEVER */
        struct instant may_follow_at;
        struct step_kind follow;
        bool needs_restart;
        char flaw[TEXT_SIZE]; /* of the server's TLS */
        char store_error[TEXT_SIZE], apply_error[TEXT_SIZE];
};

/* What the database does for it, in a job on the running server. All return 0, or fail the job. */
struct protection_ways {
        const char *passfile_prefix; /* what stands before the password */
        /* Whether the account has the password of the configured file. */
        int (*has_password)(struct work *w, bool *ret);
        /*
         * Gives the server a certificate if it needs one, and the rules that terms_demand_password() asks for. Updates
         * the TLS in w->protection.
         */
        int (*secure_server)(struct work *w);
        /* Whether the receiver here logs in to order.primary as a new one would. */
        int (*is_receiver_current)(struct work *w, bool *ret);
};

void protection_begin(struct agent *a);
void protection_take_order(struct agent *a, const json_t *message);
void protection_take_terms(struct agent *a, const json_t *message);
/* The settings have changed. */
void protection_follow(struct agent *a);

/* For protection-server.c. */
bool protection_is_master(const struct agent *a);
const struct terms *protection_terms_of(const struct agent *a, const char *member); /* or NULL */
void protection_tell(struct agent *a); /* our own terms, if they have changed */

/* Whether @s should wait a moment for the password, or for the terms of its primary. */
bool protection_holds_up(struct agent *a, const struct step *s);

/* In a job: the account here has the automatic password, or is about to get it. */
int protection_accept_password(struct work *w);

extern const struct task_kind protection_store_task; /* keeps the files */
extern const struct task_kind protection_apply_task; /* works on the server */
