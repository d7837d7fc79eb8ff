/* The job that sends a copy, as the agent's loop sees it. */
#include "actions/mysql/tasks/copies.h"

#include "actions/mysql/server.h"

#define SEND_LIMIT (USEC_PER_SEC * 3600 * 24) /* the one who waits for it gives up earlier */

static void on_sent(struct agent *a, const struct work_result *result)
{
        a->server->sender = NULL;
        if (!result->ok)
                agent_log(a, "warning", "%s", result->error);
}

void copies_tend(struct agent *a)
{
        struct work_order order = { .epoch = a->epoch.highest,
                                    .deadline = instant_after(clock_now(), SEND_LIMIT) };
        struct server *s = a->server;

        if (server_role(a) != ROLE_PRIMARY || a->closing.active)
                copies_stop(a);
        else if (s->view.wants_copy && !s->sender)
                /* on failure, the next look tries again */
                (void)agent_work(a, work_send, &order, SEND_LIMIT, on_sent, &s->sender);
}

void copies_stop(struct agent *a)
{
        process_cancel(a->server->sender);
        a->server->sender = NULL;
}
