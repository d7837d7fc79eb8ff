/* Looks for PostgreSQL's programs, the same way for the configuration, its check and the agent. */
#include "system/postgres-paths.h"

#include <limits.h>
#include <stdbool.h>
#include <stdio.h>
#include <unistd.h>

void postgres_find_bin_dir(const char *prefix, unsigned version, char *ret, size_t size)
{
        char debian[PATH_MAX], rpm[PATH_MAX];

        (void)snprintf(debian, sizeof(debian), "%s/lib/postgresql/%u/bin/postgres", prefix,
                       version);
        (void)snprintf(rpm, sizeof(rpm), "%s/pgsql-%u/bin/postgres", prefix, version);
        if (access(debian, F_OK) < 0 && access(rpm, F_OK) == 0)
                (void)snprintf(ret, size, "%s/pgsql-%u/bin", prefix, version);
        else
                (void)snprintf(ret, size, "%s/lib/postgresql/%u/bin", prefix, version);
}

static bool has_program(const char *prefix, const char *name)
{
        char path[PATH_MAX];

        (void)snprintf(path, sizeof(path), "%s/bin/%s", prefix, name);
        return access(path, F_OK) == 0;
}

void postgres_install_command(const char *prefix, unsigned version, char *ret, size_t size)
{
        if (has_program(prefix, "dnf") && !has_program(prefix, "apt"))
                (void)snprintf(ret, size, "dnf install postgresql%u-server", version);
        else
                (void)snprintf(ret, size, "apt install postgresql-%u", version);
}
