/* Whether the disks under the database take writes. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "actions/agent/settings.h"
#include "election/base/time.h"

struct agent;

enum disk_state {
        DISK_WELL,
        DISK_REFUSES, /* full, read-only, or failing */
        DISK_HANGS,
};

/* What is left on a disk, over time. */
struct disk_space {
        struct instant since;
        uint64_t marked; /* bytes that were left then */
        uint64_t used; /* in the window before */
        uint64_t size, room; /* bytes at the last look; 0: there was none */
};

struct disk {
        enum disk_state state;
        char reason[TEXT_SIZE]; /* also of a disk that will be full soon */
        struct process *writer;
        struct instant begun; /* the one under way */
        struct instant moved; /* the log reached the disk, or the write began */
        uint64_t lsn;
        bool on_log; /* it is at the disk of the log */
        bool was_late;
        enum disk_state found; /* by it, so far */
        char found_reason[TEXT_SIZE];
        struct disk_space spaces[2]; /* of the data directory, of the log */
};

/* Begins to write if it is time, and looks at the write under way. */
void disk_look(struct agent *a);
/* Of the disks of data and log, the one with the smaller share left. */
const struct disk_space *disk_fullest(const struct disk *d);
const char *disk_name_of_state(enum disk_state state);
