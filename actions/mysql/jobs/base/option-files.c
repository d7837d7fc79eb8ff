/* Follows !include and !includedir, and parses nothing else. */
#include "actions/mysql/jobs/base/base.h"

#include <glob.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "actions/mysql/base/base.h"
#include "election/base/cleanup.h"
#include "election/base/crc32c.h"
#include "system/files.h"

enum { DEPTH_MAX = 10 }; /* as in the servers */

static uint32_t add_file(uint32_t crc, const char *path, unsigned depth);

static uint32_t add_folder(uint32_t crc, const char *path, unsigned depth)
{
        char pattern[PATH_SIZE + 8];
        glob_t found;

        snprintf(pattern, sizeof(pattern), "%s/*.cnf", path);
        if (glob(pattern, 0, NULL, &found) != 0)
                return crc;
        for (size_t i = 0; i < found.gl_pathc; i++)
                crc = add_file(crc, found.gl_pathv[i], depth);
        globfree(&found);
        return crc;
}

static uint32_t add_file(uint32_t crc, const char *path, unsigned depth)
{
        _cleanup_(freep) char *text = NULL;
        char other[PATH_SIZE], *rest, *line;

        if (depth > DEPTH_MAX || file_read(path, &text) < 0)
                return crc;
        crc = crc32c(crc, text, strlen(text));
        for (rest = text; (line = strsep(&rest, "\n"));)
                if (sscanf(line, " !includedir %1000s", other) == 1)
                        crc = add_folder(crc, other, depth + 1);
                else if (sscanf(line, " !include %1000s", other) == 1)
                        crc = add_file(crc, other, depth + 1);
        return crc;
}

uint32_t option_files_checksum(const struct settings *s, uint32_t crc)
{
        if (s->own->config_file[0] != '\0')
                return add_file(crc, s->own->config_file, 0);
        return add_file(add_file(crc, "/etc/my.cnf", 0), "/etc/mysql/my.cnf", 0);
}

bool option_files_are_diverted(const struct settings *s, const struct dialect *d)
{
        _cleanup_(freep) char *real = realpath("/etc/mysql/my.cnf", NULL);

        return d->family == FAMILY_MYSQL && s->own->config_file[0] == '\0' && real &&
               strcmp(real, "/etc/mysql/mariadb.cnf") == 0 && file_exists("/etc/mysql/mysql.cnf");
}
