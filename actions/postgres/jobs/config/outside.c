/* Looking for the configuration of a data directory where Debian's tools put it. */
#include <glob.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "actions/postgres/formats/formats.h"
#include "actions/postgres/jobs/base/base.h"
#include "actions/postgres/jobs/config/config.h"
#include "election/base/cleanup.h"
#include "system/files.h"

/* Patroni moves Debian's postgresql.conf to a file that its own includes. */
bool outside_is_for(const char *config_file, const struct settings *s)
{
        _cleanup_(freep) char *text = includes_read(config_file);
        _cleanup_(freep) char *value = text_setting_value(text, "data_directory");
        _cleanup_(freep) char *real = value ? realpath(value, NULL) : NULL;
        _cleanup_(freep) char *ours = realpath(s->data_dir, NULL);

        return real && ours ? strcmp(real, ours) == 0 : value && strcmp(value, s->data_dir) == 0;
}

void outside_find(const struct settings *s)
{
        char path[PATH_SIZE + 32];
        glob_t found = { 0 };

        snprintf(path, sizeof(path), "%s/postgresql.conf", s->data_dir);
        if (s->own->config_file[0] != '\0' || file_exists(path))
                return;
        snprintf(path, sizeof(path), "/etc/postgresql/%u/*/postgresql.conf", s->own->major);
        if (glob(path, 0, NULL, &found) != 0)
                return;
        for (size_t i = 0; i < found.gl_pathc && s->own->config_file[0] == '\0'; i++)
                if (strlen(found.gl_pathv[i]) < PATH_MAX_GIVEN &&
                    outside_is_for(found.gl_pathv[i], s))
                        snprintf(s->own->config_file, sizeof(s->own->config_file), "%s",
                                 found.gl_pathv[i]);
        s->own->config_is_found = s->own->config_file[0] != '\0';
        globfree(&found);
}
