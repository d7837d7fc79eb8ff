/* The highest epoch, on disk before a step of it begins. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

struct agent;

struct epoch {
        uint64_t highest;
        uint64_t durable;
        uint64_t written; /* by the writer, when that is done */
        struct process *writer;
};

/*
 * Reads the file; a missing one is epoch 0. May block: called once, before anything is guarded
 * by us alone.
 */
int epoch_load(struct agent *a);
/* Returns false if @epoch is older than the highest; else notes it and begins to write it. */
bool epoch_accept(struct agent *a, uint64_t epoch);
/* Begins to write the highest epoch if the disk has an older one. */
void epoch_keep(struct agent *a);
bool epoch_is_durable(const struct agent *a);
