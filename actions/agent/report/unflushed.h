/*
 * Some settings let a primary acknowledge commits before they are on its disk. After a crash, its
 * log then ends early, and no comparison can find what is missing. So the agent keeps the setting
 * in its state directory, until the server has shut down cleanly or its data have been compared.
 */
#pragma once

#include "actions/agent/task.h"

struct unflushed {
        char setting[TEXT_SIZE]; /* a sentence that names it; or empty */
        bool is_current; /* it was found on the server that runs now, which has not crashed since */
};

/* Examines a master's settings. */
extern const struct task_kind unflushed_task;

/* At the agent's start. */
void unflushed_load(struct agent *a);
/* The server has ended, or one of its processes has crashed. */
void unflushed_note_end(struct agent *a, bool is_clean);

/* For jobs: the sentence that is kept, or NULL. */
const char *unflushed_recall(const struct work *w);
void unflushed_forget(const struct work *w);
