/*
 * What differs between Debian's family and Red Hat's: paths, and the names of packages. Any other
 * system is treated like Debian. Each @root is put before all paths, and is "" for this machine.
 */
#pragma once

#include <stddef.h>

struct distribution {
        const char *install; /* the command, to be followed by packages */
        const char *fence_agents; /* the package */
        const char *mysql_socket;
        const char *mariadb_options, *mysql_options; /* the folders for option files */
};

const struct distribution *distribution_find(const char *root);

/*
 * The folder with the programs of PostgreSQL's major @version: Debian's, PGDG's or Red Hat's,
 * whichever has that server. If none has, it is where distribution_install_postgres() would put it.
 */
void distribution_find_postgres(const char *root, unsigned version, char *ret, size_t size);

enum { DISTRIBUTION_COMMAND_SIZE = 64 };

/* The command that installs all programs of that version that failoverd needs. */
void distribution_install_postgres(const char *root, unsigned version,
                                   char ret[static DISTRIBUTION_COMMAND_SIZE]);
