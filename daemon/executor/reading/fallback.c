/* A link in the directory that the service manager keeps for us leads to run_dir. */
#include "daemon/executor/reading/fallback.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

static bool fallback_path(const char *file, char ret[static PATH_MAX])
{
        const char *directory = getenv("RUNTIME_DIRECTORY");

        return directory && snprintf(ret, PATH_MAX, "%s/fallback%s", directory, file) < PATH_MAX;
}

int fallback_allow(const char *run_dir)
{
        char link[PATH_MAX];

        return fallback_path("", link) && symlink(run_dir, link) < 0 && errno != EEXIST ? -errno
                                                                                        : 0;
}

void fallback_forbid(void)
{
        char link[PATH_MAX];

        if (fallback_path("", link))
                (void)unlink(link); /* or there is none */
}

bool fallback_find(char ret[static PATH_MAX])
{
        return fallback_path("/failoverd.conf", ret) && access(ret, R_OK) == 0;
}
