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
 * Takes back that @unit has failed, if it has: what it watched was taken over by failoverd. Needs root; without
 * it, or without systemd, nothing happens.
 */
void manager_forget_failure(const char *unit);

/* These are false if systemd cannot be asked. */
bool manager_has_unit(const char *unit); /* even a masked one */
bool manager_is_loaded(const char *unit);
bool manager_is_active(const char *unit);
bool manager_is_enabled(const char *unit); /* permanently */

/* Like the verbs of systemctl. They return whether they have succeeded. */
bool manager_unmask(const char *unit);
bool manager_enable(const char *unit);
bool manager_disable(const char *unit);
bool manager_start(const char *unit); /* waits as long as the unit's own timeout allows */
bool manager_stop(const char *unit); /* likewise */

/*
 * Returns 0, with @ret all zero where there is no systemd, or a negative errno if it does not answer within a
 * few seconds.
 */
int manager_ask(struct manager_intent *ret);
