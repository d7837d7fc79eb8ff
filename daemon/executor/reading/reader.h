/* The child of a reading. */
#pragma once

#include "daemon/executor/reading/reading.h"

/*
 * Dumps the configuration to conf_fd. Writes a JSON object to facts_fd after each thing that can hang,
 * with one of the keys "conf", "complaint", "fences", "users" and "warnings".
 */
_Noreturn void reader_run(const struct reading *r, pid_t parent);
