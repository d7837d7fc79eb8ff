/*
 * MySQL's packages confine the server to a few folders, and failoverd's are not among them. Only root
 * can read the loaded profiles, so the server's own program is asked whether it can open a file.
 */
#include "actions/mysql/jobs/base/base.h"

#include <errno.h>
#include <glob.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "actions/mysql/base/base.h"
#include "election/base/cleanup.h"
#include "election/base/words.h"
#include "system/files.h"

static bool is_enabled(void)
{
        _cleanup_(freep) char *answer = NULL;

        return file_read("/sys/module/apparmor/parameters/enabled", &answer) == 0 &&
               answer[0] == 'Y';
}

bool apparmor_forbids(const struct work *w, const char *dir)
{
        const char *path = work_text("%s/failoverd-%d.cnf", dir, (int)getpid());
        const char *const args[] = { work_text("--defaults-file=%s", path), "--print-defaults",
                                     NULL };
        struct work own = *w;
        bool is_made, is_forbidden;

        if (!is_enabled())
                return false;
        is_made = mkdir(dir, 0700) == 0;
        is_forbidden = file_touch(path) == 0 &&
                       work_run_path(&own, w->settings->own->server, args, NULL, NULL) < 0;
        (void)unlink(path); /* an empty file does no harm */
        if (is_made)
                (void)rmdir(dir); /* nor does an empty folder */
        return is_forbidden;
}

/* Removes the leftovers of a killed job, but only our own: anybody can create such a name in /var/tmp. */
static void remove_own(const char *pattern)
{
        glob_t found = { 0 };
        struct stat st;

        if (glob(pattern, 0, NULL, &found) != 0)
                return;
        for (size_t i = 0; i < found.gl_pathc; i++)
                if (lstat(found.gl_pathv[i], &st) == 0 && S_ISDIR(st.st_mode) &&
                    st.st_uid == geteuid())
                        (void)dir_remove(found.gl_pathv[i]); /* or the next job does it */
        globfree(&found);
}

int apparmor_find_scratch(struct work *w, char ret[static PATH_SIZE])
{
        return apparmor_find_scratch_for(w, "", ret);
}

int apparmor_find_scratch_for(struct work *w, const char *purpose, char ret[static PATH_SIZE])
{
        const char *stem = work_text("/var/tmp/failoverd-%s%s.", w->settings->service, purpose);

        words_print(ret, PATH_SIZE, "%s", w->settings->state_dir);
        if (!apparmor_forbids(w, ret))
                return 0;
        remove_own(work_text("%s??????", stem));
        words_print(ret, PATH_SIZE, "%sXXXXXX", stem);
        return mkdtemp(ret) ? 0 : work_fail_errno(w, -errno, "cannot create a folder in /var/tmp");
}
