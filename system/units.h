/*
 * Talks to systemd over D-Bus; see org.freedesktop.systemd1(5). All calls block, and return 0 or a negative
 * errno. Units go by their full names, such as "mariadb.service".
 */
#pragma once

#include <jansson.h>
#include <stdbool.h>
#include <systemd/sd-bus.h>

#include "election/base/time.h"

#define UNITS_SERVICE "org.freedesktop.systemd1"
#define UNITS_PATH "/org/freedesktop/systemd1"
#define UNITS_TIMEOUT (90 * USEC_PER_SEC) /* systemd answers nobody while it reloads */

/* @timeout is for each answer. The caller releases @ret. */
int units_open(usec_t timeout, sd_bus **ret);

/* A property of the interface "Unit" that is a string, such as ActiveState; free() it. */
int units_get_state(sd_bus *bus, const char *unit, const char *property, char **ret);
bool units_state_is_active(const char *state);

/*
 * A property of the interface "Service", as a flat array of strings. Numbers are decimal or "infinity", a bit
 * mask becomes the numbers of its bits, and flags are left out.
 */
int units_get_setting(sd_bus *bus, const char *unit, const char *property, json_t **ret);
