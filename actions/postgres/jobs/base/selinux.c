/*
 * Debian's SELinux policy confines the server, but not its agent. The server then skips the files that
 * it should include from the state directory, such as the one for synchronous replication, and only
 * logs that. Other policies leave it unconfined, so its program is asked to read a file there.
 */
#include "actions/postgres/jobs/base/base.h"
#include "election/base/cleanup.h"
#include "system/files.h"

int work_check_selinux(struct work *w)
{
        const char *path = work_state_file(w, "empty.conf");
        const char *const args[] = { "-C", "port", "-D/", work_text("--config_file=%s", path),
                                     NULL };
        _cleanup_(freep) char *mode = NULL;

        if (file_read("/sys/fs/selinux/enforce", &mode) < 0 || mode[0] != '1' ||
            (!file_exists(path) && file_touch(path) < 0) ||
            work_run(w, "postgres", args, NULL, NULL) == 0)
                return 0;
        return work_fail(
                w,
                "SELinux hides failoverd's settings from the server; run: "
                "semodule -i /usr/share/failoverd/failoverd.cil && restorecon -R /var/lib/failoverd");
}
