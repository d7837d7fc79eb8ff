/* The program of an agent (docs/design/agent-protocol.md). */
#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "actions/agent/agent.h"
#include "actions/agent/jobs/advice.h"
#include "election/base/version.h"
#include "system/loop.h"
#include "system/oom.h"

static void on_terminate(evutil_socket_t signal, short what, void *userdata)
{
        (void)signal;
        (void)what;
        agent_leave(userdata);
}

static int run(const struct database *d, struct event_base *base)
{
        _cleanup_(agent_freep) struct agent *a = NULL;
        struct event *terminate;
        int r;

        r = agent_new(d, base, STDIN_FILENO, STDOUT_FILENO, &a);
        if (r < 0)
                return r;
        terminate = evsignal_new(base, SIGTERM, on_terminate, a);
        r = event_add(terminate, NULL) < 0 || event_base_dispatch(base) < 0 ? -EIO : 0;
        event_free(terminate);
        return r;
}

/* Children that were cancelled at the end are gone in a moment, unless the disk hangs. */
static void reap_children(struct event_base *base)
{
        const struct timeval limit = { .tv_usec = 200L * 1000 };

        if (event_base_get_num_events(base, EVENT_BASE_COUNT_ADDED) == 0)
                return;
        if (event_base_loopexit(base, &limit) == 0)
                (void)event_base_dispatch(base); /* the process ends anyway */
}

int agent_main(const struct database *d, int argc, char **argv)
{
        struct event_base *base;
        int r;

        if (argc == 2 && strcmp(argv[1], "--version") == 0) {
                printf("failoverd-%s %s\n", d->name, failoverd_build);
                return 0;
        }
        /* The working directory tells a server's processes from ours, see cluster.c. */
        if (signal(SIGPIPE, SIG_IGN) == SIG_ERR || chdir("/") < 0)
                return 1;
        loop_set_allocators();
        if (argc > 1) {
                r = argc == 2 ? advice_main(d, argv[1]) : 2;
                if (r == 2)
                        fprintf(stderr,
                                "%s accepts only --version: failoverd starts this program itself; "
                                "see docs/design/agent-protocol.md\n",
                                argv[0]);
                _exit(r); /* as any job does, whose strings are never freed */
        }
        oom_spare(); /* we enforce the hold, so the OOM killer must spare us */
        base = event_base_new();
        if (!base) {
                fprintf(stderr, "%s: cannot create the event loop\n", argv[0]);
                return 1;
        }
        r = run(d, base);
        if (r < 0)
                fprintf(stderr, "%s: %s\n", argv[0], strerror(-r));
        reap_children(base);
        event_base_free(base);
        return r < 0 ? 1 : 0;
}
