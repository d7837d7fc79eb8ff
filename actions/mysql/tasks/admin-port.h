/* MariaDB's extra_port and MySQL's admin_port: a server whose connections are all in use is asked there. */
#pragma once

#include "actions/mysql/jobs/options.h"
#include "actions/mysql/session.h"

struct admin_port {
        struct process *finder;
        struct instant again; /* the next try not before */
};

/* Leads the session of the health check there, if the server has had no room for it. */
void admin_port_tend(struct agent *a);
void admin_port_forget(struct agent *a);

/* Tells whether that will work. @runs: there is a server to try it with. */
void admin_port_preflight(struct work *w, const struct options *o, bool runs);
