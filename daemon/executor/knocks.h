/*
 * The engine's message "knock": whether a port is open at some addresses. The test needs a privilege,
 * and reads nothing from the network; see daemon/base/syn-probe.h.
 */
#pragma once

#include <jansson.h>

struct executor;

/* Replaces those of the same service. Each address is answered once, as soon as its result is known. */
void syn_probes_take(struct executor *x, const json_t *message);
void knocks_done(struct executor *x);
