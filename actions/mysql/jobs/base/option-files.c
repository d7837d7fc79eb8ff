/* Walks the option files by their !include and !includedir. Only the server parses their values. */
#include "actions/mysql/jobs/base/base.h"

#include <fnmatch.h>
#include <glob.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "actions/mysql/base/base.h"
#include "election/base/cleanup.h"
#include "election/base/crc32c.h"
#include "system/files.h"

enum { DEPTH_MAX = 10 }; /* as in the servers */

struct walk {
        uint32_t crc; /* of all texts */
        const char *pattern; /* of a line to look for, or NULL */
        const char *found; /* the last file that has one */
};

static void walk_file(struct walk *walk, const char *path, unsigned depth);

static void walk_folder(struct walk *walk, const char *path, unsigned depth)
{
        char pattern[PATH_SIZE + 8];
        glob_t found;

        snprintf(pattern, sizeof(pattern), "%s%s*.cnf", path,
                 path[strlen(path) - 1] == '/' ? "" : "/");
        if (glob(pattern, 0, NULL, &found) != 0)
                return;
        for (size_t i = 0; i < found.gl_pathc; i++)
                walk_file(walk, found.gl_pathv[i], depth);
        globfree(&found);
}

static void walk_file(struct walk *walk, const char *path, unsigned depth)
{
        _cleanup_(freep) char *text = NULL;
        char other[PATH_SIZE], *rest, *line;

        if (depth > DEPTH_MAX || file_read(path, &text) < 0)
                return;
        walk->crc = crc32c(walk->crc, text, strlen(text));
        for (rest = text; (line = strsep(&rest, "\n"));)
                if (sscanf(line, " !includedir %1000s", other) == 1)
                        walk_folder(walk, other, depth + 1);
                else if (sscanf(line, " !include %1000s", other) == 1)
                        walk_file(walk, other, depth + 1);
                else if (walk->pattern &&
                         fnmatch(walk->pattern, line + strspn(line, " \t"), 0) == 0)
                        walk->found = work_text("%s", path);
}

static void walk_all(struct walk *walk, const struct settings *s)
{
        if (s->own->config_file[0] != '\0') {
                walk_file(walk, s->own->config_file, 0);
                return;
        }
        walk_file(walk, "/etc/my.cnf", 0);
        walk_file(walk, "/etc/mysql/my.cnf", 0);
}

uint32_t option_files_checksum(const struct settings *s, uint32_t crc)
{
        struct walk walk = { .crc = crc };

        walk_all(&walk, s);
        return walk.crc;
}

const char *option_files_find(const struct settings *s, const char *name)
{
        struct walk walk = { .pattern = work_text("%s[ \t=]*", name), .found = "its option files" };

        walk_all(&walk, s);
        return walk.found;
}

/* The my.cnf of Oracle's RPM includes no folder. */
const char *option_files_example_command(const struct settings *s, const struct dialect *d)
{
        const char *first = s->own->config_file[0] != '\0'     ? s->own->config_file
                            : file_exists("/etc/mysql/my.cnf") ? "/etc/mysql/my.cnf"
                                                               : "/etc/my.cnf";
        _cleanup_(freep) char *text = NULL;

        if (file_read(first, &text) == 0 && !strstr(text, "!includedir"))
                return work_text("cat " EXAMPLES "%s >>%s", d->example, first);
        return work_text("cp " EXAMPLES "%s %szz-failoverd.cnf", d->example,
                         dialect_options_folder(d));
}

bool option_files_are_diverted(const struct settings *s, const struct dialect *d)
{
        _cleanup_(freep) char *real = realpath("/etc/mysql/my.cnf", NULL);

        return d->family == FAMILY_MYSQL && s->own->config_file[0] == '\0' && real &&
               strcmp(real, "/etc/mysql/mariadb.cnf") == 0 && file_exists("/etc/mysql/mysql.cnf");
}
