/* What a drain can move, and when a mere restart of failoverd begins with one. */
#pragma once

#include <jansson.h>
#include <stdbool.h>

#include "conf/conf.h"

/*
 * Whether the member with this @status holds a lease that a restart may outlast. A drain moves all
 * services, so the answer is no if the member is also the master of one in manual mode.
 */
bool ctl_restart_needs_drain(const json_t *status);

enum { CTL_SERVICE_LIST_SIZE = SERVICES_MAX * NAME_SIZE };

/*
 * Lists the services whose leases that member holds but would not renew with the configuration
 * @next, with commas between them. A standby would take such a service over without a verified
 * release, and might power the member off.
 */
void ctl_list_abandoned(const json_t *status, const struct conf *next,
                        char ret[static CTL_SERVICE_LIST_SIZE]);
