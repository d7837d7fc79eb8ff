/*
 * Some agents report a machine as off whose hypervisor has suspended it, and then do nothing when
 * they are told to power it off. Such a machine resumes as a master, with a clock that stood still.
 */
#pragma once

#include <stdbool.h>

#include "actions/fence/agent.h"
#include "actions/fence/options.h"

/* Whether the agent at @path is known to be one of them. */
bool suspension_passes_for_off(const char *path);

/* Whether @run, of the action "off", has found the machine running and has seen it go off. */
bool suspension_was_switched_off(const struct agent_run *run);

/* Asks the hypervisor, if the agent has a way to. False if the machine may be suspended. */
bool suspension_is_ruled_out(const char *path, const struct options *options);
