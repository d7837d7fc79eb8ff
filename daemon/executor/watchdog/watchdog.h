/* The machine's watchdog, as something that services hold together. docs/design/fencing.md has the rules. */
#pragma once

#include <event2/event.h>

#include "daemon/executor/holding.h"
#include "election/base/time.h"
#include "system/loop.h"
#include "system/watchdog.h"

struct executor;

struct service_watchdog {
        struct holding holding;
        struct instant deadline; /* for the reset; INSTANT_FOREVER: the service asks for none */
        bool is_unguarded; /* its hold is too short for the device */
};

struct watchdog {
        struct loop_timer timer; /* all zeros until the watchdog is in use */
        struct watchdog_device device;
        int fd;
        bool is_armed; /* perhaps by the previous executor, and then fd may still be -1 */
        struct instant inherited_until; /* a device that still runs later is not the one we left */
        char why_unusable[WATCHDOG_WHY_SIZE];
        json_t *told; /* the last message to the engine */
};

/* Call it before the other holdings are added, so that none of them delays it. */
void service_watchdog_new(struct service *s);

/* Takes over from the previous executor. Call it when all holds have been adopted. */
void watchdog_begin(struct executor *x);

/* Tells a new engine the state. */
void watchdog_greet(struct executor *x);

/* The executor ends. Call it while the agents are still known. */
void watchdog_end(struct executor *x);
