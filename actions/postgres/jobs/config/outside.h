/* A configuration that lies outside of the data directory, as Debian's tools have it. */
#pragma once

#include "actions/postgres/own-settings.h"

/* Sets config_file if it is not given, the data directory has none, and one below /etc/postgresql is for it. */
void outside_find(const struct settings *s);
