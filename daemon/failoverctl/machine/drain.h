/* When a mere restart of failoverd begins with a drain. */
#pragma once

#include <jansson.h>
#include <stdbool.h>

/*
 * Whether the member with this @status holds a lease that a restart may outlast. A drain moves all
 * services, so the answer is no if the member is also the master of one in manual mode.
 */
bool ctl_restart_needs_drain(const json_t *status);
