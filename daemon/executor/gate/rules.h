/* What the gate of a service must stop, and what may pass. */
#pragma once

#include <jansson.h>

#include "netlink/gate.h"

struct service;

/* Notes the server's listeners from a list as in an agent's status. An empty one changes nothing. */
void gate_rules_take_listeners(struct service *s, const json_t *list);
json_t *gate_rules_listeners(const struct service *s);

/* Returns whether there is anything to stop. */
bool gate_rules_make(const struct service *s, struct netlink_gate *ret);
