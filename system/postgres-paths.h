/* Where distributions install the programs of PostgreSQL. */
#pragma once

#include <stddef.h>

/*
 * The directory of major @version below @prefix, which is "/usr": Debian's, unless only that of the PostgreSQL
 * project's RPM packages has a server.
 */
void postgres_find_bin_dir(const char *prefix, unsigned version, char *ret, size_t size);

/* The command that installs the server of @version, for the package manager below @prefix. */
void postgres_install_command(const char *prefix, unsigned version, char *ret, size_t size);
