/* When a mere restart of failoverd begins with a drain. */
#pragma once

#include <jansson.h>
#include <stdbool.h>

#include "conf/conf.h"

/*
 * Whether the member with this @status holds a lease that a restart may outlast. A drain moves all
 * services, so the answer is no if the member is also the master of one in manual mode.
 */
bool ctl_restart_needs_drain(const json_t *status);

/*
 * Whether that member holds a lease that it would not renew with the configuration @next. A standby
 * would then take over without a verified release, and might power the member off.
 */
bool ctl_restart_abandons_service(const json_t *status, const struct conf *next);
