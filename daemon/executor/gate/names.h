/*
 * A gate's table is called failoverd-BOOT-OWNER-SERVICE. BOOT tells it from tables that were saved
 * with the firewall before a reboot or on another machine. OWNER tells it from the tables of
 * another failoverd in the same network namespace.
 */
#pragma once

#include "conf/conf.h"
#include "netlink/gate.h"

enum { GATE_PREFIX_SIZE = sizeof("failoverd-01234567-01234567-") };

/* All that comes before SERVICE, in the tables of the member @node. */
void gate_name_prefix(const struct conf *conf, const char *node, const char *boot_id,
                      char ret[static GATE_PREFIX_SIZE]);

/* Whether it is the name of any failoverd's gate. */
bool gate_name_is_valid(const char *name);

/* Whether the owner of @prefix is responsible for the table: its own, or one of another boot. */
bool gate_name_concerns(const char *name, const char *prefix);
