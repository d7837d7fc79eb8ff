/* What the server is and whom it follows, for steps, tasks and the status. */
#include "actions/postgres/server.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "actions/postgres/jobs/base/base.h"

const struct member upstream_member = { .name = "the upstream", .is_upstream = true };

enum role server_role(const struct agent *a)
{
        const struct view *v = &a->server->view;

        return !v->known || v->has_target ? ROLE_UNKNOWN
               : v->in_recovery           ? ROLE_STANDBY
                                          : ROLE_PRIMARY;
}

bool server_find_upstream(const struct agent *a, struct member *ret)
{
        for (size_t i = 0;
             a->server->view.streaming && !a->server->view.leads && i < a->settings.n_members;
             i++) {
                const struct member *m = &a->settings.members[i];

                if (strcmp(m->address, a->server->view.upstream) != 0 ||
                    m->port != a->server->view.upstream_port)
                        continue;
                *ret = *m;
                return true;
        }
        return false;
}

void server_check_copy(struct agent *a)
{
        char path[PATH_SIZE + 32];

        snprintf(path, sizeof(path), "%s/" WORK_UNCHECKED_MARK, a->settings.state_dir);
        if (server_role(a) == ROLE_PRIMARY)
                (void)unlink(path); /* tried again at the next look */
        a->server->is_unchecked = access(path, F_OK) == 0;
}
