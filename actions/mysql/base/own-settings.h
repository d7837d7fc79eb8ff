/* What only MariaDB's agent reads from its hello. */
#pragma once

#include "actions/agent/settings.h"

struct own_settings {
        char server[PATH_SIZE]; /* the program; empty: none was found */
        char socket[PATH_SIZE];
        char config_file[PATH_SIZE]; /* read instead of the usual option files; or empty */
        uint16_t copy_port; /* where this member takes a copy of the primary */
};

extern const struct settings_kind mysql_settings;
