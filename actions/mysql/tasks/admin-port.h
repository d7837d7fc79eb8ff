/* MariaDB's extra_port and MySQL's admin_port: a server whose connections are all in use is asked there. */
#pragma once

#include "actions/agent/agent.h"
#include "actions/mysql/base/session.h"
#include "actions/mysql/jobs/base/options.h"

/* Leads the session of the health check there, if the server has had no room for it. */
extern const struct task_kind admin_port_task;

/* Tells whether that will work. @runs: there is a server to try it with. */
void admin_port_preflight(struct work *w, const struct options *o, bool runs);
