/*
 * The executor: the privileged half of failoverd. It starts the engine and the database agents,
 * carries out the steps that the engine asks for, and lets go of a service by itself when its
 * deadline comes and nobody has renewed it. It knows how, and until when; never whether.
 */
#pragma once

#include "daemon/executor/reading/reading.h"

enum { EXECUTOR_ENGINE_ARGUMENTS_MAX = 8 };

struct executor_config {
        struct reading *reading; /* of reading_at_start(), with a configuration; it is taken over */
        const char *path; /* from which it was read */
        const char *engine_path; /* program of the engine */
        /* Its arguments with its name in front, NULL at the end; the path of its configuration comes behind them. */
        const char *const *engine_argv;
};

/*
 * Runs until SIGTERM or SIGINT, which leave databases and addresses in place with the deadlines
 * that they have, and returns 0; or a negative errno, logged, if it cannot start or cannot go on. SIGHUP, and
 * whoever asks at its socket, has it read the configuration again.
 * All else in @config stays the caller's. For a process with one thread.
 */
int executor_run(const struct executor_config *config);
