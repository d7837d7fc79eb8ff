/* failoverd-cloud: the agent of one elastic address. */
#include <signal.h>
#include <sys/prctl.h>
#include <unistd.h>

#include "actions/cloud/cloud.h"
#include "actions/cloud/provider.h"
#include "election/base/memory.h"
#include "election/base/version.h"
#include "system/loop.h"
#include "system/timer.h"

void memory_end(size_t size)
{
        (void)dprintf(STDERR_FILENO, "failoverd-cloud: out of memory: %zu bytes were refused\n",
                      size);
        _exit(MEMORY_EXIT_STATUS);
}

/* It only ends a turn of the loop. */
static void on_wake(void *userdata)
{
        (void)userdata;
}

static void cloud_done(struct cloud *c)
{
        if (c->provider && c->provider->drop)
                c->provider->drop(c);
        json_decref(c->hello);
        json_decref(c->facts);
        json_decref(c->credentials);
        json_decref(c->kept);
        (void)curl_multi_cleanup(c->curl); /* the process ends */
        timer_free(c->wake);
        if (!c->base)
                return;
        (void)event_base_dispatch(c->base); /* until a command that was killed is reaped */
        event_base_free(c->base);
}

static int run(int (*job)(struct cloud *c))
{
        _cleanup_(cloud_done) struct cloud c = {
                .base = event_base_new(),
                .curl = curl_global_init(CURL_GLOBAL_DEFAULT) == CURLE_OK ? curl_multi_init()
                                                                          : NULL,
                .link_fd = -1,
                .facts = json_object(),
                .kept = json_array(),
        };

        if (!c.base || !c.curl || timer_new(c.base, on_wake, NULL, &c.wake) < 0) {
                fputs("failoverd-cloud: cannot create the event loop\n", stderr);
                return 1;
        }
        return job(&c);
}

int main(int argc, char **argv)
{
        if (argc == 2 && strcmp(argv[1], "--version") == 0) {
                printf("failoverd-cloud %s\n", failoverd_build);
                return 0;
        }
        if (argc > 2 || (argc == 2 && strcmp(argv[1], "preflight") != 0)) {
                fputs("failoverd-cloud takes only --version as an argument: failoverd starts it for each elastic_ip\n",
                      stderr);
                return 2;
        }
        /* Secrets get into no core file, and no other process of this user reads them here. */
        if (signal(SIGPIPE, SIG_IGN) == SIG_ERR || prctl(PR_SET_DUMPABLE, 0) < 0)
                return 1;
        loop_set_allocators();
        return run(argc == 2 ? preflight : reconcile);
}
