/*
 * Watchdog devices of Linux. Opening one starts it, and closing a running one feeds it once more, so
 * whatever can be known in advance is read from sysfs.
 */
#pragma once

#include <stdbool.h>

#include "election/base/time.h"

enum {
        WATCHDOG_PATH_SIZE = 128,
        WATCHDOG_WHY_SIZE = 192,
};

struct watchdog_device {
        char path[WATCHDOG_PATH_SIZE];
        bool is_running; /* for whichever program */
        bool is_softdog; /* a timer of the kernel, which hangs with the kernel */
        bool has_reset; /* the machine, before this boot; few drivers can tell */
};

/*
 * Finds the device that @name means, without opening it. @name is a path such as /dev/watchdog0, or
 * the identity of a driver. Returns false, and why, if there is none that resets the machine and
 * could be stopped again.
 */
bool watchdog_find(const char *name, struct watchdog_device *ret,
                   char ret_why[static WATCHDOG_WHY_SIZE]);

/* Starts a device that watchdog_find() has accepted. Returns a descriptor or a negative errno. */
int watchdog_open(const struct watchdog_device *device);

/*
 * Sets @timeout, which feeds the device. Returns false, and why, unless the driver takes exactly
 * that timeout, and keeps counting when its owner is killed.
 */
bool watchdog_configure(int fd, usec_t timeout, char ret_why[static WATCHDOG_WHY_SIZE]);

/* Each returns 0 or a negative errno. Feeding does not start a device that is stopped. */
int watchdog_start(int fd);
int watchdog_feed(int fd);
int watchdog_stop(int fd);
