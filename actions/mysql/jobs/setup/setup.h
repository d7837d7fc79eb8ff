/* The parts of preflight. */
#pragma once

#include "actions/mysql/base/dialect.h"
#include "actions/mysql/jobs/base/base.h"

/*
 * --- preflight-members.c: Logging in to the members' databases as they will do it when one of them
 * becomes the master.
 */

/* @d: what the program here is. @runs_here: so this member has a server, too. */
void preflight_members(struct work *w, const struct dialect *d, bool runs_here);

/*
 * --- work-admin-port.c: The port on which a server is checked while all its connections are in
 * use.
 */

/* Tells whether that will work. @runs: there is a server to try it with. */
void admin_port_preflight(struct work *w, const struct options *o, bool runs);

/* --- work-bootstrap.c: What it checks before it changes anything. preflight runs the same. */

int bootstrap_check_new(struct work *w);
/* Sets found->needs_restart if a restart would help. */
int bootstrap_check_running(struct work *w, MYSQL *m);

/* --- preflight-host.c */

void preflight_host(struct work *w, const struct dialect *d);
