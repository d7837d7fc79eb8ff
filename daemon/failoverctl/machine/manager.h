/*
 * What the service manager is about to do with the unit in which this program runs. SIGTERM does not say
 * whether failoverd is stopped or restarted, and failoverd itself never waits for the manager: so the unit
 * runs failoverctl before the signal, and that asks.
 */
#pragma once

#include <stdbool.h>

#include "election/base/time.h"

struct manager_intent {
        bool is_restart; /* what ends now comes back at once */
        bool is_shutdown; /* the machine goes down, for good or for a reboot */
        usec_t timeout; /* how long it waits for this program; 0: it does not */
};

/*
 * Returns 0, with @ret all zero where there is no systemd, or a negative errno if it does not answer within a
 * few seconds.
 */
int manager_ask(struct manager_intent *ret);
