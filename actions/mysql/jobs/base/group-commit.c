/* The agent's side of group commit for the relay log; the library is in actions/group-commit/. */
#include "actions/mysql/jobs/base/base.h"

#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "actions/agent/jobs/advice.h"
#include "election/base/cleanup.h"
#include "system/files.h"
#include "system/io.h"

#define LIBRARY "failoverd-group-commit.so"

/* It stands beside the agent. Once installed, that is a link into a folder that AppArmor lets servers load from. */
const char *group_commit_find_library(void)
{
        char self[PATH_SIZE] = "";
        _cleanup_(freep) char *path = NULL;

        if (readlink("/proc/self/exe", self, sizeof(self) - 1) > 0)
                path = realpath(work_text("%.*s" LIBRARY, (int)(basename(self) - self), self),
                                NULL);
        /* LD_PRELOAD has no way to quote its separators. */
        return path && !strpbrk(path, " :") ? work_text("%s", path) : NULL;
}

void group_commit_preflight(const struct work *w, pid_t server)
{
        _cleanup_(freep) char *maps = NULL;

        if (!w->settings->own->syncs_relay_log)
                return;
        /* The kernel hides them if the server has capabilities, as under its own unit. */
        if (file_read(work_text("/proc/%d/maps", (int)server), &maps) < 0)
                advice_find(VERDICT_OK, NULL,
                            "cannot see whether the server has " LIBRARY
                            "; if failoverd has not started it, it is slow as a synchronous "
                            "standby until failoverd restarts it");
        else if (!strstr(maps, LIBRARY))
                advice_find(VERDICT_OK, NULL,
                            "the server runs without " LIBRARY
                            ", so it is slow as a synchronous standby "
                            "until failoverd restarts it");
}

static int sync_file(struct work *w, const char *path)
{
        _cleanup_(closep) int fd = open(path, O_RDONLY | O_CLOEXEC);

        if (fd < 0 && errno == ENOENT) /* the applier is done with it */
                return 0;
        return fd < 0 || fdatasync(fd) < 0 ? work_fail_errno(w, -errno, "cannot sync %s", path) : 0;
}

int group_commit_sync(struct work *w, MYSQL *m, const char *applier_file)
{
        _cleanup_(globfree) glob_t found = { 0 };
        const char *dot = strrchr(applier_file, '.'), *dir;
        char base[PATH_SIZE];

        /* MariaDB has NULL here unless the option is set. */
        TRY(sql_get(w, m, "SELECT @@global.relay_log_basename", base, sizeof(base)));
        dir = base[0] == '/' ? work_text("%.*s", (int)(basename(base) - base), base)
                             : work_file(w, "");
        if (!dot || glob(work_text("%s%.*s.[0-9]*", dir, (int)(dot - applier_file), applier_file),
                         0, NULL, &found) != 0)
                return work_fail(w, "cannot find the relay log in %s", dir);
        for (size_t i = 0; i < found.gl_pathc; i++)
                if (strverscmp(basename(found.gl_pathv[i]), applier_file) >= 0)
                        TRY(sync_file(w, found.gl_pathv[i]));
        return 0;
}
