/* Takes a database from the distribution's unit, and hands that of a removed service back. */
#pragma once

#include "daemon/failoverctl/ctl.h"

/*
 * Makes the database of @s start without failoverd, writable if @is_primary. @ret_unit is the systemd
 * unit that runs it now, or empty if it has none: then the server stays as it is. Complains on failure.
 */
enum ctl_exit disown_database(struct ctl *c, const struct conf_service *s, bool is_primary,
                              char ret_unit[static CTL_URL_SIZE]);

/*
 * The unit for the PostgreSQL of the command's service may have seen its server end: this takes its
 * failure back. If it @disables, the unit no longer starts at boot. Does nothing without root.
 */
void disown_relieve_unit(struct ctl *c, bool disables);
