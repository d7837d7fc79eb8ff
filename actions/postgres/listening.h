/* Where the running server listens. */
#pragma once

#include "actions/agent/agent.h"

/*
 * Whether the running standby does not listen on the member's address, or on one of the service's. PostgreSQL only warns
 * if it cannot bind an address, as when a unit starts it at boot, or while the end of the log is being offered.
 */
bool listening_lacks_address(const struct agent *a);
