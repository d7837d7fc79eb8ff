/* Hands the database of a removed service back to this machine. */
#pragma once

#include "daemon/failoverctl/ctl.h"

/*
 * Makes the database of @s start without failoverd, writable if @is_primary. @ret_unit is the systemd
 * unit that runs it now, or empty if it has none: then the server stays as it is. Complains on failure.
 */
enum ctl_exit disown_database(struct ctl *c, const struct conf_service *s, bool is_primary,
                              char ret_unit[static CTL_URL_SIZE]);
