/*
 * The plugins of checks. The engine says which one and when, and reads what comes out; what is run,
 * as whom and for how long is ours to know.
 */
#pragma once

#include <event2/event.h>
#include <jansson.h>

#include "system/loop.h"

struct service;

/* Zero-initialise. */
struct plugins {
        struct plugin **list;
        size_t n, n_max;
        size_t turn; /* of the one that was started last */
        struct loop_timer next;
};

/* A "check" message; it is answered by one "checked". */
void plugins_take(struct service *s, json_t *message);

/* The configuration has changed: what runs may end, and the next run goes by the new one. */
void plugins_retire(struct plugins *all);
void plugins_done(struct plugins *all);
