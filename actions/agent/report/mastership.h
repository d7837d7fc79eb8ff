/*
 * Proof that a former master was compared with its successor. A node that streams again without
 * having reported a loss proves nothing, because its data may have been wiped or restored meanwhile.
 * So a master marks its data with its epoch. The first comparison of the same data reports that
 * epoch, even if nothing is missing, and removes the mark.
 */
#pragma once

#include "actions/agent/task.h"

struct mastership {
        uint64_t marking, marked; /* the epoch that is being written, and the one that was */
        bool is_compared; /* no mark is left */
};

/* Marks the data of a master. */
extern const struct task_kind mastership_task;
/* Reports that nothing is missing if marked data stream from another master without any repair. */
extern const struct task_kind comparison_task;

/* The epoch under which the data that are here now were the master's, or 0. */
uint64_t mastership_find(const struct work *w);
/* When that epoch began, in microseconds since 1970; or 0. */
uint64_t mastership_began(const struct work *w);
void mastership_forget(const struct work *w);
