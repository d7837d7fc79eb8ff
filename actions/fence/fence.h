/* The parts of failoverd-fence. */
#pragma once

#include <stdbool.h>

#include "election/base/buffer.h"

/*
 * --- agent.c: One run of a fence agent, as ClusterLabs defines them: NAME=VALUE lines in, an exit
 * status out.
 */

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

/*
 * --- options.c: The options for a fence agent, as failoverd-fence reads them: NAME=VALUE lines, an
 * empty line, and the lines of the secrets file.
 */

enum { WHY_SIZE = 256 };

struct option {
        const char *name, *value;
        bool is_secret;
        bool is_known; /* to the agent */
};

/* Zero-initialize. */
struct options {
        struct option *list;
        size_t n, n_max;
};

/* Cuts @text into @ret. False if it is malformed; @ret_why never repeats a line. */
bool options_parse(char *text, struct options *ret, char ret_why[static WHY_SIZE]);
void options_done(struct options *o);

/* As the agent reads them. */
void options_print(const struct options *o, struct buffer *ret);

/*
 * Whether the agent with the XML @metadata knows all of @o, accepts their values, and can power a
 * machine off. An agent only warns of an unknown name, and might then switch the wrong machine.
 */
bool options_fit(struct options *o, const char *metadata, char ret_why[static WHY_SIZE]);

/* The line of an agent's @errors that best says what failed, without any secret of @o. */
void options_explain(const struct options *o, const char *errors, char ret[static WHY_SIZE]);

/*
 * --- suspension.c: Some agents report a machine as off whose hypervisor has suspended it, and then
 * do nothing when they are told to power it off. Such a machine resumes as a master, with a clock
 * that stood still.
 */

/* Whether the agent at @path is known to be one of them. */
bool suspension_passes_for_off(const char *path);

/* Whether @run, of the action "off", has found the machine running and has seen it go off. */
bool suspension_was_switched_off(const struct agent_run *run);

/* Asks the hypervisor, if the agent has a way to. False if the machine may be suspended. */
bool suspension_is_ruled_out(const char *path, const struct options *options);
