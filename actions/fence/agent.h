/* One run of a fence agent, as ClusterLabs defines them: NAME=VALUE lines in, an exit status out. */
#pragma once

#include "election/base/buffer.h"

struct agent_run {
        int status; /* as of waitpid() */
        struct buffer output, errors; /* each ends with a NUL */
};

/*
 * Runs @path with @options, which are whole lines, and @action. The caller's parent keeps the time.
 * Returns 0 or a negative errno. @ret needs agent_run_done() in both cases.
 */
int agent_run(const char *path, const struct buffer *options, const char *action,
              struct agent_run *ret);
void agent_run_done(struct agent_run *run);
