/*
 * The hooks of a service. A round runs those of one point, in the order of the configuration. One hook runs at a time,
 * and a newer round ends the one before it. They are no holding: a release never waits for them.
 */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "conf/conf.h"
#include "daemon/executor/agent/steps.h"

struct service;

/* At the start, and after each reload. Returns 0 or a negative errno. */
int hooks_configure(struct service *s);
void hooks_done(struct service *s);

/* The step of the engine that is named like a point. It is answered once, at its deadline at the latest. */
void hooks_run(struct service *s, const struct step *step, const char *target);
void hooks_cancel(struct service *s, uint64_t id);

/* Other steps begin to open the service here, or to close it: what was run for the opposite is ended. */
void hooks_opening(struct service *s);
void hooks_closing(struct service *s);

/* Without a database, after_demote may be what stops the application. That cannot wait. */
bool hooks_allow_suspension(const struct service *s);
/* A suspension is over: after_promote runs again if it was cut short. */
void hooks_resumed(struct service *s);

/* Nothing of the service acts any more: time for after_demote, unless the engine has asked for that before. */
void hooks_released(struct service *s);
