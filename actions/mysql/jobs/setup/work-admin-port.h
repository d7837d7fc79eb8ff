/* The port on which a server is checked while all its connections are in use. */
#pragma once

#include "actions/mysql/jobs/base/options.h"

/* Tells whether that will work. @runs: there is a server to try it with. */
void admin_port_preflight(struct work *w, const struct options *o, bool runs);
