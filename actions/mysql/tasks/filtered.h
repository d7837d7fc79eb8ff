/*
 * A standby that has replicated through a filter counts transactions that it lacks, also after the
 * filter is gone. A mark in the state directory remembers that until a clone replaces the data.
 */
#pragma once

#include "actions/agent/agent.h"

#define FILTERED_MARK "filtered"

struct filtered {
        bool has_gaps; /* or may have */
        bool is_marked;
};

/* Reads what an earlier agent has found. */
void filtered_begin(struct agent *a);
/* After each answer of the server. */
void filtered_look(struct agent *a);
extern const struct task_kind filtered_task;
