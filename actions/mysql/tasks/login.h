/*
 * A connection keeps the account and the rights that it began with. So the one that watches the
 * server does not tell whether a new one would be let in, and gains nothing by a GRANT.
 */
#pragma once

#include "actions/agent/agent.h"
#include "actions/mysql/base/session.h"

struct login {
        struct session *session; /* open only for a try */
        struct instant again;
        char refusal[TEXT_SIZE]; /* why the server does not let us work; empty if it does */
};

int login_init(struct agent *a);
void login_done(struct agent *a);

/* Logs in to a standby anew if it is time, as its promotion will have to. */
void login_tend(struct agent *a);

/* Closes its connection, and forgets what was found. */
void login_forget(struct agent *a);

/* A standby that refuses us cannot take over: says so in @status. */
void login_describe(const struct agent *a, struct status *status);

/* Closes the watching connection if it was last refused for want of a right; tells if it has. */
bool login_drop_outdated(struct agent *a);
