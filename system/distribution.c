/* Looks at the system in the same way for the configuration, its check and the agents. */
#include "system/distribution.h"

#include <fnmatch.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>

#include "election/base/words.h"
#include "system/files.h"

static const struct distribution debian = {
        .install = "apt install",
        .fence_agents = "fence-agents",
        .mysql_socket = "/run/mysqld/mysqld.sock",
        .mariadb_options = "/etc/mysql/mariadb.conf.d/",
        .mysql_options = "/etc/mysql/mysql.conf.d/",
};

static const struct distribution red_hat = {
        .install = "dnf install",
        .fence_agents = "fence-agents-all",
        .mysql_socket = "/var/lib/mysql/mysql.sock",
        .mariadb_options = "/etc/my.cnf.d/",
        .mysql_options = "/etc/my.cnf.d/",
};

enum { LINES_MAX = 64 };

/* Whether one of the first lines of the file matches @pattern. */
static bool has_line(const char *root, const char *name, const char *pattern)
{
        char path[PATH_MAX], line[256];
        bool is_found = false;
        FILE *file;

        words_print(path, sizeof(path), "%s%s", root, name);
        file = fopen(path, "re");
        if (!file)
                return false;
        for (unsigned i = 0; !is_found && i < LINES_MAX && fgets(line, sizeof(line), file); i++)
                is_found = fnmatch(pattern, line, FNM_EXTMATCH) == 0;
        (void)fclose(file); /* read only */
        return is_found;
}

const struct distribution *distribution_find(const char *root)
{
        return has_line(root, "/etc/os-release", "ID?(_LIKE)=*@(rhel|fedora)*") ? &red_hat
                                                                                : &debian;
}

/* No path of Red Hat's own server has the version, but the first line of initdb's input does. */
static bool has_red_hats_postgres(const char *root, unsigned version)
{
        char line[32];

        words_print(line, sizeof(line), "# PostgreSQL %u\n", version);
        return has_line(root, "/usr/share/pgsql/postgres.bki", line);
}

void distribution_find_postgres(const char *root, unsigned version, char *ret, size_t size)
{
        char debians[PATH_MAX], pgdgs[PATH_MAX], red_hats[PATH_MAX];
        const char *server;

        words_print(debians, PATH_MAX, "%s/usr/lib/postgresql/%u/bin/postgres", root, version);
        words_print(pgdgs, PATH_MAX, "%s/usr/pgsql-%u/bin/postgres", root, version);
        words_print(red_hats, PATH_MAX, "%s/usr/bin/postgres", root);
        if (file_exists(debians))
                server = debians;
        else if (file_exists(pgdgs))
                server = pgdgs;
        else if (has_red_hats_postgres(root, version))
                server = red_hats;
        else
                server = distribution_find(root) == &debian ? debians : pgdgs;
        words_print(ret, size, "%.*s", (int)(strlen(server) - strlen("/postgres")), server);
}

void distribution_install_postgres(const char *root, unsigned version,
                                   char ret[static DISTRIBUTION_COMMAND_SIZE])
{
        const struct distribution *d = distribution_find(root);
        const size_t size = DISTRIBUTION_COMMAND_SIZE;

        if (d == &debian)
                words_print(ret, size, "%s postgresql-%u", d->install, version);
        else if (has_red_hats_postgres(root, version)) /* contrib has pg_waldump */
                words_print(ret, size, "%s postgresql-server postgresql-contrib", d->install);
        else
                words_print(ret, size, "%s postgresql%u-server", d->install, version);
}
