/* The directory of the server's socket, which the executor creates if it can. */
#include "actions/mysql/jobs/base/base.h"

#include <errno.h>
#include <libgen.h>
#include <string.h>
#include <unistd.h>

#include "actions/mysql/base/base.h"

int work_check_socket_dir(struct work *w)
{
        const struct settings *s = w->settings;
        char dir[PATH_SIZE];

        memcpy(dir, s->own->socket, sizeof(dir));
        /* A unit creates it by itself, and so does a bootstrap or a clone with the data directory. */
        if (s->start_command.n > 0 || options_is_in_data(w, dir) ||
            access(dirname(dir), W_OK | X_OK) == 0)
                return 0;
        return work_fail_errno(w, -errno, "%s cannot create the server's socket in %s", s->user,
                               dir);
}
